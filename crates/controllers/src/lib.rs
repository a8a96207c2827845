//! The controllers: pure reconcilers, one file each.
//!
//! A [`Controller`] is woken by key, reads the current state and proposes changes. It is level-triggered and idempotent: on
//! the resulting state it proposes nothing. It has no memory, clock or randomness. All controllers can run on the same
//! state, and their changes are batched in one log entry.

mod access;
mod adoption;
mod allocation;
mod allowance;
mod application;
mod attachment;
pub mod autoscaler;
mod broken_routes;
pub mod certificates;
mod change_reviews;
mod clock;
mod controller;
mod count;
mod counterparts;
mod creation;
mod cron_job;
mod daemon_set;
mod defaults;
mod definition;
mod deployment;
mod disruption;
mod endpoints;
mod event_garbage;
mod event_note;
pub mod events;
mod failed_pods;
mod forecast;
mod garbage;
mod gateway;
mod host_device;
pub mod incidents;
mod ingress;
mod job;
mod load_balancer;
mod manager;
mod names;
mod namespace;
mod node;
pub mod node_autoscaler;
mod node_pool;
mod pod_garbage;
mod pod_reviews;
mod pods;
mod quota;
mod ready_pods;
mod rebalance;
mod replacement;
mod replica_set;
mod replicated;
mod revisions;
mod rollout;
mod run_once;
mod service_ending;
mod settings;
mod start_order;
mod stateful_set;
mod status_warnings;
mod step;
mod storage;
mod tier_budget;
mod transaction;

pub use skep_admission::{owners::topmost_owner, plugins::ingress::serves};
use skep_api::Kind;
pub use skep_scheduler::Scoring;

pub use access::missing_default_account;
pub use allocation::{Allocation, ServiceRanges};
pub use broken_routes::{BrokenRoute, broken_routes};
pub use change_reviews::{ChangeReviews, ReviewedChange};
pub use controller::{Context, Controller, Lease, Reconciled, Shared};
pub use counterparts::{Absent, absent_programs};
pub use defaults::{DEFAULTS_ANNOTATION, SYSTEM_NAMESPACE, defaults_version, missing_defaults};
pub use event_note::EventNote;
pub use forecast::{Forecast, Placed, Preempted, forecast};
pub use job::retries_at;
pub use manager::{Draft, Gate, Manager, Moment, Observer, Origin, Refused, Work, WriteOutcome};
pub use namespace::{EXTENSIONS_EMPTIED, awaited_extensions};
pub use node::{Evictions, LEASE_NAMESPACE, Outages, is_taken_for_lost, with_kubelet_term, with_renewal};
pub use pod_reviews::{PodReviews, ReviewedPod};
pub use pods::status_change;
pub use ready_pods::ready_pods;
pub use rebalance::{Held, Move, Moving, RebalancePlan, plan as rebalance_plan};
pub use replacement::{Replacement, keep_up, replaceable, replacement};
pub use replicated::Replicated;
pub use rollout::checks;
pub use settings::{Rebalancing, Settings, heartbeat};
pub use status_warnings::{stale_secrets, status_warnings, unserved};
pub use step::Step;
pub use transaction::Transaction;

/// All controllers.
pub fn all() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(deployment::DeploymentController),
        Box::new(replica_set::ReplicaSetController(Kind::ReplicaSet)),
        Box::new(replica_set::ReplicaSetController(Kind::ReplicationController)),
        Box::new(stateful_set::StatefulSetController),
        Box::new(daemon_set::DaemonSetController),
        Box::new(rollout::ConfigController),
        Box::new(job::JobController),
        Box::new(job::JobPodController),
        Box::new(cron_job::CronJobController),
        Box::new(start_order::StartOrderController),
        Box::new(run_once::RunOnceController),
        Box::new(service_ending::ServiceEndingController),
        Box::new(adoption::AdoptionController),
        Box::new(garbage::GarbageCollector),
        Box::new(namespace::NamespaceController),
        Box::new(definition::DefinitionController),
        Box::new(counterparts::CounterpartController),
        Box::new(counterparts::LeftFinalizers),
        Box::new(node::NodeController),
        Box::new(node::NodeLeaseController),
        Box::new(node_pool::NodePoolController),
        Box::new(node_pool::PoolMemberController),
        Box::new(host_device::HostDeviceController),
        Box::new(tier_budget::TierBudgetController),
        Box::new(disruption::DisruptionController),
        Box::new(quota::QuotaController),
        Box::new(storage::ClaimController),
        Box::new(storage::VolumeController),
        Box::new(storage::ReplicaController),
        Box::new(storage::SnapshotController),
        Box::new(storage::Snapshotter),
        Box::new(storage::CsiNodeController),
        Box::new(storage::AttachmentController),
        Box::new(storage::EphemeralController),
        Box::new(storage::AttributesClassController),
        Box::new(storage::ImageVolumeController),
        Box::new(pod_garbage::PodGarbageCollector),
        Box::new(event_garbage::EventGarbageCollector),
        Box::new(endpoints::EndpointSliceController),
        Box::new(endpoints::EndpointsController),
        Box::new(endpoints::MirrorController),
        Box::new(endpoints::StraySliceController),
        Box::new(load_balancer::LoadBalancerController),
        Box::new(load_balancer::AddressPoolController),
        Box::new(load_balancer::MetallbPoolController),
        Box::new(ingress::IngressController),
        Box::new(ingress::IngressClassController),
        Box::new(gateway::GatewayController),
        Box::new(attachment::AttachmentController),
        Box::new(certificates::AnnotatedController(Kind::Ingress)),
        Box::new(certificates::AnnotatedController(
            skep_net_gateway::GatewayKind::Gateway.kind(),
        )),
        Box::new(access::ServiceAccountController),
        Box::new(access::AggregationController),
        Box::new(application::ApplicationController),
    ]
}
