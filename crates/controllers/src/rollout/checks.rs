//! HTTP and Prometheus checks without the I/O: which requests are due, what the answers mean, and how that is recorded.
//!
//! A request goes to a port of a pod, never to an address from a manifest. The pod is one of the workload's own, or stands
//! behind a Service of the same namespace or one that invites the namespace.

use std::time::Duration;

use serde_json::Value;
use skep_api::{
    Object, ObjectKey, Pod, Resource, Service, Time,
    rollout::{
        Check, HttpCheck, Measurement, Policy, PrometheusCheck, QUERIES_FROM, RolloutPhase, RolloutStatus,
        Step,
    },
};
use skep_state::{Change, State};

use super::spec;
use crate::{
    endpoints::Backend,
    pods::{dependents, is_active, status_change},
};

/// The most pods that one HTTP measurement asks; the next one continues with the others.
const PODS_MAX: usize = 20;

/// The longest message of a measurement, in characters.
const MESSAGE_CHARS_MAX: usize = 300;

/// The next measurement of a workload's check.
#[derive(Clone, Debug)]
pub struct Due {
    check: Check,
    status: RolloutStatus,
}

/// A GET request to a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodRequest {
    /// The pod.
    pub pod: ObjectKey,
    /// The pod's port.
    pub port: u16,
    /// Path and query string.
    pub path: String,
    /// PromQL for the parameter `query`, not encoded yet.
    pub query: Option<String>,
}

/// The result of a request.
#[derive(Clone, Debug)]
pub enum CheckResponse {
    /// Status and body.
    Response(u16, Vec<u8>),
    /// The pod refused the connection, broke it off or took too long.
    Broken(String),
    /// The pod's node could not be reached.
    Unreachable(String),
}

/// The result of a measurement, from best to worst.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// The measurement counts towards `count`.
    Passed(String),
    /// The measurement proves nothing about the new pods, and is repeated until the deadline.
    Inconclusive(String),
    /// The measurement counts towards `failureLimit`.
    Failed(String),
}

impl Due {
    /// `None` unless the workload's rollout waits for a measurement.
    pub fn of(workload: &Object) -> Option<Self> {
        let status = workload
            .rollout()
            .filter(|status| status.phase == RolloutPhase::Checking)?;
        let Step::Check(check) = Policy::of(workload).step(status)?.clone() else {
            return None;
        };
        let is_open = status.check.passed < check.count && status.check.failed <= check.failure_limit;
        is_open.then(|| Self {
            check,
            status: status.clone(),
        })
    }

    /// The time until it is to be taken; none if the clock was set back.
    pub fn wait(&self, now: Time) -> Duration {
        let last = self.status.check.last_time.filter(|last| *last <= now);
        last.map_or(Duration::ZERO, |last| {
            self.check.interval.saturating_sub(now.since(last))
        })
    }

    /// The requests of the measurement.
    ///
    /// # Errors
    /// If there is nobody to ask.
    pub fn requests(&self, state: &State, workload: &Object) -> Result<Vec<PodRequest>, Finding> {
        let pods = self.new_pods(state, workload);
        match &self.check.measurement {
            Measurement::Http(http) => {
                let requested = usize::from(self.status.check.passed + self.status.check.failed) * PODS_MAX;
                let next = pods.iter().cycle().skip(requested).take(pods.len().min(PODS_MAX));
                let request = |pod: &&Pod| PodRequest {
                    pod: pod.key(),
                    port: http.port,
                    path: http.path.clone(),
                    query: None,
                };
                Ok(next.map(request).collect())
            }
            Measurement::Prometheus(check) => {
                let own = &workload.meta().namespace;
                let service = ObjectKey::new(check.namespace.as_ref().unwrap_or(own), &check.service);
                let (pod, port) =
                    service_pod(state, own, &service, check.port).map_err(Finding::Inconclusive)?;
                let names: Vec<&str> = pods.iter().map(|pod| pod.metadata.name.as_str()).collect();
                let query = check
                    .query
                    .replace("$(PODS)", &names.join("|").replace('.', "[.]"));
                let query = Some(query.replace("$(REVISION)", self.status.hash()));
                Ok(vec![PodRequest {
                    pod,
                    port,
                    path: "/api/v1/query".to_owned(),
                    query,
                }])
            }
        }
    }

    /// The worst finding among the answers.
    pub fn judge(&self, answers: &[(PodRequest, CheckResponse)]) -> Finding {
        let findings = answers.iter().map(|(request, answer)| {
            let pod = &request.pod.name;
            match (&self.check.measurement, answer) {
                (Measurement::Http(check), CheckResponse::Response(status, body)) => {
                    http(check, pod, *status, body)
                }
                (Measurement::Prometheus(check), CheckResponse::Response(status, body)) => {
                    prometheus(check, *status, body)
                }
                (Measurement::Http(_), CheckResponse::Broken(why)) => {
                    Finding::Failed(format!("{pod}: {why}"))
                }
                (_, CheckResponse::Broken(why) | CheckResponse::Unreachable(why)) => {
                    Finding::Inconclusive(format!("{pod}: {why}"))
                }
            }
        });
        findings
            .max()
            .unwrap_or_else(|| Finding::Inconclusive("no new pod is ready".to_owned()))
    }

    /// Counts the finding in the workload as it is now; `None` if its rollout has moved on, or has counted another one.
    pub fn record(&self, workload: &Object, finding: &Finding, now: Time) -> Option<Change> {
        let mut workload = workload.clone();
        let status = workload
            .rollout_mut()
            .filter(|status| position(status) == position(&self.status))?;
        let (count, message) = match finding {
            Finding::Passed(message) => (Some(&mut status.check.passed), message),
            Finding::Failed(message) => (Some(&mut status.check.failed), message),
            Finding::Inconclusive(message) => (None, message),
        };
        if let Some(count) = count {
            *count += 1;
            status.progress_time = Some(now);
        }
        status.check.last_time = Some(now);
        status.check.message = message
            .chars()
            .filter(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect();
        Some(status_change(workload))
    }

    fn new_pods<'a>(&self, state: &'a State, workload: &'a Object) -> Vec<&'a Pod> {
        let owners = spec::revision(state, workload, &self.status.revision)
            .into_iter()
            .chain([workload]);
        let pods = owners.flat_map(|owner| dependents::<Pod>(state, &owner.meta().uid));
        let mut pods: Vec<&Pod> = pods
            .filter(|pod| is_active(pod) && pod.is_ready() && self.status.is_new(pod))
            .collect();
        pods.sort_by_key(|pod| &pod.metadata.name);
        pods
    }
}

fn position(status: &RolloutStatus) -> (&str, u16, Option<Time>, Option<Time>) {
    (
        &status.revision,
        status.step,
        status.step_start_time,
        status.check.last_time,
    )
}

/// A ready pod behind a Service that the namespace `own` may query, and its port.
pub(crate) fn service_pod(
    state: &State,
    own: &str,
    key: &ObjectKey,
    wanted: Option<u16>,
) -> Result<(ObjectKey, u16), String> {
    let service = state.get::<Service>(key);
    let invited = service.and_then(|service| service.metadata.annotations.get(QUERIES_FROM));
    let is_invited =
        invited.is_some_and(|list| list.split(',').any(|name| ["*", own].contains(&name.trim())));
    if key.namespace != own && !is_invited {
        return Err(format!(
            "there is no service {key} with the annotation {QUERIES_FROM}={own}"
        ));
    }
    let service = service.ok_or_else(|| format!("there is no service {key}"))?;
    let mut ports = service.spec.ports.iter();
    let port = ports.find(|port| wanted.is_none_or(|wanted| port.port == i32::from(wanted)));
    let name = &port
        .ok_or_else(|| format!("service {key} has no such port"))?
        .name;
    let mut ready = Backend::all(state, service)
        .into_iter()
        .filter(|backend| backend.is_ready(service));
    let found = ready.find_map(|backend| {
        let port = backend
            .ports
            .iter()
            .find(|port| port.name.as_ref() == Some(name))?;
        Some((backend.pod.key(), u16::try_from(port.port?).ok()?))
    });
    found.ok_or_else(|| format!("service {key} has no ready pod"))
}

fn http(check: &HttpCheck, pod: &str, status: u16, body: &[u8]) -> Finding {
    let answered = format!("{pod} answered {status}");
    if !check
        .status
        .map_or((200..300).contains(&status), |wanted| wanted == status)
    {
        Finding::Failed(answered)
    } else if !String::from_utf8_lossy(body).contains(&check.contains) {
        Finding::Failed(format!("{answered} without `{}`", check.contains))
    } else {
        Finding::Passed(answered)
    }
}

fn prometheus(check: &PrometheusCheck, status: u16, body: &[u8]) -> Finding {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    if answer["errorType"] == "bad_data" {
        return Finding::Failed(format!(
            "the query is invalid: {}",
            answer["error"].as_str().unwrap_or_default()
        ));
    }
    let result = &answer["data"]["result"];
    let samples: Vec<&Value> = match answer["data"]["resultType"].as_str() {
        Some("scalar") => vec![result],
        Some("vector") => result
            .as_array()
            .into_iter()
            .flatten()
            .map(|series| &series["value"])
            .collect(),
        Some(other) => {
            return Finding::Failed(format!(
                "the query returns a {other}, not an instant vector or a scalar"
            ));
        }
        None => {
            return Finding::Inconclusive(format!(
                "{} answered {status} without a query result",
                check.service
            ));
        }
    };
    // NaN is what a ratio of no requests gives.
    let values = samples
        .into_iter()
        .filter_map(|sample| sample[1].as_str()?.parse::<f64>().ok());
    let findings = values
        .filter(|value| !value.is_nan())
        .map(|value| match (check.min, check.max) {
            (Some(min), _) if value < min => {
                Finding::Failed(format!("the query returned {value}, less than {min}"))
            }
            (_, Some(max)) if value > max => {
                Finding::Failed(format!("the query returned {value}, more than {max}"))
            }
            _ => Finding::Passed(format!("the query returned {value}")),
        });
    findings
        .max()
        .unwrap_or_else(|| Finding::Inconclusive("the query returned no data".to_owned()))
}
