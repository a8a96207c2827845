//! Keeps the objects that programs in pods look up by name, and in each namespace the config map with the cluster's CAs.

use std::{sync::Arc, time::Duration};

use skep_api::{ConfigMap, Kind, Namespace, ObjectKey, StringMap, well_known::ROOT_CA};
use skep_controllers::ServiceRanges;
use skep_state::{Change, State};

use crate::{
    clock::now,
    failure::Failure,
    join,
    replica::Replica,
    stamp::stamp_new,
    tasks::{
        queue::{KeyedQueue, Requeue, When},
        runner::Task,
        standard_objects,
    },
};

/// The most changes in a log entry.
const BATCH: usize = 128;

/// The longest time between two runs, because a server's CAs change without a write.
const RESYNC: Duration = Duration::from_secs(60);

pub(super) struct PodApi(pub Arc<Replica>);

impl Task for PodApi {
    const NAME: &'static str = "pod-api";
    const DEBOUNCE: Duration = Duration::from_millis(200);

    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(|_| true))
    }

    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        publish(&self.0).await.map(|()| Requeue::After(RESYNC))
    }
}

/// Creates and updates the objects. A refused change has lost against another write, which causes another call.
pub(crate) async fn publish(replica: &Replica) -> Result<(), Failure> {
    let Some(ca_bundle) = join::ca_bundle(replica) else {
        return Ok(());
    };
    let mut changes = changes(&replica.view(), &replica.settings.services, &ca_bundle);
    changes.extend(super::extensions::authentication(&replica.view(), &ca_bundle));
    stamp_new(&mut changes, now());
    for batch in changes.chunks(BATCH) {
        replica.propose("", batch.to_vec()).await?;
    }
    Ok(())
}

fn changes(state: &State, ranges: &ServiceRanges, ca_bundle: &str) -> Vec<Change> {
    if state.format() < Kind::ServiceAccount.since() {
        return Vec::new();
    }
    let data = StringMap::from([("ca.crt".to_owned(), ca_bundle.to_owned())]);
    let namespaces = state
        .list::<Namespace>(None)
        .filter(|namespace| !namespace.metadata.is_deleting());
    let maps = namespaces.filter_map(|namespace| root_ca(state, &namespace.metadata.name, &data));
    maps.chain(standard_objects::changes(state, ranges)).collect()
}

fn root_ca(state: &State, namespace: &str, data: &StringMap) -> Option<Change> {
    let existing = state.get::<ConfigMap>(&ObjectKey::new(namespace, ROOT_CA));
    if existing.is_some_and(|map| map.data == *data) {
        return None;
    }
    let mut map = existing.cloned().unwrap_or_default();
    map.metadata.name = ROOT_CA.to_owned();
    map.metadata.namespace = namespace.to_owned();
    map.data = data.clone();
    Some(if existing.is_some() {
        Change::update(map)
    } else {
        Change::create(map)
    })
}
