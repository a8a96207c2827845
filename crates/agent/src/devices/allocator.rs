//! Allocation of the node's devices, shared by the agent's tasks.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_agent_node::{
    config::{DeviceDeclaration, GPU, GpuConfig, shared_ids},
    spec::Grant,
};
use skep_api::{Quantity, ResourceList};
use skep_sys::Locked;
use tokio::sync::{Notify, watch};

use super::{
    CpuPolicy, Gpu, PodDevices, Shortage, Wants,
    cpus::CpuChange,
    grant,
    ledger::Ledger,
    paths_there,
    pool::{CPU, Cpu, Device, Pool, cpu_list, is_host_device, whole},
};

/// The node's devices and their allocation.
pub(crate) struct Devices {
    ledger: Mutex<Ledger>,
    gpus: GpuConfig,
    cpus: CpuPolicy,
    /// The CPUs that are online now. Locked after `ledger`.
    online: Mutex<BTreeSet<u32>>,
    /// Notified when a pod has released devices: another one may be waiting for them.
    freed: Notify,
    /// True once the allocations from before the agent's start are restored.
    settled: watch::Sender<bool>,
    /// Notified when exclusive CPUs were allocated or released: the shared ones have changed.
    cpus_changed: Notify,
    /// Changes when devices may have come, gone or failed.
    changes: watch::Sender<()>,
}

impl Devices {
    pub(crate) fn new(declared: &[DeviceDeclaration], gpus: GpuConfig, cpus: CpuPolicy) -> Self {
        let mut ledger = Ledger::default();
        for declaration in declared {
            let devices = declaration.ids().into_iter().map(|(id, path)| Device {
                missing: path.as_deref().is_some_and(|path| !paths_there(path)),
                id,
                path,
            });
            ledger.set_pool(&declaration.resource, Pool::Devices(devices.collect()));
        }
        if let Some(kept) = cpus.kept() {
            ledger.set_pool(CPU, Pool::Cpus(cpus.all().to_vec(), kept.clone()));
        }
        let devices = Self {
            ledger: Mutex::new(ledger),
            gpus,
            online: Mutex::new(cpus.all().iter().map(|cpu| cpu.id).collect()),
            cpus,
            freed: Notify::new(),
            settled: watch::channel(false).0,
            cpus_changed: Notify::new(),
            changes: watch::Sender::default(),
        };
        if let Some(ids) = &devices.gpus.declared {
            devices.set_gpus(ids);
        }
        devices
    }

    /// True if GPUs are to be detected.
    pub(crate) fn detects_gpus(&self) -> bool {
        self.gpus.declared.is_none() && !self.has_plugin(GPU)
    }

    /// True if the resource is that of a plug-in, which may be down.
    pub(crate) fn has_plugin(&self, resource: &str) -> bool {
        self.lock().of_plugins.contains(resource)
    }

    /// Offers the GPUs without a plug-in again.
    pub(super) fn take_back_gpus(&self) {
        self.lock().remove_plugin_pool(GPU);
        if let Some(ids) = &self.gpus.declared {
            self.set_gpus(ids);
        }
    }

    /// Changes when devices may have come, gone or failed.
    pub(crate) fn subscribe(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Wakes the pods that have devices.
    pub(super) fn wake_holders(&self) {
        self.changes.send_replace(());
    }

    /// Wakes the pods that have devices, or wait for some.
    pub(super) fn announce(&self) {
        self.wake_holders();
        self.freed.notify_one();
    }

    /// True if GPUs exist, or did earlier.
    pub(crate) fn has_gpus(&self) -> bool {
        self.lock().pool_mut(GPU).is_some()
    }

    /// True if the node has exactly one GPU, in any number of shares.
    pub(crate) fn has_one_gpu(&self) -> bool {
        let mut ledger = self.lock();
        let Some(Pool::Devices(devices)) = ledger.pool_mut(GPU) else {
            return false;
        };
        let gpus: BTreeSet<&str> = devices.iter().map(|device| whole(&device.id)).collect();
        gpus.len() == 1
    }

    /// The devices and exclusive CPUs that a pod requests.
    pub(crate) fn wants(&self, pod: &skep_api::Pod) -> Wants {
        Wants::of(pod, self.cpus.kept().is_some()).only(|name| name == CPU || self.is_device(name))
    }

    /// False for resources that are only counted, such as those that clients write into the node's status. GPUs may be detected later.
    pub(crate) fn is_device(&self, resource: &str) -> bool {
        resource == GPU
            || is_host_device(resource)
            || (resource != CPU && self.lock().pool_mut(resource).is_some())
    }

    /// Allocates a pod's devices; those that it has already are kept. Those of plug-ins are added when its first container starts.
    pub(crate) fn take(&self, uid: &str, wants: &Wants) -> Result<Arc<PodDevices>, Shortage> {
        let mut ledger = self.lock();
        let before = ledger.used(CPU).len();
        let own = wants.clone().only(|name| !ledger.of_plugins.contains(name));
        let taken = ledger.take(uid, &own)?;
        let after = ledger.used(CPU).len();
        drop(ledger);
        if before != after {
            self.cpus_changed.notify_one();
        }
        Ok(Arc::new(taken))
    }

    /// Restores a pod's devices from a container's label; those allocated to another pod by now are skipped.
    pub(crate) fn restore(&self, uid: &str, label: &str, pod: Option<&skep_api::Pod>) {
        let Some(devices) = PodDevices::parse(label).and_then(|devices| devices.requested_by(pod)) else {
            return;
        };
        let mut ledger = self.lock();
        if ledger.held(uid).is_none() && !ledger.restore(uid, devices) {
            tracing::debug!(uid, "cannot restore the pod's devices: another pod has them");
        }
    }

    /// Marks the allocations from before the agent's start as restored.
    pub(crate) fn settle(&self) {
        self.settled.send_replace(true);
    }

    /// Waits until the allocations from before the agent's start are restored: until then, devices only appear to be free.
    pub(crate) async fn settled(&self) {
        // The sender lives as long as this does.
        drop(self.settled.subscribe().wait_for(|settled| *settled).await);
    }

    /// True once earlier allocations are restored and the assigned pods are known.
    pub(crate) fn is_settled(&self) -> bool {
        *self.settled.borrow()
    }

    /// The pod's devices.
    pub(crate) fn held(&self, uid: &str) -> Option<Arc<PodDevices>> {
        self.lock().held_with_health(uid).map(Arc::new)
    }

    /// Releases a pod's devices.
    pub(crate) fn free(&self, uid: &str) {
        if self.lock().free(uid) {
            self.announce();
            self.cpus_changed.notify_one();
        }
    }

    /// Waits until devices are released.
    pub(crate) async fn freed(&self) {
        self.freed.notified().await;
    }

    /// The engine's options for a container's devices.
    pub(crate) fn grant(&self, uid: &str, container: &str) -> Grant {
        let ledger = self.lock();
        let path = |resource: &str, id: &str| {
            let mut pools = ledger.pools().filter(|(name, _)| *name == resource);
            match pools.next()?.1 {
                Pool::Devices(devices) => devices.iter().find(|device| device.id == id)?.path.clone(),
                Pool::Cpus(..) => None,
            }
        };
        let shared = self.shared_of(&ledger);
        let mut grant = grant::grant(ledger.held(uid), container, path, &shared);
        // These resources have variables of their own.
        for (resource, _) in ledger
            .pools()
            .filter(|(name, _)| is_host_device(name) || ledger.of_plugins.contains(*name))
        {
            grant.env.retain(|(name, _)| *name != grant::variable(resource));
        }
        grant
    }

    /// Capacity and allocatable amount of each resource.
    pub(crate) fn amounts(&self) -> (ResourceList, ResourceList) {
        let mut all = ResourceList::new();
        let mut there = ResourceList::new();
        let count = |count: usize| Quantity::from_units(i64::try_from(count).unwrap_or(i64::MAX));
        for (name, pool) in self.lock().pools().filter(|(name, _)| *name != CPU) {
            let (total, present) = pool.sizes();
            all.insert(name.to_owned(), count(total));
            there.insert(name.to_owned(), count(present));
        }
        (all, there)
    }

    /// Labels that describe the node's GPUs, with the names of NVIDIA's GPU feature discovery.
    pub(crate) fn gpu_labels(&self) -> Vec<(&'static str, String)> {
        if self.has_plugin(GPU) {
            return Vec::new();
        }
        let mut ledger = self.lock();
        let Some(Pool::Devices(devices)) = ledger.pool_mut(GPU) else {
            return Vec::new();
        };
        let whole: BTreeSet<&str> = devices.iter().map(|device| whole(&device.id)).collect();
        let mut labels = vec![("nvidia.com/gpu.count", whole.len().to_string())];
        if self.gpus.shares > 1 {
            labels.push(("nvidia.com/gpu.replicas", self.gpus.shares.to_string()));
            labels.push(("nvidia.com/gpu.sharing-strategy", "time-slicing".to_owned()));
        }
        labels
    }

    /// Updates the detected GPUs. A GPU that has disappeared is reported as missing.
    pub(crate) fn set_found(&self, gpus: &[Gpu]) -> bool {
        let ids: Vec<String> = gpus.iter().map(|gpu| gpu.uuid.clone()).collect();
        self.set_gpus(&ids)
    }

    fn set_gpus(&self, ids: &[String]) -> bool {
        let device = |missing: bool| {
            move |id: String| Device {
                id,
                path: None,
                missing,
            }
        };
        let there: BTreeSet<String> = ids
            .iter()
            .flat_map(|id| shared_ids(id, self.gpus.shares))
            .collect();
        let shares = ids.iter().flat_map(|id| shared_ids(id, self.gpus.shares));
        let mut devices: Vec<Device> = shares.map(device(false)).collect();
        let mut ledger = self.lock();
        let before = match ledger.pool_mut(GPU) {
            Some(Pool::Devices(before)) => before.clone(),
            _ => Vec::new(),
        };
        let gone = before.iter().map(|device| device.id.clone());
        devices.extend(gone.filter(|id| !there.contains(id)).map(device(true)));
        let has_changed = devices != before && !ledger.of_plugins.contains(GPU);
        if has_changed {
            ledger.set_pool(GPU, Pool::Devices(devices));
        }
        has_changed
    }

    /// Checks the declared device files; returns those that have disappeared or returned.
    pub(crate) fn check_health(&self) -> Vec<(String, bool)> {
        let mut transitions = Vec::new();
        let mut ledger = self.lock();
        let names: Vec<String> = ledger.pools().map(|(name, _)| name.to_owned()).collect();
        for name in names {
            let Some(Pool::Devices(devices)) = ledger.pool_mut(&name) else {
                continue;
            };
            for device in devices {
                let Some(path) = &device.path else { continue };
                let missing = !paths_there(path);
                if missing != device.missing && !transitions.contains(&(path.clone(), missing)) {
                    transitions.push((path.clone(), missing));
                }
                device.missing = missing;
            }
        }
        transitions
    }

    /// The declared device files that do not exist.
    pub(crate) fn missing(&self) -> Vec<String> {
        let ledger = self.lock();
        let pools = ledger.pools().filter_map(|(_, pool)| match pool {
            Pool::Devices(devices) => Some(devices),
            Pool::Cpus(..) => None,
        });
        let missing = pools.flatten().filter(|device| device.missing);
        let paths: BTreeSet<String> = missing.filter_map(|device| device.path.clone()).collect();
        paths.into_iter().collect()
    }

    /// CPUs for containers without exclusive ones, in the kernel's notation; empty for any, if there are no exclusive CPUs.
    pub(crate) fn shared_cpus(&self) -> String {
        self.shared_of(&self.lock())
    }

    /// Waits until the shared CPUs change.
    pub(crate) async fn cpus_changed(&self) {
        self.cpus_changed.notified().await;
    }

    /// The CPUs that were online at the agent's start and are now, as a list such as `0-3,6`.
    pub(crate) fn all_cpus(&self) -> String {
        cpu_list(&self.usable_ids())
    }

    /// Updates the online CPUs; `None` if they are the same, or without exclusive CPUs. Allocations are kept.
    pub(super) fn set_online(&self, online: &BTreeSet<u32>) -> Option<CpuChange> {
        let mut ledger = self.lock();
        let before = std::mem::replace(&mut *self.online.locked(), online.clone());
        let kept = self.cpus.kept().filter(|_| before != *online)?;
        ledger.set_pool(CPU, Pool::Cpus(self.usable(), kept.clone()));
        self.cpus_changed.notify_one();
        self.freed.notify_one();
        let is_offline = |id: &&str| id.parse().is_ok_and(|id| !online.contains(&id));
        let is_new = |id: &&u32| self.cpus.all().iter().all(|cpu| cpu.id != **id);
        Some(CpuChange {
            usable: self.all_cpus(),
            lost: cpu_list(&Vec::from_iter(ledger.used(CPU).into_iter().filter(is_offline))),
            added: cpu_list(&Vec::from_iter(online.iter().filter(is_new).map(u32::to_string))),
        })
    }

    /// The CPUs of the agent's start that are online.
    fn usable(&self) -> Vec<Cpu> {
        let online = self.online.locked();
        let all = self.cpus.all().iter().copied();
        all.filter(|cpu| online.contains(&cpu.id)).collect()
    }

    fn usable_ids(&self) -> Vec<String> {
        self.usable().iter().map(|cpu| cpu.id.to_string()).collect()
    }

    fn shared_of(&self, ledger: &Ledger) -> String {
        if self.cpus.kept().is_none() {
            return String::new();
        }
        let used = ledger.used(CPU);
        let usable = self.usable_ids();
        let left: Vec<&String> = usable.iter().filter(|id| !used.contains(id.as_str())).collect();
        if left.is_empty() {
            // The reserved CPUs are offline, and containers have to run somewhere.
            return cpu_list(&usable);
        }
        cpu_list(&left)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.locked()
    }
}
