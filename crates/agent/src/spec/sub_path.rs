//! Expands `subPathExpr` to `subPath`.

use std::cell::OnceCell;

use skep_api::Container;

use super::{SpecError, expand::expand};

/// The container with the `subPath` that each `subPathExpr` stands for. Mounting checks that it stays within the volume.
///
/// # Errors
/// If a variable is unset or empty: the container would get a folder that is not its own.
pub(crate) fn expand_sub_paths(
    container: &Container,
    env: &[(String, String)],
) -> Result<Container, SpecError> {
    let (mut container, missing) = (container.clone(), OnceCell::new());
    let lookup = |name: &str| {
        let value = env
            .iter()
            .rfind(|(known, _)| known == name)
            .map(|(_, value)| value.clone());
        if value.as_ref().is_none_or(String::is_empty) {
            missing.get_or_init(|| name.to_owned());
        }
        value
    };
    for mount in container
        .volume_mounts
        .iter_mut()
        .filter(|mount| !mount.sub_path_expr.is_empty())
    {
        mount.sub_path = expand(&mount.sub_path_expr, lookup);
    }
    missing
        .into_inner()
        .map_or(Ok(container), |name| Err(SpecError::SubPathVariable(name)))
}
