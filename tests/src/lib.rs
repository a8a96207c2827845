//! Helpers for whole-cluster tests and benchmarks: engines, images, machines and running clusters.

mod client;
mod clock;
mod cluster;
mod control_plane;
mod disk;
mod engine;
mod git_host;
mod image;
pub mod kubernetes;
mod lan;
mod lan_cluster;
mod load;
pub mod manifest;
mod pod_cidr;
mod process;
pub mod registry;
pub mod released;
pub mod rest;
mod rng;
pub mod stand_in;
mod uplink;
mod wait;

pub use client::Client;
pub use clock::{Clock, seconds_since_1970};
pub use cluster::{Cluster, companions, skep_binary};
pub use control_plane::{Commands, ControlPlane, Daemon, Host, Loopback, Written, free_port};
pub use disk::Disk;
pub use engine::Engine;
pub use git_host::GitHost;
pub use image::{SLEEPER, WEB_V1, WEB_V2, make_gateway};
pub use lan::{Lan, Machine};
pub use lan_cluster::LanCluster;
pub use load::{Load, Record};
pub use process::{Background, Outcome, assert_contains, assert_fails, assert_refused, log_file, words};
pub use rng::SeededRng;
pub use wait::{as_soon_as, eventually};
