//! Keeps services on the node of their data, and together if they share some.
//!
//! The scheduler keeps a pod with its claims. Paths of a node have none, and the first pods of two claims may land apart although a
//! third needs both. So such pods get a *home*: an empty claim that they list without mounting it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use skep_api::{
    marks::HOME,
    stack::{anonymous_claim, member_name},
    well_known::SELECTED_NODE,
};

use super::{
    Converter, Service, ports,
    sharing::Pod,
    storage::{Data, DataLocation},
};
use crate::files;

/// The reason why a pod stays on its node, for people.
pub(super) fn reason(pod: &Pod<'_>) -> Option<String> {
    let locations: BTreeSet<&DataLocation> = data(pod).map(|data| &data.location).collect();
    let locations: Vec<String> = locations.into_iter().map(DataLocation::describe).collect();
    (!locations.is_empty()).then(|| locations.join(", "))
}

/// A global service runs on every node, whatever it finds there.
fn data<'p>(pod: &'p Pod<'_>) -> impl Iterator<Item = &'p Data> {
    let members = pod.members.iter().filter(|_| !pod.host().is_global());
    members.flat_map(|(_, mounts)| &mounts.data)
}

fn home_name(pod: &Pod<'_>) -> String {
    home_of(pod.host())
}

fn home_of(service: &Service<'_>) -> String {
    format!("{}-home", service.name)
}

impl Converter<'_> {
    /// Gives a home to the pods that need one, and adds these claims.
    pub(super) fn assign_homes(&mut self, pods: &mut [Pod<'_>]) {
        let nodes: Vec<Option<String>> = pods.iter().map(|pod| self.node_of(pod)).collect();
        for group in groups(pods) {
            let known: BTreeSet<&String> = group.iter().filter_map(|index| nodes[*index].as_ref()).collect();
            if known.len() <= 1 {
                self.assign_home(pods, &group, known.first().map(|node| node.as_str()));
                continue;
            }
            let known: Vec<&str> = known.into_iter().map(String::as_str).collect();
            for index in group {
                let message = format!(
                    "it shares data with other services, but theirs is on the nodes {}: each stays where it is until you move the data",
                    known.join(" and ")
                );
                self.report.warn(&pods[index].host().node["volumes"].at, message);
                self.assign_home(pods, &[index], nodes[index].as_deref());
            }
        }
    }

    /// A port at one address belongs to the machine where the command is run, as a path does.
    pub(super) fn address(&self, service: &Service<'_>) -> Option<Data> {
        let site = &self.options.site;
        let has_machine = site.node.is_some() || site.claims.contains_key(&home_of(service));
        let mut ports = service.node["ports"].items().iter();
        let text =
            ports.find_map(|port| Some(format!("{}:{}", ports::host_ip(port)?, port["published"].str())))?;
        (has_machine && service.is_single() && !service.is_swarms()).then_some(Data {
            location: DataLocation::Address(text),
            node: None,
        })
    }

    /// The node of a service's pod or claims, if that is not the client's.
    pub(super) fn other_node(&self, service: &Service<'_>) -> Option<&str> {
        let site = &self.options.site;
        let here = site.node.as_deref()?;
        let volumes = service.node["volumes"]
            .items()
            .iter()
            .filter(|entry| entry["type"].str() != "bind");
        let claims = volumes.map(|entry| {
            entry["source"].filled().map_or_else(
                || anonymous_claim(&service.name, entry["target"].str()),
                member_name,
            )
        });
        let listed = claims
            .chain([home_of(service)])
            .filter_map(|name| site.claims.get(&name));
        let of_image = site
            .claims
            .values()
            .filter(|claim| claim.image_volume_of.as_ref() == Some(&service.name));
        let nodes = listed.chain(of_image).filter_map(|claim| claim.node.as_deref());
        nodes.chain(self.former_node(service)).find(|node| *node != here)
    }

    /// The node that a pod's data is known to be on.
    fn node_of(&mut self, pod: &Pod<'_>) -> Option<String> {
        let mut placed = data(pod).filter_map(|data| Some((data.node.as_deref()?, &data.location)));
        let first = placed.next();
        if let Some(((node, location), (other_node, other))) =
            first.zip(placed.find(|(other, _)| first.is_some_and(|(node, _)| node != *other)))
        {
            let message = format!(
                "{} is on node {node}, and {} on node {other_node}: move one of them",
                location.describe(),
                other.describe()
            );
            self.report.error(&pod.host().node["volumes"].at, message);
        }
        let home = self
            .options
            .site
            .claims
            .get(&home_name(pod))
            .and_then(|home| home.node.as_deref());
        let has_unclaimed = data(pod).any(|data| !matches!(data.location, DataLocation::Claim(_)));
        let former = self.former_node(pod.host()).filter(|_| has_unclaimed);
        first.map(|(node, _)| node).or(home).or(former).map(str::to_owned)
    }

    fn assign_home(&mut self, pods: &mut [Pod<'_>], group: &[usize], known: Option<&str>) {
        let site = &self.options.site;
        let members = || group.iter().map(|index| &pods[*index]);
        let locations: BTreeSet<&DataLocation> =
            members().flat_map(data).map(|data| &data.location).collect();
        let has_unclaimed = locations
            .iter()
            .any(|location| !matches!(location, DataLocation::Claim(_)));
        if !has_unclaimed && (group.len() == 1 || locations.len() == 1) {
            return;
        }
        let settled = members().find(|pod| site.claims.contains_key(&home_name(pod)));
        let first = settled
            .or(members().min_by_key(|pod| pod.host().key))
            .expect("a group has a pod");
        let name = home_name(first);
        let at = &first.host().node.at;
        // As under Compose, a path means that of the machine where the command is run.
        let is_placed = members().any(|pod| pod.host().node["deploy"]["placement"]["constraints"].is_set());
        let has_path = locations
            .iter()
            .any(|location| !matches!(location, DataLocation::Claim(_) | DataLocation::PerNode(_)));
        let node = known.or(site.node.as_deref().filter(|_| has_path && !is_placed));
        match site.claims.get(&name).map(|home| home.node.as_deref()) {
            None => self.local_claim(at, &name, json!({SELECTED_NODE: node, HOME: "true"})),
            Some(Some(home)) if known.is_some_and(|known| known != home) => {
                let message = format!(
                    "its data has been on node {home}: deploy there; or move the data, remove the stack, and delete the claim {name}"
                );
                self.report.error(at, message);
            }
            Some(_) => {}
        }
        for index in group {
            pods[*index].home = Some(name.clone());
        }
    }
}

/// The indexes of the pods with data, in groups that are linked by a claim, or by a path in or at another's.
fn groups(pods: &[Pod<'_>]) -> Vec<Vec<usize>> {
    let all = || {
        pods.iter()
            .enumerate()
            .flat_map(|(index, pod)| data(pod).map(move |data| (index, &data.location)))
    };
    let holders: BTreeMap<&DataLocation, usize> = all().map(|(index, location)| (location, index)).collect();
    let mut group_of: Vec<usize> = (0..pods.len()).collect();
    for (index, location) in all() {
        let linked = match location {
            DataLocation::Path(path) => files::ancestors(path)
                .map(|above| DataLocation::Path(above.to_owned()))
                .collect(),
            other => vec![other.clone()],
        };
        for other in linked.iter().filter_map(|location| holders.get(location)) {
            let from = group_of[index];
            let to = group_of[*other];
            if from != to {
                group_of
                    .iter_mut()
                    .filter(|group| **group == from)
                    .for_each(|group| *group = to);
            }
        }
    }
    let mut groups: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (index, _) in pods
        .iter()
        .enumerate()
        .filter(|(_, pod)| data(pod).next().is_some())
    {
        groups.entry(group_of[index]).or_default().push(index);
    }
    groups.into_values().collect()
}
