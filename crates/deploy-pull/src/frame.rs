//! Limits, lifetime and connection of a client that a server has started: a pull, or an operation of the dashboard.

use std::{fs, io, path::Path, sync::Arc};

use base64::{Engine, prelude::BASE64_STANDARD};
use nix::{
    sys::{
        resource::{Resource, getrlimit, setrlimit},
        signal::{Signal, kill},
    },
    unistd::Pid,
};
use serde_json::json;
use skep_client::{Context, Options, Reporter};
use skep_deploy_pull_plan::Access;

const MEMORY_BYTES_MAX: u64 = 1 << 30;

/// Limits the memory, and these further resources, of this process and of each that it starts.
///
/// # Errors
/// If the kernel refuses.
pub fn limit(further: &[(Resource, u64)]) -> anyhow::Result<()> {
    let always = [
        (Resource::RLIMIT_DATA, MEMORY_BYTES_MAX),
        (Resource::RLIMIT_CORE, 0),
    ];
    for &(resource, most) in always.iter().chain(further) {
        let most = most.min(getrlimit(resource)?.1);
        setrlimit(resource, most, most)?;
    }
    // The kernel is to end this process before the server; a sandbox that refuses only loses that.
    fs::write("/proc/self/oom_score_adj", "1000").ok();
    Ok(())
}

/// Cleans up and kills the process group when standard input ends.
pub fn end_with_server(clean_up: impl FnOnce() + Send + 'static) {
    std::thread::spawn(|| {
        io::copy(&mut io::stdin(), &mut io::sink()).ok();
        clean_up();
        // The server has ended. It has given this process a group of its own.
        kill(Pid::from_raw(-nix::unistd::getpid().as_raw()), Signal::SIGKILL).ok();
    });
}

/// A context whose config is a file in `directory`, which Helm reads too.
///
/// # Errors
/// If that cannot be written.
pub fn connect(
    directory: &Path,
    access: &Access,
    namespace: &str,
    reporter: Arc<dyn Reporter>,
) -> anyhow::Result<Context> {
    connect_as("pull", directory, access, namespace, reporter)
}

/// As [`connect`], with a name for the context that people see.
///
/// # Errors
/// If its config cannot be written.
pub fn connect_as(
    name: &str,
    directory: &Path,
    access: &Access,
    namespace: &str,
    reporter: Arc<dyn Reporter>,
) -> anyhow::Result<Context> {
    let cluster =
        json!({ "server": access.server, "certificate-authority-data": BASE64_STANDARD.encode(&access.ca) });
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": name, "cluster": cluster }],
        "users": [{ "name": name, "user": { "token": access.token } }],
        "contexts": [{ "name": name, "context": { "cluster": name, "user": name, "namespace": namespace } }],
        "current-context": name,
    });
    let path = directory.join("config");
    skep_sys::file::replace(
        &path,
        config.to_string(),
        skep_sys::file::Mode::Exact(0o600),
        skep_sys::file::Durability::Cached,
    )?;
    let options = Options {
        config: Some(path),
        ..Options::default()
    };
    Context::new(options, reporter)
}
