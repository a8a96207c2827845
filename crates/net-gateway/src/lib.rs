//! The Gateway API as functions of the cluster state. One resolution gives both the conditions that controllers write and the
//! [`Plan`]s that servers send to the proxies, so status and traffic agree.
//! [`trace`] follows a request through the same plans, and [`convert`] writes the routes for Ingresses.
//!
//! Objects are custom objects, of the bundled definitions or of installed ones. Pure.

mod affected;
mod ancestors;
mod backend;
mod backend_tls;
mod chains;
pub mod convert;
mod display;
mod gateway;
pub mod hostname;
mod kind;
mod listener;
pub mod mesh;
pub mod nginx;
pub mod plan;
mod planning;
mod references;
mod route;
mod rules;
mod search;
pub mod spec;
mod table;
mod trace;

pub use affected::{affected, all};
pub use backend_tls::BackendTlsPolicy;
pub use chains::circle_warning;
pub use gateway::{CONTROLLER, Gateway, check_class};
pub use kind::{GROUP, GatewayKind, Name};
pub use listener::Listener;
pub use plan::Plan;
pub use references::Fault;
pub use route::{Parent, Route};
pub use table::{Precedence, RequestHead, Table};
pub use trace::{Question, Trace, TracedRule, trace};
