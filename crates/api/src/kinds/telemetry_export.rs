//! Telemetry exports: the receivers to which the servers send metrics and logs by OpenTelemetry's protocol.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, Quantity, duration, is_default, names};

/// Sends metrics, pods' logs, events and the audit log to a receiver of OTLP. The servers queue them on disk while it is away.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TelemetryExport {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: TelemetryExportSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: TelemetryExportStatus,
}

/// The receiver, and the data that it gets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TelemetryExportSpec {
    /// An `http://` or `https://` URL, without `/v1/metrics` or `/v1/logs`. The host `NAME.NAMESPACE.svc` is a Service.
    pub endpoint: String,
    /// `HTTP` by default.
    pub protocol: TelemetryProtocol,
    /// A Secret in `kube-system`. Each of its keys becomes a header of the requests.
    #[serde(skip_serializing_if = "is_default")]
    pub headers_secret_name: String,
    /// CA certificates in PEM, encoded in base64; the machine's own by default.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
    /// The kinds of data that are sent; all by default.
    #[serde(skip_serializing_if = "is_default")]
    pub signals: Vec<Signal>,
    /// The namespaces whose logs and events are sent, with `*` for any text; all by default.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// The names of the metrics that are sent, with `*` for any text; all by default.
    #[serde(skip_serializing_if = "is_default")]
    pub metrics: Vec<String>,
    /// How often metrics are sent, from `1s` to `24h`; `1m` by default.
    #[serde(skip_serializing_if = "is_default")]
    pub interval: String,
    /// The disk space of each server's queues, at least `1Mi`; `256Mi` by default. The signals get equal shares, and a full queue drops its oldest data.
    #[serde(skip_serializing_if = "is_default")]
    pub buffer_size: Option<Quantity>,
    /// Resource attributes of all data, such as `k8s.cluster.name`.
    #[serde(skip_serializing_if = "is_default")]
    pub attributes: BTreeMap<String, String>,
}

/// A transport of OTLP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TelemetryProtocol {
    /// Protobuf over HTTP/1.1, usually at port 4318.
    #[default]
    #[serde(rename = "HTTP")]
    Http,
    /// gRPC, usually at port 4317.
    #[serde(rename = "GRPC")]
    Grpc,
}

/// A kind of telemetry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Signal {
    /// The families of `/metrics`.
    #[default]
    Metrics,
    /// The output of containers.
    Logs,
    /// Events, as log records.
    Events,
    /// The lines of the audit log, as log records.
    Audit,
}

/// Observed state of a telemetry export.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TelemetryExportStatus {
    /// One for each server and signal.
    #[serde(skip_serializing_if = "is_default")]
    pub deliveries: Vec<Delivery>,
}

/// The result of a server's last request for one signal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Delivery {
    /// Empty in a cluster of one machine.
    #[serde(skip_serializing_if = "is_default")]
    pub server: String,
    /// The kind of data.
    pub signal: Signal,
    /// The result.
    pub state: DeliveryState,
    /// The cause of a state other than `Idle` and `Sent`.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// The results of a delivery, from the best to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum DeliveryState {
    /// There was nothing to send yet.
    #[default]
    Idle,
    /// The receiver has accepted the data.
    Sent,
    /// The data waits on disk.
    Queued,
    /// The receiver has refused data as invalid, and it is not sent again.
    Refused,
    /// The queue or the disk is full, and data is lost.
    Dropping,
}

impl Signal {
    /// Every signal.
    pub const ALL: [Self; 4] = [Self::Metrics, Self::Logs, Self::Events, Self::Audit];
}

impl TelemetryExportSpec {
    /// True if the signal is sent.
    pub fn has(&self, signal: Signal) -> bool {
        self.signals.is_empty() || self.signals.contains(&signal)
    }

    /// True if the logs and events of this namespace are sent.
    pub fn covers(&self, namespace: &str) -> bool {
        names::is_selected(&self.namespaces, namespace)
    }

    /// The interval, or its default.
    pub fn every(&self) -> Duration {
        duration::parse(&self.interval).unwrap_or(Duration::from_mins(1))
    }

    /// The disk space of one signal's queue.
    pub fn queue_bytes_max(&self) -> u64 {
        let whole = self.buffer_size.as_ref().map_or(256 << 20, Quantity::units);
        let signals = Signal::ALL.into_iter().filter(|signal| self.has(*signal));
        whole.unsigned_abs() / signals.count() as u64
    }

    /// The decoded `caBundle`; `None` if it is not base64.
    pub fn ca_pem(&self) -> Option<Vec<u8>> {
        crate::public_key::decode_wrapped(&self.ca_bundle)
    }
}
