//! The memory and processor time of a whole machine: an orchestrator and its engine, without the pods.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use skep_tests::Engine;

use crate::{
    process::{anonymous_mib, cpu_seconds, proportional_mib},
    rounds::wait,
};

/// Until the work of a start has ended.
const SETTLE: Duration = Duration::from_secs(20);

/// One figure for the orchestrator's processes, and one for those of the engine.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Footprint {
    pub(crate) own: f64,
    /// dockerd, containerd and their shims.
    pub(crate) engine: f64,
}

impl Footprint {
    /// The proportional set size in MiB, once the machine has settled.
    pub(crate) fn memory(engine: &Engine) -> Self {
        wait(SETTLE);
        Self::of(engine, proportional_mib)
    }

    /// Heap and stacks in MiB, without the pages of programs.
    pub(crate) fn anonymous(engine: &Engine) -> Self {
        Self::of(engine, anonymous_mib)
    }

    /// Processor time over this period, in percent of a core.
    pub(crate) fn load(engine: &Engine, period: Duration) -> Self {
        let before = Self::of(engine, cpu_seconds);
        wait(period);
        let after = Self::of(engine, cpu_seconds);
        let percent = |seconds| 100.0 * seconds / period.as_secs_f64();
        Self {
            own: percent(after.own - before.own),
            engine: percent(after.engine - before.engine),
        }
    }

    pub(crate) fn total(self) -> f64 {
        self.own + self.engine
    }

    /// Of the processes in the engine's network namespace, other than the shells that have started them. Pods have namespaces of their own.
    fn of(engine: &Engine, measure: fn(u32) -> f64) -> Self {
        let id = |path: PathBuf| fs::metadata(path).map(|file| file.ino()).ok();
        let namespace = id(Path::new("/run/netns").join(engine.namespace().expect("a private engine")));
        let mut sums = Self::default();
        for process in fs::read_dir("/proc").expect("the kernel's table").flatten() {
            let pid = process.file_name().to_str().and_then(|name| name.parse().ok());
            let Some(pid) = pid.filter(|_| id(process.path().join("ns/net")) == namespace) else {
                continue;
            };
            match fs::read_to_string(process.path().join("comm"))
                .unwrap_or_default()
                .trim()
            {
                "bash" | "sh" | "cat" | "unshare" => {}
                "dockerd" | "containerd" | "containerd-shim" => sums.engine += measure(pid),
                _ => sums.own += measure(pid),
            }
        }
        sums
    }
}
