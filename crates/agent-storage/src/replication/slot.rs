//! A copy's number on this machine, which is its TCP port and the minor of its device, and what is known about that device. All of it is
//! below `/run`, and so ends with the device at a reboot. All calls block.

use std::{
    fmt, fs, io,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    ops::Range,
    os::unix::fs::{DirBuilderExt, symlink},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_api::CopyDisk;
use skep_sys::file::{Durability, Mode, replace};

use super::status::{self, Status};
use crate::{Result, StorageError, error::At};

/// The helper's script has this path too.
pub(super) const DIRECTORY: &str = "/run/skep-drbd";

const PORTS: Range<u16> = 17_000..17_500;

/// The symlink `DIRECTORY/NUMBER`, whose target names agent and volume, and the files `NUMBER.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot(pub(super) u16);

/// The configuration of a device's connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Connection {
    pub(super) own: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) secret: String,
}

impl Slot {
    pub(super) fn find(owner: &Path) -> Option<Self> {
        all()
            .find(|(_, target)| target.as_path() == owner)
            .map(|(slot, _)| slot)
    }

    pub(super) fn of_agent(data_dir: &Path) -> impl Iterator<Item = Self> {
        let data_dir = resolved(data_dir);
        all()
            .filter(move |(_, owner)| owner.parent() == Some(&data_dir))
            .map(|(slot, _)| slot)
    }

    /// The volume's slot, or else the first that no volume, device or program has.
    pub(super) fn take(owner: &Path) -> Result<Self> {
        if let Some(slot) = Self::find(owner) {
            return Ok(slot);
        }
        create_directory()?;
        let devices = status::read()?;
        for slot in PORTS.filter(|port| !devices.contains_key(port)).map(Self) {
            if TcpListener::bind((Ipv4Addr::UNSPECIFIED, slot.0)).is_err() {
                continue;
            }
            match symlink(owner, slot.path("")) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                made => return made.map(|()| slot).at("create", &slot.path("")),
            }
        }
        Err(StorageError::NotNow(format!(
            "the TCP ports {} to {} are taken: a node has at most {} copies",
            PORTS.start,
            PORTS.end - 1,
            PORTS.len()
        )))
    }

    pub(super) fn release(self) -> Result<()> {
        ["alone", "connection", "secret", ""]
            .iter()
            .try_for_each(|part| self.remove(part))
    }

    pub(super) fn resource(self) -> String {
        format!("skep-{self}")
    }

    pub(super) fn device(self) -> String {
        format!("/dev/drbd{self}")
    }

    /// `None` while the device is down.
    pub(super) fn status(self) -> Result<Option<Status>> {
        Ok(status::read()?.remove(&self.0).flatten())
    }

    /// This copy's half of the shared secret.
    pub(super) fn secret(self) -> Result<String> {
        fs::read_to_string(self.path("secret")).or_else(|_| {
            let secret = format!("{:024x}", rand::random::<u128>() >> 32);
            self.write("secret", &secret).map(|()| secret)
        })
    }

    /// The connection that was configured last.
    pub(super) fn connection(self) -> Option<Connection> {
        serde_json::from_slice(&fs::read(self.path("connection")).ok()?).ok()
    }

    pub(super) fn set_connection(self, connection: &Connection) -> Result<()> {
        self.write("connection", &serde_json::to_string(connection).expect("texts"))
    }

    /// Sets whether the helper reports to DRBD that the peer is fenced. It may only while the device has no connection to lose.
    pub(super) fn set_alone(self, is_alone: bool) -> Result<()> {
        if is_alone {
            self.write("alone", "")
        } else {
            self.remove("alone")
        }
    }

    fn write(self, part: &str, content: &str) -> Result<()> {
        let path = self.path(part);
        replace(&path, content, Mode::PRIVATE, Durability::Cached).at("write", &path)
    }

    fn remove(self, part: &str) -> Result<()> {
        let path = self.path(part);
        skep_agent_node::volumes::walk::there(fs::remove_file(&path))
            .map(drop)
            .at("remove", &path)
    }

    fn path(self, part: &str) -> PathBuf {
        Path::new(DIRECTORY).join(self.to_string()).with_extension(part)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

pub(super) fn create_directory() -> Result<()> {
    let made = fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(DIRECTORY);
    made.at("create", Path::new(DIRECTORY))
}

fn all() -> impl Iterator<Item = (Slot, PathBuf)> {
    let entries = fs::read_dir(DIRECTORY).into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        let port = entry.file_name().to_str()?.parse().ok()?;
        Some((Slot(port), fs::read_link(entry.path()).ok()?))
    })
}

/// The target of a slot's symlink, which identifies the agent and the volume.
pub(crate) fn owner(data_dir: &Path, handle: &str) -> PathBuf {
    resolved(data_dir).join(handle)
}

pub(super) fn resolved(data_dir: &Path) -> PathBuf {
    fs::canonicalize(data_dir).unwrap_or_else(|_| data_dir.to_owned())
}

/// The path of the volume's device, if it can be mounted now; blocks.
pub(crate) fn device(owner: &Path) -> Result<String> {
    let slot = Slot::find(owner);
    let found = slot
        .map(Slot::status)
        .transpose()?
        .flatten()
        .map(|status| status.device);
    let why = match (slot, found) {
        (_, Some(device)) if device.is_frozen => {
            "it has lost the other copy, and waits for the servers' decision"
        }
        (Some(slot), Some(device)) if device.is_primary && device.disk == CopyDisk::UpToDate => {
            return Ok(slot.device());
        }
        _ => "this node is not its primary yet",
    };
    Err(StorageError::NotNow(format!(
        "the replicated volume cannot be mounted: {why}"
    )))
}
