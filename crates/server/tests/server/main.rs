//! The server as clients and agents see it: started in this process, called over its Unix socket.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod additions;
mod agent;
mod cluster;
mod harness;

mod access;
mod answers;
mod budgets;
mod certificates;
mod deletion;
mod errors;
mod incidents;
mod members;
mod network;
mod nodes;
mod policy;
mod reach;
mod reads;
mod removal;
mod request_ids;
mod revocation;
mod rollout;
mod sessions;
mod sets;
mod streams;
mod trust;
mod watches;
mod writes;
