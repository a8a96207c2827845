//! Several machines with an engine each, on a network whose connections can be cut.

use std::{
    path::Path,
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
};

use crate::{Engine, Host, engine::run, image};

/// A switch in a network namespace of its own, in which clients run as well.
pub struct Lan {
    hub: String,
}

/// A machine on the network: a network namespace with an engine.
pub struct Machine {
    /// Its engine.
    pub engine: Engine,
    hub: String,
    wire: String,
    address: String,
}

static NUMBER: AtomicU32 = AtomicU32::new(0);

impl Lan {
    /// A network without machines.
    pub fn new() -> Self {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let hub = format!("skep-hub{number}-{}", std::process::id());
        run(Command::new("ip").args(["netns", "add", &hub]));
        let lan = Self { hub };
        lan.ip(&["link", "set", "lo", "up"]);
        lan.ip(&["link", "add", "switch", "type", "bridge"]);
        lan.ip(&["addr", "add", "192.168.99.254/24", "dev", "switch"]);
        lan.ip(&["link", "set", "switch", "up"]);
        lan
    }

    /// Adds a machine; `index` (below 100) determines its address.
    pub fn machine(&self, index: u8) -> Machine {
        let machine = self.empty_machine(index);
        image::make_all(&machine.engine);
        machine
    }

    /// As [`Lan::machine`], without the test images.
    pub fn empty_machine(&self, index: u8) -> Machine {
        let engine = Engine::empty(&format!("m{index}"), 40 + index);
        let namespace = engine.namespace().expect("an engine of our own").to_owned();
        let wire = format!("wire{index}");
        let address = format!("192.168.99.{}", index + 1);
        self.ip(&[
            "link", "add", &wire, "type", "veth", "peer", "name", "eth0", "netns", &namespace,
        ]);
        self.ip(&["link", "set", &wire, "master", "switch"]);
        self.ip(&["link", "set", &wire, "up"]);
        let inside = |args: &[&str]| run(Command::new("ip").args(["-n", &namespace]).args(args));
        inside(&["addr", "add", &format!("{address}/24"), "dev", "eth0"]);
        inside(&["link", "set", "eth0", "up"]);
        inside(&["route", "add", "default", "via", "192.168.99.254"]);
        Machine {
            engine,
            hub: self.hub.clone(),
            wire,
            address,
        }
    }

    /// A prefix for commands that run at the switch.
    pub fn enter(&self) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={}", self.namespace())]
    }

    /// The path of the switch's network namespace.
    pub fn namespace(&self) -> String {
        format!("/run/netns/{}", self.hub)
    }

    pub(crate) fn ip(&self, args: &[&str]) {
        run(Command::new("ip").args(["-n", &self.hub]).args(args));
    }
}

/// The switch as a machine, for servers and clients.
impl Host for Lan {
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.namespace())).arg(program);
        command
    }

    fn address(&self) -> String {
        "192.168.99.254".to_owned()
    }
}

impl Default for Lan {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        run(Command::new("ip").args(["netns", "delete", &self.hub]));
    }
}

impl Machine {
    /// Cuts its connection; packets are dropped silently.
    pub fn cut(&self) {
        self.set_wire("down");
    }

    /// Restores its connection.
    pub fn reconnect(&self) {
        self.set_wire("up");
    }

    fn set_wire(&self, state: &str) {
        run(Command::new("ip").args(["-n", &self.hub, "link", "set", &self.wire, state]));
    }
}

impl Host for Machine {
    fn command(&self, program: &Path) -> Command {
        self.engine.command(program)
    }

    fn address(&self) -> String {
        self.address.clone()
    }
}
