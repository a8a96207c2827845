//! Chooses a pod's devices with their plug-in, in the kubelet's order of calls, and records the responses in the pod's directory.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use prost::Message;
use skep_agent_runtime::blocking::blocking;
use skep_sys::file::{self, Durability, Mode};
use tokio::time::timeout;

use super::{
    Plugins,
    connection::{CALL_TIMEOUT, Connection},
    messages::{Allocation, Allocations, Choice, Choices, IdList, IdLists},
};
use crate::devices::{Edits, Wants};

/// Annotations with this prefix list CDI devices.
const CDI_ANNOTATION: &str = "cdi.k8s.io/";

/// A plug-in's responses for one pod, with which its containers restart while the plug-in is down. A boot may renumber device
/// files, and so voids them.
#[derive(Clone, PartialEq, Eq, Message)]
struct Record {
    #[prost(string, tag = "1")]
    boot: String,
    #[prost(bool, tag = "2")]
    needs_pre_start: bool,
    #[prost(message, repeated, tag = "3")]
    containers: Vec<Entry>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Entry {
    #[prost(string, tag = "1")]
    container: String,
    #[prost(string, repeated, tag = "2")]
    ids: Vec<String>,
    #[prost(message, optional, tag = "3")]
    allocation: Option<Allocation>,
}

/// A pod's request for the resource of one plug-in.
struct Claim<'a> {
    plugins: &'a Plugins,
    uid: &'a str,
    wants: &'a Wants,
    resource: &'a str,
    /// The file of its [`Record`].
    path: PathBuf,
}

impl Plugins {
    /// Allocates for the whole pod if that is due, and prepares the devices of one container for its start.
    pub(crate) async fn edits(
        &self,
        uid: &str,
        wants: &Wants,
        container: &str,
        directory: &Path,
    ) -> Result<Edits, String> {
        let mut edits = Edits::default();
        for resource in wants.totals().into_keys() {
            if self.devices.has_plugin(resource) {
                let claim = Claim {
                    plugins: self,
                    uid,
                    wants,
                    resource,
                    path: directory.join("plugins").join(resource),
                };
                claim
                    .prepare(container, &mut edits)
                    .await
                    .map_err(|why| format!("the device plug-in of {resource}: {why}"))?;
            }
        }
        Ok(edits)
    }
}

impl Claim<'_> {
    async fn prepare(&self, container: &str, edits: &mut Edits) -> Result<(), String> {
        let record = match self.recorded().await {
            Some(record) => record,
            None => self.allocate().await?,
        };
        let Some(entry) = record
            .containers
            .into_iter()
            .find(|entry| entry.container == container)
        else {
            return Ok(());
        };
        if record.needs_pre_start {
            let connection = self.plugins.connection(self.resource)?;
            let () = connection
                .call("PreStartContainer", IdList { ids: entry.ids })
                .await?;
        }
        add(entry.allocation.unwrap_or_default(), edits);
        Ok(())
    }

    /// `None` unless the record is about the devices that the pod has now.
    async fn recorded(&self) -> Option<Record> {
        let path = self.path.clone();
        let bytes = blocking(move || fs::read(path)).await.ok()?;
        let record = Record::decode(bytes.as_slice()).ok()?;
        let is_current = !record.containers.is_empty()
            && record.boot == skep_sys::boot_id()
            && record
                .containers
                .iter()
                .all(|entry| entry.ids == self.held(&entry.container));
        is_current.then_some(record)
    }

    async fn allocate(&self) -> Result<Record, String> {
        let connection = self.plugins.connection(self.resource)?;
        let turn = timeout(CALL_TIMEOUT, connection.allocating.lock()).await;
        let _alone = turn.map_err(|_| "it is slow to answer for other containers: see its log")?;
        if let Some(record) = self.recorded().await {
            return Ok(record);
        }
        let mut record = Record {
            boot: skep_sys::boot_id().to_owned(),
            needs_pre_start: connection.options.needs_pre_start,
            containers: Vec::new(),
        };
        // The devices of init containers, which have ended when a later container starts.
        let mut reusable = BTreeSet::new();
        for want in self.wants.containers() {
            let Some(count) = want.counts.get(self.resource) else {
                continue;
            };
            let count = usize::try_from(*count).unwrap_or(usize::MAX);
            let ids = self
                .choose(&connection, &want.container, count, &reusable)
                .await?;
            if want.init {
                reusable.extend(ids.iter().cloned());
            } else {
                reusable.retain(|id| !ids.contains(id));
            }
            let allocation = Some(request_allocation(&connection, ids.clone()).await?);
            record.containers.push(Entry {
                container: want.container.clone(),
                ids,
                allocation,
            });
        }
        self.save(&record).await?;
        Ok(record)
    }

    /// Reserves a container's devices. The healthy ones from before a boot stay.
    async fn choose(
        &self,
        connection: &Connection,
        container: &str,
        count: usize,
        reusable: &BTreeSet<String>,
    ) -> Result<Vec<String>, String> {
        let devices = &self.plugins.devices;
        let mut ids = self.held(container);
        ids.retain(|id| devices.lock().is_present(self.resource, id));
        let lasting = self.wants.containers().iter().filter(|want| !want.init);
        let taken = BTreeSet::from_iter(lasting.flat_map(|want| self.held(&want.container)));
        fill(&mut ids, reusable.difference(&taken), count);
        let free = devices.lock().free_ids(self.resource);
        let available = ids.len() + free.len();
        if available < count {
            return Err(format!(
                "too few of its devices are healthy and free. Requested: {count}, Available: {available}"
            ));
        }
        if ids.len() < count && connection.options.has_preferences {
            let choice = Choice {
                available: [free.as_slice(), ids.as_slice()].concat(),
                required: ids.clone(),
                count: i32::try_from(count).unwrap_or(i32::MAX),
            };
            let preferred: IdLists = connection
                .call(
                    "GetPreferredAllocation",
                    Choices {
                        containers: vec![choice],
                    },
                )
                .await?;
            let preferred =
                BTreeSet::from_iter(preferred.containers.iter().take(1).flat_map(|list| &list.ids));
            fill(&mut ids, free.iter().filter(|id| preferred.contains(id)), count);
        }
        fill(&mut ids, free.iter(), count);
        if !devices.lock().assign(self.uid, container, self.resource, &ids) {
            return Err("another pod has taken the chosen devices".to_owned());
        }
        Ok(ids)
    }

    fn held(&self, container: &str) -> Vec<String> {
        let ledger = self.plugins.devices.lock();
        let ids = ledger
            .held(self.uid)
            .and_then(|held| held.of(container)?.get(self.resource));
        ids.cloned().unwrap_or_default()
    }

    async fn save(&self, record: &Record) -> Result<(), String> {
        let path = self.path.clone();
        let bytes = record.encode_to_vec();
        let saved = blocking(move || {
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            file::replace(&path, bytes, Mode::PRIVATE, Durability::Cached)
        });
        saved
            .await
            .map_err(|error| format!("cannot write {}: {error}", self.path.display()))
    }
}

/// Adds distinct candidates until there are `count` ids.
fn fill<'a>(ids: &mut Vec<String>, candidates: impl Iterator<Item = &'a String>, count: usize) {
    let chosen = BTreeSet::from_iter(ids.clone());
    let lacking = count.saturating_sub(ids.len());
    ids.extend(
        candidates
            .filter(|id| !chosen.contains(*id))
            .take(lacking)
            .cloned(),
    );
}

/// A response that cannot work is an error here, since a recorded one would never be asked for again.
async fn request_allocation(connection: &Connection, ids: Vec<String>) -> Result<Allocation, String> {
    let response: Allocations = connection
        .call(
            "Allocate",
            IdLists {
                containers: vec![IdList { ids }],
            },
        )
        .await?;
    let allocation = response
        .containers
        .into_iter()
        .next()
        .ok_or("Allocate: the response has no container")?;
    let mounts = allocation
        .mounts
        .iter()
        .flat_map(|one| [&one.host_path, &one.container_path]);
    let files = allocation
        .devices
        .iter()
        .flat_map(|one| [&one.host_path, &one.container_path]);
    let relative = mounts.chain(files).find(|path| !path.starts_with('/'));
    if let Some(path) = relative {
        return Err(format!(
            "Allocate: `{:.100}` is no absolute path",
            path.escape_debug().to_string()
        ));
    }
    Ok(allocation)
}

fn add(allocation: Allocation, edits: &mut Edits) {
    edits.env.extend(allocation.env);
    for mount in allocation.mounts {
        edits.add_mount(mount.host_path, mount.container_path, mount.read_only);
    }
    for device in allocation.devices {
        edits.add_file(device.host_path, device.container_path, &device.permissions);
    }
    edits
        .cdi_devices
        .extend(allocation.cdi_devices.into_iter().map(|device| device.name));
    for (key, value) in allocation.annotations {
        if key.starts_with(CDI_ANNOTATION) {
            edits.cdi_devices.extend(value.split(',').map(str::to_owned));
        } else {
            edits.annotations.insert(key, value);
        }
    }
}
