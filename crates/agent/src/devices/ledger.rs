//! Device allocations: all or nothing for a pod, and never to two pods.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Wants,
    ids::{Ids, PodDevices},
    pool::Pool,
};

/// Devices by pod.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    pools: BTreeMap<String, Pool>,
    /// By the pod's uid.
    held: BTreeMap<String, PodDevices>,
}

/// Why a pod does not get its devices.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "requested number of devices unavailable for {resource}. Requested: {requested}, Available: {available}"
)]
pub(crate) struct Shortage {
    /// The resource that is short.
    pub(crate) resource: String,
    /// The requested number.
    pub(crate) requested: u64,
    /// The number of free devices.
    pub(crate) available: usize,
    /// True if the node will never have enough, whatever is released.
    pub(crate) lasting: bool,
}

impl Ledger {
    /// Sets the node's devices; allocations are kept.
    pub(super) fn set_pool(&mut self, resource: &str, pool: Pool) {
        self.pools.insert(resource.to_owned(), pool);
    }

    pub(super) fn pools(&self) -> impl Iterator<Item = (&str, &Pool)> {
        self.pools.iter().map(|(name, pool)| (name.as_str(), pool))
    }

    pub(super) fn pool_mut(&mut self, resource: &str) -> Option<&mut Pool> {
        self.pools.get_mut(resource)
    }

    /// The pod's devices.
    pub(super) fn held(&self, uid: &str) -> Option<&PodDevices> {
        self.held.get(uid)
    }

    /// All allocated devices of a resource.
    pub(super) fn used(&self, resource: &str) -> BTreeSet<&str> {
        self.held
            .values()
            .flat_map(|devices| devices.all(resource))
            .collect()
    }

    /// Allocates a pod's devices; those that it has already are kept.
    ///
    /// # Errors
    /// The first resource that is short; the pod's allocation is unchanged then.
    pub(super) fn take(&mut self, uid: &str, wants: &Wants) -> Result<PodDevices, Shortage> {
        if let Some(held) = self.held.get(uid).filter(|held| covers(held, wants)) {
            return Ok(held.clone());
        }
        let mut given = PodDevices::default();
        for (resource, total) in wants.totals() {
            let ids = self.pick(uid, resource, total)?;
            distribute(&mut given, wants, resource, &ids);
        }
        self.held.insert(uid.to_owned(), given.clone());
        Ok(given)
    }

    /// Restores an allocation from before the agent's start; false if another pod has some of its devices.
    pub(super) fn restore(&mut self, uid: &str, devices: PodDevices) -> bool {
        let others = self.held.iter().filter(|(other, _)| *other != uid);
        let mut taken = others.map(|(_, held)| held);
        let clashes = taken.any(|held| {
            let resources = devices.resources();
            resources
                .into_iter()
                .any(|name| !held.all(name).is_disjoint(&devices.all(name)))
        });
        if !clashes {
            self.held.insert(uid.to_owned(), devices);
        }
        !clashes
    }

    /// Releases a pod's devices; false if it had none.
    pub(super) fn free(&mut self, uid: &str) -> bool {
        self.held.remove(uid).is_some()
    }

    fn pick(&self, uid: &str, resource: &str, total: u64) -> Result<Vec<String>, Shortage> {
        let own: Vec<String> = self
            .held
            .get(uid)
            .map(|held| held.all(resource).into_iter().map(str::to_owned).collect())
            .unwrap_or_default();
        let used = self.used(resource);
        let pool = self.pools.get(resource);
        let short = || {
            let (_, there) = pool.map_or((0, 0), Pool::sizes);
            Shortage {
                resource: resource.to_owned(),
                requested: total,
                available: pool.map_or(0, |pool| pool.free(&used)),
                lasting: u64::try_from(there).unwrap_or(u64::MAX) < total,
            }
        };
        let total = usize::try_from(total).map_err(|_| short())?;
        if total <= own.len() {
            return Ok(own.into_iter().take(total).collect());
        }
        let more = pool.and_then(|pool| {
            let missing = total - own.len();
            (missing <= pool.free(&used))
                .then(|| pool.pick(&used, missing))
                .flatten()
        });
        let mut ids = own;
        ids.extend(more.ok_or_else(short)?);
        Ok(ids)
    }
}

/// Distributes devices over the containers; init containers share those of later containers.
fn distribute(given: &mut PodDevices, wants: &Wants, resource: &str, ids: &[String]) {
    let mut next = 0;
    for want in wants.containers() {
        let Some(count) = want
            .counts
            .get(resource)
            .and_then(|count| usize::try_from(*count).ok())
        else {
            continue;
        };
        let from = next;
        if !want.init {
            next += count;
        }
        let own: Ids = BTreeMap::from([(resource.to_owned(), ids[from..from + count].to_vec())]);
        given
            .containers
            .entry(want.container.clone())
            .or_default()
            .extend(own);
    }
}

/// True if each container has exactly what it requests.
fn covers(held: &PodDevices, wants: &Wants) -> bool {
    let counted = |ids: &Ids| -> BTreeMap<String, u64> {
        let counts = ids.iter().map(|(name, ids)| (name.clone(), ids.len() as u64));
        counts.collect()
    };
    held.containers.len() == wants.containers().len()
        && wants.containers().iter().all(|want| {
            held.of(&want.container)
                .is_some_and(|ids| counted(ids) == want.counts)
        })
}
