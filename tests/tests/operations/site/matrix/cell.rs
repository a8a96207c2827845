//! [`Cell`]: one part that fails in one way. The cells are the product of parts and ways, as far as a part can fail so.

use std::fmt;

use skep_tests::Site;

use super::outside::Service;

const DAY: i64 = 86_400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Skep,
    Netd,
    Proxy,
    Dockerd,
    Containerd,
    Shim,
    DataDisk,
    EngineDisk,
    ClassDisk,
    PathDisk,
    RepositoryDisk,
    Link,
    Clock,
    Outside(Service),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    Dead,
    Hung,
    /// Works for a tenth of the time; a link carries 256 kbit/s.
    Slow,
    Full,
    NoInodes,
    ReadOnly,
    /// Is not mounted.
    Late,
    /// Another disk is mounted in its place.
    Swapped,
    /// Has the agent's records of an earlier time.
    Old,
    /// A copy runs on another machine.
    Cloned,
    /// Sends, and receives nothing.
    Deaf,
    Flapping,
    /// Drops packets of full size.
    Narrow,
    Ahead,
    Behind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cell(pub Part, pub Way);

/// Commands that begin and end a fault.
pub(crate) struct Fault {
    pub begin: String,
    pub end: String,
}

impl Cell {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        use Way::*;
        let ways = [
            Dead, Hung, Slow, Full, NoInodes, ReadOnly, Late, Swapped, Old, Cloned, Deaf, Flapping, Narrow,
            Ahead, Behind,
        ];
        let cells = Part::all().flat_map(move |part| ways.map(|way| Self(part, way)));
        cells.filter(|cell| cell.fault().is_some())
    }

    /// `None` if the part cannot fail in this way.
    pub(crate) fn fault(self) -> Option<Fault> {
        let Self(part, way) = self;
        match (way, part, part.process(), part.directory()) {
            (_, Part::Link, ..) => link_fault(way),
            (Way::Ahead, Part::Clock, ..) => Some(Fault::new(set_clock(400 * DAY), set_clock(0))),
            (Way::Behind, Part::Clock, ..) => Some(Fault::new(set_clock(-400 * DAY), set_clock(0))),
            (Way::Slow, ..) => Some(Self(part, Way::Hung).fault()?.repeated(1.8, 0.2)),
            (Way::Dead, Part::Outside(service), ..) => Some(Fault::new(
                format!(
                    "nft 'add table inet dead; add chain inet dead in {{ type filter hook input priority 0; }}; add rule inet dead in th dport {} reject'",
                    service.port()
                ),
                "nft delete table inet dead",
            )),
            (Way::Dead, _, Some(pid), _) => Some(Fault::new(format!("kill -9 {pid}"), part.restart())),
            (Way::Hung, _, Some(pid), _) => Some(Fault::new(
                format!("[ -s hung ] || echo {pid} >hung; kill -STOP $(cat hung)"),
                "kill -CONT $(cat hung) || true; [ -e repeat ] || rm hung",
            )),
            (_, _, _, Some(disk)) => disk_fault(part, way, disk),
            _ => None,
        }
    }

    /// Codes or words, of which a finding has to have one in order to name the part.
    pub(super) fn marks(self) -> &'static [&'static str] {
        match self {
            Self(Part::Skep, _) | Self(Part::DataDisk, Way::Late | Way::Swapped) => {
                &["NodeSilent", "ServerUnreachable"]
            }
            Self(_, Way::Old | Way::Cloned) => &["NodeCopied"],
            Self(Part::ClassDisk | Part::PathDisk, Way::Late | Way::Swapped) => &["DataMisplaced"],
            Self(Part::Netd, _) => &["DnsFailing"],
            Self(Part::Proxy, _) => &["ProxyFailing"],
            Self(Part::Dockerd | Part::Containerd, _) => &["EngineFailing"],
            Self(Part::Shim, _) => &["ShimFailing"],
            Self(Part::DataDisk | Part::EngineDisk | Part::ClassDisk | Part::PathDisk, _) => {
                &["DiskFailing", "LogRefusesWrites"]
            }
            Self(Part::RepositoryDisk, _) => &["BackupFailing"],
            Self(Part::Link, Way::Narrow) => &["PathMtuTooSmall"],
            Self(Part::Link, _) => &["NodeSilent", "ServerUnreachable", "PeerUnreachable"],
            Self(Part::Clock, _) => &["ClockSkew", "ClockUnset", "check the clocks"],
            Self(Part::Outside(service), _) => service.marks(),
        }
    }

    /// True if the victim's skep does not run meanwhile.
    pub(super) fn ends_skep(self) -> bool {
        matches!(
            self,
            Self(Part::Skep, _) | Self(Part::DataDisk, Way::Late | Way::Swapped)
        )
    }

    /// True if skep or the engine has to end the fault without anybody's help.
    pub(crate) fn heals_itself(self) -> bool {
        matches!(
            self,
            Self(Part::Netd | Part::Proxy, Way::Dead | Way::Hung)
                | Self(Part::Containerd | Part::Shim, Way::Dead)
        )
    }

    /// Runs one of its fault's commands: on the victim, or at the switch, where `$WIRE` is the victim's port.
    pub(crate) fn run(self, site: &Site, victim: u8, commands: &str) -> skep_tests::Outcome {
        match self.0 {
            Part::Link | Part::Outside(_) => site.outside(&format!("WIRE=$WIRE{victim}; {commands}")),
            _ => site.run(victim, commands),
        }
    }
}

fn link_fault(way: Way) -> Option<Fault> {
    let queue = |kind| {
        Fault::new(
            format!("tc qdisc add dev $WIRE root {kind}"),
            "tc qdisc del dev $WIRE root",
        )
    };
    Some(match way {
        Way::Dead => Fault::new("ip link set $WIRE down", "ip link set $WIRE up"),
        Way::Deaf => queue("pfifo limit 0"),
        Way::Slow => queue("tbf rate 256kbit burst 4k latency 400ms"),
        Way::Narrow => Fault::new("ip link set $WIRE mtu 1400", "ip link set $WIRE mtu 1500"),
        Way::Flapping => link_fault(Way::Dead)?.repeated(5.0, 3.0),
        _ => return None,
    })
}

fn disk_fault(part: Part, way: Way, disk: &str) -> Option<Fault> {
    // A write of the log that finds the disk full ends skep, and systemd starts it again.
    let remove = match part {
        Part::DataDisk => format!(
            "rm -r {disk}/filler; if ! pgrep -f '^[^ ]*skep up'; then {} fi",
            Part::Skep.restart()
        ),
        _ => format!("rm -r {disk}/filler"),
    };
    // skep ends, and is started again as by systemd.
    let restart = match part {
        Part::DataDisk => format!(
            "timeout 10 sh -c \"while pgrep -f '^[^ ]*skep up'; do sleep 0.1; done\"; {}",
            Part::Skep.restart()
        ),
        _ => String::new(),
    };
    Some(match way {
        Way::Late | Way::Swapped if part == Part::EngineDisk => return None,
        Way::Late => Fault::new(
            format!(
                "mkdir -p away; mount --rbind {disk} away; mount --make-rprivate away; umount -l {disk}; {restart}"
            ),
            format!("mount --rbind away {disk}; mount --make-rshared {disk}; umount -l away"),
        ),
        Way::Swapped => Fault::new(
            format!("mount -t tmpfs none {disk}; {restart}"),
            format!("umount {disk}"),
        ),
        Way::Old if part == Part::DataDisk => {
            let records = format!("-C {disk}/agent node.generation checkpoint");
            let restart = |between: String| {
                format!(
                    "pkill -9 -f '^[^ ]*skep up'; while pgrep -f '^[^ ]*skep up'; do sleep 0.1; done\n{between}\n{}\n",
                    Part::Skep.restart()
                )
            };
            let put = |archive| format!("rm -r {disk}/agent/checkpoint; tar xf {archive} -C {disk}/agent");
            let has_advanced = format!(
                "read -r _ old _ < <(tar xOf old.tar node.generation); for _ in $(seq 60); do read -r _ _ _ new <{disk}/agent/node.generation; [ $new -le $old ] || break; sleep 1; done\n"
            );
            let begin = [
                restart(format!("tar cf old.tar {records}")),
                has_advanced,
                restart(format!("tar cf latest.tar {records}; {}", put("old.tar"))),
            ];
            Fault::new(begin.concat(), restart(put("latest.tar")))
        }
        // The machines share a kernel, and so its boot id.
        Way::Cloned if part == Part::DataDisk => Fault::new(
            format!(
                "cp -aT /mnt/image {disk}; cat /proc/sys/kernel/random/uuid >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id; setsid skep up >>skep.log 2>&1 &"
            ),
            "pkill -9 -f '^[^ ]*skep up' || true",
        ),
        Way::Hung => Fault::new(format!("fsfreeze -f {disk}"), format!("fsfreeze -u {disk}")),
        Way::Full => Fault::new(format!("cat /dev/zero >{disk}/filler || true"), remove),
        Way::NoInodes => Fault::new(
            format!(
                "mkdir {disk}/filler; cd {disk}/filler; seq $(stat -fc %c .) | xargs touch 2>/dev/null || true"
            ),
            remove,
        ),
        // The kernel refuses this while files are open for writing, as those of skep and of the engine are.
        Way::ReadOnly if !matches!(part, Part::DataDisk | Part::EngineDisk) => Fault::new(
            format!("timeout 10 sh -c 'until mount -o remount,ro {disk}; do :; done'"),
            format!("mount -o remount,rw {disk}"),
        ),
        _ => return None,
    })
}

fn set_clock(seconds: i64) -> String {
    format!("echo {seconds:+} >/mnt/clock.draft; mv /mnt/clock.draft /mnt/clock")
}

impl Fault {
    fn new(begin: impl Into<String>, end: impl Into<String>) -> Self {
        Self {
            begin: begin.into(),
            end: end.into(),
        }
    }

    /// The fault for so many seconds, and a pause, again and again.
    fn repeated(self, lasts: f32, pause: f32) -> Self {
        let Self { begin, end } = self;
        Self::new(
            format!(
                "touch repeat; (set +e; while [ -e repeat ]; do {begin}; sleep {lasts}; {end}; sleep {pause}; done; rm -f hung; touch calm) >/dev/null 2>&1 &"
            ),
            "rm repeat; timeout 20 sh -c 'until rm calm; do sleep 1; done' 2>/dev/null",
        )
    }
}

impl Part {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        use Part::*;
        let processes = [Skep, Netd, Proxy, Dockerd, Containerd, Shim];
        let disks = [DataDisk, EngineDisk, ClassDisk, PathDisk, RepositoryDisk];
        processes
            .into_iter()
            .chain(disks)
            .chain([Link, Clock])
            .chain(Service::ALL.map(Outside))
    }

    /// Its process id, for the shell.
    fn process(self) -> Option<String> {
        let command = match self {
            Self::Skep => "pgrep --oldest -f '^[^ ]*skep up'",
            Self::Netd => "pgrep --oldest -f '^[^ ]* netd'",
            Self::Proxy => "pgrep --oldest -f '^[^ ]* ingress'",
            Self::Dockerd => "cat /run/docker.pid",
            Self::Containerd => "cat /run/docker/containerd/containerd.pid",
            Self::Shim => {
                "ps -o ppid= -p $(docker inspect -f '{{.State.Pid}}' $(docker ps -q -f name=_main_db-))"
            }
            Self::Outside(service) => &format!("cat {service:?}.pid"),
            _ => return None,
        };
        Some(format!("$({command})"))
    }

    /// What systemd would do after its death.
    fn restart(self) -> String {
        match self {
            Self::Skep => "setsid env $(cat variables) skep up >>skep.log 2>&1 &".to_owned(),
            Self::Dockerd => format!("rm -f /run/docker.pid; {}", Site::START_ENGINE),
            _ => "true".to_owned(),
        }
    }

    /// Where its own file system is mounted.
    pub(super) fn directory(self) -> Option<&'static str> {
        match self {
            Self::DataDisk => Some("/var/lib/skep"),
            Self::EngineDisk => Some("/var/lib/docker"),
            Self::ClassDisk => Some("/srv/ssd"),
            Self::PathDisk => Some("/srv/path"),
            Self::RepositoryDisk => Some("/srv/repository"),
            _ => None,
        }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(Part::Outside(service), way) => write!(f, "{service:?}-{way:?}"),
            Self(part, way) => write!(f, "{part:?}-{way:?}"),
        }
    }
}
