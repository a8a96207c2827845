//! The steps of a rollout.

use std::{fmt, time::Duration};

use crate::{IntOrString, duration::human};

/// A step of a rollout. Each begins when the one before is done and all new pods are healthy.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// This many pods get the new template; a percentage is rounded up.
    Pods(IntOrString),
    /// The new pods get this percentage of what Gateways and Ingresses send to the workload's Services.
    Traffic(u8),
    /// Waits for this time, or until a person promotes.
    Pause(Option<Duration>),
    /// Repeats a measurement.
    Check(Check),
    /// Runs a job from the template of the cron job with this name.
    Job(String),
    /// Moves the traffic of Services to the new pods.
    Switch,
}

/// A repeated measurement.
#[derive(Clone, Debug, PartialEq)]
pub struct Check {
    /// The measurement to take.
    pub measurement: Measurement,
    /// Measurements that have to pass.
    pub count: u16,
    /// Time between measurements.
    pub interval: Duration,
    /// Measurements that may fail.
    pub failure_limit: u16,
}

/// The measurement of a check. The target is always a pod, never an address: see `docs/workloads/rollouts.md`.
#[derive(Clone, Debug, PartialEq)]
pub enum Measurement {
    /// A request to the new pods.
    Http(HttpCheck),
    /// An instant query.
    Prometheus(PrometheusCheck),
}

/// A GET request to each new pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpCheck {
    /// The pod's port.
    pub port: u16,
    /// Path and query, in visible ASCII.
    pub path: String,
    /// The expected status; any from 200 to 299 if `None`.
    pub status: Option<u16>,
    /// Text that the body has to contain.
    pub contains: String,
}

/// A query whose every value has to be within bounds.
#[derive(Clone, Debug, PartialEq)]
pub struct PrometheusCheck {
    /// The Service in front of Prometheus.
    pub service: String,
    /// The Service's namespace; the workload's if `None`.
    pub namespace: Option<String>,
    /// The Service's port; its first one if `None`.
    pub port: Option<u16>,
    /// PromQL, in which `$(PODS)` and `$(REVISION)` are replaced.
    pub query: String,
    /// The lowest value that passes.
    pub min: Option<f64>,
    /// The highest value that passes.
    pub max: Option<f64>,
}

impl Step {
    /// True for the steps that a person can skip: pauses and checks.
    pub fn is_gate(&self) -> bool {
        !matches!(self, Self::Pods(_) | Self::Traffic(_) | Self::Switch)
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pods(share) => write!(f, "pods: {share}"),
            Self::Traffic(percent) => write!(f, "traffic: {percent}%"),
            Self::Pause(None) => f.write_str("pause: manual"),
            Self::Pause(Some(time)) => write!(f, "pause: {}", human(*time)),
            Self::Check(check) => match &check.measurement {
                Measurement::Http(http) => write!(f, "http: {}", http.path),
                Measurement::Prometheus(query) => write!(f, "prometheus: {}", query.service),
            },
            Self::Job(name) => write!(f, "job: {name}"),
            Self::Switch => f.write_str("switch traffic"),
        }
    }
}

/// The handling of the old pods during the steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// There are no steps.
    #[default]
    Plain,
    /// New pods replace old ones, and share the traffic with the others.
    Canary,
    /// All old pods stay, and have all traffic until [`Step::Switch`].
    BlueGreen {
        /// A Service that leads to the new pods from the start.
        preview_service: Option<String>,
    },
}
