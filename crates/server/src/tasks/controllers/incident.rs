//! Records incidents of the controllers in the log and in the cluster.

use std::time::Duration;

use skep_controllers::{
    Step,
    incidents::{self, Cause},
};

use crate::{clock::now, replica::Replica, stamp::stamp_new, tasks::journal::Line};

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// True once the incident is in this server's state.
pub(super) async fn record(replica: &Replica, step: Line, cause: Cause) -> bool {
    let mut changes = step.with_step(|step| {
        let Step { task, kind, key } = step;
        tracing::warn!(
            task,
            ?kind,
            key = key.map(ToString::to_string),
            ?cause,
            "incident of the controllers"
        );
        incidents::record(&replica.view(), step, cause, now())
    });
    stamp_new(&mut changes, now());
    let outcomes = replica.propose("", changes).await;
    outcomes.is_ok_and(|outcomes| outcomes.first().is_some_and(Result::is_ok))
}

/// As [`record`], until it succeeds.
pub(super) async fn record_with_retry(replica: &Replica, step: Line, cause: Cause) {
    while !record(replica, step.clone(), cause).await {
        tokio::time::sleep(RETRY_AFTER).await;
    }
}
