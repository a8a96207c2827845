//! The one answer to "where is the data?": the claims and the paths of nodes that a set of objects has. Pure.
//!
//! A backup asks it of the cluster's state, a restore of the saved objects, and a drain or removal of what a client has listed.

mod coverage;
mod members;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{
    Kind, Object, ObjectKey, ObjectMeta, PersistentVolume, PersistentVolumeClaim, Pod,
    PodSecurityConfiguration, PodSecurityConfigurationSpec, PodSpec, Resource, SecurityLevel,
    host_paths::is_within,
    marks::HOME,
    stack::{DIRECTORY, STAYS_WITH, is_home_volume},
};

pub use self::coverage::{Coverage, is_of_docker_driver};
pub use self::members::apart_warning;
use crate::{NodePath, Source};

/// The data of a cluster.
#[derive(Debug, Default)]
pub struct Inventory<'a> {
    /// Without the claims that end with their pod, or that are deleted and no longer used.
    pub claims: BTreeMap<ObjectKey, Claim<'a>>,
    /// Without sockets, devices and the system's paths.
    pub paths: BTreeMap<NodePath, PathUse>,
    /// The workloads whose templates have added paths. Only their pods pass admission.
    pub templates: Vec<&'a Object>,
    /// The sources of each pod that has a node and has not ended.
    uses: Vec<(&'a Pod, BTreeSet<Source>)>,
}

/// A claim, and where its data is.
#[derive(Clone, Copy, Debug)]
pub struct Claim<'a> {
    /// The claim itself.
    pub object: &'a PersistentVolumeClaim,
    /// The volume that is bound to it.
    pub volume: Option<&'a PersistentVolume>,
    /// True if it has no data, and only marks the node of a stack's services.
    pub is_home: bool,
}

/// How workloads use a path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PathUse {
    /// The homes of the services that stay with it; none for a plain `hostPath`.
    pub homes: BTreeSet<ObjectKey>,
    /// True if a container may write to it, or it is in the directory of a stack's project.
    pub is_own: bool,
}

impl<'a> Inventory<'a> {
    /// The kinds that [`Self::of`] needs.
    pub const KINDS: [Kind; 9] = [
        Kind::PodSecurityConfiguration,
        Kind::Namespace,
        Kind::PersistentVolumeClaim,
        Kind::PersistentVolume,
        Kind::Pod,
        Kind::Deployment,
        Kind::StatefulSet,
        Kind::Job,
        Kind::CronJob,
    ];

    /// A stopped service has its paths too. A namespace that is being deleted has no data.
    pub fn of(objects: &[&'a Object]) -> Self {
        Self::distrusting(objects, |_| false)
    }

    /// As [`Self::of`], without the paths in the templates of the workloads whose pods would be refused.
    pub fn distrusting(objects: &[&'a Object], is_refused: impl Fn(&Object) -> bool) -> Self {
        let configuration = objects
            .iter()
            .copied()
            .find_map(PodSecurityConfiguration::from_object);
        let configuration = configuration.map(|one| &one.spec);
        let mut volumes = BTreeMap::new();
        let mut namespaces = BTreeMap::new();
        for object in objects.iter().copied() {
            volumes
                .extend(PersistentVolume::from_object(object).map(|volume| (&volume.metadata.name, volume)));
            if let Object::Namespace(namespace) = object {
                namespaces.insert(&namespace.metadata.name, &namespace.metadata);
            }
        }
        let lasting = objects.iter().copied().filter(|object| {
            let namespace = namespaces.get(&object.meta().namespace);
            namespace.is_none_or(|meta| !meta.is_deleting())
        });
        let mut inventory = Self::default();
        for object in lasting.clone().filter_map(PersistentVolumeClaim::from_object) {
            let volume = volumes.get(&object.spec.volume_name).copied();
            let volume = volume.filter(|volume| volume.belongs_to(&object.metadata));
            inventory.claims.insert(
                object.key(),
                Claim {
                    object,
                    volume,
                    is_home: object.metadata.annotations.contains_key(HOME),
                },
            );
        }
        let mut mounted = BTreeSet::new();
        for object in lasting {
            if let Some(namespace) = namespaces.get(&object.meta().namespace) {
                let is_trusted = admits_paths(configuration, namespace) && !is_refused(object);
                inventory.add_workload(namespace, (object, is_trusted), &mut mounted);
            }
        }
        inventory.link_image_volumes();
        inventory.keep_lasting(&mounted);
        inventory
    }

    /// The data of which this node has the only current copy.
    pub fn only_on(&self, node: &str) -> Vec<Source> {
        let paths = self
            .paths
            .iter()
            .filter(|(path, used)| path.node == node && used.is_own);
        let claims = self.claims.iter().filter(|(_, claim)| {
            !claim.is_home
                && claim
                    .volume
                    .is_some_and(|volume| volume.only_node().or(pinned_node(volume)) == Some(node))
        });
        let paths = paths.map(|(path, _)| Source::Path(path.clone()));
        claims
            .map(|(key, _)| Source::Claim(key.clone()))
            .chain(paths)
            .collect()
    }

    /// The pods that have a node, have not ended, and use one of these sources.
    pub fn users(&self, sources: &[Source]) -> Vec<&'a Pod> {
        let uses = self
            .uses
            .iter()
            .filter(|(_, own)| sources.iter().any(|source| own.contains(source)));
        uses.map(|(pod, _)| *pod).collect()
    }

    /// The sources in the groups that have to be of one moment: those of one pod, and paths inside each other.
    pub fn moments(&self, sources: &BTreeSet<Source>) -> Vec<Vec<Source>> {
        let all = Vec::from_iter(sources);
        let mut parents = Vec::from_iter(0..all.len());
        let root = |parents: &[usize], mut index: usize| {
            while parents[index] != index {
                index = parents[index];
            }
            index
        };
        let mut join = |one: usize, other: usize| {
            let [one, other] = [one, other].map(|index| root(&parents, index));
            parents[one.max(other)] = one.min(other);
        };
        for (_, own) in &self.uses {
            let indexes = Vec::from_iter(own.iter().filter_map(|source| all.binary_search(&source).ok()));
            indexes.windows(2).for_each(|pair| join(pair[0], pair[1]));
        }
        for (index, outer) in all.iter().enumerate() {
            let Source::Path(outer) = outer else { break };
            for (later, inner) in all.iter().enumerate().skip(index + 1) {
                match inner {
                    Source::Path(inner)
                        if inner.node == outer.node && is_within(&inner.path, &outer.path) =>
                    {
                        join(index, later);
                    }
                    Source::Path(inner)
                        if inner.node == outer.node && inner.path.starts_with(&outer.path) => {}
                    _ => break,
                }
            }
        }
        let mut groups: BTreeMap<usize, Vec<Source>> = BTreeMap::new();
        for (index, source) in all.into_iter().enumerate() {
            groups
                .entry(root(&parents, index))
                .or_default()
                .push(source.clone());
        }
        groups.into_values().collect()
    }

    /// Adds the claims that its containers mount to `mounted`. A template could name any path, and so counts only if it `is_trusted`.
    fn add_workload(
        &mut self,
        namespace: &ObjectMeta,
        (object, is_trusted): (&'a Object, bool),
        mounted: &mut BTreeSet<ObjectKey>,
    ) {
        let pod = Pod::from_object(object);
        let (meta, spec): (_, &PodSpec) = match (pod, object.pod_template()) {
            (Some(pod), _) => (&pod.metadata, &pod.spec),
            (_, Some((template, _))) if object.meta().controller().is_none() => {
                (&template.metadata, &template.spec)
            }
            _ => return,
        };
        let stays_with = meta.annotations.get(STAYS_WITH).map(|list| format!(", {list}, "));
        let mut home = None;
        for volume in &spec.volumes {
            let Some(claim) = &volume.persistent_volume_claim else {
                continue;
            };
            let key = ObjectKey::new(&namespace.name, &claim.claim_name);
            if is_home_volume(meta, spec, &volume.name) {
                home = Some(key);
            } else {
                mounted.insert(key);
            }
        }
        let mut node = pod
            .map(|pod| pod.spec.node_name.as_str())
            .filter(|name| !name.is_empty());
        if let Some(claim) = home.as_ref().and_then(|key| self.claims.get_mut(key)) {
            claim.is_home = true;
            // A pod has passed admission.
            let is_admitted = pod.is_some() || is_trusted;
            node = node.or(claim
                .volume
                .and_then(PersistentVolume::home)
                .filter(|_| is_admitted));
        }
        let Some(node) = node else { return };
        let project = namespace
            .annotations
            .get(DIRECTORY)
            .and_then(|text| text.split_once(':'));
        let mut sources = BTreeSet::new();
        for found in spec.data_paths() {
            let is_listed = stays_with.as_ref().is_some_and(|list| {
                ["", "/"]
                    .iter()
                    .any(|end| list.contains(&format!(", {}{end}, ", found.path)))
            });
            let is_own =
                found.is_written || project.is_some_and(|(_, directory)| is_within(&found.path, directory));
            let path = NodePath {
                node: node.to_owned(),
                path: found.path,
                namespace: namespace.name.clone(),
            };
            let used = self.paths.entry(path.clone()).or_default();
            used.is_own |= is_own;
            used.homes.extend(home.clone().filter(|_| is_listed));
            sources.insert(Source::Path(path));
        }
        self.templates
            .extend((pod.is_none() && !sources.is_empty()).then_some(object));
        if let Some(pod) = pod.filter(|pod| !pod.is_terminal() && !pod.spec.node_name.is_empty()) {
            sources.extend(pod.claims().map(Source::Claim));
            self.uses.push((pod, sources));
        }
    }

    /// The first pod of a service has the volumes of its image before they have claims, and so does not list these.
    fn link_image_volumes(&mut self) {
        let by_uid = BTreeMap::from_iter(
            self.uses
                .iter()
                .enumerate()
                .map(|(index, (pod, _))| (pod.metadata.uid.clone(), index)),
        );
        for (key, claim) in &self.claims {
            let origin = claim
                .object
                .spec
                .volume_name
                .strip_prefix("skep-")
                .and_then(|rest| rest.rsplit_once('-'));
            if let Some(index) = origin.and_then(|(uid, _)| by_uid.get(uid)) {
                self.uses[*index].1.insert(Source::Claim(key.clone()));
            }
        }
    }

    /// A deleted claim lasts as long as a pod goes on with it, which may be weeks.
    fn keep_lasting(&mut self, mounted: &BTreeSet<ObjectKey>) {
        let staying = self.uses.iter().filter(|(pod, _)| !pod.metadata.is_deleting());
        let used = BTreeSet::from_iter(staying.flat_map(|(_, sources)| sources));
        self.claims.retain(|key, claim| {
            claim.is_home &= !mounted.contains(key);
            let meta = &claim.object.metadata;
            let is_ephemeral = meta
                .controller()
                .is_some_and(|owner| owner.kind == Pod::KIND.as_str());
            !is_ephemeral && (!meta.is_deleting() || used.contains(&Source::Claim(key.clone())))
        });
    }
}

/// True if the Pod Security Standard that the namespace enforces allows a `hostPath`: by its exemption, its label, or the cluster's default.
fn admits_paths(configuration: Option<&PodSecurityConfigurationSpec>, namespace: &ObjectMeta) -> bool {
    if configuration.is_some_and(|spec| spec.exemptions.namespaces.contains(&namespace.name)) {
        return true;
    }
    match namespace.labels.get("pod-security.kubernetes.io/enforce") {
        Some(level) => level == "privileged",
        None => configuration.is_none_or(|spec| spec.enforce == SecurityLevel::Privileged),
    }
}

/// The node of a volume that people manage, if its affinity names exactly one.
pub fn pinned_node(volume: &PersistentVolume) -> Option<&str> {
    let affinity = volume
        .spec
        .node_affinity
        .as_ref()
        .filter(|_| volume.manager().is_none())?;
    let [term] = &affinity.required.node_selector_terms[..] else {
        return None;
    };
    let by_label = term
        .match_expressions
        .iter()
        .filter(|one| one.key == skep_api::well_known::HOSTNAME);
    let requirement = term.match_fields.iter().chain(by_label).next()?;
    match (&requirement.values[..], requirement.operator) {
        ([name], skep_api::NodeSelectorOperator::In) => Some(name),
        _ => None,
    }
}
