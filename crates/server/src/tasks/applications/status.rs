//! Writes the part of an application's status that is about its source.

use skep_api::{
    Application, ApplicationSource, ApplicationStatus, Condition, ConditionStatus, Object, Resource,
    SourceStatus,
};
use skep_deploy_pull_plan::{Reason, SyncCondition};
use skep_state::{Change, Precondition};

use crate::{clock::now, failure::Failure, replica::Replica};

/// Attempts to write the status while others write the application.
const WRITES_MAX: usize = 10;

/// The first format with the fetched revision and the type in the status.
const FETCHED_SINCE: u32 = 21;

/// For an application that no longer has a source.
pub(super) async fn clear_status(replica: &Replica, app: &Application) -> Result<(), Failure> {
    let clear = |status: &mut ApplicationStatus| {
        status.source = None;
        status
            .conditions
            .retain(|condition| condition.r#type != Application::SYNCED);
    };
    write_status(replica, app, clear).await
}

/// For a source that no server pulls.
pub(super) async fn report_unknown_server(
    replica: &Replica,
    app: &Application,
    source: &ApplicationSource,
) -> Result<(), Failure> {
    let mut status = app.status.source.clone().unwrap_or_default();
    status.observed = source.fingerprint();
    // A client waits until its request is answered.
    if let Some(request) = app.metadata.annotations.get(ApplicationSource::SYNC) {
        status.request.clone_from(request);
    }
    let message = format!(
        "spec.source.server: there is no server {}, see `skep member list`",
        source.server
    );
    write_condition(replica, app, &status, Reason::Misconfigured.with(message)).await
}

/// Sets the status of the source and the condition `Synced`.
pub(super) async fn write_condition(
    replica: &Replica,
    app: &Application,
    status: &SourceStatus,
    SyncCondition { reason, message }: SyncCondition,
) -> Result<(), Failure> {
    let holds = if reason == Reason::Synced {
        ConditionStatus::True
    } else {
        ConditionStatus::False
    };
    let condition = Condition {
        last_transition_time: Some(now().whole_secs()),
        ..Condition::new(Application::SYNCED, holds, reason.as_str(), message)
    };
    let mut status = status.clone();
    if replica.view().format() < FETCHED_SINCE {
        status.r#type = None;
        status.series_signed_at = None;
        status.fetched.clear();
        status.fetched_settings.clear();
    }
    let change = |whole: &mut ApplicationStatus| {
        whole.source = Some(status.clone());
        Condition::set(&mut whole.conditions, condition.clone());
    };
    write_status(replica, app, change).await
}

/// Writes only a change, and leaves the controller's condition as it is.
async fn write_status(
    replica: &Replica,
    app: &Application,
    change: impl Fn(&mut ApplicationStatus),
) -> Result<(), Failure> {
    for _ in 0..WRITES_MAX {
        let object: Object = {
            let state = replica.view();
            let Some(live) = state
                .get::<Application>(&app.key())
                .filter(|live| live.metadata.uid == app.metadata.uid)
            else {
                return Ok(());
            };
            let mut status = live.status.clone();
            change(&mut status);
            if status == live.status {
                return Ok(());
            }
            let metadata = live.metadata.clone();
            Application {
                metadata,
                status,
                ..Application::default()
            }
            .into()
        };
        let only_if = Precondition::of(&object);
        let outcomes = replica
            .propose(
                "",
                vec![Change {
                    only_if,
                    ..Change::update_status(object)
                }],
            )
            .await?;
        if outcomes.iter().all(Result::is_ok) {
            return Ok(());
        }
    }
    Err(Failure::Unavailable(format!(
        "the application {} keeps changing",
        app.key()
    )))
}
