//! The health of the cluster and of this server: `/metrics` for Prometheus.

pub(crate) mod node;
mod own;
mod scrape;

use std::sync::{Arc, OnceLock};

use skep_observe_metrics::prometheus::Requests;

pub(crate) use self::scrape::{Slots, scraper, serve};
use crate::{
    authorize::Authorizer, membership::Membership, network::Network, replica::Replica, tasks::Runner,
    telemetry::Telemetry, usage::Usage, verdict::Judge,
};

/// The sources of metrics.
pub(crate) struct Monitor {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub usage: Arc<Usage>,
    pub judge: Arc<Judge>,
    pub network: Arc<Network>,
    pub runner: Arc<Runner>,
    pub telemetry: Arc<Telemetry>,
    /// Of the Kubernetes API.
    pub requests: Arc<Requests>,
    pub scrapes: Slots,
    /// The start of the server, since the Unix epoch.
    pub start_seconds: OnceLock<f64>,
}
