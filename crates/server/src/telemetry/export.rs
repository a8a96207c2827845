//! [`Export`]: one TelemetryExport on this server, with its queues, its requests and its status.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use http::{HeaderName, HeaderValue, Request};
use skep_api::{
    Delivery, DeliveryState, ObjectKey, Resource, Secret, Signal, TelemetryExport, TelemetryExportSpec, Time,
};
use skep_controllers::SYSTEM_NAMESPACE;
use skep_http::{Options, Trust};
use skep_observe_telemetry::{
    Attributes, Batch, QueueStatus, Receiver, SendingQueue,
    wire::{self, SendOutcome},
};
use skep_state::{Change, Precondition};
use skep_sys::Locked;
use tokio_util::sync::CancellationToken;

use super::{Handles, Scraper};
use crate::outbound::{self, Route};

/// Long enough for a full batch over a thin link.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// How long logs wait for a receiver before they are queued. An agent ships to all exports at the pace of the slowest.
const LOGS_WAIT_MAX: Duration = Duration::from_secs(1);

/// The least time between two writes of the status.
const STATUS_PAUSE: Duration = Duration::from_secs(2);

pub(crate) struct Export {
    pub(super) handles: Arc<Handles>,
    /// Cancelled when the object is deleted, or the server ends.
    pub(super) stop: CancellationToken,
    /// Older lines of containers are not sent.
    pub(super) created: Time,
    key: ObjectKey,
    uid: String,
    spec: Mutex<Arc<TelemetryExportSpec>>,
    outlets: BTreeMap<Signal, SendingQueue>,
    directory: PathBuf,
}

/// The receiver for one signal.
#[derive(Clone)]
struct Link(Arc<Export>, Signal);

impl Export {
    pub(super) fn open(handles: Arc<Handles>, object: &TelemetryExport, directory: PathBuf) -> Self {
        let outlet = |signal| {
            (
                signal,
                SendingQueue::open(directory.join(format!("{signal:?}").to_lowercase())),
            )
        };
        Self {
            stop: handles.replica.shutdown.child_token(),
            created: object.metadata.creation_timestamp.unwrap_or(Time::from_secs(0)),
            key: object.key(),
            uid: object.metadata.uid.clone(),
            spec: Mutex::default(),
            outlets: Signal::ALL.map(outlet).into(),
            handles,
            directory,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.key.name
    }

    pub(super) fn configure(&self, object: &TelemetryExport) {
        if *self.spec() != object.spec {
            *self.spec.locked() = Arc::new(object.spec.clone());
            self.outlets.values().for_each(SendingQueue::retry_now);
        }
    }

    pub(super) fn spec(&self) -> Arc<TelemetryExportSpec> {
        self.spec.locked().clone()
    }

    /// Stops it; [`Self::run`] then deletes its queues.
    pub(super) fn delete(&self) {
        self.stop.cancel();
    }

    /// Sends the events after the revision `events_after`.
    pub(super) async fn run(self: Arc<Self>, scraper: Scraper, events_after: u64) {
        let drains = self.outlets.iter().map(|(signal, outlet)| {
            let link = Link(self.clone(), *signal);
            async move { outlet.drain(&link).await }
        });
        let background = async { tokio::join!(join_all(drains), self.report()) };
        tokio::join!(
            self.stop.run_until_cancelled(background),
            self.send_metrics(&scraper),
            self.send_events(events_after),
            self.send_audit()
        );
        if !self.handles.replica.shutdown.is_cancelled() {
            tokio::fs::remove_dir_all(&self.directory).await.ok();
        }
    }

    /// Returns once the batches are sent or on disk.
    pub(super) async fn submit(self: &Arc<Self>, signal: Signal, batches: Vec<Batch>) {
        let wait = if signal == Signal::Logs {
            LOGS_WAIT_MAX
        } else {
            REQUEST_TIMEOUT
        };
        let stop = tokio::time::timeout(wait, self.stop.cancelled());
        self.outlets[&signal]
            .submit(&Link(self.clone(), signal), batches, stop)
            .await;
    }

    /// The resource attributes of all data.
    pub(super) fn attributes(&self) -> Attributes {
        let own = [
            ("service.name", "skep"),
            ("k8s.cluster.uid", self.handles.replica.store.cluster_id()),
        ];
        let mut attributes = Attributes::from(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
        attributes.extend(self.spec().attributes.clone());
        attributes
    }

    /// Those of skep's own data. Receivers tell instances apart by the three `service.*` attributes alone.
    pub(super) fn own_attributes(&self) -> Attributes {
        let mut attributes = self.attributes();
        let cluster = self.handles.replica.store.cluster_id();
        attributes
            .entry("service.namespace".to_owned())
            .or_insert_with(|| cluster.to_owned());
        attributes
    }

    /// Empty for the server of a single machine.
    pub(super) fn server(&self) -> String {
        String::from_iter(
            self.handles
                .membership
                .identity
                .as_ref()
                .map(|own| own.member().name),
        )
    }

    /// The status of each signal that is sent, or still has a queue.
    pub(super) fn statuses(&self) -> Vec<(Signal, QueueStatus)> {
        let spec = self.spec();
        let all = self
            .outlets
            .iter()
            .map(|(signal, outlet)| (*signal, outlet.status()));
        all.filter(|(signal, status)| spec.has(*signal) || status.queued_bytes > 0)
            .collect()
    }

    /// Keeps this server's deliveries in the status. A write that conflicts with another server's is repeated in the next round.
    async fn report(&self) {
        let replica = &self.handles.replica;
        loop {
            tokio::time::sleep(STATUS_PAUSE).await;
            let live = replica.view().get::<TelemetryExport>(&self.key).cloned();
            let Some(mut object) = live.filter(|live| live.metadata.uid == self.uid) else {
                continue;
            };
            let deliveries = self.merged(&object.status.deliveries);
            if deliveries != object.status.deliveries {
                for new in deliveries
                    .iter()
                    .filter(|one| one.state > DeliveryState::Sent && !object.status.deliveries.contains(one))
                {
                    tracing::warn!(export = self.name(), signal = ?new.signal, state = ?new.state, why = new.message, "cannot send telemetry");
                }
                object.status.deliveries = deliveries;
                let object = object.into();
                let only_if = Precondition::of(&object);
                replica
                    .propose(
                        "",
                        vec![Change {
                            only_if,
                            ..Change::update_status(object)
                        }],
                    )
                    .await
                    .ok();
            }
        }
    }

    /// This server's deliveries, and those of the other members.
    fn merged(&self, recorded: &[Delivery]) -> Vec<Delivery> {
        let server = self.server();
        let members = self.handles.replica.store.peers().borrow().clone();
        let is_other = |name: &String| {
            !server.is_empty() && *name != server && members.iter().any(|member| member.name == *name)
        };
        let own = self.statuses().into_iter().map(|(signal, status)| {
            let message = match (signal, status.state) {
                (Signal::Audit, DeliveryState::Idle) if self.handles.authorizer.audit.is_none() => {
                    "the server has no audit log: start it with --audit-log-path".to_owned()
                }
                (_, DeliveryState::Dropping) => {
                    format!(
                        "data is lost, see spec.bufferSize and the disk; {}",
                        status.message
                    )
                }
                _ => status.message,
            };
            Delivery {
                server: server.clone(),
                signal,
                state: status.state,
                message,
            }
        });
        let mut all = Vec::from_iter(
            recorded
                .iter()
                .filter(|one| is_other(&one.server))
                .cloned()
                .chain(own),
        );
        all.sort_by(|one, other| (&one.server, one.signal).cmp(&(&other.server, other.signal)));
        all
    }

    /// Reads the Secret each time, so that a corrected key gets the queued data.
    fn request(
        &self,
        spec: &TelemetryExportSpec,
        signal: Signal,
        batch: &Batch,
    ) -> Result<Request<Bytes>, String> {
        let mut request =
            wire::request(spec, signal, batch).map_err(|error| format!("spec.endpoint: {error}"))?;
        if spec.headers_secret_name.is_empty() {
            return Ok(request);
        }
        let state = self.handles.replica.view();
        let key = ObjectKey::new(SYSTEM_NAMESPACE, &spec.headers_secret_name);
        let secret = state
            .get::<Secret>(&key)
            .filter(|secret| !crate::join::is_own(secret));
        let secret = secret.ok_or_else(|| format!("spec.headersSecretName: there is no Secret {key}"))?;
        for name in secret.data.keys() {
            let bytes = secret.bytes(name).unwrap_or_default();
            let value = skep_api::yaml::decode(&bytes)
                .ok()
                .and_then(|text| HeaderValue::from_bytes(text.trim().as_bytes()).ok());
            let (name, mut value) = HeaderName::try_from(name).ok().zip(value).ok_or_else(|| {
                format!("spec.headersSecretName: the key {name} of {key} must be a header's name, with one line of text")
            })?;
            value.set_sensitive(true);
            request.headers_mut().entry(name).or_insert(value);
        }
        Ok(request)
    }
}

impl Receiver for Link {
    async fn send(&self, batch: &Batch) -> SendOutcome {
        let export = &self.0;
        let spec = self.0.spec();
        let request = match export.request(&spec, self.1, batch) {
            Ok(request) => request,
            Err(why) => return SendOutcome::Later(why, Duration::ZERO),
        };
        let options = Options {
            trust: Trust::of_bundle(spec.ca_pem().unwrap_or_default()),
            timeout: REQUEST_TIMEOUT,
            ..Options::default()
        };
        let route = match Route::of_url(request.uri()) {
            // A receiver that turns sums into differences needs all points of a series.
            Route::Service(service, port) if self.1 == Signal::Metrics => Route::OldestPod(service, port),
            route => route,
        };
        let sending = outbound::send(&export.handles.streams, &route, request, &options);
        // A request can be a task of its own, which must not outlive the export.
        match export.stop.run_until_cancelled(sending).await {
            Some(Ok(response)) => wire::outcome(spec.protocol, &response),
            Some(Err(error)) => SendOutcome::Later(error.to_string(), Duration::ZERO),
            None => SendOutcome::Later("the export has stopped".to_owned(), Duration::ZERO),
        }
    }

    fn queue_bytes_max(&self) -> u64 {
        self.0.spec().queue_bytes_max()
    }
}
