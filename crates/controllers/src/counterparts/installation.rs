//! [`Installation`]: the workload with the controller of a program.
//!
//! Anybody can choose a name, so a workload counts only with rights that an administrator has given.

use skep_access::{Attributes, User, allows};
use skep_api::{Counterpart, Kind, Object, ObjectKey, Pod, PodPhase, PodSpec};
use skep_state::State;

pub(super) const KINDS: [Kind; 3] = [Kind::Deployment, Kind::DaemonSet, Kind::StatefulSet];

#[derive(Clone, Copy)]
pub(super) struct Installation<'a> {
    state: &'a State,
    pub workload: &'a Object,
}

impl<'a> Installation<'a> {
    /// Includes those with rights in their namespace alone, if an administrator has installed the program's definitions.
    pub(super) fn all(state: &'a State, program: Counterpart) -> impl Iterator<Item = Self> {
        let is_defined = state.has_definitions_of(program);
        let workloads = KINDS.into_iter().flat_map(move |kind| state.objects(kind, None));
        workloads
            .filter(move |workload| !workload.meta().is_deleting() && bears_name(workload, program))
            .map(move |workload| Self { state, workload })
            .filter(move |one| {
                one.serves_cluster(program)
                    || is_defined && one.has_rights(program, &one.workload.meta().namespace)
            })
    }

    pub(super) fn named(state: &'a State, kind: Kind, key: &ObjectKey) -> Option<Self> {
        Some(Self {
            state,
            workload: state.object(kind, key)?,
        })
    }

    /// A handover holds for all namespaces, so the owner of one must not be able to cause it.
    pub(super) fn serves_cluster(self, program: Counterpart) -> bool {
        self.has_rights(program, "")
    }

    /// A program acts before it is ready, and ingress-nginx cannot get ready while skep has its ports.
    pub(super) fn has_started(self) -> bool {
        self.pods().any(|pod| pod.status.phase == PodPhase::Running)
    }

    pub(super) fn is_ready(self) -> bool {
        self.pods()
            .any(|pod| pod.is_ready() && !pod.metadata.is_deleting())
    }

    /// True if it does nothing while it is refused its Lease.
    pub(super) fn elects_leader(self, program: Counterpart) -> bool {
        let containers = self.spec().into_iter().flat_map(|spec| &spec.containers);
        let mut flags = containers
            .flat_map(|one| &one.args)
            .map(|arg| arg.trim_start_matches('-'));
        match program {
            Counterpart::CertManager => !flags.any(|flag| flag == "leader-elect=false"),
            _ => flags.any(|flag| ["leader-election", "leader-election=true"].contains(&flag)),
        }
    }

    fn spec(self) -> Option<&'a PodSpec> {
        self.workload.pod_spec().map(|(spec, _)| spec)
    }

    fn pods(self) -> impl Iterator<Item = &'a Pod> {
        let selector = self.workload.pod_selector();
        let pods = self.state.list::<Pod>(Some(&self.workload.meta().namespace));
        pods.filter(move |pod| {
            selector
                .as_ref()
                .is_some_and(|own| own.matches(&pod.metadata.labels))
        })
    }

    fn has_rights(self, program: Counterpart, scope: &str) -> bool {
        let namespace = &self.workload.meta().namespace;
        let name = self.spec().map(|spec| spec.service_account_name.as_str());
        let account = ObjectKey::new(
            namespace,
            name.filter(|name| !name.is_empty()).unwrap_or("default"),
        );
        let user = User::of_service_account(&account);
        let (group, resource) = program.status();
        ["update", "patch"].into_iter().any(|verb| {
            let write = Attributes::resource(verb, group, resource).subresource("status");
            allows(self.state, &user, &write.in_namespace(scope))
        })
    }
}

/// True if the program's name is a part of the name, the label or an image of a workload or pod.
pub(super) fn bears_name(object: &Object, program: Counterpart) -> bool {
    let meta = object.meta();
    let labels = ["app", "app.kubernetes.io/name"]
        .into_iter()
        .filter_map(|key| meta.labels.get(key));
    let containers = object
        .pod_spec()
        .into_iter()
        .flat_map(|(spec, _)| &spec.containers);
    let mut names = [&meta.name]
        .into_iter()
        .chain(labels)
        .chain(containers.map(|one| &one.image));
    names.any(|name| name.contains(program.name()))
}
