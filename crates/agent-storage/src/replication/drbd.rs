//! Commands to DRBD 8.4, through `drbdsetup`. All calls block.

use std::{fs, net::SocketAddr, path::Path};

use skep_api::CopyDisk;
use skep_volume_replication::Link;

use super::{
    files, helper,
    slot::{Connection, Slot},
    status,
};
use crate::{
    Result, StorageError,
    error::At,
    program::{self, command, run},
};

/// A failed disk is detached. Resynchronization takes what the link gives, and at least 10 MB/s beside the pod's own I/O.
const DISK_OPTIONS: [&str; 6] = [
    "--fencing=resource-and-stonith",
    "--on-io-error=detach",
    "--resync-rate=50M",
    "--c-min-rate=10M",
    "--c-max-rate=1000M",
    "--c-fill-target=1M",
];

/// A silent peer is lost after 2 s and a ping of 2 s, and one whose disk stalls after 20 times 1.8 s. Timeouts are in tenths of a second.
const NET_OPTIONS: [&str; 8] = [
    "--protocol=C",
    "--cram-hmac-alg=sha256",
    "--ping-int=2",
    "--ping-timeout=20",
    "--timeout=18",
    "--ko-count=20",
    "--connect-int=3",
    "--max-buffers=8000",
];

/// True if the machine has the programs, and the kernel's own module; loads nothing. DRBD 9 is not supported.
pub fn is_available() -> bool {
    let has_module = || match fs::read_to_string(status::PATH) {
        Ok(text) => text.starts_with("version: 8.4."),
        Err(_) => fs::read_to_string("/proc/sys/kernel/osrelease").is_ok_and(|release| {
            let modules = Path::new("/lib/modules").join(release.trim());
            modules.join("kernel/drivers/block/drbd").exists()
        }),
    };
    program::exists("drbdsetup") && has_module()
}

pub(super) fn load(data_dir: &Path) -> Result<()> {
    if !Path::new(status::PATH).exists() {
        run(command("modprobe").arg("drbd"))?;
    }
    if !is_available() {
        return Err(StorageError::NotNow(
            "this node lacks DRBD 8.4: install drbd-utils, and unload DRBD 9".to_owned(),
        ));
    }
    helper::install(data_dir)
}

/// Attaches the files in `location` to a new device.
pub(super) fn up(slot: Slot, location: &Path) -> Result<()> {
    if status::read()?.contains_key(&slot.0) {
        setup(&["down", &slot.resource()])?;
    }
    let loops = files::Loops::attach(location)?;
    let resource = slot.resource();
    let minor = slot.to_string();
    setup(&["new-resource", &resource])?;
    setup(&["new-minor", &resource, &minor, "0"])?;
    setup(
        &[
            &["attach", &minor, &loops.data.0, &loops.metadata.0, "flexible"],
            &DISK_OPTIONS[..],
        ]
        .concat(),
    )
}

pub(super) fn connect(slot: Slot, connection: &Connection, discard: bool) -> Result<()> {
    slot.set_alone(false)?;
    slot.set_connection(connection)?;
    let mut connect = command("drbdsetup");
    connect
        .args([
            "connect",
            &slot.resource(),
            &address(connection.own),
            &address(connection.peer),
        ])
        .args(NET_OPTIONS)
        .arg(format!("--shared-secret={}", connection.secret))
        .args(discard.then_some("--discard-my-data=yes"));
    run(&mut connect).map(drop)
}

/// Always by force: otherwise the secondary would outdate itself, and the primary go on without a freeze and without the log's consent.
pub(super) fn disconnect(slot: Slot) -> Result<()> {
    let is_configured = slot
        .status()?
        .is_some_and(|status| status.device.link != Link::Off);
    match slot.connection().filter(|_| is_configured) {
        Some(Connection { own, peer, .. }) => {
            setup(&["disconnect", &address(own), &address(peer), "--force=yes"])
        }
        None => Ok(()),
    }
}

/// Only an outdated disk is forced: for any other, `--force` would begin a generation that the peer's cannot be related to.
pub(super) fn promote(slot: Slot, alone: bool, disk: CopyDisk) -> Result<()> {
    slot.set_alone(alone)?;
    let force = (disk == CopyDisk::Outdated).then_some("--force=yes");
    run(command("drbdsetup")
        .args(["primary", &slot.to_string()])
        .args(force))
    .map(drop)
}

pub(super) fn resume(slot: Slot) -> Result<()> {
    setup(&["resume-io", &slot.to_string()])
}

pub(super) fn demote(slot: Slot) -> Result<()> {
    setup(&["secondary", &slot.to_string()])
}

/// Fails all reads and writes from now on, and takes the device down once it is closed.
pub(super) fn abandon(slot: Slot) -> Result<()> {
    fail_io(slot)?;
    down(slot)
}

pub(super) fn fail_io(slot: Slot) -> Result<()> {
    disconnect(slot)?;
    let Some(device) = slot
        .status()?
        .map(|status| status.device)
        .filter(|device| device.is_primary)
    else {
        return Ok(());
    };
    if device.disk != CopyDisk::Diskless {
        setup(&["detach", &slot.to_string(), "--force=yes"])?;
    }
    if device.is_frozen { resume(slot) } else { Ok(()) }
}

pub(super) fn down(slot: Slot) -> Result<()> {
    disconnect(slot)?;
    setup(&["down", &slot.resource()])
}

/// The new part of both files has only zeros, so it needs no resynchronization.
pub(super) fn resize(slot: Slot) -> Result<()> {
    setup(&["resize", &slot.to_string(), "--assume-clean=yes"])
}

pub(super) fn device_bytes(slot: Slot) -> Result<u64> {
    let path = format!("/sys/block/drbd{slot}/size");
    let sectors = fs::read_to_string(&path).at("read", Path::new(&path))?;
    Ok(sectors.trim().parse().unwrap_or(0) * 512)
}

fn setup(args: &[&str]) -> Result<()> {
    run(command("drbdsetup").args(args)).map(drop)
}

fn address(address: SocketAddr) -> String {
    format!("{}:{address}", if address.is_ipv4() { "ipv4" } else { "ipv6" })
}
