//! Probes and lifecycle hooks.

use serde::{Deserialize, Serialize};

use crate::{IntOrString, is_default};

/// A periodic health check of a running container. Exactly one of `httpGet`, `tcpSocket`, `exec` and `grpc` is set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Probe {
    /// Sends an HTTP GET request; a status from 200 to 399 is a success.
    #[serde(skip_serializing_if = "is_default")]
    pub http_get: Option<HttpGetAction>,
    /// Opens a TCP connection.
    #[serde(skip_serializing_if = "is_default")]
    pub tcp_socket: Option<TcpSocketAction>,
    /// Runs a command in the container: exit code 0 is a success.
    #[serde(skip_serializing_if = "is_default")]
    pub exec: Option<ExecAction>,
    /// Calls the gRPC health checking service.
    #[serde(skip_serializing_if = "is_default")]
    pub grpc: Option<GrpcAction>,
    /// Seconds between the container's start and the first check; also written `initialDelay`.
    #[serde(skip_serializing_if = "is_default", alias = "initialDelay")]
    pub initial_delay_seconds: i32,
    /// Timeout of a check in seconds; 1 where not stated.
    pub timeout_seconds: i32,
    /// Seconds between checks; 10 where not stated; also written `period`.
    #[serde(alias = "period")]
    pub period_seconds: i32,
    /// Consecutive successes after which the probe succeeds; 1 where not stated.
    pub success_threshold: i32,
    /// Consecutive failures after which the probe fails; 3 where not stated.
    pub failure_threshold: i32,
    /// Grace period in seconds if this probe stops the container; the pod's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub termination_grace_period_seconds: Option<i64>,
}

impl Default for Probe {
    fn default() -> Self {
        Self {
            http_get: None,
            tcp_socket: None,
            exec: None,
            grpc: None,
            initial_delay_seconds: 0,
            timeout_seconds: 1,
            period_seconds: 10,
            success_threshold: 1,
            failure_threshold: 3,
            termination_grace_period_seconds: None,
        }
    }
}

/// An HTTP GET request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HttpGetAction {
    /// The path, `/` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub path: String,
    /// The port, by number or by a container port's name.
    pub port: IntOrString,
    /// The host to connect to; the pod's address where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub host: String,
    /// HTTP or HTTPS; the certificate is not verified.
    #[serde(skip_serializing_if = "is_default")]
    pub scheme: UriScheme,
    /// Headers to send.
    #[serde(skip_serializing_if = "is_default")]
    pub http_headers: Vec<HttpHeader>,
}

/// The scheme of an HTTP request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum UriScheme {
    /// Plain HTTP.
    #[default]
    #[serde(rename = "HTTP")]
    Http,
    /// HTTP over TLS.
    #[serde(rename = "HTTPS")]
    Https,
}

/// A header of an HTTP request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HttpHeader {
    /// The header's name.
    pub name: String,
    /// The header's value.
    pub value: String,
}

/// A TCP connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TcpSocketAction {
    /// The port, by number or by a container port's name.
    pub port: IntOrString,
    /// The host to connect to; the pod's address where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub host: String,
}

/// A command run in the container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExecAction {
    /// The program and its arguments; no shell is involved.
    pub command: Vec<String>,
}

/// A call of the gRPC health checking service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct GrpcAction {
    /// The port's number.
    pub port: i32,
    /// Service to check; the whole server where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub service: String,
}

/// Hooks in a container's life cycle.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Lifecycle {
    /// Runs right after the start; the container does not count as running until the hook has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub post_start: Option<LifecycleHandler>,
    /// Runs before the container is stopped; counts towards the grace period.
    #[serde(skip_serializing_if = "is_default")]
    pub pre_stop: Option<LifecycleHandler>,
    /// The signal that stops the container, such as `SIGQUIT`; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub stop_signal: Option<String>,
}

/// Action of a lifecycle hook. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LifecycleHandler {
    /// Runs a command in the container.
    #[serde(skip_serializing_if = "is_default")]
    pub exec: Option<ExecAction>,
    /// Sends an HTTP GET request.
    #[serde(skip_serializing_if = "is_default")]
    pub http_get: Option<HttpGetAction>,
    /// Opens a TCP connection.
    #[serde(skip_serializing_if = "is_default")]
    pub tcp_socket: Option<TcpSocketAction>,
    /// Waits.
    #[serde(skip_serializing_if = "is_default")]
    pub sleep: Option<SleepAction>,
}

/// A wait.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SleepAction {
    /// How long, in seconds.
    pub seconds: i64,
}
