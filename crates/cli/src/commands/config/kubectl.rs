//! `skep config kubectl`: merges a context into kubectl's config.

use std::{env, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_client::{
    Context,
    config::{ClusterEntry, Config, UserEntry},
    target::{authorities, credentials},
};

use crate::output;

#[derive(Args, Debug)]
pub(super) struct KubectlArgs {
    /// The file to merge into [default: the first of KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

/// Adds the context. Entries of other clusters and users stay, as does kubectl's current context.
pub(super) fn run(args: KubectlArgs, ctx: &Context) -> anyhow::Result<()> {
    let own = ctx.config();
    let base = ctx.options().context.as_ref().unwrap_or(&own.current_context);
    let context = own
        .context(base)
        .context("no context is chosen: run `skep up` first, or name one with --context")?;
    let cluster = own.cluster(&context.cluster).cloned().unwrap_or_default();
    let user = own.user(&context.user).cloned().unwrap_or_default();
    ensure!(
        cluster.server.starts_with("https://"),
        "kubectl needs an https address, and context \"{base}\" has none: start `skep up` with --listen 127.0.0.1:7443"
    );
    let path = args
        .kubeconfig
        .or_else(default_path)
        .context("there is no home directory: name the file with --kubeconfig")?;
    let mut merged = Config::load(&path)?.unwrap_or_default();
    let name = merged.name_for(base, |there, of| {
        is_same_cluster(there, &cluster) && is_same_user(&cluster, of, &user)
    });
    merged.set_entries(&name, cluster, user);
    if !context.namespace.is_empty() {
        merged.context_mut(&name).namespace.clone_from(&context.namespace);
    }
    merged.save(&path)?;
    output::write(&format!("Context \"{name}\" is in {}.\n", path.display()))?;
    if merged.current_context != name {
        output::write(&format!("Switch to it with: kubectl config use-context {name}\n"))?;
    }
    Ok(())
}

fn default_path() -> Option<PathBuf> {
    let listed = env::var_os("KUBECONFIG").unwrap_or_default();
    let first = env::split_paths(&listed).find(|path| !path.as_os_str().is_empty());
    first.or_else(|| Some(env::home_dir()?.join(".kube/config")))
}

fn is_same_cluster(one: &ClusterEntry, other: &ClusterEntry) -> bool {
    let hashes = |cluster| authorities(cluster).map_or_default(|bundle| Vec::from_iter(bundle.hashes()));
    (one.socket().is_some() && one.socket() == other.socket())
        || hashes(one).iter().any(|hash| hashes(other).contains(hash))
}

fn is_same_user(cluster: &ClusterEntry, one: &UserEntry, other: &UserEntry) -> bool {
    let identity = |user| credentials(cluster, user).ok().map(|own| own.identity().clone());
    one == other || (identity(one).is_some() && identity(one) == identity(other))
}
