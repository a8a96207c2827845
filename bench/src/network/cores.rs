//! Pins clients and servers to different cores.

use std::{
    ffi::OsStr,
    fs,
    process::{Child, Command},
};

use nix::{
    sched::{CpuSet, sched_getaffinity, sched_setaffinity},
    unistd::Pid,
};

/// The first or the last core that the benchmark may use.
#[derive(Clone, Copy)]
pub(super) enum Core {
    Client,
    Server,
}

/// A process that is killed on drop.
pub(super) struct Process(pub(super) Child);

impl Core {
    /// A command on this core. The kernel kills it when the thread that started it ends, so it does not outlive an abort.
    pub(super) fn command(self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL", "taskset", "-c", &self.number().to_string()])
            .arg(program);
        command
    }

    /// Pins the calling thread, which must not be the main one.
    pub(super) fn pin_thread(self) {
        self.pin(0).expect("the core is available");
    }

    /// Pins all threads of a process.
    pub(super) fn pin_process(self, pid: u32) {
        let threads = fs::read_dir(format!("/proc/{pid}/task"))
            .expect("it runs")
            .flatten();
        for thread in threads.filter_map(|thread| thread.file_name().to_str()?.parse().ok()) {
            // The thread may have ended.
            let _ = self.pin(thread);
        }
    }

    fn pin(self, thread: i32) -> nix::Result<()> {
        let mut cores = CpuSet::new();
        cores.set(self.number())?;
        sched_setaffinity(Pid::from_raw(thread), &cores)
    }

    fn number(self) -> usize {
        let allowed = sched_getaffinity(Pid::this()).expect("the main thread's cores");
        let mut cores = (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true));
        let (first, last) = cores
            .next()
            .zip(cores.next_back())
            .expect("this benchmark needs two cores");
        match self {
            Self::Client => first,
            Self::Server => last,
        }
    }
}

impl Process {
    pub(super) fn start(command: &mut Command) -> Self {
        Self(command.spawn().expect("util-linux is installed"))
    }

    pub(super) fn pid(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}
