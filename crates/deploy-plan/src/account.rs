//! The names of the account with which an application pulls by default.

/// The name of the ServiceAccount that `skep app add` creates, and of its RoleBinding.
pub fn account_name(app: &str) -> String {
    format!("skep-app-{app}")
}

/// The name of that account's ClusterRoleBinding.
pub fn binding_name(namespace: &str, app: &str) -> String {
    format!("skep-app:{namespace}:{app}")
}
