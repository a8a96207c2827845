//! Has Helm pass a chart's objects through `skep app post-render`. Helm 3 takes a program for that, and Helm 4 a plugin.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::json;
use skep_deploy_bundle::ChartSettings;
use tokio::process::Command;

use super::helm::Helm;

const PLUGIN: &str = "skep";

/// Beside the file with the settings: the post-renderer's error. Helm 4 drops the standard error of a plugin.
pub const POST_RENDER_ERROR: &str = "error.txt";

/// Writes its files into `directory`.
pub(super) async fn add(
    command: &mut Command,
    helm: &Helm,
    settings: &ChartSettings,
    directory: &Path,
) -> anyhow::Result<()> {
    let file = directory.join("settings.json");
    fs::write(&file, serde_json::to_vec(settings)?)?;
    command.arg("--post-renderer");
    if helm.is_version_3().await? {
        command.arg(program()?);
    } else {
        let plugins = directory.join("plugins");
        let plugin = json!({
            "apiVersion": "v1",
            "type": "postrenderer/v1",
            "name": PLUGIN,
            "version": "1.0.0",
            "runtime": "subprocess",
            "runtimeConfig": { "platformCommand": [{ "command": program()? }] },
        });
        fs::create_dir_all(plugins.join(PLUGIN))?;
        fs::write(plugins.join(PLUGIN).join("plugin.yaml"), plugin.to_string())?;
        command.arg(PLUGIN).env("HELM_PLUGINS", plugins);
    }
    for argument in ["app", "post-render", &file.to_string_lossy()] {
        command.arg(format!("--post-renderer-args={argument}"));
    }
    Ok(())
}

/// This very program, also where its user may not enter the program's directory.
fn program() -> std::io::Result<PathBuf> {
    match fs::canonicalize("/proc/self") {
        Ok(process) => Ok(process.join("exe")),
        Err(_) => std::env::current_exe(),
    }
}
