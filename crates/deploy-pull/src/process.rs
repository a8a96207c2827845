//! The frame of the process: its input, resource limits, connection and scratch directory.

use std::{
    fs, io,
    sync::{Arc, Mutex},
};

use anyhow::Context as _;
use base64::{Engine, prelude::BASE64_STANDARD};
use nix::{
    sys::{
        resource::{Resource, getrlimit, setrlimit},
        signal::{Signal, kill},
    },
    unistd::Pid,
};
use serde_json::json;
use skep_client::{Context, Options, errors::one_line};
use skep_deploy::redact::Redactor;
use skep_deploy_pull_plan::{Access, Outcome, PullResponse, PullSpec, Work};

use crate::{reporter::QuietReporter, source, work::work_in_cluster};

/// For this process and for each that it starts.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
const PROCESSOR_SECONDS_MAX: u64 = 120;

/// Carries out the [`PullSpec`] on standard input, and returns the [`PullResponse`] as JSON for standard output. This takes over the process:
/// it sets resource limits and the working directory, and kills the process group when standard input ends.
///
/// # Errors
/// If the source or the cluster cannot be reached, or refuses.
pub async fn run() -> anyhow::Result<String> {
    let line = io::stdin().lines().next().transpose()?.unwrap_or_default();
    let spec: PullSpec = serde_json::from_str(&line)
        .context("this command is for servers: `skep app sync` has a source pulled")?;
    limit(&spec)?;
    source::prepare_directory(&spec)?;
    let response = match &spec.work {
        None => source::offer(&spec).await.map(|offer| PullResponse {
            outcome: Outcome::Offered(offer),
            warnings: Vec::new(),
        }),
        Some((work, access)) => redacted_work(&spec, work, access).await,
    };
    fs::remove_file(spec.directory.join("config")).ok();
    fs::remove_dir_all(spec.directory.join("home")).ok();
    // Only if they are empty: a revision may wait there.
    fs::remove_dir(spec.directory.join("tree")).ok();
    fs::remove_dir(&spec.directory).ok();
    Ok(serde_json::to_string(&response?)?)
}

fn limit(spec: &PullSpec) -> anyhow::Result<()> {
    let mut limits = vec![
        (Resource::RLIMIT_DATA, MEMORY_BYTES_MAX),
        (Resource::RLIMIT_CORE, 0),
    ];
    // A bundle is as large as its images.
    if !spec.source.has_bundles() {
        limits.extend([
            (Resource::RLIMIT_FSIZE, source::BYTES_MAX),
            (Resource::RLIMIT_CPU, PROCESSOR_SECONDS_MAX),
        ]);
    }
    for (resource, most) in limits {
        let most = most.min(getrlimit(resource)?.1);
        setrlimit(resource, most, most)?;
    }
    // The kernel is to end this process before the server; a sandbox that refuses only loses that.
    fs::write("/proc/self/oom_score_adj", "1000").ok();
    std::thread::spawn(|| {
        io::copy(&mut io::stdin(), &mut io::sink()).ok();
        // The server has ended. It has given this process a group of its own.
        kill(Pid::from_raw(-nix::unistd::getpid().as_raw()), Signal::SIGKILL).ok();
    });
    Ok(())
}

/// The causes go into the application's status, its events and the server's log.
async fn redacted_work(spec: &PullSpec, work: &Work, access: &Access) -> anyhow::Result<PullResponse> {
    let reporter = Arc::new(QuietReporter {
        redactor: Redactor::of(spec.values.iter().flat_map(|values| values.values())),
        warnings: Mutex::default(),
    });
    let ctx = connect(spec, access, reporter.clone())?;
    let outcome = match Box::pin(work_in_cluster(&ctx, spec, work)).await {
        Ok(Outcome::Rejected(why)) => Outcome::Rejected(ctx.redact(&why)),
        Ok(Outcome::Unapplied(why)) => Outcome::Unapplied(ctx.redact(&why)),
        Ok(outcome) => outcome,
        Err(error) => anyhow::bail!(ctx.redact(&one_line(&error))),
    };
    let warnings = match outcome {
        Outcome::Installed(_) => reporter.last_warnings(),
        _ => Vec::new(),
    };
    Ok(PullResponse { outcome, warnings })
}

/// Helm reads the same file.
fn connect(spec: &PullSpec, access: &Access, reporter: Arc<QuietReporter>) -> anyhow::Result<Context> {
    let cluster =
        json!({ "server": access.server, "certificate-authority-data": BASE64_STANDARD.encode(&access.ca) });
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": "pull", "cluster": cluster }],
        "users": [{ "name": "pull", "user": { "token": access.token } }],
        "contexts": [{ "name": "pull", "context": { "cluster": "pull", "user": "pull", "namespace": spec.namespace } }],
        "current-context": "pull",
    });
    let path = spec.directory.join("config");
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
