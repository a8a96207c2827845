//! Offers the hardware that HostDevices name, and follows it as it is unplugged and plugged in.
//!
//! Until there is a HostDevice, or a Compose service with `devices`, nothing is scanned and no socket is open.

mod attachment;
mod scan;
mod uevents;

use std::{
    cell::LazyCell,
    collections::BTreeMap,
    io,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_agent_node::{
    Events, NodeHealth, Objects,
    config::{AgentConfig, shared_ids},
};
use skep_agent_runtime::blocking::blocking;
use skep_api::{HostDevice, Pod};
use skep_sys::Locked;
use tokio::sync::SetOnce;

pub(crate) use self::attachment::{ATTACHMENT_LABEL, Attachment};
use self::{
    scan::{Matched, Units},
    uevents::Uevents,
};
use super::{Devices, pool::Device};

/// The interval of scans on a machine that sends no notices.
const SCAN_EVERY: Duration = Duration::from_secs(5);

/// The hardware of the cluster's HostDevices on this node.
pub(crate) struct Hotplug {
    config: Arc<AgentConfig>,
    health: Arc<NodeHealth>,
    events: Arc<Events>,
    objects: Arc<Objects>,
    devices: Arc<Devices>,
    /// By resource. Locked before the ledger.
    offers: Mutex<BTreeMap<String, Offer>>,
    scanning: tokio::sync::Mutex<()>,
    is_needed: SetOnce<()>,
}

/// The hardware of one HostDevice.
#[derive(PartialEq)]
struct Offer {
    device: HostDevice,
    units: Units,
    /// Why matching hardware is not offered.
    obstacle: Option<String>,
}

impl Hotplug {
    pub(crate) fn new(
        config: Arc<AgentConfig>,
        health: Arc<NodeHealth>,
        events: Arc<Events>,
        objects: Arc<Objects>,
        devices: Arc<Devices>,
    ) -> Self {
        Self {
            config,
            health,
            events,
            objects,
            devices,
            offers: Mutex::default(),
            scanning: tokio::sync::Mutex::default(),
            is_needed: SetOnce::new(),
        }
    }

    /// Runs for ever.
    pub(crate) async fn run(self: Arc<Self>) {
        self.is_needed.wait().await;
        if let Err(error) = self.follow_notices().await {
            tracing::warn!(%error, "cannot receive uevents: scanning for devices every {SCAN_EVERY:?}");
        }
        loop {
            self.scan().await;
            tokio::time::sleep(SCAN_EVERY).await;
        }
    }

    /// Scans if the HostDevices have changed. Pods must not be adopted before that: their devices would seem unplugged.
    pub(crate) async fn follow_objects(&self) {
        let wanted = self.objects.host_devices();
        if !self
            .offers
            .locked()
            .values()
            .map(|offer| &offer.device)
            .eq(&wanted)
        {
            self.activate();
            self.scan().await;
        }
    }

    /// Why the pod may not have a HostDevice that it requests.
    pub(crate) fn refusal(&self, pod: &Pod) -> Option<String> {
        let offers = self.offers.locked();
        let mut requested = pod.requests().into_iter().filter(|(_, amount)| !amount.is_zero());
        requested.find_map(|(resource, _)| offers.get(&resource)?.device.refusal(&pod.metadata.namespace))
    }

    fn activate(&self) {
        // An error means that it is active already.
        self.is_needed.set(()).unwrap_or_default();
    }

    async fn follow_notices(&self) -> io::Result<()> {
        let uevents = Uevents::open()?;
        loop {
            self.scan().await;
            uevents.changed().await?;
        }
    }

    async fn scan(&self) {
        let _alone = self.scanning.lock().await;
        let root = self.config.system_root.clone();
        let wanted = self.objects.host_devices();
        let found = blocking(move || offers(&root, wanted)).await;
        let mut offers = self.offers.locked();
        if *offers == found {
            // The paths of Compose are checked by their pods.
            return self.devices.wake_holders();
        }
        for (resource, offer) in &found {
            self.report(offers.get(resource), offer);
        }
        self.devices.lock().set_host_pools(
            found
                .iter()
                .map(|(resource, offer)| (resource.clone(), offer.shares())),
        );
        *offers = found;
        self.health.changed.notify_one();
        self.devices.announce();
    }

    fn report(&self, before: Option<&Offer>, after: &Offer) {
        let name = &after.device.metadata.name;
        let none = Units::new();
        let known = before.map_or(&none, |offer| &offer.units);
        for id in known.keys().filter(|id| !after.units.contains_key(*id)) {
            self.events.node(
                true,
                "DeviceMissing",
                format!("the HostDevice {name} is no longer at {id}"),
            );
        }
        for id in after.units.keys().filter(|id| !known.contains_key(*id)) {
            self.events
                .node(false, "DeviceFound", format!("the HostDevice {name} is at {id}"));
        }
        if let Some(why) = &after.obstacle
            && before.is_none_or(|before| before.obstacle != after.obstacle)
        {
            self.events
                .node(false, "DeviceNotOffered", format!("the HostDevice {name} {why}"));
        }
    }
}

impl Offer {
    fn shares(&self) -> Vec<Device> {
        let shares = self.device.spec.shares.unwrap_or(1).unsigned_abs();
        let ids = self.units.keys().flat_map(|id| shared_ids(id, shares));
        ids.map(|id| Device {
            id,
            ..Device::default()
        })
        .collect()
    }
}

/// Hardware belongs to the oldest HostDevice that matches it, or two pods could have it under two names. Blocks.
fn offers(root: &Path, mut wanted: Vec<HostDevice>) -> BTreeMap<String, Offer> {
    wanted.sort_by_key(|device| device.metadata.creation_timestamp);
    let all = LazyCell::new(|| scan::all(root));
    let mut owners = BTreeMap::<(bool, u64), String>::new();
    let mut offers = BTreeMap::new();
    for device in wanted {
        let Matched { mut units, left_out } = match device.spec.path.as_str() {
            "" => scan::select(&device.spec, &all),
            path => scan::select(&device.spec, &scan::at_path(root, path)),
        };
        let mut obstacle = (units.is_empty() && !left_out.is_empty()).then(|| {
            format!(
                "matches only {:.300}: load its driver, or name one of these in spec.subsystem",
                left_out.join(", ")
            )
        });
        units.retain(|id, files| {
            let numbers = files.iter().map(|file| (file.is_block, file.number));
            if let Some(owner) = numbers.clone().find_map(|number| owners.get(&number)) {
                obstacle = Some(format!(
                    "matches {id}, which the HostDevice {owner} offers already"
                ));
                return false;
            }
            owners.extend(numbers.map(|number| (number, device.metadata.name.clone())));
            true
        });
        offers.insert(
            device.resource(),
            Offer {
                device,
                units,
                obstacle,
            },
        );
    }
    offers
}
