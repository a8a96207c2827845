//! Answers for ACME servers, as ConfigMaps: the proxies for Ingresses on all nodes have them.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use skep_api::{ConfigMap, Kind, Object, ObjectMeta};
use skep_net_plan::facts::ACME_CHALLENGE;
use skep_server_certificates::acme::{ChallengeResponse, Http01Solver};
use skep_state::{Change, DeleteOptions};
use skep_sys::Locked;
use tonic::Status;

use super::record;
use crate::{failure::Failure, network::Network, streams::Streams};

/// The namespace of the ConfigMaps.
const NAMESPACE: &str = "kube-system";

const PREFIX: &str = "acme-challenge-";

/// The answers of an order.
pub(super) struct OnNodes {
    network: Arc<Network>,
    streams: Arc<Streams>,
    made: Mutex<Vec<Arc<Object>>>,
}

impl OnNodes {
    pub(super) fn new(network: &Arc<Network>, streams: &Arc<Streams>) -> Self {
        Self {
            network: network.clone(),
            streams: streams.clone(),
            made: Mutex::default(),
        }
    }

    /// Removes them.
    pub(super) async fn withdraw(self) {
        let made = self.made.into_inner().expect("no holder panics");
        remove(&self.streams, deletions(made.iter())).await;
    }

    async fn try_publish(&self, answers: &[ChallengeResponse]) -> Result<(), Failure> {
        let changes = answers.iter().map(|answer| Change::create(map(answer))).collect();
        let mut revision = 0;
        for outcome in record::write(&self.streams, changes, &[]).await? {
            let applied = outcome?;
            revision = applied.revision;
            self.made.locked().push(applied.object);
        }
        self.network.reached(revision).await;
        Ok(())
    }
}

#[async_trait]
impl Http01Solver for OnNodes {
    async fn publish(&self, answers: &[ChallengeResponse]) -> Result<(), String> {
        let published = self.try_publish(answers).await;
        published.map_err(|failure| Status::from(failure).message().to_owned())
    }
}

/// Removes what an earlier leader has left behind.
pub(super) async fn clear(streams: &Arc<Streams>) {
    let left = {
        let state = streams.replica.state();
        let maps = state.objects(Kind::ConfigMap, Some(NAMESPACE));
        let is_answer = |map: &&Arc<Object>| {
            let meta = map.meta();
            meta.name.starts_with(PREFIX) && meta.labels.contains_key(ACME_CHALLENGE)
        };
        deletions(maps.filter(is_answer))
    };
    remove(streams, left).await;
}

fn deletions<'a>(maps: impl Iterator<Item = &'a Arc<Object>>) -> Vec<Change> {
    maps.map(|map| Change::delete(map, DeleteOptions::default()))
        .collect()
}

async fn remove(streams: &Arc<Streams>, deletions: Vec<Change>) {
    if let Err(failure) = record::write(streams, deletions, &[]).await {
        let why = Status::from(failure);
        tracing::warn!(why = why.message(), "cannot delete ACME challenge responses");
    }
}

fn map(answer: &ChallengeResponse) -> ConfigMap {
    let data = [("token", &answer.token), ("answer", &answer.text)];
    ConfigMap {
        metadata: ObjectMeta {
            generate_name: PREFIX.to_owned(),
            namespace: NAMESPACE.to_owned(),
            labels: [(ACME_CHALLENGE.to_owned(), "true".to_owned())].into(),
            ..ObjectMeta::default()
        },
        data: data.map(|(name, text)| (name.to_owned(), text.clone())).into(),
        ..ConfigMap::default()
    }
}
