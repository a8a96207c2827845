//! The device files that a container is to have now, and whether they are still those of its run.

use std::{collections::BTreeSet, fs, io, os::unix::fs::PermissionsExt, path::Path, time::Duration};

use nix::sys::stat::{Mode, SFlag, mknod};
pub(crate) use skep_api::marks::ENGINE_DEVICE_FILES as ATTACHMENT_LABEL;
use skep_api::{
    HostDevice, Pod,
    stack::{self, ContainerOptions, Restart},
};
use skep_sys::Locked;

use super::{
    Hotplug, Offer,
    scan::{DeviceFile, below},
};
use crate::devices::{Edits, grant::variable, pool::whole};

const GRACE_SECONDS: i32 = 2;

/// The state of a container's removable devices.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attachment {
    /// Set while a HostDevice is missing: the container must not run, as another device may get the number of its file.
    pub(crate) obstacle: Option<String>,
    /// Caps the pod's grace period.
    pub(crate) grace: Option<Duration>,
    /// Of HostDevices.
    files: Vec<Granted>,
    /// The instances of the paths under Compose's `devices`; `None` for a missing one.
    paths: Vec<Option<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Granted {
    resource: String,
    file: DeviceFile,
    target: String,
    read_only: bool,
}

impl Hotplug {
    /// `None` for a container without removable devices. A pod whose hardware has gone gets other matching hardware that is free.
    pub(crate) fn attachment(&self, pod: &Pod, container: &str) -> Option<Attachment> {
        let options = ContainerOptions::of(&pod.metadata, container).unwrap_or_default();
        let mut attachment = Attachment {
            paths: self.paths(pod, &options),
            ..Attachment::default()
        };
        let offers = self.offers.locked();
        self.devices.lock().replace_unplugged(&pod.metadata.uid);
        let held = self.devices.held(&pod.metadata.uid).unwrap_or_default();
        for (resource, ids) in held.of(container).into_iter().flatten() {
            let Some(name) = resource.strip_prefix(HostDevice::RESOURCE_PREFIX) else {
                continue;
            };
            let Some(offer) = offers.get(resource) else {
                attachment.obstacle = Some(format!("there is no HostDevice {name}: create it"));
                continue;
            };
            attachment.add(
                offer,
                ids,
                options.devices.iter().find(|device| device.source == *resource),
            );
            if !ids.iter().all(|id| self.devices.lock().is_present(resource, id)) {
                attachment.obstacle = Some(format!("the HostDevice {name} is not plugged into this node"));
            }
            attachment.obstacle = offer
                .device
                .refusal(&pod.metadata.namespace)
                .or(attachment.obstacle);
        }
        (attachment != Attachment::default()).then_some(attachment)
    }

    /// A service that may end for good is not followed: one that flashes a board would run again whenever the board resets.
    fn paths(&self, pod: &Pod, options: &ContainerOptions) -> Vec<Option<String>> {
        let root = &self.config.system_root;
        let is_followed = |path: &&String| {
            options.restart == Restart::Always
                && path.starts_with("/dev/")
                && pod.spec.lists_host_path(path)
                && !below(root, path).is_dir()
        };
        let paths = options
            .devices
            .iter()
            .map(|device| &device.source)
            .filter(is_followed);
        let instances =
            Vec::from_iter(paths.map(|path| DeviceFile::at(root, path).map(|file| file.instance)));
        if !instances.is_empty() {
            self.activate();
        }
        instances
    }
}

impl Attachment {
    /// True if a run with this label has to make way for another. As under Compose, one goes on while a path is missing.
    pub(crate) fn outdates(&self, label: &str) -> bool {
        let (files, paths) = self.instances();
        label.split_once(';').is_some_and(|(its_files, its_paths)| {
            self.obstacle.is_some()
                || its_files != files
                || its_paths != paths && self.paths.iter().all(Option::is_some)
        })
    }

    /// Adds the files to a new container. The engine copies their mode, so each gets a twin in `directory` that any user may open. Blocks.
    pub(crate) fn add_to(self, mut edits: Edits, root: &Path, directory: &Path) -> Result<Edits, String> {
        let (files, paths) = self.instances();
        self.obstacle.map_or(Ok(()), Err)?;
        edits
            .labels
            .insert(ATTACHMENT_LABEL.to_owned(), format!("{files};{paths}"));
        for Granted {
            resource,
            file,
            target,
            read_only,
        } in self.files
        {
            // A container may notice the loss before the next scan does.
            if DeviceFile::at(root, &file.path).as_ref() != Some(&file) {
                return Err(format!("{} was unplugged", file.path));
            }
            let twin = directory.join(format!(
                "{}{}",
                if file.is_block { 'b' } else { 'c' },
                file.number
            ));
            create_twin(&file, &twin)
                .map_err(|error| format!("cannot create {}: {error}", twin.display()))?;
            edits
                .env
                .entry(variable(&resource))
                .and_modify(|list| *list = format!("{list},{target}"))
                .or_insert_with(|| target.clone());
            edits.add_file(twin, target, if read_only { "r" } else { "rw" });
        }
        Ok(edits)
    }

    fn add(&mut self, offer: &Offer, ids: &[String], of_compose: Option<&stack::Device>) {
        let spec = &offer.device.spec;
        let grace = spec.grace_period_seconds.unwrap_or(GRACE_SECONDS);
        self.grace = self
            .grace
            .max(Some(Duration::from_secs(grace.unsigned_abs().into())));
        let stated = of_compose.map(|device| &device.target).into_iter();
        let mut first_target = stated
            .chain([&spec.container_path])
            .find(|path| path.starts_with("/dev/") && !path.contains(".."));
        let units = BTreeSet::from_iter(ids.iter().map(|id| whole(id)));
        for file in units.into_iter().filter_map(|id| offer.units.get(id)).flatten() {
            let target = first_target.take().unwrap_or(&file.path).clone();
            if self.files.iter().any(|other| other.target == target) {
                self.obstacle = Some(format!(
                    "two device files would be at {target}: change the containerPath of a HostDevice"
                ));
            }
            let read_only = of_compose.is_some_and(|device| device.read_only);
            self.files.push(Granted {
                resource: offer.device.resource(),
                file: file.clone(),
                target,
                read_only,
            });
        }
    }

    fn instances(&self) -> (String, String) {
        let files = Vec::from_iter(self.files.iter().map(|granted| granted.file.instance.as_str()));
        let paths = Vec::from_iter(self.paths.iter().flatten().map(String::as_str));
        (files.join(","), paths.join(","))
    }
}

fn create_twin(file: &DeviceFile, twin: &Path) -> io::Result<()> {
    twin.parent().map_or(Ok(()), fs::create_dir_all)?;
    let kind = if file.is_block {
        SFlag::S_IFBLK
    } else {
        SFlag::S_IFCHR
    };
    match mknod(twin, kind, Mode::empty(), file.number) {
        Ok(()) | Err(nix::errno::Errno::EEXIST) => {
            fs::set_permissions(twin, fs::Permissions::from_mode(0o666))
        }
        Err(error) => Err(error.into()),
    }
}
