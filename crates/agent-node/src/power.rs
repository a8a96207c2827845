//! Powers the machine off for the node autoscaler, if the machine's operator has given a command for that.

use std::{process::Stdio, sync::Arc};

use skep_api::{Node, autoscaling::POWER_OFF};
use tokio::process::Command;

use super::Events;
use crate::config::AgentConfig;

/// Runs the command once for each request.
#[derive(Default)]
pub struct Power {
    is_requested: bool,
}

impl Power {
    /// Follows the node as a server has sent it; a checkpoint's copy may hold a request that was withdrawn.
    pub fn follow(&mut self, config: &AgentConfig, events: &Arc<Events>, node: &Node) {
        let is_requested = node
            .metadata
            .annotations
            .get(POWER_OFF)
            .is_some_and(|boot| boot == skep_sys::boot_id());
        let was_requested = std::mem::replace(&mut self.is_requested, is_requested);
        if let Some(command) = &config.power_off_command
            && is_requested
            && !was_requested
        {
            tokio::spawn(power_off(Arc::clone(events), command.clone()));
        }
    }
}

async fn power_off(events: Arc<Events>, command: String) {
    tracing::info!(command, "powering off for the node autoscaler");
    let why = match Command::new("/bin/sh")
        .args(["-c", &command])
        .stdin(Stdio::null())
        .status()
        .await
    {
        Ok(status) if status.success() => return,
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    events.node(
        true,
        "PowerOffFailed",
        format!("--power-off-command has failed: {why}"),
    );
}
