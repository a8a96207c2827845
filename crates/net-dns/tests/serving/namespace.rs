//! Network namespaces, which end with the test.

use std::{
    fs::File,
    os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd},
    process::Command,
    thread,
};

use nix::sched::{CloneFlags, setns, unshare};

/// A network namespace with a loopback interface.
pub(crate) struct Namespace(OwnedFd);

impl Namespace {
    /// With the resolver's address.
    pub(crate) fn new() -> Self {
        let namespace = Self::without_resolver();
        namespace.enter(|| ip("address add 10.96.0.10/32 dev lo"));
        namespace
    }

    pub(crate) fn without_resolver() -> Self {
        let made = thread::spawn(|| {
            unshare(CloneFlags::CLONE_NEWNET).expect("the tests run as root");
            ip("link set lo up");
            File::open("/proc/thread-self/ns/net").unwrap().into()
        });
        Self(made.join().unwrap())
    }

    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }

    /// Does something in a thread that is inside.
    pub(crate) fn enter<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| {
            let inside = scope.spawn(|| {
                setns(&self.0, CloneFlags::CLONE_NEWNET).unwrap();
                work()
            });
            inside.join().unwrap()
        })
    }

    /// Connects a pod as the agent does: this end is called `sktest`, the pod's `eth0`.
    pub(crate) fn connect(&self, pod: &Self) {
        let fd = format!("/proc/{}/fd/{}", std::process::id(), pod.0.as_raw_fd());
        self.enter(|| {
            ip("link add sktest address 02:00:00:00:00:01 type veth peer name eth0");
            ip(&format!("link set eth0 netns {fd}"));
            ip("link set sktest up");
            ip("route add 10.78.0.2/32 dev sktest");
        });
        pod.enter(|| {
            ip("link set eth0 up");
            ip("address add 10.78.0.2/32 dev eth0");
            ip("neighbour add 169.254.1.1 lladdr 02:00:00:00:00:01 dev eth0");
            ip("route add 169.254.1.1 dev eth0 scope link");
            ip("route add default via 169.254.1.1 dev eth0");
        });
    }
}

fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status();
    assert!(status.expect("iproute2 is installed").success(), "ip {arguments}");
}
