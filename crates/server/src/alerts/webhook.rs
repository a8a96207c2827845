//! Delivers alerts to webhooks: in order, with retries, from one bounded queue for each policy.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use bytes::Bytes;
use http::{Request, header};
use skep_api::{AlertPolicy, AlertWebhook, ObjectKey, Secret};
use skep_controllers::{EventNote, SYSTEM_NAMESPACE};
use skep_http::{Options, Trust};
use skep_state::State;
use skep_sys::Locked;
use tokio::sync::broadcast::{self, error::RecvError};

use crate::{
    alerts::Alerts,
    outbound::{self, Route},
};

/// A full queue drops its oldest alert.
const QUEUED_MAX: usize = 1024;

/// The pause before each attempt to deliver an alert.
const BACKOFF_SECONDS: [u64; 7] = [0, 1, 2, 5, 15, 40, 60];

/// The queues by the name of their policy; each has a task, which ends with it.
#[derive(Default)]
pub(crate) struct Queues(Mutex<BTreeMap<String, broadcast::Sender<Bytes>>>);

impl Queues {
    pub(super) fn push(&self, alerts: &Arc<Alerts>, policy: &str, alert: Bytes) {
        let start = || {
            let (queue, queued) = broadcast::channel(QUEUED_MAX);
            let worker = Worker {
                alerts: alerts.clone(),
                policy: ObjectKey::cluster(policy),
            };
            tokio::spawn(
                alerts
                    .replica
                    .shutdown
                    .clone()
                    .run_until_cancelled_owned(worker.run(queued)),
            );
            queue
        };
        // Fails only during shutdown.
        drop(
            self.lock()
                .entry(policy.to_owned())
                .or_insert_with(start)
                .send(alert),
        );
    }

    /// Closes the queues of deleted policies.
    pub(crate) fn prune(&self, state: &State) {
        self.lock()
            .retain(|name, _| state.get::<AlertPolicy>(&ObjectKey::cluster(name)).is_some());
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, broadcast::Sender<Bytes>>> {
        self.0.locked()
    }
}

struct Worker {
    alerts: Arc<Alerts>,
    policy: ObjectKey,
}

impl Worker {
    async fn run(self, mut alerts: broadcast::Receiver<Bytes>) {
        loop {
            match alerts.recv().await {
                Ok(alert) => self.deliver(alert).await,
                Err(RecvError::Lagged(count)) => {
                    self.warn(
                        "AlertsDropped",
                        &format!("the queue is full: {count} were not sent to the webhook"),
                    )
                    .await;
                }
                Err(RecvError::Closed) => return,
            }
        }
    }

    async fn deliver(&self, alert: Bytes) {
        for seconds in BACKOFF_SECONDS {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            match self.post(alert.clone()).await {
                Ok(()) => return,
                Err(why) if seconds == 0 => self.warn("WebhookFailed", &why).await,
                Err(_) => {}
            }
        }
        self.warn("AlertsDropped", "every attempt to deliver an alert has failed")
            .await;
    }

    /// Reads the policy each time, so that a corrected URL gets the queued alerts.
    async fn post(&self, alert: Bytes) -> Result<(), String> {
        let Some(webhook) = self.policy().and_then(|policy| policy.spec.webhook) else {
            return Ok(());
        };
        let request = request(&self.alerts.replica.view(), &webhook, alert)?;
        let route = Route::of_url(request.uri());
        let options = Options {
            trust: Trust::of_bundle(webhook.ca_pem().unwrap_or_default()),
            ..Options::default()
        };
        match outbound::send(&self.alerts.streams, &route, request, &options).await {
            Ok(response) if response.status().is_success() => Ok(()),
            Ok(response) => Err(format!("the webhook answers {}", response.status())),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn warn(&self, reason: &str, message: &str) {
        let note = self
            .policy()
            .map(|policy| EventNote::warning(&policy, "alerts", reason, message));
        self.alerts.reports.note(Vec::from_iter(note)).await;
    }

    fn policy(&self) -> Option<AlertPolicy> {
        self.alerts
            .replica
            .view()
            .get::<AlertPolicy>(&self.policy)
            .cloned()
    }
}

/// The URL comes from the same Secret as the credential, so that no policy can send a credential elsewhere.
fn request(state: &State, webhook: &AlertWebhook, alert: Bytes) -> Result<Request<Bytes>, String> {
    let key = ObjectKey::new(SYSTEM_NAMESPACE, &webhook.secret_name);
    let value = |name: &str| {
        let bytes = state.get::<Secret>(&key)?.bytes(name)?;
        Some(
            String::from_utf8_lossy(&bytes)
                .trim_start_matches('\u{feff}')
                .trim()
                .to_owned(),
        )
    };
    let url = match webhook.url.as_str() {
        "" => value("url")
            .ok_or_else(|| format!("spec.webhook.secretName: there is no Secret {key} with the key `url`"))?,
        url => url.to_owned(),
    };
    let mut request = Request::post(url).header(header::CONTENT_TYPE, "application/json");
    if let Some(credential) = value("authorization") {
        request = request.header(header::AUTHORIZATION, credential.as_bytes());
    }
    request
        .body(alert)
        .map_err(|error| format!("spec.webhook.secretName: `url` or `authorization` in {key}: {error}"))
}
