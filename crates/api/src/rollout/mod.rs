//! Rollouts beyond Kubernetes: automatic rollback, canary steps and blue/green.
//!
//! The settings are annotations of the workload, so that its manifest stays valid for other tools. Admission and
//! controllers read them with one parser, into a [`Policy`]. The progress is a [`RolloutStatus`] in the workload's status.

pub(crate) mod fields;
mod pods;
mod policy;
mod request;
mod share;
mod status;
mod step;
mod steps;

use crate::{Kind, ObjectMeta};

pub use pods::{has_failed, problem};
pub use policy::Policy;
pub use request::Request;
pub use share::TrafficShare;
pub use status::{CheckStatus, RolloutPhase, RolloutStatus};
pub use step::{Check, HttpCheck, Measurement, PrometheusCheck, Step, Strategy};
pub(crate) use steps::document;

/// The format of the state that introduced [`RolloutStatus`].
pub const FORMAT: u32 = 4;

/// The first format with [`Step::Traffic`]: an older leader would ignore all steps of a list that has one.
pub const TRAFFIC_SINCE: u32 = 11;

/// The kinds that have rollouts.
pub const KINDS: [Kind; 3] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet];

/// `true`: a failed rollout returns to the stable revision.
pub const AUTO_ROLLBACK: &str = "skep.io/auto-rollback";

/// Time without progress after which the rollout of a stateful set or daemon set has failed.
pub const PROGRESS_DEADLINE: &str = "skep.io/progress-deadline";

/// Time for which a new pod has to stay ready to count as healthy.
pub const MIN_HEALTHY_TIME: &str = "skep.io/min-healthy-time";

/// Count or percentage of pods that may fail without failing the rollout.
pub const MAX_FAILED_PODS: &str = "skep.io/max-failed-pods";

/// The steps of a canary rollout, a list in YAML.
pub const CANARY: &str = "skep.io/canary";

/// `true`, or the settings of a blue/green rollout in YAML.
pub const BLUE_GREEN: &str = "skep.io/blue-green";

/// `true`: a change of a config map or secret that the pods use starts a rollout.
pub const ROLL_ON_CONFIG_CHANGE: &str = "skep.io/roll-on-config-change";

/// The versions of those that were seen last, as `configmap/NAME=VERSION,…`. It is not in the template, so that a rollback does
/// not start the same rollout again.
pub const CONFIG_VERSIONS: &str = "skep.io/config-versions";

/// `true`: `apply` sets `spec.replicas` only when it creates the workload.
pub const AUTOSCALED: &str = "skep.io/autoscaled";

/// The annotations that authors of workloads write.
pub const SETTINGS: [&str; 8] = [
    AUTO_ROLLBACK,
    PROGRESS_DEADLINE,
    MIN_HEALTHY_TIME,
    MAX_FAILED_PODS,
    CANARY,
    BLUE_GREEN,
    ROLL_ON_CONFIG_CHANGE,
    AUTOSCALED,
];

/// A [`Request`] to the workload's controller, which removes it.
pub const REQUEST: &str = "skep.io/rollout-request";

/// Why the controller has put the stable template back. Removed by the next `apply` or rollout.
pub const ROLLED_BACK: &str = "skep.io/rolled-back";

/// Service annotation: the other namespaces whose rollouts may send it Prometheus queries, with commas between, or `*`.
pub const QUERIES_FROM: &str = "skep.io/rollout-queries-from";

/// True if the object has the annotation with the value `true`.
pub fn is_on(meta: &ObjectMeta, annotation: &str) -> bool {
    meta.annotations
        .get(annotation)
        .is_some_and(|value| value == "true")
}
