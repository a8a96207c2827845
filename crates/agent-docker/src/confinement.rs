//! Refuses AppArmor profiles that the engine would silently ignore.

use bollard::{Docker as Client, models::SystemInfo};
use skep_agent_runtime::{ContainerSpec, RuntimeError};

use super::error;

pub(super) async fn check(client: &Client, spec: &ContainerSpec) -> Result<(), RuntimeError> {
    let mut profiles = spec
        .security_opt
        .iter()
        .filter_map(|option| option.strip_prefix("apparmor="));
    if profiles.all(|profile| profile == "unconfined")
        || has(&client.info().await.map_err(error::from)?, "apparmor")
    {
        return Ok(());
    }
    Err(RuntimeError::Invalid(
        "securityContext.appArmorProfile: this node's engine has no AppArmor: select a node with it, or remove the field".to_owned(),
    ))
}

/// True if the engine uses this security module.
pub(super) fn has(info: &SystemInfo, module: &str) -> bool {
    let name = format!("name={module}");
    info.security_options
        .iter()
        .flatten()
        .any(|option| option.starts_with(&name))
}
