//! Writes the part of an application's status that is about its source.

use skep_api::{Application, ApplicationStatus, Object, Resource};
use skep_state::{Change, Precondition};

use crate::{failure::Failure, replica::Replica};

/// Attempts to write the status while others write the application.
const WRITES_MAX: usize = 10;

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

/// Writes only a change, and leaves the controller's condition as it is.
pub(super) async fn write_status(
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
