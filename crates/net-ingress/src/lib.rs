//! The reverse proxy for Ingresses and Gateways. It runs as a process of its own, and receives the objects that it needs from the agent.
//!
//! `cluster` turns objects into `routes`; `server` accepts connections, `proxy` answers requests, and `upstream` keeps the
//! connections to endpoints. [`run`] puts them together. [`MeshProxy`] offers the same parts to netd, for routes between pods.

mod annotations;
mod block;
mod certificates;
mod client_certificates;
mod cluster;
mod facts;
mod header;
mod mesh;
mod passwords;
mod proxy;
mod report;
mod routes;
mod run;
mod server;
mod socket;
mod upstream;

pub use mesh::{MeshConnection, MeshProxy};
pub use report::{Access, Notice, Report, Traffic};
pub use run::{Error, Options, run};
pub use server::{dismiss, kill_predecessor};
pub use upstream::Dialer;
