//! The local engine, through the `docker` program, which knows the user's contexts.

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::process::Command;

/// The output of a command.
///
/// # Errors
/// With the program's message, if it fails.
pub(super) async fn run(arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new("docker")
        .args(arguments)
        .kill_on_drop(true)
        .output()
        .await;
    let output = output.context("cannot run docker")?;
    let why = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "docker {}: {}",
        arguments.join(" "),
        why.trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The documents of the objects of a kind, such as `container`, whose ids a list has printed.
pub(super) async fn inspect(kind: &str, ids: &str) -> anyhow::Result<Vec<Value>> {
    let ids: Vec<&str> = ids.split_whitespace().collect();
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let text = run(&[&[kind, "inspect", "--"], &ids[..]].concat()).await?;
    Ok(serde_json::from_str(&text)?)
}
