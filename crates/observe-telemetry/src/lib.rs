//! Metrics, logs and events as requests of OpenTelemetry's protocol (OTLP), and their way to a receiver.
//!
//! [`metrics`] and [`logs`] encode [`Batch`]es, [`wire`] turns one into an HTTP request and judges the response, and a [`SendingQueue`]
//! keeps those on disk that cannot be sent now. The caller opens the connections.

mod batch;
pub mod logs;
pub mod metrics;
mod otlp;
mod sending_queue;
mod spool;
pub mod wire;

pub use batch::Batch;
pub use sending_queue::{QueueStatus, Receiver, SendingQueue};

/// The resource attributes that all data of an export has.
pub type Attributes = std::collections::BTreeMap<String, String>;
