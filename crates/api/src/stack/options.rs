//! Settings of Docker's containers that a pod's spec has no fields for.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

pub use crate::marks::CONTAINER_OPTIONS;
use crate::{ObjectMeta, is_default};

/// The settings of one container. Only its labels reach beyond its pod: see [`super::LabelReader`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerOptions {
    /// Takes the place of the image's `USER`: `NAME[:GROUP]`.
    #[serde(skip_serializing_if = "is_default")]
    pub user: String,
    /// Names of supplemental groups in the image.
    #[serde(skip_serializing_if = "is_default")]
    pub groups: Vec<String>,
    /// Labels of the engine's container.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
    /// Runs the engine's init program as the first process.
    #[serde(skip_serializing_if = "is_default")]
    pub init: bool,
    /// Takes the place of the image's `STOPSIGNAL`.
    #[serde(skip_serializing_if = "is_default")]
    pub stop_signal: String,
    /// Soft and hard limits of its processes, -1 for none. Only those of [`Self::ULIMITS`] count.
    #[serde(skip_serializing_if = "is_default")]
    pub ulimits: BTreeMap<String, [i64; 2]>,
    /// The most processes and threads; 0 for the engine's default.
    #[serde(skip_serializing_if = "is_default")]
    pub pids_limit: u32,
    /// Host names that lead to the node.
    #[serde(skip_serializing_if = "is_default")]
    pub node_aliases: Vec<String>,
    /// Narrows the pod's restart policy. A container that is not restarted keeps its pod, so no controller replaces it.
    #[serde(skip_serializing_if = "is_default")]
    pub restart: Restart,
    /// If set, the image's `HEALTHCHECK` gives the container's probes, with these changes.
    #[serde(skip_serializing_if = "is_default")]
    pub image_health: Option<HealthCheck>,
    /// How long the data under the image's `VOLUME`s lasts.
    #[serde(skip_serializing_if = "is_default")]
    pub image_volumes: Lifetime,
    /// Devices of the node. The pod has to list each as a `hostPath` volume, or to request it.
    #[serde(skip_serializing_if = "is_default")]
    pub devices: Vec<Device>,
}

/// A device file of the node, or a directory of such files, in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Device {
    /// Its path on the node, or the resource of a HostDevice.
    pub source: String,
    /// Its path in the container.
    pub target: String,
    /// True allows only reading.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
}

/// When a container that has ended is started again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Restart {
    /// Whenever it ends.
    #[default]
    Always,
    /// After a failure: at most this many times, if there is a limit.
    OnFailure(Option<u32>),
    /// Not at all.
    Never,
}

/// The lifetime of a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Lifetime {
    /// One run of the container, as in Kubernetes.
    #[default]
    Run,
    /// The pod.
    Pod,
    /// The volumes of the stack.
    Stack,
}

/// Docker's health check. As in Docker, a value that is empty or 0 is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HealthCheck {
    /// `[CMD, program, argument…]`, `[CMD-SHELL, line]` or `[NONE]`.
    #[serde(skip_serializing_if = "is_default")]
    pub test: Vec<String>,
    /// Between two checks.
    #[serde(skip_serializing_if = "is_default")]
    pub interval_seconds: u64,
    /// For one check.
    #[serde(skip_serializing_if = "is_default")]
    pub timeout_seconds: u64,
    /// Failures do not count for this long after the start.
    #[serde(skip_serializing_if = "is_default")]
    pub start_period_seconds: u64,
    /// Between two checks until the first success.
    #[serde(skip_serializing_if = "is_default")]
    pub start_interval_seconds: u64,
    /// Consecutive failures that make the container unhealthy.
    #[serde(skip_serializing_if = "is_default")]
    pub retries: u64,
    /// An unhealthy container is restarted, as in Swarm. Otherwise it is only not ready.
    #[serde(skip_serializing_if = "is_default")]
    pub restarts: bool,
}

impl ContainerOptions {
    /// The limits that a container may choose. Others, such as `rtprio`, would let it take time from other pods.
    pub const ULIMITS: [&str; 6] = ["core", "fsize", "memlock", "nofile", "nproc", "stack"];

    /// The options of a pod's containers, by name; none without the annotation.
    ///
    /// # Errors
    /// If the annotation is malformed.
    pub fn all(pod: &ObjectMeta) -> Result<BTreeMap<String, Self>, String> {
        let text = pod.annotations.get(CONTAINER_OPTIONS);
        text.map_or(Ok(BTreeMap::new()), |text| serde_json::from_str(text))
            .map_err(|error| format!("the annotation {CONTAINER_OPTIONS} is invalid: {error}"))
    }

    /// The options of one container; `None` if it has none, or the annotation is malformed.
    pub fn of(pod: &ObjectMeta, container: &str) -> Option<Self> {
        Self::all(pod).ok()?.remove(container)
    }
}

impl Restart {
    /// True if a container that has been restarted this often is restarted again.
    pub fn allows(self, succeeded: bool, restarts: u32) -> bool {
        match self {
            Self::Always => true,
            Self::OnFailure(most) => !succeeded && most.is_none_or(|most| restarts < most),
            Self::Never => false,
        }
    }
}

impl HealthCheck {
    /// This check, with what it leaves open from the image's.
    #[must_use]
    pub fn over(self, image: &Self) -> Self {
        let or = |own: u64, other: u64| if own == 0 { other } else { own };
        Self {
            test: if self.test.is_empty() {
                image.test.clone()
            } else {
                self.test
            },
            interval_seconds: or(self.interval_seconds, image.interval_seconds),
            timeout_seconds: or(self.timeout_seconds, image.timeout_seconds),
            start_period_seconds: or(self.start_period_seconds, image.start_period_seconds),
            start_interval_seconds: or(self.start_interval_seconds, image.start_interval_seconds),
            retries: or(self.retries, image.retries),
            restarts: self.restarts,
        }
    }

    fn with_defaults(&self) -> Self {
        self.clone().over(&Self {
            interval_seconds: 30,
            timeout_seconds: 30,
            // Docker waits 5 s, or a whole interval.
            start_interval_seconds: 1,
            retries: 3,
            ..Self::default()
        })
    }

    /// The time from its start after which Docker calls a container unhealthy that has passed no check, however long each takes.
    pub fn deadline(&self) -> Duration {
        let check = self.with_defaults();
        let attempt = check.interval_seconds.saturating_add(check.timeout_seconds);
        Duration::from_secs(
            attempt
                .saturating_mul(check.retries)
                .saturating_add(check.start_period_seconds),
        )
    }

    /// The probes, by the names of their fields in a container; none if there is no command.
    pub fn probes(&self) -> Option<serde_json::Value> {
        let check = self.with_defaults();
        let words: Vec<&str> = check.test.iter().map(String::as_str).collect();
        let command = match words.split_first().filter(|(_, rest)| !rest.is_empty())? {
            (&"CMD", rest) => rest.to_vec(),
            (&"CMD-SHELL", rest) => [&["/bin/sh", "-c"], rest].concat(),
            _ => return None,
        };
        let field = |number: u64| i32::try_from(number).unwrap_or(i32::MAX);
        let probe = |period: u64, failures: u64| {
            serde_json::json!({
                "exec": {"command": command},
                "periodSeconds": field(period),
                "timeoutSeconds": field(check.timeout_seconds),
                "failureThreshold": field(failures),
            })
        };
        let lasting = probe(check.interval_seconds, check.retries);
        if !check.restarts {
            let startup = probe(check.start_interval_seconds, u64::MAX);
            return Some(serde_json::json!({"startupProbe": startup, "readinessProbe": lasting}));
        }
        // The time after which Docker would give up. The first probe runs at once, hence one more.
        let retry_seconds = check.interval_seconds.saturating_mul(check.retries);
        let failures = retry_seconds
            .saturating_add(check.start_period_seconds)
            .div_ceil(check.start_interval_seconds);
        let startup = probe(check.start_interval_seconds, failures.saturating_add(1));
        Some(serde_json::json!({"startupProbe": startup, "livenessProbe": lasting}))
    }
}
