//! Keeps the service `kubernetes`, and in each namespace the config map with the cluster's CAs.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use serde_json::json;
use skep_api::{ConfigMap, Kind, Namespace, Object, ObjectKey, Service, default};
use skep_controllers::{Allocation, ServiceRanges};
use skep_state::{Change, State};

use crate::{
    clock::now,
    failure::Failure,
    join,
    replica::Replica,
    stamp::stamp_new,
    tasks::{
        queue::{Again, KeyedQueue, When},
        runner::Task,
    },
};

const ROOT_CA: &str = "kube-root-ca.crt";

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

    async fn reconcile(&self, (): ()) -> Result<Again, Failure> {
        publish(&self.0).await.map(|()| Again::After(RESYNC))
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
    let data = BTreeMap::from([("ca.crt".to_owned(), ca_bundle.to_owned())]);
    let namespaces = state
        .list::<Namespace>(None)
        .filter(|namespace| !namespace.metadata.is_deleting());
    let maps = namespaces.filter_map(|namespace| root_ca(state, &namespace.metadata.name, &data));
    maps.chain(service(state, ranges)).collect()
}

fn root_ca(state: &State, namespace: &str, data: &BTreeMap<String, String>) -> Option<Change> {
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

/// `None` also while another service has the first cluster IP: the servers' certificates are valid for that one only.
fn service(state: &State, ranges: &ServiceRanges) -> Option<Change> {
    let key = Service::api_key();
    if state.get::<Service>(&key).is_some() {
        return None;
    }
    let mut object = Object::from_value(json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": key.name,
            "namespace": key.namespace,
            "labels": { "component": "apiserver", "provider": "kubernetes" },
        },
        "spec": {
            "clusterIP": ranges.cluster_ips.nth(1)?,
            "ports": [{ "name": "https", "port": 443, "targetPort": Service::API_TARGET_PORT }],
        },
    }))
    .expect("the document is a Service");
    default::apply(&mut object);
    if let Object::Service(service) = &mut object {
        Allocation::new(state, ranges, 0).complete(service).ok()?;
    }
    Some(Change::create(object))
}
