//! Paths of a pod's spec that may be relative.

/// The path from the root: of the container for a mount, of the node for a host path.
pub fn absolute(path: &str) -> String {
    if path.is_empty() || path.starts_with('/') {
        path.to_owned()
    } else {
        format!("/{path}")
    }
}
