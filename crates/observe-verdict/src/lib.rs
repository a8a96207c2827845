//! The one answer to "what needs attention?", for `skep status`, the dashboard, metrics and notifications.
//!
//! [`findings`] judges the state together with what a server has [`Observed`] beside the log. A machine without fresh evidence is a
//! finding too: unknown is not OK. [`History`] remembers since when, a [`Silence`] sets a finding aside, and [`notify`] decides who
//! hears of it. Pure: callers supply the time.

mod attention;
mod code;
mod finding;
mod history;
pub mod notify;
mod observed;
mod obstacle;
mod rules;
mod silence;

pub use attention::{Attention, Status};
pub use code::{Code, Severity};
pub use finding::{Finding, Subject};
pub use history::History;
pub use observed::{EVIDENCE_AGE_MAX, Observed, Server, Sighting};
pub use obstacle::{pod_obstacle, unready_pod};
pub use rules::{findings, findings_of_node};
pub use silence::Silence;
