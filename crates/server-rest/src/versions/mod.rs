//! Aliases: other API versions under which built-in kinds are served.

mod event;

pub(crate) use event::field_selector as event_field_selector;
use skep_api::{Kind, autoscaler_v1};
use skep_proto::request::Conversion;

/// Another API version of a built-in kind.
#[derive(Clone, Copy, Debug)]
pub struct Alias {
    /// The kind that is stored.
    pub kind: Kind,
    /// The API group, which differs from the stored kind's for `events.k8s.io`.
    pub group: &'static str,
    /// Without the group.
    pub version: &'static str,
    /// `None` for a beta version that Kubernetes has removed, whose documents differ in `apiVersion` only.
    pub conversion: Option<Conversion>,
}

const AUTOSCALER_V1: Alias = Alias {
    kind: Kind::HorizontalPodAutoscaler,
    group: "autoscaling",
    version: "v1",
    conversion: Some(Conversion {
        to_client: autoscaler_v1::to_client,
        from_client: autoscaler_v1::from_client,
    }),
};

/// Betas with other fields or defaults, such as those of Ingress and CustomResourceDefinition, are not served.
const BETAS: [(Kind, &str); 15] = [
    (Kind::ClusterRole, "v1beta1"),
    (Kind::ClusterRoleBinding, "v1beta1"),
    (Kind::CronJob, "v1beta1"),
    (Kind::DaemonSet, "v1beta2"),
    (Kind::Deployment, "v1beta2"),
    (Kind::HorizontalPodAutoscaler, "v2beta2"),
    (Kind::Lease, "v1beta1"),
    (Kind::PodDisruptionBudget, "v1beta1"),
    (Kind::PriorityClass, "v1beta1"),
    (Kind::ReplicaSet, "v1beta2"),
    (Kind::Role, "v1beta1"),
    (Kind::RoleBinding, "v1beta1"),
    (Kind::StatefulSet, "v1beta2"),
    (Kind::StorageClass, "v1beta1"),
    (Kind::VolumeSnapshot, "v1beta1"),
];

pub(crate) fn aliases() -> impl Iterator<Item = Alias> {
    let betas = BETAS.into_iter().map(|(kind, version)| Alias {
        kind,
        group: kind.group(),
        version,
        conversion: None,
    });
    converted_aliases().into_iter().chain(betas)
}

/// The aliases that Kubernetes serves too. Their documents have other fields.
pub fn converted_aliases() -> [Alias; 2] {
    [AUTOSCALER_V1, event::V1]
}

impl Alias {
    /// The warning for clients that use a removed version.
    pub(crate) fn warning(&self) -> Option<String> {
        let Self {
            kind, group, version, ..
        } = self;
        let difference = match kind {
            Kind::PodDisruptionBudget => ", where an empty selector selects all pods",
            _ => "",
        };
        self.conversion.is_none().then(|| {
            format!(
                "{group}/{version} {kind} has been removed from Kubernetes; skep treats it as {}{difference}",
                kind.api_version()
            )
        })
    }
}
