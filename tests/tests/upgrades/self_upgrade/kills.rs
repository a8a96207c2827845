//! Server and agent are killed at every step of an upgrade and of its rollback.

use std::fs;

use serde_json::Value;
use skep_tests::{ControlPlane, Engine, Loopback, as_soon_as, assert_contains, manifest};

use super::{
    SOON, WAIT_FOR_WEB,
    release::{bundle, running},
};

/// Also the first argument of their programs.
const DAEMONS: [&str; 2] = ["server", "agent"];

struct Fixture(ControlPlane);

impl Fixture {
    fn data_dir(&self, daemon: &str) -> std::path::PathBuf {
        let daemons = if daemon == "server" {
            &self.0.servers
        } else {
            &self.0.agents
        };
        daemons[0].data_dir()
    }

    /// Starts the daemon again as a service manager would, once the killed one has released its directory.
    fn crash(&mut self, daemon: &str) {
        let is_server = daemon == "server";
        let lock = self
            .data_dir(daemon)
            .join(if is_server { "server/LOCK" } else { "agent.lock" });
        let daemons = if is_server {
            &mut self.0.servers
        } else {
            &mut self.0.agents
        };
        daemons[0].kill();
        as_soon_as("the directory is free", SOON, || {
            fs::File::open(&lock).expect("a lock file").try_lock().ok()
        });
        if is_server {
            self.0.start_server(0, &Loopback);
        } else {
            self.0.start_agent(0, &Loopback);
        }
    }

    fn crash_when(&mut self, daemon: &str, step: &str, has_reached: impl Fn(&Value) -> bool) {
        let path = self.data_dir(daemon).join("programs/record.json");
        as_soon_as(&format!("the {daemon} {step}"), SOON, || {
            has_reached(&serde_json::from_slice(&fs::read(&path).ok()?).expect("a whole record"))
                .then_some(())
        });
        self.crash(daemon);
    }

    /// Kills daemons while the new program is held at the start with this first argument, then lets it pass.
    fn crash_at_gate(&mut self, argument: &str, daemons: &[&str]) {
        let gate = self.0.path(&format!("gate{argument}"));
        as_soon_as("the program is at the gate", SOON, || {
            (fs::read(&gate).ok()?.len() >= daemons.len()).then_some(())
        });
        for daemon in daemons {
            self.crash(daemon);
        }
        fs::write(self.0.path(&format!("open{argument}")), "").expect("a writable directory");
    }

    fn ok_once_back(&self, args: &[&str]) -> String {
        as_soon_as(&args.join(" "), SOON, || {
            Some(self.0.skep(args)).filter(|outcome| outcome.code == 0)
        })
        .stdout
    }
}

#[test]
fn a_kill_at_every_step_loses_neither_the_upgrade_nor_a_container() {
    let mut cluster = ControlPlane::on_loopback(1);
    cluster.add_agent(&Loopback, &Engine::shared().host(), &[]);
    cluster.apply(&manifest::sleepers("web", 1));
    cluster.ok(WAIT_FOR_WEB);
    let containers = cluster.containers_of("app=web");
    let gate = format!(
        "cd '{}'; echo >>gate$1; while [ -e gate$1 -a ! -e open$1 ]; do sleep 0.1; done",
        cluster.path("").display()
    );
    cluster.ok(&[
        "upgrade",
        &bundle(&cluster.config(), "next", &gate),
        "--paused",
        "--min-ready=1s",
    ]);
    let mut fixture = Fixture(cluster);

    fixture.crash_at_gate("--version", &DAEMONS);
    for daemon in DAEMONS {
        fixture.crash_when(daemon, "has the program", |record| record["staged"].is_object());
    }
    fixture.ok_once_back(&["upgrade", "resume"]);
    for daemon in DAEMONS {
        fixture.crash_when(daemon, "is about to restart", |record| {
            record["trial"].is_object()
        });
        fixture.crash_at_gate(daemon, &[daemon]);
        fixture.crash_when(daemon, "has passed its trial", |record| {
            record["report"]["step"] == "Upgraded"
        });
    }
    assert_contains(
        &fixture.ok_once_back(&["upgrade", "status", "--wait"]),
        "Complete: 2 of 2",
    );
    for daemon in DAEMONS {
        assert_eq!(
            as_soon_as("the new program runs", SOON, || running(
                &fixture.data_dir(daemon)
            )),
            "next"
        );
    }

    fixture.ok_once_back(&["upgrade", "rollback", "--detach"]);
    for daemon in DAEMONS.into_iter().rev() {
        fixture.crash_when(daemon, "rolls back", |record| {
            record["report"]["step"] != "Upgraded"
        });
    }
    assert_contains(
        &fixture.ok_once_back(&["upgrade", "status", "--wait"]),
        "RolledBack: 0 of 2",
    );
    assert_eq!(
        DAEMONS.map(|daemon| running(&fixture.data_dir(daemon))),
        [None, None]
    );
    assert_eq!(fixture.0.containers_of("app=web"), containers);
}
