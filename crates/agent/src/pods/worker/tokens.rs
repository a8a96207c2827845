//! Requests the service account tokens of a pod, and decides when to renew them.
//!
//! No pod waits for an unreachable server: it starts with the tokens that it has, and gets new ones with the next session.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use skep_agent_node::{Link, Objects, link::Upstream, spec::Sources, volumes::service_account};
use skep_api::{ConfigMap, Pod, Secret, ServiceAccountTokenProjection};
use skep_proto::IssuedToken;
use skep_sys::{Backoff, Locked};
use tokio::time::{Instant, sleep_until};
use tonic::Status;

const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// Tokens are renewed after this part of their lifetime, and at least daily.
const RENEW_AT: f64 = 0.8;
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// The tokens of one pod.
#[derive(Default)]
pub(super) struct Tokens(Mutex<Cache>);

/// Audience and lifetime in seconds.
type Key = (String, i64);

#[derive(Default)]
struct Cache {
    issued: BTreeMap<Key, IssuedToken>,
    /// `None` from when a renewal is due until it has been tried, and for pods without tokens.
    renew_at: Option<Instant>,
    /// The cluster's CAs at the last attempt: a pod gets new ones with a new token.
    ca_bundle: Arc<str>,
    /// `None` unless the last attempt failed.
    backoff: Option<Backoff>,
}

impl Tokens {
    /// Requests the pod's tokens if they are due. Of consecutive failures, only the first is returned.
    pub(super) async fn renew(&self, link: &Link, pod: &Pod) -> Result<(), Status> {
        let wanted = wanted(pod);
        if wanted.is_empty() || self.cache().renew_at.is_some_and(|at| at > Instant::now()) {
            return Ok(());
        }
        let Upstream {
            connection,
            ca_bundle,
        } = link.upstream().borrow().clone();
        if connection.is_none() {
            self.cache().renew_at = Some(Instant::now());
            return Ok(());
        }
        let answer = request(link, pod, wanted).await;
        let mut cache = self.cache();
        cache.ca_bundle = ca_bundle;
        cache.record(answer)
    }

    /// Waits until the tokens are due and a server is reachable. Returns once for each call of [`Tokens::renew`].
    pub(super) async fn due(&self, link: &Link) {
        let Some(at) = self.cache().renew_at else {
            return pending().await;
        };
        let ca_bundle = Arc::clone(&self.cache().ca_bundle);
        let mut upstream = link.upstream();
        tokio::select! {
            biased;
            () = sleep_until(at) => {}
            _ = upstream.wait_for(|upstream| upstream.ca_bundle != ca_bundle) => {}
        }
        drop(upstream.wait_for(|upstream| upstream.connection.is_some()).await);
        self.cache().renew_at = None;
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.0.locked()
    }
}

impl Cache {
    fn record(&mut self, answer: Result<BTreeMap<Key, IssuedToken>, Status>) -> Result<(), Status> {
        match answer {
            Ok(issued) => {
                // A token may hold longer than requested, to spare programs that never read it again.
                let lifetimes = issued
                    .iter()
                    .map(|((_, requested), token)| token.expiration_seconds.min(*requested));
                let seconds = lifetimes.map(i64::unsigned_abs).min();
                let age = Duration::from_secs(seconds.unwrap_or(0)).mul_f64(RENEW_AT);
                self.renew_at = Some(Instant::now() + age.clamp(RETRY_MIN, AGE_MAX));
                (self.issued, self.backoff) = (issued, None);
                Ok(())
            }
            Err(status) => {
                let is_first = self.backoff.is_none();
                let backoff = self.backoff.get_or_insert(Backoff::new(RETRY_MIN, RETRY_MAX));
                self.renew_at = Some(Instant::now() + backoff.next_delay());
                if is_first { Err(status) } else { Ok(()) }
            }
        }
    }
}

fn wanted(pod: &Pod) -> BTreeSet<Key> {
    let mounted = service_account::is_added(pod).then(service_account::projection);
    let volumes = pod.spec.volumes.iter().flat_map(|volume| &volume.projected);
    let projected = volumes
        .flat_map(|volume| &volume.sources)
        .flat_map(|source| &source.service_account_token);
    projected.chain(&mounted).map(key).collect()
}

fn key(projection: &ServiceAccountTokenProjection) -> Key {
    (projection.audience.clone(), projection.expiration_seconds)
}

async fn request(
    link: &Link,
    pod: &Pod,
    wanted: BTreeSet<Key>,
) -> Result<BTreeMap<Key, IssuedToken>, Status> {
    let mut issued = BTreeMap::new();
    for (audience, seconds) in wanted {
        let token = link.pod_token(pod, &audience, seconds).await?;
        issued.insert((audience, seconds), token);
    }
    Ok(issued)
}

/// The node's objects together with one pod's tokens.
pub(super) struct PodSources<'a> {
    pub(super) objects: &'a Objects,
    pub(super) tokens: &'a Tokens,
}

impl Sources for PodSources<'_> {
    fn config_map(&self, namespace: &str, name: &str) -> Option<Arc<ConfigMap>> {
        self.objects.config_map(namespace, name)
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<Arc<Secret>> {
        self.objects.secret(namespace, name)
    }

    fn token(&self, projection: &ServiceAccountTokenProjection) -> Option<IssuedToken> {
        self.tokens.cache().issued.get(&key(projection)).cloned()
    }
}
