//! Finds Helm, and runs it against the cluster of skep's context.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use skep_client::Context;
use skep_deploy_bundle::{Bundle, Tool};
use skep_sys::file::{Draft, Durability, Mode};
use tokio::{net::TcpStream, process::Command, time::timeout};

/// Beside the client's config: the Helm of the last bundle, kept for deltas and rollbacks.
const KEPT: &str = "bundled-helm";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Helm has no way to wait without limit.
pub(crate) const UNLIMITED: Duration = Duration::from_hours(365 * 24);

/// The path of a Helm program, version 3.13 or later.
pub struct Helm(pub PathBuf);

/// The standard error of a Helm that has failed.
#[derive(Debug, thiserror::Error)]
#[error("helm: {0}")]
pub(crate) struct HelmError(String);

impl Helm {
    /// The bundle's Helm, else that on `PATH`, else that of an earlier bundle.
    pub fn find(ctx: &Context, bundle: Option<&Bundle>) -> anyhow::Result<Self> {
        let kept = std::path::absolute(ctx.config_path().with_file_name(KEPT))?;
        if bundle.is_some_and(|bundle| bundle.is_unpacked(Tool::Helm, &kept)) {
            return Ok(Self(kept));
        }
        if let Some(bundle) = bundle.filter(|bundle| bundle.can_unpack(Tool::Helm)) {
            unpack(bundle, &kept).with_context(|| format!("cannot write {}", kept.display()))?;
            return Ok(Self(kept));
        }
        let directories = env::var_os("PATH").unwrap_or_default();
        let mut candidates = env::split_paths(&directories)
            .map(|directory| directory.join("helm"))
            .chain([kept]);
        let found = candidates.find(|path| path.is_file()).map(Self);
        let advice = match bundle.and_then(|bundle| bundle.contents().since.as_ref()) {
            Some(_) => "unpack that of the delta's base with `skep bundle install BASE --dry-run`",
            None => "name it with `skep bundle create --helm FILE`",
        };
        found.with_context(|| format!("charts need Helm: put `helm` on PATH, or {advice}"))
    }

    /// A command without the variables that would lead Helm to another cluster or another store of releases.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.0);
        for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"HELM_KUBE"))
        {
            command.env_remove(name);
        }
        command.env_remove("HELM_DRIVER").kill_on_drop(true);
        command
    }

    /// A command with the context's cluster and user.
    pub async fn connected(&self, ctx: &Context, namespace: &str) -> anyhow::Result<Command> {
        let options = ctx.options();
        self.connected_as(ctx, namespace, (options.as_user.as_ref(), &options.as_group))
            .await
    }

    /// A command that impersonates this user with these groups.
    pub(crate) async fn connected_as(
        &self,
        ctx: &Context,
        namespace: &str,
        (user, groups): (Option<&String>, &[String]),
    ) -> anyhow::Result<Command> {
        let config = ctx.config();
        let options = ctx.options();
        let name = options.context.as_ref().unwrap_or(&config.current_context);
        let cluster = config
            .context(name)
            .and_then(|context| config.cluster(&context.cluster));
        let cluster =
            cluster.context("no context is chosen: run `skep up` first, or name one with --context")?;
        let mut servers: Vec<&String> = [&cluster.server]
            .into_iter()
            .chain(&cluster.other_servers)
            .collect();
        servers.retain(|server| {
            server.starts_with("https://") && options.server.as_ref().is_none_or(|given| given == *server)
        });
        let server = first_reachable(&servers).await.with_context(|| {
            format!("Helm needs an https address from context \"{name}\": start `skep up` with --listen 127.0.0.1:7443, and leave out --server")
        })?;
        let mut command = self.command();
        command.env("KUBECONFIG", ctx.config_path());
        command.args([
            "--kube-context",
            name,
            "--kube-apiserver",
            server,
            "--namespace",
            namespace,
        ]);
        command.args(user.map(|user| format!("--kube-as-user={user}")));
        command.args(groups.iter().map(|group| format!("--kube-as-group={group}")));
        Ok(command)
    }

    pub(crate) async fn is_version_3(&self) -> anyhow::Result<bool> {
        let version = capture(self.command().args(["version", "--short"])).await?;
        Ok(version.trim_start_matches('v').starts_with("3."))
    }

    /// The flags with which an upgrade or a rollback overwrites changes by hand, as Helm 3 always does. Helm 4 refuses them for a
    /// release that it does not apply on the server.
    pub(crate) async fn overwriting(
        &self,
        ctx: &Context,
        namespace: &str,
        release: &str,
    ) -> anyhow::Result<&'static [&'static str]> {
        let mut command = self.connected(ctx, namespace).await?;
        let metadata = capture(command.args(["get", "metadata", "--output=json", release])).await?;
        let is_server_side = serde_json::from_str::<serde_json::Value>(&metadata)?["applyMethod"] == "ssa";
        Ok(if is_server_side {
            &["--server-side=true", "--force-conflicts"]
        } else {
            &[]
        })
    }
}

impl HelmError {
    /// True if a hook has failed or timed out; false if the cluster has refused to create it.
    pub(crate) fn is_failed_hook(&self) -> bool {
        let signs = [
            "failed pre-install",
            "failed post-install",
            "-upgrade hooks failed",
        ];
        signs.iter().any(|sign| self.0.contains(sign)) && !self.0.contains("warning: Hook ")
    }

    /// True if an object of the chart exists, and is not marked as the release's.
    pub(crate) fn is_of_ownership(&self) -> bool {
        self.0.contains("invalid ownership metadata")
    }

    /// Helm has one exit code for all errors, so this goes by the messages of Go's network library.
    pub(crate) fn is_connection_lost(&self) -> bool {
        let signs = [
            "dial tcp",
            "read tcp",
            "write tcp",
            "connection lost",
            "handshake timeout",
        ];
        signs.iter().any(|sign| self.0.contains(sign))
    }
}

/// Runs Helm to its end; returns its standard output.
pub async fn capture(command: &mut Command) -> anyhow::Result<String> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .await
        .context("cannot run Helm")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    // After a crash, as for want of memory, Go prints the stack of every goroutine.
    let errors = errors
        .split("\nruntime stack:")
        .next()
        .unwrap_or_default()
        .split("\ngoroutine ")
        .next()
        .unwrap_or_default();
    ensure!(
        output.status.success(),
        HelmError(errors.trim().trim_start_matches("Error: ").to_owned())
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn unpack(bundle: &Bundle, path: &Path) -> anyhow::Result<()> {
    let directory = path.parent().context("the config has no directory")?;
    fs::create_dir_all(directory)?;
    let mut draft = Draft::unique(path, Mode::Exact(0o755))?;
    bundle.unpack(Tool::Helm, &mut draft)?;
    draft.commit(path, Durability::Cached)?;
    Ok(())
}

/// Helm has no failover. If no other server answers, it gets the last one, and reports the error itself.
async fn first_reachable<'a>(servers: &[&'a String]) -> Option<&'a String> {
    let (last, others) = servers.split_last()?;
    for server in others {
        let connecting = TcpStream::connect(server.trim_start_matches("https://"));
        if let Ok(Ok(_)) = timeout(CONNECT_TIMEOUT, connecting).await {
            return Some(server);
        }
    }
    Some(last)
}
