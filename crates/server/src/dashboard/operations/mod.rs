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
pub(crate) mod probe;
mod process;
mod rights;
pub(super) mod scratch;
mod slots;
mod uploads;

use std::{path::Path, sync::Arc, time::Duration};

use http::{Method, StatusCode, request::Parts};
use hyper::body::{Body as _, Incoming};
use serde::de::DeserializeOwned;
use serde_json::Value;
use skep_access::{Attributes, Caller, Reach, is_administrator};
use skep_deploy_operation::{Action, Name, Operation, Query};
use skep_server_rest::ApiError;

use self::{
    jobs::Jobs,
    process::Process,
    slots::{COMMON_SLOTS, Holder, Slot, Slots},
    uploads::Uploads,
};
use super::body::receive;
use crate::{
    authorize::{Authorizer, caller, no_credentials},
    blocking::long,
    client_process::Connections,
    failure::Failure,
    replica::Replica,
    shares::Tenant,
};

/// The prefix of all paths here.
pub(super) const PATH: &str = "/dashboard/api/operations";

/// 8 MiB of files in base64, and their names.
const ACTION_BYTES_MAX: usize = 12 << 20;
const QUERY_BYTES_MAX: usize = 8 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_mins(5);

/// The processes of one tenant, and of one namespace, in each pool.
const SHARE: usize = 3;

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
            query_slots: Slots::new(0, SHARE),
            action_slots: Slots::new(1, SHARE),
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
                let holder = self.authorize(&caller, &right)?;
                Ok(self.uploads.receive(&caller.user, holder, body).await?.into())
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
        let query: Query = self.parse(caller, body, QUERY_BYTES_MAX).await?;
        // The repository of a copy's schedule is not this machine's to open.
        if matches!(query, Query::Backups(_)) {
            self.replica.check_is_live()?;
        }
        let slot = take(
            &self.query_slots,
            self.authorize(caller, &rights::of_query(&query))?,
        )?;
        self.ask(caller, Operation::Query(query), slot).await
    }

    /// The status of a channel, for a caller that is authorized already.
    pub(super) async fn channel(&self, caller: &Caller, directory: &Path) -> Result<Value, ApiError> {
        let slot = take(&self.query_slots, self.holder(caller, ""))?;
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
        self.replica.check_is_live()?;
        let id = Name::try_from(id.to_owned()).map_err(Failure::BadRequest)?;
        if let Ok(job) = self.jobs.get(&caller.user, &id) {
            return Ok(job.details());
        }
        let action: Box<Action> = self.parse(caller, body, ACTION_BYTES_MAX).await?;
        let slot = take(
            &self.action_slots,
            self.authorize(caller, &rights::of_action(&action))?,
        )?;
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

    /// The body names the permission that is needed. Until then, the request holds no slot, and only its tenant's memory.
    async fn parse<T: DeserializeOwned>(
        &self,
        caller: &Caller,
        body: Incoming,
        bytes_max: usize,
    ) -> Result<T, Failure> {
        self.authorizer.require_reach(&caller.user, Reach::Reads)?;
        if body
            .size_hint()
            .exact()
            .is_none_or(|bytes| bytes > bytes_max as u64)
        {
            let message = "an operation needs a Content-Length, and takes at most 8 MiB of files: leave out data, or make a bundle";
            return Err(Failure::TooLarge(message.to_owned()));
        }
        let mut meter = self.authorizer.meter(&caller.user, Reach::Writes);
        let bytes = receive(body, bytes_max, REQUEST_TIMEOUT, Some(&mut meter))
            .await?
            .ok_or_else(|| Failure::BadRequest("the request has not arrived whole: try again".to_owned()))?;
        long(|| serde_json::from_slice(&bytes)).map_err(|error| Failure::BadRequest(error.to_string()))
    }

    fn authorize(&self, caller: &Caller, right: &Attributes) -> Result<Holder, Failure> {
        self.authorizer.authorize(caller, right)?;
        Ok(self.holder(caller, &right.namespace))
    }

    fn holder(&self, caller: &Caller, namespace: &str) -> Holder {
        Holder {
            tenant: Tenant::of(&caller.user),
            namespace: namespace.to_owned(),
            is_administrator: is_administrator(&self.replica.view(), &caller.user),
        }
    }
}

fn take(slots: &Slots, holder: Holder) -> Result<Slot, ApiError> {
    slots.take(holder).ok_or_else(|| {
        let message = format!(
            "a server runs {COMMON_SLOTS} operations at a time, and {SHARE} of one user or namespace: wait for one, or cancel yours under Activity"
        );
        ApiError::new(StatusCode::TOO_MANY_REQUESTS, message)
    })
}

fn parameter(request: &Parts, name: &str) -> String {
    form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes())
        .find(|(key, _)| key == name)
        .map_or_default(|(_, value)| value.into_owned())
}
