//! `skep netd`: the network services of a node that outlive its agent. It answers the DNS queries of pods, runs their proxies for
//! mutual TLS, keeps their second interfaces, and announces the addresses of load balancers.
//!
//! The agent starts it and sends it [`NetdCommand`]s. Without an agent it goes on with the last facts. The next agent starts a successor,
//! which takes over pods and listening sockets; the predecessor ends with its last connection.

mod attachments;
mod balancer;
mod dns_listener;
mod handover;
mod mesh;
mod mtls;
mod names;
mod node;
mod process;
mod protocol;
mod routes;
mod run;
mod sockets;

pub use handover::socket;
pub use process::Process;
pub use protocol::{
    AttachedPod, AttachmentState, Call, Certificate, Config, DnsClient, Event, MeshPod, NetdCommand,
    NodeReadiness, Report, Subject, has_balancers, line,
};
pub use run::run;
