//! Takes the persistent volumes from pods that have stopped but stay on the node. [`attach`](crate::attach()) brings them back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_agent_runtime::blocking::{blocking, joined};
use tokio::task::JoinSet;

use super::{
    Result, Storage, csi,
    users::{self, Use},
};

/// Unmounts the persistent volumes of all pods but those with these uids; idempotent. A loop device goes with its last mount.
pub async fn detach_all(storage: &Arc<Storage>, except: &BTreeSet<String>) -> Result<()> {
    let data_dir = storage.data_dir.clone();
    let mut by_pod = BTreeMap::<String, Vec<String>>::new();
    for (name, record) in blocking(move || users::all(&data_dir)).await? {
        if !record.is_docker && !except.contains(&record.pod_uid) {
            let names = by_pod.entry(record.pod_uid).or_default();
            names.extend(record.csi.is_none().then_some(name));
        }
    }
    // A mount or a driver that hangs holds up no other pod.
    let mut tasks = JoinSet::new();
    for (uid, names) in by_pod {
        tasks.spawn(detach(Arc::clone(storage), uid, names));
    }
    let mut result = Ok(());
    while let Some(done) = tasks.join_next().await {
        result = result.and(joined(done).unwrap_or(Ok(())));
    }
    result
}

/// `names` are the pod's volumes without a CSI driver.
async fn detach(storage: Arc<Storage>, uid: String, names: Vec<String>) -> Result<()> {
    let owned = Arc::clone(&storage);
    let pod_uid = uid.clone();
    let unmounted = blocking(move || -> Result<()> {
        for name in &names {
            owned.volumes.unmount(&pod_uid, name)?;
            Use::remove(&owned.data_dir, &pod_uid, name)?;
        }
        Ok(())
    })
    .await;
    unmounted.and(csi::release_pod(&storage, &uid).await)
}
