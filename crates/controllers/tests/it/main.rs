//! The controllers with the real state and scheduler, in simulated time.
#![expect(clippy::unwrap_used, reason = "tests say what they expect by unwrapping it")]

mod kubelet;
mod moving;
mod sim;

mod additions;
mod address_blocks;
mod attachments;
mod broken_routes;
mod certificates;
mod clocks;
mod collectors;
mod counterparts;
mod cron_jobs;
mod daemon_sets;
mod endpoints;
mod events;
mod gateways;
mod host_devices;
mod huge_counts;
mod invariants;
mod job_counts;
mod jobs;
mod load_balancers;
mod many;
mod metallb;
mod nodes;
mod owners;
mod placing;
mod policy;
mod privileges;
mod rebalance;
mod replica_sets;
mod replicated_volumes;
mod replication_controllers;
mod rollouts;
mod shutdowns;
mod sizes;
mod stacks;
mod start_order;
mod stateful_sets;
mod storage;
mod supervised;
