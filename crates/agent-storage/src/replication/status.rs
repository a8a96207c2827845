//! Reads the state of all devices from `/proc/drbd`, in the form of DRBD 8.4.

use std::{collections::BTreeMap, fs, path::Path};

use skep_agent_node::volumes::walk;
use skep_api::CopyDisk;
use skep_volume_replication::{Device, Link};

use crate::{Result, error::At};

pub(super) const PATH: &str = "/proc/drbd";

/// Progress is reported in steps, as each one is a write to the log.
const PERCENT_STEP: i32 = 5;

/// By minor; `None` for a device that has neither disk nor connection.
pub(super) type Statuses = BTreeMap<u16, Option<Status>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) device: Device,
    /// While this copy is being resynchronized.
    pub(super) synced_percent: Option<i32>,
}

/// Empty without the module; blocks.
pub(super) fn read() -> Result<Statuses> {
    let text = walk::there(fs::read_to_string(PATH)).at("read", Path::new(PATH))?;
    Ok(parse(&text.unwrap_or_default()))
}

fn parse(text: &str) -> Statuses {
    let mut all = Statuses::new();
    let mut minor = None;
    for line in text.lines() {
        if let Some((number, state)) = line.split_once(": cs:") {
            minor = number.trim().parse().ok();
            all.extend(minor.map(|minor| (minor, status(state))));
        } else if let Some((_, progress)) = line.split_once("sync'ed:")
            && let Some(Some(status)) = minor.and_then(|minor| all.get_mut(&minor))
            && let Some(percent) = &mut status.synced_percent
        {
            let whole = progress
                .split('.')
                .next()
                .and_then(|whole| whole.trim().parse::<i32>().ok());
            *percent = whole.unwrap_or(0) / PERCENT_STEP * PERCENT_STEP;
        }
    }
    all
}

/// From `Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----`.
fn status(line: &str) -> Option<Status> {
    let mut words = line.split_whitespace();
    let connection = words.next()?;
    let (role, peer_role) = words.next()?.strip_prefix("ro:")?.split_once('/')?;
    let (disk, peer_disk) = words.next()?.strip_prefix("ds:")?.split_once('/')?;
    let link = match connection {
        "StandAlone" => Link::Off,
        _ if peer_role == "Unknown" => Link::Waiting,
        _ => Link::Up {
            is_synced: (disk, peer_disk) == ("UpToDate", "UpToDate"),
            is_peer_primary: peer_role == "Primary",
        },
    };
    let device = Device {
        is_primary: role == "Primary",
        disk: match disk {
            "UpToDate" => CopyDisk::UpToDate,
            "Consistent" => CopyDisk::Consistent,
            "Outdated" => CopyDisk::Outdated,
            "Inconsistent" => CopyDisk::Inconsistent,
            _ => CopyDisk::Diskless,
        },
        link,
        is_frozen: words.last()?.starts_with('s'),
    };
    Some(Status {
        device,
        synced_percent: (connection == "SyncTarget").then_some(0),
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn the_states_of_devices_are_read() {
        let text = "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 0\n 3: cs:Unconfigured\n\n\
            17000: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----\n    ns:0 nr:9 oos:4\n\
            \t[=======>............] sync'ed: 43.8% (75776/131072)K\n\
            17001: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----\n\
            17002: cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown   r----s\n\
            17003: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n";
        let lines = parse(text)
            .into_iter()
            .map(|(minor, status)| format!("{minor} {status:?}\n"));
        expect![[r#"
            3 None
            17000 Some(Status { device: Device { is_primary: false, disk: Inconsistent, link: Up { is_synced: false, is_peer_primary: true }, is_frozen: false }, synced_percent: Some(40) })
            17001 Some(Status { device: Device { is_primary: true, disk: UpToDate, link: Waiting, is_frozen: true }, synced_percent: None })
            17002 Some(Status { device: Device { is_primary: false, disk: Consistent, link: Off, is_frozen: false }, synced_percent: None })
            17003 Some(Status { device: Device { is_primary: true, disk: UpToDate, link: Up { is_synced: true, is_peer_primary: false }, is_frozen: false }, synced_percent: None })
        "#]].assert_eq(&String::from_iter(lines));
    }
}
