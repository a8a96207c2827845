//! Runs the process of a pull, and gives it a way to the API.

use std::{sync::Arc, time::Duration};

use rustix::process::geteuid;
use skep_api::{Application, ApplicationSource};
use skep_deploy_pull_plan::{Access, Outcome, PullResponse, PullSpec, Work, site::Answer};
use skep_proto::IssueTokenRequest;
use skep_sys::child::{self, Capture, Input};

use super::Puller;
use crate::{
    authorize,
    client_process::{self, Loopback, NOBODY},
    replica::Replica,
};

/// For a download over a thin link; the next run resumes it.
const FETCH_TIMEOUT: Duration = Duration::from_hours(1);

/// A TokenRequest may ask for no less.
const TOKEN_LIFETIME_MIN: Duration = Duration::from_mins(10);

/// The references of a repository with 100,000 tags.
const OUTPUT_BYTES_MAX: usize = 16 << 20;

/// The end of standard error that becomes the message.
const MESSAGE_BYTES_MAX: usize = 2000;

/// Has the process work in the cluster. It is ended when the application loses its source, or that is suspended.
pub(super) async fn work(
    puller: &Puller,
    spec: &PullSpec,
    work: Work,
) -> Result<(Outcome, Option<String>), String> {
    let limit = FETCH_TIMEOUT + 2 * spec.source.time_limit();
    let (loopback, access) = open_api(puller, spec, limit).await?;
    let spec = PullSpec {
        work: Some((work, access)),
        ..spec.clone()
    };
    tokio::select! {
        outcome = run(&spec, limit) => outcome,
        never = loopback.forward(&puller.connections) => match never {},
        () = withdrawn(&puller.replica, &spec) => Err("it was stopped".to_owned()),
    }
}

/// Has the process talk to a site's channel. It also runs without the ServiceAccount, so that the channel hears of that.
pub(super) async fn work_for_site(
    puller: &Puller,
    mut spec: PullSpec,
    limit: Duration,
) -> Result<Answer, Arc<str>> {
    let (loopback, access) = open_api(puller, &spec, limit).await.ok().unzip();
    if let Some(work) = &mut spec.site_work {
        work.access = access;
    }
    let forward = async {
        match loopback {
            Some(loopback) => loopback.forward(&puller.connections).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        outcome = run(&spec, limit) => match outcome? {
            (Outcome::Answered(answer), _) => Ok(answer),
            (other, _) => Err(format!("unexpected answer {other:?}").into()),
        },
        never = forward => match never {},
    }
}

/// A port of the API, and a token of the source's ServiceAccount.
async fn open_api(puller: &Puller, spec: &PullSpec, limit: Duration) -> Result<(Loopback, Access), String> {
    let request = IssueTokenRequest {
        namespace: spec.namespace.clone(),
        service_account: spec.source.service_account_name.clone(),
        expiration_seconds: limit.max(TOKEN_LIFETIME_MIN).as_secs().cast_signed(),
        ..IssueTokenRequest::default()
    };
    let issued = authorize::issue_token(&puller.replica.view(), &request).map_err(|failure| {
        format!(
            "spec.source.serviceAccountName: {}",
            tonic::Status::from(failure).message()
        )
    })?;
    let loopback = Loopback::bind().await?;
    let access = Access {
        server: loopback.url.clone(),
        ca: issued.ca_bundle_pem,
        token: issued.token,
    };
    Ok((loopback, access))
}

/// Runs the process to its end. Only that for a directory, which an administrator has named, keeps the user of a server that is root.
/// Returns its outcome and its warnings.
pub(super) async fn run(spec: &PullSpec, limit: Duration) -> Result<(Outcome, Option<String>), String> {
    run_as(spec.source.folder.is_empty().then_some(NOBODY), spec, limit).await
}

/// As [`run`], with this user and group if the server is root.
pub(super) async fn run_as(
    user: Option<u32>,
    spec: &PullSpec,
    limit: Duration,
) -> Result<(Outcome, Option<String>), String> {
    let mut command = client_process::command("pull", &spec.directory.join("home"));
    if let Some(user) = user.filter(|_| geteuid().is_root()) {
        command.uid(user).gid(user);
    }
    let line = serde_json::to_string(spec).map_err(|error| error.to_string())? + "\n";
    let options = child::Options {
        timeout: Some(limit),
        stdin: Input::KeptOpen(line.as_bytes()),
        stdout: Capture::Head(OUTPUT_BYTES_MAX),
        stderr: Capture::Tail(MESSAGE_BYTES_MAX),
        may_leave_daemon: false,
    };
    let output = child::run(&mut command, options).await;
    let output = output.map_err(|error| match error {
        child::Error::TimedOut => format!(
            "the request to its source has not ended within {}",
            skep_api::duration::human(limit)
        ),
        error => format!("cannot start its process: {error}"),
    })?;
    let errors = one_line(&output.stderr);
    match output.status {
        status if status.success() => match serde_json::from_slice(&output.stdout) {
            // The errors about single documents are on standard error.
            Ok(PullResponse {
                outcome: Outcome::Unapplied(cause),
                ..
            }) => {
                let separator = if errors.is_empty() { "" } else { "; " };
                let cause = &cause[..cause.floor_char_boundary(MESSAGE_BYTES_MAX)];
                Ok((Outcome::Unapplied(format!("{errors}{separator}{cause}")), None))
            }
            Ok(PullResponse { outcome, warnings }) => {
                let warnings = (!warnings.is_empty()).then(|| one_line(warnings.join("\n").as_bytes()));
                Ok((outcome, warnings))
            }
            Err(error) => Err(format!("the answer of its process is damaged: {error}")),
        },
        status if status.code().is_some() && !errors.is_empty() => Err(errors),
        status => Err(format!(
            "its process has ended ({status}), perhaps at its limit of memory or processor time: {errors}"
        )),
    }
}

fn one_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let lines = text
        .lines()
        .map(|line| line.trim().trim_start_matches("error: "))
        .filter(|line| !line.is_empty());
    Vec::from_iter(lines).join("; ")
}

/// The source of an application that is neither suspended nor dropped.
pub(super) fn active_source(app: &Application) -> Option<&ApplicationSource> {
    app.spec
        .source
        .as_ref()
        .filter(|source| !source.suspend && !app.is_dropped())
}

async fn withdrawn(replica: &Replica, spec: &PullSpec) {
    let key = skep_api::ObjectKey::new(&spec.namespace, &spec.name);
    let mut revisions = replica.revisions();
    let is_wanted = || {
        let state = replica.view();
        let source = state.get::<Application>(&key).and_then(active_source);
        source.is_some_and(|source| source.server == spec.source.server)
    };
    while is_wanted() && revisions.changed().await.is_ok() {}
}
