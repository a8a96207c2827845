//! Pods and their controllers on real engines: rollouts, scheduling, autoscaling, storage and stacks.

mod autoscaling;
mod bad_input;
mod devices;
mod jobs;
mod manifests;
mod pod_access;
mod pods;
mod rebalancing;
mod rollbacks;
mod rollouts;
mod scheduling;
mod stacks;
mod stateful;
mod storage;
