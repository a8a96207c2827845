//! Tries a pull without a remote, for the trial of an upgrade.

use std::time::Duration;

use skep_api::{Application, ApplicationSource, Condition};
use skep_deploy_pull_plan::{PullSpec, Reason};
use skep_state::State;
use skep_sys::child;
use skep_upgrade::Finding;
use tokio::process::Command;

use super::process::{active_source, run_as};
use crate::{
    client_process::{NOBODY, diagnose, scratch_root},
    stamp::uid,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The reasons that follow only from a process that has answered.
const ANSWERED: [Reason; 6] = [
    Reason::Synced,
    Reason::Drifted,
    Reason::Waiting,
    Reason::Upgrading,
    Reason::Rejected,
    Reason::Absent,
];

/// Has the process of a pull poll its own empty directory, as the user of a remote source.
pub(crate) async fn run(needs_git: bool) -> Finding {
    let directory = scratch_root().join(format!("skep-pull-{}", uid()));
    let spec = PullSpec {
        source: ApplicationSource {
            folder: directory.display().to_string(),
            ..ApplicationSource::default()
        },
        directory,
        ..PullSpec::default()
    };
    if let Err(why) = run_as(Some(NOBODY), &spec, TIMEOUT).await {
        return diagnose(why).await;
    }
    if needs_git
        && let Err(error) = child::run(Command::new("git").arg("--version"), child::Options::default()).await
    {
        return Finding::Unavailable(format!("cannot run git: {error}"));
    }
    Finding::Works
}

/// The sources whose last poll has succeeded.
pub(crate) fn answered_sources(state: &State) -> impl Iterator<Item = &ApplicationSource> {
    let has_answered = |app: &&Application| {
        Condition::find(&app.status.conditions, Application::SYNCED)
            .is_some_and(|synced| ANSWERED.iter().any(|reason| reason.is_in(synced)))
    };
    state
        .list::<Application>(None)
        .filter(has_answered)
        .filter_map(active_source)
}

/// The sources that git has fetched a revision of.
pub(crate) fn git_sources(state: &State) -> impl Iterator<Item = &ApplicationSource> {
    let has_revision = |app: &&Application| {
        let pulled = app.status.source.as_ref();
        pulled.is_some_and(|pulled| !pulled.revision.is_empty())
    };
    let sources = state
        .list::<Application>(None)
        .filter(has_revision)
        .filter_map(active_source);
    sources.filter(|source| source.git.is_some() && source.snapshot.is_empty())
}
