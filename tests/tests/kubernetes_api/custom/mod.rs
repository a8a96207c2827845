//! Custom resources and kustomizations, with `skep` and kubectl against real servers.

mod kustomize;
mod resources;
