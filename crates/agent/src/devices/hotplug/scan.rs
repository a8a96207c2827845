//! Finds the device files that a HostDevice names, in sysfs and `/dev`. All calls block.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use nix::sys::stat::{major, minor};
use skep_api::{HostDeviceSpec, names::glob};

/// Subsystems whose files reach a disk, or can detach a driver. A modem or a board often brings a disk along.
const ON_REQUEST: [&str; 9] = [
    "block",
    "bsg",
    "mtd",
    "nvme",
    "nvme-generic",
    "scsi_generic",
    "scsi_tape",
    "ubi",
    "usb",
];

/// Device files by the id of their hardware: its USB port, its PCI address, or the path that has matched.
pub(super) type Units = BTreeMap<String, Vec<DeviceFile>>;

/// A device file that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DeviceFile {
    pub(super) path: String,
    pub(super) is_block: bool,
    pub(super) number: u64,
    /// Inode and time of creation: the kernel creates the file anew when the device is plugged in again.
    pub(super) instance: String,
}

/// A device file, as sysfs describes it.
pub(super) struct Described {
    file: DeviceFile,
    subsystem: String,
    hardware: Hardware,
}

/// The nearest USB or PCI device above a device file.
#[derive(Default)]
struct Hardware {
    address: String,
    usb: String,
    pci: String,
    serial: String,
}

/// The result of matching one HostDevice.
#[derive(Default)]
pub(super) struct Matched {
    pub(super) units: Units,
    /// The files of matching hardware that `subsystem` leaves out, for people.
    pub(super) left_out: Vec<String>,
}

impl DeviceFile {
    /// Follows links. `root` is the system's root directory.
    pub(super) fn at(root: &Path, path: &str) -> Option<Self> {
        let meta = fs::metadata(below(root, path)).ok()?;
        let is_block = meta.file_type().is_block_device();
        let created = meta
            .created()
            .ok()
            .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        (is_block || meta.file_type().is_char_device()).then(|| Self {
            path: path.to_owned(),
            is_block,
            number: meta.rdev(),
            instance: format!("{}.{}", meta.ino(), created.unwrap_or_default().as_nanos()),
        })
    }
}

/// All device files that the kernel has created, by path.
pub(super) fn all(root: &Path) -> Vec<Described> {
    let entries = ["sys/dev/char", "sys/dev/block"]
        .into_iter()
        .flat_map(|directory| entries(&root.join(directory)));
    let names = entries.filter_map(|entry| property(&entry, "DEVNAME="));
    describe_all(root, names.map(|name| format!("/dev/{name}")).collect())
}

/// The device files that match a path with `*` in its last part, by path.
pub(super) fn at_path(root: &Path, pattern: &str) -> Vec<Described> {
    let (directory, pattern) = pattern.rsplit_once('/').unwrap_or_default();
    let names = entries(&below(root, directory))
        .into_iter()
        .map(|entry| file_name(&entry));
    describe_all(
        root,
        names
            .filter(|name| glob(pattern, name))
            .map(|name| format!("{directory}/{name}"))
            .collect(),
    )
}

pub(super) fn select(spec: &HostDeviceSpec, candidates: &[Described]) -> Matched {
    let mut matched = Matched::default();
    for Described {
        file,
        subsystem,
        hardware,
    } in candidates.iter().filter(|one| one.hardware.matches(spec))
    {
        if spec.subsystem == *subsystem
            || spec.subsystem.is_empty() && !ON_REQUEST.contains(&subsystem.as_str())
        {
            let id = if spec.path.is_empty() {
                &hardware.address
            } else {
                &file.path
            };
            matched.units.entry(id.clone()).or_default().push(file.clone());
        } else {
            matched.left_out.push(format!("{} ({subsystem})", file.path));
        }
    }
    matched
}

fn describe_all(root: &Path, mut paths: Vec<String>) -> Vec<Described> {
    // ttyUSB9 comes before ttyUSB10.
    paths.sort_by_cached_key(|path| {
        (
            path.trim_end_matches(|last: char| last.is_ascii_digit())
                .to_owned(),
            path.len(),
            path.clone(),
        )
    });
    paths
        .iter()
        .filter_map(|path| DeviceFile::at(root, path))
        .map(|file| describe(root, file))
        .collect()
}

fn describe(root: &Path, file: DeviceFile) -> Described {
    let kind = if file.is_block { "block" } else { "char" };
    let link = root.join(format!(
        "sys/dev/{kind}/{}:{}",
        major(file.number),
        minor(file.number)
    ));
    let subsystem =
        fs::read_link(link.join("subsystem")).map_or_else(|_| kind.to_owned(), |target| file_name(&target));
    let hardware = fs::canonicalize(link)
        .ok()
        .and_then(|directory| directory.ancestors().find_map(Hardware::at));
    Described {
        file,
        subsystem,
        hardware: hardware.unwrap_or_default(),
    }
}

impl Hardware {
    fn at(directory: &Path) -> Option<Self> {
        let attribute = |name: &str| {
            fs::read_to_string(directory.join(name))
                .ok()
                .map(|text| text.trim().to_owned())
        };
        let mut hardware = Self {
            address: file_name(directory),
            ..Self::default()
        };
        if let Some(vendor) = attribute("idVendor") {
            hardware.usb = format!("{vendor}:{}", attribute("idProduct").unwrap_or_default());
            hardware.serial = attribute("serial").unwrap_or_default();
        } else {
            hardware.pci = property(directory, "PCI_ID=")?;
        }
        Some(hardware)
    }

    fn matches(&self, spec: &HostDeviceSpec) -> bool {
        (spec.usb.is_empty() || spec.usb.eq_ignore_ascii_case(&self.usb))
            && (spec.pci.is_empty() || spec.pci.eq_ignore_ascii_case(&self.pci))
            && (spec.serial.is_empty() || spec.serial == self.serial)
    }
}

fn property(directory: &Path, prefix: &str) -> Option<String> {
    let text = fs::read_to_string(directory.join("uevent")).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix(prefix))
        .map(str::to_owned)
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
}

fn file_name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

pub(super) fn below(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_start_matches('/'))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use serde_json::{Value, json};

    use super::*;

    /// A PCI card with a USB modem on it. Links to the machine's memory devices stand for their files.
    fn machine() -> std::io::Result<tempfile::TempDir> {
        let root = tempfile::tempdir()?;
        let card = root.path().join("sys/devices/0000:01:00.0");
        fs::create_dir_all(root.path().join("sys/dev/char"))?;
        fs::create_dir(root.path().join("dev"))?;
        for (parent, name, subsystem, file, number) in [
            ("1-2", "ttyUSB10", "tty", "null", 3),
            ("1-2", "ttyUSB9", "tty", "zero", 5),
            ("1-2", "sg0", "scsi_generic", "full", 7),
            ("", "apex_0", "apex", "random", 8),
        ] {
            let directory = card.join(parent).join(name);
            fs::create_dir_all(&directory)?;
            fs::write(directory.join("uevent"), format!("MAJOR=1\nDEVNAME={name}\n"))?;
            symlink(format!("../class/{subsystem}"), directory.join("subsystem"))?;
            symlink(directory, root.path().join(format!("sys/dev/char/1:{number}")))?;
            symlink(format!("/dev/{file}"), root.path().join("dev").join(name))?;
        }
        for (file, text) in [
            ("uevent", "PCI_ID=1AC1:089A"),
            ("1-2/idVendor", "12d1"),
            ("1-2/idProduct", "1506"),
            ("1-2/serial", "A7"),
        ] {
            fs::write(card.join(file), format!("{text}\n"))?;
        }
        Ok(root)
    }

    #[test]
    fn hardware_is_found_by_id_serial_or_path_and_its_disk_only_on_request() {
        let root = machine().unwrap();
        let found = |spec: Value| {
            let spec: HostDeviceSpec = serde_json::from_value(spec).unwrap();
            let candidates = if spec.path.is_empty() {
                all(root.path())
            } else {
                at_path(root.path(), &spec.path)
            };
            let units = select(&spec, &candidates).units.into_iter();
            Value::from_iter(
                units.map(|(id, files)| (id, Value::from_iter(files.into_iter().map(|file| file.path)))),
            )
        };
        let modem = json!({"1-2": ["/dev/ttyUSB9", "/dev/ttyUSB10"]});
        assert_eq!(found(json!({"usb": "12D1:1506"})), modem);
        assert_eq!(found(json!({"serial": "A7"})), modem);
        assert_eq!(found(json!({"usb": "12d1:1506", "serial": "B8"})), json!({}));
        assert_eq!(
            found(json!({"pci": "1ac1:089a"})),
            json!({"0000:01:00.0": ["/dev/apex_0"]})
        );
        assert_eq!(
            found(json!({"path": "/dev/*0", "serial": "A7"})),
            json!({"/dev/ttyUSB10": ["/dev/ttyUSB10"]})
        );
        assert_eq!(
            found(json!({"serial": "A7", "subsystem": "scsi_generic"})),
            json!({"1-2": ["/dev/sg0"]})
        );
    }
}
