//! Follows every change of a kind, through whichever server answers, for invariants that hold after each revision.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use skep_api::{Resource, convert};
use skep_proto::watch_event::Type;
use tokio::{
    sync::watch::Receiver,
    time::{sleep, timeout},
};
use tonic::{Code, Status};

use super::user::{Sockets, User};

/// A watch that is silent for this long may be on a server that is cut off.
const SILENCE: Duration = Duration::from_secs(20);

/// All objects of a kind by uid.
pub(super) type Objects<K> = BTreeMap<String, K>;

/// Calls `observe` with the objects before each change and the changed one; true if it was removed. A restarted server may lack
/// the history: then the objects are listed again, and the changes in between are not seen.
pub(super) async fn follow<K: Resource>(
    user: &User,
    sockets: &Receiver<Vec<String>>,
    mut observe: impl FnMut(&Objects<K>, &K, bool),
) -> Infallible {
    let mut known = None;
    loop {
        let sockets = sockets.borrow().clone();
        let ended = watch(user, &sockets, &mut known, &mut observe).await;
        if ended.is_err_and(|status| status.code() == Code::OutOfRange) {
            known = None;
        }
        sleep(Duration::from_secs(1)).await;
    }
}

async fn watch<K: Resource>(
    user: &User,
    sockets: Sockets<'_>,
    known: &mut Option<(Objects<K>, String)>,
    observe: &mut impl FnMut(&Objects<K>, &K, bool),
) -> Result<(), Status> {
    let (objects, revision) = match known {
        Some(known) => known,
        None => {
            let listed = timeout(SILENCE, user.list_with_revision::<K>(sockets, false)).await;
            let (objects, revision) = listed.map_err(|_| Status::deadline_exceeded("no list"))??;
            let objects = objects
                .into_iter()
                .map(|object| (object.meta().uid.clone(), object));
            known.insert((objects.collect(), revision))
        }
    };
    let mut events = user.watch(sockets, K::KIND, revision).await?;
    while let Some(event) = timeout(SILENCE, events.message()).await.unwrap_or(Ok(None))? {
        let is_removed = event.r#type() == Type::Deleted;
        let object = convert::from_struct(event.object.unwrap()).unwrap();
        let object = K::from_object(&object).unwrap();
        observe(objects, object, is_removed);
        if is_removed {
            objects.remove(&object.meta().uid);
        } else {
            objects.insert(object.meta().uid.clone(), object.clone());
        }
        *revision = event.resource_version;
    }
    Ok(())
}
