//! Network namespaces of other processes.

use std::{
    fs::File,
    io,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::fs::MetadataExt,
    },
    panic, thread,
};

use nix::sched::{CloneFlags, setns};
use skep_net_plan::{IpFamily, rules::Change};

use crate::{Error, error::OperationContext, filter::Filter};

/// The nftables table in a pod's namespace.
const TABLE: &str = "skep";

/// A network namespace. It stays as long as this value does, also after its last process.
#[derive(Debug)]
pub struct Namespace(File);

impl Namespace {
    /// The network namespace of a process, unless that is the caller's own.
    pub fn of_process(pid: u32) -> Result<Self, Error> {
        let gone = || Error::Gone(format!("process {pid}"));
        let namespace = match File::open(format!("/proc/{pid}/ns/net")) {
            Err(error)
                if error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(libc::ESRCH) =>
            {
                return Err(gone());
            }
            opened => opened.doing(format_args!("open the network namespace of process {pid}"))?,
        };
        // A process of the machine itself has the number now: that of the pod has ended.
        if identity(&namespace)? == identity(&Self::current()?.0)? {
            return Err(gone());
        }
        Ok(Self(namespace))
    }

    /// The network namespace of the calling thread.
    pub fn current() -> Result<Self, Error> {
        File::open("/proc/thread-self/ns/net")
            .map(Self)
            .doing("open the own network namespace")
    }

    /// Replaces skep's table in a pod's namespace atomically.
    pub fn replace_rules(&self, family: IpFamily, rules: &[Change]) -> Result<(), Error> {
        self.filter(family, TABLE)?.replace(rules)
    }

    /// Removes that table; without one, no transaction is started.
    pub fn remove_rules(&self, family: IpFamily) -> Result<(), Error> {
        let mut filter = self.filter(family, TABLE)?;
        if filter.exists()? { filter.remove() } else { Ok(()) }
    }

    /// Adds a table that other programs cannot change or flush, and that goes with the last copy of the returned socket.
    /// Needs Linux 5.12. Closing the socket blocks for some milliseconds.
    pub fn own_rules(&self, family: IpFamily, table: &str, rules: &[Change]) -> Result<OwnedFd, Error> {
        self.filter(family, table)?.into_owner(rules)
    }

    fn filter(&self, family: IpFamily, table: &str) -> Result<Filter, Error> {
        self.run(|| Filter::open(family, table, 0))
            .doing("enter the pod's network namespace")?
    }

    /// Runs a function within the namespace, on a thread of its own. Sockets that it opens belong to the namespace for good.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let enter_and_work = || setns(&self.0, CloneFlags::CLONE_NEWNET).map(|()| work());
        thread::scope(|scope| {
            let thread = thread::Builder::new()
                .name("namespace".to_owned())
                .spawn_scoped(scope, enter_and_work)?;
            thread
                .join()
                .unwrap_or_else(|panic| panic::resume_unwind(panic))
                .map_err(io::Error::from)
        })
    }
}

/// From a file such as `/run/netns/NAME`.
impl From<File> for Namespace {
    fn from(file: File) -> Self {
        Self(file)
    }
}

impl AsFd for Namespace {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

fn identity(namespace: &File) -> Result<(u64, u64), Error> {
    let data = namespace.metadata().doing("compare network namespaces")?;
    Ok((data.dev(), data.ino()))
}
