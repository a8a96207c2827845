//! Cluster-wide network settings that every node has to follow: IP families and encryption.

pub mod ipv6;
mod setting;
pub mod wireguard;
