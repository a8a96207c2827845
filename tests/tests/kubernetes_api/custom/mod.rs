//! Custom resources and kustomizations, with `skep` and kubectl against real servers.

#![expect(clippy::unwrap_used, reason = "tests")]

mod kustomize;
mod resources;
