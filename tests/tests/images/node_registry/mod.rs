//! The node's registry with real engines, `docker`, `skopeo` and `docker-registry`.
#![cfg(test)]

mod cache;
mod fixture;
mod offline;
