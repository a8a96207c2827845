//! The DNS names of a cluster, as version 1.1 of the specification for service discovery in Kubernetes has them:
//! <https://github.com/kubernetes/dns/blob/master/docs/specification.md>, with the additions of CoreDNS that manifests rely on.
//! Names outside the cluster are left to the caller.

mod answer;
mod compose;
mod explain;
mod hosts;
mod lookup;
mod name;
mod record;
mod resolv_conf;
mod reverse;
mod services;
pub mod side_port;
mod stack_client;

#[cfg(test)]
mod testing;

pub use answer::{Answer, NotReady};
pub use explain::Attempt;
pub use record::{Data, Record, RecordType};
pub use resolv_conf::ResolvConf;

use crate::{facts::Facts, settings::Settings};

/// The names of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Names<'a> {
    facts: &'a Facts,
    settings: &'a Settings,
    client: Option<stack_client::StackClient<'a>>,
}

impl<'a> Names<'a> {
    /// Free of cost: made for each query.
    pub fn new(facts: &'a Facts, settings: &'a Settings) -> Self {
        Self {
            facts,
            settings,
            client: None,
        }
    }
}
