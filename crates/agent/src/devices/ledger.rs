//! Device allocations: all or nothing for a pod, and never to two pods.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::ResourceHealthStatus;

use super::{
    Wants,
    ids::{Ids, PodDevices},
    pool::{Device, Pool, is_host_device},
};

/// Devices by pod.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    pools: BTreeMap<String, Pool>,
    /// The resources whose pools come from plug-ins.
    pub(super) of_plugins: BTreeSet<String>,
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

    /// Sets the devices of a plug-in; true if they have changed.
    pub(super) fn set_plugin_pool(&mut self, resource: &str, devices: Vec<Device>) -> bool {
        self.of_plugins.insert(resource.to_owned());
        let before = self.pools.insert(resource.to_owned(), Pool::Devices(devices));
        before.as_ref() != self.pools.get(resource)
    }

    /// Marks the devices of a plug-in as missing.
    pub(super) fn withdraw_plugin_pool(&mut self, resource: &str) {
        let mut devices = self.devices(resource).to_vec();
        devices.iter_mut().for_each(|device| device.missing = true);
        self.set_plugin_pool(resource, devices);
    }

    pub(super) fn remove_plugin_pool(&mut self, resource: &str) {
        self.of_plugins.remove(resource);
        self.pools.remove(resource);
    }

    /// Replaces the pools of all HostDevices.
    pub(super) fn set_host_pools(&mut self, pools: impl Iterator<Item = (String, Vec<Device>)>) {
        self.pools.retain(|resource, _| !is_host_device(resource));
        self.pools
            .extend(pools.map(|(resource, devices)| (resource, Pool::Devices(devices))));
    }

    pub(super) fn is_present(&self, resource: &str, id: &str) -> bool {
        self.devices(resource)
            .iter()
            .any(|device| device.id == id && !device.missing)
    }

    /// The devices that are present, and that no pod has.
    pub(super) fn free_ids(&self, resource: &str) -> Vec<String> {
        let used = self.used(resource);
        let mut ids = self.pools.get(resource).map_or_default(Pool::present);
        ids.retain(|id| !used.contains(id.as_str()));
        ids
    }

    /// Sets a container's devices of one resource; false if another pod has some, or this one has released its own.
    pub(super) fn assign(&mut self, uid: &str, container: &str, resource: &str, ids: &[String]) -> bool {
        let Some(mut held) = self.held.get(uid).cloned() else {
            return false;
        };
        held.containers
            .entry(container.to_owned())
            .or_default()
            .insert(resource.to_owned(), ids.to_vec());
        self.restore(uid, held)
    }

    /// Swaps the pod's missing HostDevices for free ones: in another port, the same hardware has another id.
    pub(super) fn replace_unplugged(&mut self, uid: &str) {
        let Some(before) = self.held.get(uid).cloned() else {
            return;
        };
        let mut after = before.clone();
        for resource in before.resources().into_iter().filter(|name| is_host_device(name)) {
            let missing = before
                .all(resource)
                .into_iter()
                .filter(|id| !self.is_present(resource, id));
            for (old, new) in missing.zip(self.free_ids(resource)) {
                let ids = after
                    .containers
                    .values_mut()
                    .filter_map(|ids| ids.get_mut(resource));
                ids.flatten()
                    .filter(|id| id.as_str() == old)
                    .for_each(|id| id.clone_from(&new));
            }
        }
        self.held.insert(uid.to_owned(), after);
    }

    /// The pod's devices with their health. That is unknown while a plug-in has not listed any.
    pub(super) fn held_with_health(&self, uid: &str) -> Option<PodDevices> {
        let held = self.held.get(uid)?;
        let mut checked = held.clone();
        for resource in held.resources() {
            let mut impaired = held.all(resource);
            for id in self.pools.get(resource).map_or_default(Pool::present) {
                impaired.remove(id.as_str());
            }
            let is_unlisted = self.of_plugins.contains(resource) && self.devices(resource).is_empty();
            let health = if is_unlisted {
                ResourceHealthStatus::Unknown
            } else {
                ResourceHealthStatus::Unhealthy
            };
            checked.impaired.extend(
                impaired
                    .into_iter()
                    .map(|id| ((resource.to_owned(), id.to_owned()), health)),
            );
        }
        Some(checked)
    }

    fn devices(&self, resource: &str) -> &[Device] {
        match self.pools.get(resource) {
            Some(Pool::Devices(devices)) => devices,
            _ => &[],
        }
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
            .map_or_default(|held| held.all(resource).into_iter().map(str::to_owned).collect());
        let used = self.used(resource);
        let pool = self.pools.get(resource);
        let short = || {
            let (_, there) = pool.map_or((0, 0), Pool::sizes);
            Shortage {
                resource: resource.to_owned(),
                requested: total,
                available: pool.map_or(0, |pool| pool.free(&used)),
                lasting: !is_host_device(resource) && u64::try_from(there).unwrap_or(u64::MAX) < total,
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
