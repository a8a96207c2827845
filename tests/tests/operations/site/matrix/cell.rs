//! [`Cell`]: one part that fails in one way. The cells are the product of parts and ways, as far as a part can fail so.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Skep,
    Netd,
    Proxy,
    Dockerd,
    Containerd,
    Shim,
    DataDisk,
    ClassDisk,
    Link,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Dead,
    Hung,
    Full,
    ReadOnly,
    /// Sends, and receives nothing.
    Deaf,
    Flapping,
    /// Drops packets of full size.
    Narrow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cell(pub Part, pub Way);

/// Commands that begin and end a fault: on the victim, or for a link at the switch, where `$WIRE` is the victim's port.
pub(super) struct Fault {
    pub begin: String,
    pub end: String,
}

impl Cell {
    /// Those of a site with so many machines. The only machine's link is left out: nothing that it says could arrive.
    pub(super) fn all(machines: u8) -> Vec<Self> {
        use {Part::*, Way::*};
        let parts = [
            Skep, Netd, Proxy, Dockerd, Containerd, Shim, DataDisk, ClassDisk, Link,
        ];
        let ways = [Dead, Hung, Full, ReadOnly, Deaf, Flapping, Narrow];
        let cells = parts.into_iter().flat_map(|part| ways.map(|way| Self(part, way)));
        cells
            .filter(|cell| cell.fault().is_some() && (machines > 1 || cell.0 != Link))
            .collect()
    }

    /// `None` if the part cannot fail in this way.
    pub(super) fn fault(self) -> Option<Fault> {
        let Self(part, way) = self;
        let fault = |begin: &str, end: &str| {
            Some(Fault {
                begin: begin.to_owned(),
                end: end.to_owned(),
            })
        };
        match (way, part.process(), part.directory()) {
            (Way::Dead, Some(pid), _) => fault(&format!("kill -9 {pid}"), part.restart()),
            (Way::Hung, Some(pid), _) => fault(
                &format!("echo {pid} >/run/hung; kill -STOP $(cat /run/hung)"),
                "kill -CONT $(cat /run/hung) || true",
            ),
            (Way::Hung, _, Some(disk)) => {
                fault(&format!("fsfreeze -f {disk}"), &format!("fsfreeze -u {disk}"))
            }
            (Way::Full, _, Some(disk)) => fault(
                &format!("cat /dev/zero >{disk}/filler || true"),
                &format!("rm {disk}/filler"),
            ),
            // The kernel refuses this while files are open for writing, as skep's are.
            (Way::ReadOnly, _, Some(disk)) if part == Part::ClassDisk => fault(
                &format!("mount -o remount,ro {disk}"),
                &format!("mount -o remount,rw {disk}"),
            ),
            _ if part != Part::Link => None,
            (Way::Dead, ..) => fault("ip link set $WIRE down", "ip link set $WIRE up"),
            (Way::Deaf, ..) => fault(
                "tc qdisc add dev $WIRE root pfifo limit 0",
                "tc qdisc del dev $WIRE root",
            ),
            (Way::Narrow, ..) => fault("ip link set $WIRE mtu 1400", "ip link set $WIRE mtu 1500"),
            (Way::Flapping, ..) => fault(
                "touch flap; (while [ -e flap ]; do ip link set $WIRE down; sleep 5; ip link set $WIRE up; sleep 3; done; touch calm) >/dev/null 2>&1 &",
                "rm flap; timeout 20 sh -c 'until rm calm; do sleep 1; done' 2>/dev/null",
            ),
            _ => None,
        }
    }

    /// The codes of which one has to name the part.
    pub(super) fn codes(self) -> &'static [&'static str] {
        match self {
            Self(Part::Skep, _) => &["NodeSilent", "ServerUnreachable"],
            Self(Part::Netd, _) => &["DnsFailing"],
            Self(Part::Proxy, _) => &["ProxyFailing"],
            Self(Part::Dockerd | Part::Containerd, _) => &["EngineFailing"],
            Self(Part::Shim, _) => &["ShimFailing"],
            Self(Part::DataDisk | Part::ClassDisk, _) => &["DiskFailing", "LogRefusesWrites"],
            Self(Part::Link, Way::Narrow) => &["PathMtuTooSmall"],
            Self(Part::Link, _) => &["NodeSilent", "ServerUnreachable", "PeerUnreachable"],
        }
    }

    /// True if skep or the engine has to end the fault without anybody's help.
    pub(super) fn heals_itself(self) -> bool {
        matches!(
            self,
            Self(Part::Netd | Part::Proxy, _) | Self(Part::Containerd | Part::Shim, Way::Dead)
        )
    }
}

impl Part {
    /// Its process id, for the shell.
    fn process(self) -> Option<&'static str> {
        Some(match self {
            Self::Skep => "$(pgrep --oldest -f '^[^ ]*skep up')",
            Self::Netd => "$(pgrep --oldest -f '^[^ ]* netd')",
            Self::Proxy => "$(pgrep --oldest -f '^[^ ]* ingress')",
            Self::Dockerd => "$(cat /run/docker.pid)",
            Self::Containerd => "$(cat /run/docker/containerd/containerd.pid)",
            Self::Shim => {
                "$(ps -o ppid= -p $(docker inspect -f '{{.State.Pid}}' $(docker ps -q -f name=_main_db-)))"
            }
            _ => return None,
        })
    }

    /// What systemd would do after its death.
    fn restart(self) -> &'static str {
        match self {
            Self::Skep => "setsid skep up >>skep.log 2>&1 &",
            Self::Dockerd => "rm -f /run/docker.pid; setsid dockerd >>dockerd.log 2>&1 &",
            _ => "true",
        }
    }

    /// Where its own file system is mounted.
    pub(super) fn directory(self) -> Option<&'static str> {
        match self {
            Self::DataDisk => Some("/var/lib/skep"),
            Self::ClassDisk => Some("/srv/ssd"),
            _ => None,
        }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}-{:?}", self.0, self.1)
    }
}
