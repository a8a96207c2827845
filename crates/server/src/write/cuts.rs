//! Connections that a plan would cut: possible now, and refused by policies afterwards.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    net::IpAddr,
    sync::Arc,
};

use skep_api::{
    EgressPolicy, EndpointSlice, Kind, Namespace, NetworkPolicy, Object, ObjectKey, Pod, PodTemplateSpec,
    Resource, StringMap,
};
use skep_controllers::topmost_owner;
use skep_net_plan::{
    facts::{self, Facts, number, protocol_name},
    policy::{ClusterPolicy, label_keys},
    reach::{self, Cuts, Group},
};
use skep_proto::PlannedCut;
use skep_state::State;

use super::object_ref::reference;
use crate::read::facts_of;

/// The most cuts in a plan.
const CUTS_MAX: usize = 500;

type Owner = (Kind, ObjectKey);

/// The connections that would be cut by a plan that changes these objects, and whether there are more than that.
pub(super) fn planned<'a>(
    before: &State,
    after: &State,
    mut changed: impl Iterator<Item = &'a Object>,
) -> (Vec<PlannedCut>, bool) {
    if !changed.any(matters) {
        return (Vec::new(), false);
    }
    let kinds = [
        Namespace::KIND,
        NetworkPolicy::KIND,
        EgressPolicy::KIND,
        ClusterPolicy::kind(),
    ];
    let old = facts_of(before, &kinds);
    let new = facts_of(after, &kinds);
    if !has_policies(&new) {
        return (Vec::new(), false);
    }
    let (owners, groups) = Workloads::of(before, after, [&old, &new]).groups();
    let Cuts { found, has_more } = reach::cuts(&old, &new, &groups, CUTS_MAX);
    let owner = |index: usize| {
        let (kind, key) = &owners[index];
        reference(*kind, key)
    };
    let mut cuts: Vec<PlannedCut> = Vec::with_capacity(found.len());
    for cut in found {
        let why: Vec<String> = cut.why.iter().map(ToString::to_string).collect();
        let port = cut
            .port
            .map(|(protocol, port)| format!("{port}/{}", protocol_name(protocol)));
        let cut = PlannedCut {
            from: cut.from.map(owner),
            to: cut.to.map(owner),
            port: port.unwrap_or_default(),
            why: why.join(", "),
        };
        // Pods of one owner may have different labels.
        if !cuts.contains(&cut) {
            cuts.push(cut);
        }
    }
    (cuts, has_more)
}

fn has_policies(facts: &Facts) -> bool {
    facts.list::<NetworkPolicy>(None).next().is_some()
        || facts.list::<EgressPolicy>(None).next().is_some()
        || !facts.cluster_policies().is_empty()
}

/// True for objects that decide about connections, or have labels that policies may go by.
fn matters(object: &Object) -> bool {
    let kinds = [
        Kind::NetworkPolicy,
        Kind::EgressPolicy,
        ClusterPolicy::kind(),
        Kind::Namespace,
        Kind::Pod,
    ];
    kinds.contains(&object.kind()) || template(object).is_some()
}

fn template(object: &Object) -> Option<&PodTemplateSpec> {
    object.pod_template().map(|(template, _)| template)
}

/// Running pods, grouped by owner and by the labels that policies go by.
struct Workloads<'a> {
    before: &'a State,
    after: &'a State,
    /// The keys of these labels.
    labels: BTreeSet<String>,
    groups: BTreeMap<(Owner, StringMap), Group>,
}

impl<'a> Workloads<'a> {
    fn of(before: &'a State, after: &'a State, policies: [&Facts; 2]) -> Self {
        let mut workloads = Self {
            before,
            after,
            labels: policies.into_iter().flat_map(label_keys).collect(),
            groups: BTreeMap::new(),
        };
        let ports = endpoint_ports(before);
        for pod in before.list::<Pod>(None) {
            workloads.add(pod, &ports);
        }
        workloads
    }

    fn groups(self) -> (Vec<Owner>, Vec<Group>) {
        let groups = self.groups.into_iter();
        groups.map(|((owner, _), group)| (owner, group)).unzip()
    }

    fn add(&mut self, pod: &Pod, ports: &HashMap<IpAddr, BTreeSet<(u8, u16)>>) {
        let fact = self.reduced(pod);
        let Some(address) = fact.address else {
            return;
        };
        let owner = topmost_owner(self.before, pod);
        let at = (owner, (*fact.labels).clone());
        if let Some(group) = self.groups.get_mut(&at) {
            group.has_several = true;
            return;
        }
        let own = pod
            .spec
            .lasting_containers()
            .flat_map(|container| &container.ports);
        let own = own.filter_map(|port| Some((number(port.protocol), port.container_port.try_into().ok()?)));
        let group = Group {
            key: pod.key(),
            after: self.successor(pod, &at.0),
            before: fact,
            ports: own
                .chain(ports.get(&address).into_iter().flatten().copied())
                .collect(),
            has_several: false,
        };
        self.groups.insert(at, group);
    }

    /// The pod, reduced to the fields that policies depend on.
    fn reduced(&self, pod: &Pod) -> facts::Pod {
        let mut fact = facts::Pod::of(pod);
        let mut labels = pod.metadata.labels.clone();
        labels.retain(|key, _| self.labels.contains(key));
        fact.labels = Arc::new(labels);
        fact
    }

    /// The pod as the plan has it, or the one that its owner makes in its place.
    fn successor(&self, pod: &Pod, (kind, key): &Owner) -> facts::Pod {
        let changed = self.after.get::<Pod>(&pod.key());
        let mut next = changed.unwrap_or(pod).clone();
        let of = |state: &'a State| template(state.object(*kind, key)?);
        if let (Some(old), Some(new)) = (of(self.before), of(self.after))
            && old != new
        {
            let labels = &mut next.metadata.labels;
            labels.retain(|key, _| !old.metadata.labels.contains_key(key));
            labels.extend(new.metadata.labels.clone());
            let mut spec = (*new.spec).clone();
            spec.node_name.clone_from(&pod.spec.node_name);
            next.spec = spec.into();
        }
        self.reduced(&next)
    }
}

/// The ports at which services send connections to endpoints.
fn endpoint_ports(state: &State) -> HashMap<IpAddr, BTreeSet<(u8, u16)>> {
    let mut found: HashMap<IpAddr, BTreeSet<(u8, u16)>> = HashMap::new();
    for slice in state.list::<EndpointSlice>(None) {
        let ports = slice.ports.iter().filter_map(|port| {
            let protocol = number(port.protocol.unwrap_or_default());
            Some((protocol, port.port?.try_into().ok()?))
        });
        let ports: Vec<(u8, u16)> = ports.collect();
        let addresses = slice.endpoints.iter().flat_map(|endpoint| &endpoint.addresses);
        for address in addresses.filter_map(|address| address.parse().ok()) {
            found.entry(address).or_default().extend(&ports);
        }
    }
    found
}
