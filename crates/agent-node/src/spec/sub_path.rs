//! Expands `subPathExpr` to `subPath`.

use std::cell::OnceCell;

use skep_api::Container;

use super::{
    SpecError,
    expand::{Budget, index},
};

/// The container with the `subPath` that each `subPathExpr` stands for. Mounting checks that it stays within the volume.
///
/// # Errors
/// If a variable is unset or empty: the container would get a directory that is not its own. If the result is too large.
pub fn expand_sub_paths(container: &Container, env: &[(String, String)]) -> Result<Container, SpecError> {
    let mut container = container.clone();
    let missing = OnceCell::new();
    let values = index(env);
    let mut budget = Budget::default();
    let lookup = |name: &str| {
        let value = values.get(name).copied();
        if value.is_none_or(str::is_empty) {
            missing.get_or_init(|| name.to_owned());
        }
        value
    };
    for mount in container
        .volume_mounts
        .iter_mut()
        .filter(|mount| !mount.sub_path_expr.is_empty())
    {
        let field = || format!("the subPathExpr of volume {}", mount.name);
        mount.sub_path = budget.expand(&mount.sub_path_expr, lookup, field)?;
    }
    missing
        .into_inner()
        .map_or(Ok(container), |name| Err(SpecError::SubPathVariable(name)))
}
