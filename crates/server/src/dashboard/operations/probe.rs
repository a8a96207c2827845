//! Tries an operation, for the trial of an upgrade.

use skep_access::{Caller, User};
use skep_deploy_operation::{Operation, Query};
use skep_upgrade::Finding;

use super::{
    process::Process,
    slots::{Holder, Slots},
};
use crate::{
    client_process::{Connections, diagnose},
    replica::Replica,
    shares::Tenant,
};

/// Has no role.
const USER: &str = "system:skep:upgrade-probe";

/// The pool of user ids after those of queries, actions and uploads.
const POOL: u32 = 3;

/// Runs a query that calls the API, and that any user gets an answer to.
pub(crate) async fn run(replica: &Replica, connections: &Connections) -> Finding {
    let caller = Caller::new(User::new(USER, []));
    let query = Operation::Query(Query::Losses {
        group: String::new(),
        resource: "configmaps".to_owned(),
        namespace: "default".to_owned(),
        name: "probe".to_owned(),
    });
    let holder = Holder {
        tenant: Tenant::of(&caller.user),
        namespace: String::new(),
        is_administrator: false,
    };
    let Some(slot) = Slots::new(POOL, 1).take(holder) else {
        return Finding::Pending;
    };
    let process = match Process::prepare(replica, &caller, query, slot).await {
        Ok(process) => process,
        Err(failure) => return Finding::Unavailable(tonic::Status::from(failure).message().to_owned()),
    };
    let output = match process.run(connections, &|_| {}).await {
        Ok(output) if output.status.success() => return Finding::Works,
        Ok(output) => output,
        Err(why) => return diagnose(why).await,
    };
    let errors = String::from_utf8_lossy(&output.stderr);
    match errors.trim().strip_prefix("error: ") {
        // The process has run. The API may have refused it because a webhook is away.
        Some(why) => Finding::Unavailable(why.to_owned()),
        None => {
            diagnose(format!(
                "its process has ended ({}): {}",
                output.status,
                errors.trim()
            ))
            .await
        }
    }
}
