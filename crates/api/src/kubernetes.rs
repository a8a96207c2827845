//! The version of Kubernetes whose API skep serves. `docs/develop/kubernetes-version.md` lists what a new one takes.

/// The minor version: the 36 of 1.36.
pub const MINOR: u32 = 36;

/// The version for `/version` and for the `kubeVersion` of charts, such as `v1.36.0`.
pub fn version() -> String {
    format!("v1.{MINOR}.0")
}

/// The version of a node with this release of skep, such as `v1.36.0+skep.1.0.0`. Programs choose their features by it.
pub fn kubelet_version(release: &str) -> String {
    format!("{}+skep.{release}", version())
}

/// The release of skep in a node's version, such as `v1.0.0`. Agents up to 1.0.0 report it alone.
pub fn release_of(kubelet_version: &str) -> String {
    match kubelet_version.split_once("+skep.") {
        Some((_, release)) => format!("v{release}"),
        None => kubelet_version.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nodes_version_names_kubernetes_and_skep() {
        assert_eq!(kubelet_version("1.1.0"), "v1.36.0+skep.1.1.0");
        assert_eq!(release_of(&kubelet_version("1.1.0")), "v1.1.0");
        assert_eq!(release_of("v1.0.0"), "v1.0.0");
    }
}
