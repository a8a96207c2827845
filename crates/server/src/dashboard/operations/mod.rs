//! `/dashboard/api/operations`: runs client commands for the signed-in user, each in a child process with that user's token.
//!
//! | request | does |
//! |---|---|
//! | `POST /query` | answers a [`Query`] |
//! | `POST /upload?namespace=` | stores a bundle, and returns its id |
//! | `PUT /ID?title=` | starts an [`Action`]; idempotent, as the page chooses the id |
//! | `GET /ID?after=` | a long poll for its progress |
//! | `DELETE /ID` | cancels it |
//! | `GET` | lists the user's actions |

mod jobs;
mod process;
mod rights;
mod scratch;
mod slots;
mod uploads;

use std::{path::Path, sync::Arc, time::Duration};

use http::{Method, StatusCode, request::Parts};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use serde::de::DeserializeOwned;
use serde_json::Value;
use skep_access::Caller;
use skep_deploy_operation::{Action, Name, Operation, Query};
use skep_server_rest::ApiError;
use tokio::time::timeout;

use self::{
    jobs::Jobs,
    process::Process,
    slots::{Slot, Slots},
    uploads::Uploads,
};
use crate::{
    authorize::{Authorizer, caller, no_credentials},
    blocking::long,
    client_process::Connections,
    failure::Failure,
    replica::Replica,
};

/// The prefix of all paths here.
pub(super) const PATH: &str = "/dashboard/api/operations";

/// 8 MiB of files in base64, and their names.
const REQUEST_BYTES_MAX: u64 = 12 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_mins(5);

/// The operations of this server. They are kept in memory only.
pub(crate) struct Operations {
    replica: Arc<Replica>,
    authorizer: Arc<Authorizer>,
    connections: Connections,
    /// Separate, so that long actions leave the pages readable.
    query_slots: Slots,
    action_slots: Slots,
    jobs: Jobs,
    uploads: Uploads,
}

impl Operations {
    pub(crate) fn new(replica: Arc<Replica>, authorizer: Arc<Authorizer>, connections: Connections) -> Self {
        Self {
            replica,
            authorizer,
            connections,
            query_slots: Slots::new(0),
            action_slots: Slots::new(1),
            jobs: Jobs::default(),
            uploads: Uploads::default(),
        }
    }

    /// Answers a request whose path begins with [`PATH`].
    pub(super) async fn answer(&self, request: &Parts, body: Incoming) -> Result<Value, ApiError> {
        let caller = caller(&request.extensions);
        if caller.user.is_anonymous() {
            return Err(no_credentials().into());
        }
        let rest = request.uri.path().strip_prefix(PATH).unwrap_or_default();
        match (&request.method, rest.trim_start_matches('/')) {
            (&Method::POST, "query") => self.query(&caller, body).await,
            (&Method::POST, "upload") => {
                let right = rights::to_deploy(&parameter(request, "namespace"));
                self.authorizer.authorize(&caller, &right)?;
                Ok(self.uploads.receive(&caller.user, body).await?.into())
            }
            (&Method::GET, "") => Ok(self.jobs.list(&caller.user)),
            (&Method::GET, id) => {
                let job = self.jobs.get(&caller.user, id)?;
                let changed = job.changed(parameter(request, "after").parse().ok());
                self.replica.shutdown.run_until_cancelled(changed).await;
                Ok(job.details())
            }
            (&Method::PUT, id) => self.start(&caller, id, &parameter(request, "title"), body).await,
            (&Method::DELETE, id) => {
                let job = self.jobs.get(&caller.user, id)?;
                job.cancellation.cancel();
                Ok(job.details())
            }
            (method, _) => Err(ApiError::new(
                StatusCode::METHOD_NOT_ALLOWED,
                format!("{method} is not allowed here"),
            )),
        }
    }

    async fn query(&self, caller: &Caller, body: Incoming) -> Result<Value, ApiError> {
        let slot = self.query_slots.take(&caller.user)?;
        let query: Query = parse(body).await?;
        self.authorizer.authorize(caller, &rights::of_query(&query))?;
        self.ask(caller, Operation::Query(query), slot).await
    }

    /// The status of a channel, for a caller that is authorized already.
    pub(super) async fn channel(&self, caller: &Caller, directory: &Path) -> Result<Value, ApiError> {
        let slot = self.query_slots.take(&caller.user)?;
        self.ask(caller, Operation::Channel(directory.to_owned()), slot)
            .await
    }

    async fn ask(&self, caller: &Caller, operation: Operation, slot: Slot) -> Result<Value, ApiError> {
        let process = Process::prepare(&self.replica, caller, operation, slot).await?;
        let output = process
            .run(&self.connections, &|_| {})
            .await
            .map_err(Failure::Internal)?;
        if !output.status.success() {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(Failure::BadRequest(errors.trim().trim_start_matches("error: ").to_owned()).into());
        }
        serde_json::from_slice(&output.stdout).map_err(|error| {
            Failure::Internal(format!("the answer of the process is damaged: {error}")).into()
        })
    }

    async fn start(&self, caller: &Caller, id: &str, title: &str, body: Incoming) -> Result<Value, ApiError> {
        let id = Name::try_from(id.to_owned()).map_err(Failure::BadRequest)?;
        if let Ok(job) = self.jobs.get(&caller.user, &id) {
            return Ok(job.details());
        }
        let slot = self.action_slots.take(&caller.user)?;
        let action: Box<Action> = parse(body).await?;
        self.authorizer.authorize(caller, &rights::of_action(&action))?;
        long(scratch::sweep);
        let upload = match &*action {
            Action::InstallBundle(bundle) => Some(self.uploads.path(&caller.user, &bundle.upload)?),
            _ => None,
        };
        let process = Process::prepare(&self.replica, caller, Operation::Action(action), slot).await?;
        if let Some(path) = upload {
            process.link_bundle(&path)?;
        }
        let cancellation = self.replica.shutdown.child_token();
        if let Some(job) = self.jobs.insert(&caller.user, &id, title, cancellation) {
            tokio::spawn(job.run(process, self.connections.clone()));
        }
        Ok(self.jobs.get(&caller.user, &id)?.details())
    }
}

async fn parse<T: DeserializeOwned>(body: Incoming) -> Result<T, Failure> {
    if body
        .size_hint()
        .exact()
        .is_none_or(|bytes| bytes > REQUEST_BYTES_MAX)
    {
        let message = "an operation needs a Content-Length, and takes at most 8 MiB of files: leave out data, or make a bundle";
        return Err(Failure::TooLarge(message.to_owned()));
    }
    let Ok(Ok(collected)) = timeout(REQUEST_TIMEOUT, body.collect()).await else {
        return Err(Failure::BadRequest(
            "the request has not arrived whole: try again".to_owned(),
        ));
    };
    serde_json::from_slice(&collected.to_bytes()).map_err(|error| Failure::BadRequest(error.to_string()))
}

fn parameter(request: &Parts, name: &str) -> String {
    form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes())
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
        .unwrap_or_default()
}
