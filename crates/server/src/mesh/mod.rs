//! The servers' part of mutual TLS between workloads: certificates, traffic figures, and nodes that cannot take part.

mod service;

pub(crate) use service::MeshService;
