//! The process of a pull, from its input to its response.

use std::{fs, io, sync::Arc};

use anyhow::Context as _;
use nix::sys::resource::Resource;
use skep_client::errors::one_line;
use skep_deploy::redact::Redactor;
use skep_deploy_pull_plan::{Access, Outcome, PullResponse, PullSpec, Work};

use crate::{
    frame,
    reporter::{QuietReporter, hide_all, redact},
    site, source,
    work::work_in_cluster,
};

/// For this process and for each that it starts.
const PROCESSOR_SECONDS_MAX: u64 = 120;

/// In the spec's directory.
const TEMPORARY: &str = "temporary";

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
    source::prepare_directory(&spec.directory)?;
    let response = match (&spec.work, &spec.site_work) {
        (_, Some(work)) => Box::pin(site::run(&spec, work)).await.map(|answer| PullResponse {
            outcome: Outcome::Answered(answer),
            warnings: Vec::new(),
        }),
        (None, None) => source::offer(&spec).await.map(|offer| PullResponse {
            outcome: Outcome::Offered(offer),
            warnings: Vec::new(),
        }),
        (Some((work, access)), None) => {
            // An offer reads none of them. Its errors have to name the site, whose name is often a value too.
            hide_all(secrets_of(&spec));
            let _temporary = temporary_directory(&spec)?;
            redacted_work(&spec, work, access).await
        }
    };
    fs::remove_file(spec.directory.join("config")).ok();
    fs::remove_dir_all(spec.directory.join("home")).ok();
    // Only if they are empty: a revision may wait there.
    fs::remove_dir(spec.directory.join("tree")).ok();
    fs::remove_dir(&spec.directory).ok();
    let response = response.map_err(|error| anyhow::anyhow!(redact(&one_line(&error))))?;
    Ok(serde_json::to_string(&response)?)
}

fn secrets_of(spec: &PullSpec) -> Redactor {
    let files = spec.values.iter().flat_map(|values| values.values());
    Redactor::of(files.chain(&spec.secret_texts))
        .with_values(&spec.secret_texts)
        .with_values(&spec.age_keys)
}

/// Takes all temporary files, so that the next run removes those of a process that was killed: a chart's values may be decrypted.
fn temporary_directory(spec: &PullSpec) -> anyhow::Result<tempfile::TempDir> {
    fs::remove_dir_all(spec.directory.join(TEMPORARY)).ok();
    let directory = tempfile::Builder::new()
        .prefix(TEMPORARY)
        .rand_bytes(0)
        .tempdir_in(&spec.directory)?;
    tempfile::env::override_temp_dir(directory.path()).ok();
    Ok(directory)
}

fn limit(spec: &PullSpec) -> anyhow::Result<()> {
    let mut limits = Vec::new();
    // A bundle is as large as its images.
    if !spec.source.has_bundles() {
        limits.extend([
            (Resource::RLIMIT_FSIZE, source::BYTES_MAX),
            (Resource::RLIMIT_CPU, PROCESSOR_SECONDS_MAX),
        ]);
    }
    frame::limit(&limits)?;
    frame::end_with_server(|| {});
    Ok(())
}

/// The causes go into the application's status, its events and the server's log.
async fn redacted_work(spec: &PullSpec, work: &Work, access: &Access) -> anyhow::Result<PullResponse> {
    let reporter = Arc::new(QuietReporter::default());
    let ctx = frame::connect(&spec.directory, access, &spec.namespace, reporter.clone())?;
    let outcome = match Box::pin(work_in_cluster(&ctx, spec, work)).await? {
        Outcome::Rejected(why) => Outcome::Rejected(redact(&why)),
        Outcome::Unapplied(why) => Outcome::Unapplied(redact(&why)),
        Outcome::Progressing(why) => Outcome::Progressing(redact(&why)),
        outcome => outcome,
    };
    if !matches!(outcome, Outcome::Installed { .. } | Outcome::Rejected(_)) {
        source::persist(&spec.directory)?;
    }
    let warnings = match outcome {
        Outcome::Installed(..) => reporter.last_warnings(),
        _ => Vec::new(),
    };
    Ok(PullResponse { outcome, warnings })
}
