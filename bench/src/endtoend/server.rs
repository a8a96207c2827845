//! A single server in a process of its own, with its log on a disk.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use skep_proto::InfoRequest;
use skep_tests::{ControlPlane, Loopback, as_soon_as};
use tokio::runtime::Runtime;

use crate::{
    scale::{self, bytes_below},
    store::admin,
};

/// How long nothing may be written before the run begins.
const QUIET: Duration = Duration::from_secs(3);
const QUIET_WITHIN: Duration = Duration::from_secs(300);

/// A single server.
pub(crate) struct Server {
    pub(crate) plane: ControlPlane,
}

/// Measures how much is written to the log, although old files are removed.
pub(crate) struct LogGrowth {
    directory: PathBuf,
    last: u64,
    grown: u64,
}

impl Server {
    pub(crate) fn start(runtime: &Runtime) -> Self {
        let _inside = runtime.enter();
        let mut plane = ControlPlane::new();
        plane.set_pod_cidr(scale::POD_CIDR);
        plane.add_server(&Loopback, &[]);
        plane.wait_for_voters(1);
        Self { plane }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.plane.servers[0].pid()
    }

    /// A new connection.
    pub(crate) fn client(&self, runtime: &Runtime) -> scale::Cluster {
        let _inside = runtime.enter();
        scale::client(&self.plane.addresses[0], &admin(&self.plane).client_config())
    }

    pub(crate) fn log(&self) -> LogGrowth {
        let directory = self.plane.servers[0].data_dir().join("server/log");
        LogGrowth {
            last: bytes_below(&directory),
            grown: 0,
            directory,
        }
    }

    /// Waits until controllers have nothing left to do.
    pub(crate) fn wait_for_quiet(&self, runtime: &Runtime) {
        let mut client = self.client(runtime);
        let mut last = (0, Instant::now());
        as_soon_as("nothing is written any more", QUIET_WITHIN, || {
            let info = runtime.block_on(client.info(InfoRequest {}));
            let revision = info.expect("the server answers").into_inner().revision;
            if revision != last.0 {
                last = (revision, Instant::now());
            }
            (last.1.elapsed() > QUIET).then_some(())
        });
    }
}

impl LogGrowth {
    /// Bytes written so far; has to be called often.
    pub(crate) fn grown(&mut self) -> u64 {
        let now = bytes_below(&self.directory);
        self.grown += now.saturating_sub(self.last);
        self.last = now;
        self.grown
    }
}
