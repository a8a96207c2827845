//! Shapes and measures the network link of a [`Machine`].

use std::{fs::File, thread};

use nix::sched::{CloneFlags, setns};
use serde_json::Value;

use crate::{Machine, engine::run};

impl Machine {
    /// Limits what it sends to a rate of `tc`, such as `50mbit`.
    pub fn limit_uplink(&self, rate: &str) {
        let bucket = "qdisc replace dev eth0 root tbf burst 64kb latency 50ms rate".split(' ');
        run(self.engine.command("tc").args(bucket).arg(rate));
    }

    /// The bytes that it has received and sent so far, with all headers.
    pub fn traffic(&self) -> u64 {
        let output = self
            .engine
            .command("ip")
            .args(["-j", "-s", "link", "show", "eth0"])
            .output();
        let links: Value = serde_json::from_slice(&output.expect("ip is installed").stdout).expect("JSON");
        ["rx", "tx"]
            .map(|direction| {
                links[0]["stats64"][direction]["bytes"]
                    .as_u64()
                    .expect("a counter")
            })
            .iter()
            .sum()
    }

    /// Runs `work` on a thread in its network namespace.
    pub fn inside<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let path = format!(
            "/run/netns/{}",
            self.engine.namespace().expect("an engine of our own")
        );
        let entered = || {
            setns(File::open(path).expect("the namespace"), CloneFlags::CLONE_NEWNET)
                .expect("tests run as root");
            work()
        };
        thread::scope(|scope| scope.spawn(entered).join().expect("the work succeeds"))
    }
}
