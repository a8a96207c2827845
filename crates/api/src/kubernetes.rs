//! The version of Kubernetes whose API skep serves. `docs/develop/kubernetes-version.md` lists what a new one takes.

/// The minor version: the 36 of 1.36.
pub const MINOR: u32 = 36;

/// The version for `/version` and for the `kubeVersion` of charts, such as `v1.36.0`.
pub fn version() -> String {
    format!("v1.{MINOR}.0")
}
