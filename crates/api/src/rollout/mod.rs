//! Rollouts beyond Kubernetes: automatic rollback, canary steps and blue/green.
//!
//! The settings are annotations of the workload, so that its manifest stays valid for other tools. Admission and
//! controllers read them with one parser, into a [`Policy`]. The progress is a [`RolloutStatus`] in the workload's status.

pub(crate) mod fields;
mod pods;
mod policy;
mod request;
mod share;
mod stage;
mod status;
mod step;
mod steps;

pub use crate::marks::{
    AUTO_ROLLBACK, AUTOSCALED, BLUE_GREEN, CANARY, CONFIG_VERSIONS, MAX_FAILED_PODS, MIN_HEALTHY_TIME,
    PROGRESS_DEADLINE, QUERIES_FROM, ROLL_ON_CONFIG_CHANGE, ROLLED_BACK, ROLLOUT_REQUEST as REQUEST,
};
use crate::{Kind, ObjectMeta};

pub use pods::{has_failed, problem};
pub use policy::Policy;
pub use request::Request;
pub use share::TrafficShare;
pub use stage::Stage;
pub use status::{CheckStatus, RolloutPhase, RolloutStatus};
pub use step::{Check, HttpCheck, Measurement, PrometheusCheck, Step, Strategy};
pub(crate) use steps::document;

/// The format of the state that introduced [`RolloutStatus`].
pub const FORMAT: u32 = 4;

/// The first format with [`Step::Traffic`]: an older leader would ignore all steps of a list that has one.
pub const TRAFFIC_SINCE: u32 = 11;

/// The kinds that have rollouts.
pub const KINDS: [Kind; 3] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet];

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

/// True if the object has the annotation with the value `true`.
pub fn is_on(meta: &ObjectMeta, annotation: &str) -> bool {
    meta.annotations
        .get(annotation)
        .is_some_and(|value| value == "true")
}
