//! The node autoscaler on three servers. All machines are network namespaces, and the command that powers one off only writes a file.

use std::{fs, net::UdpSocket, path::PathBuf, process::Command, thread};

use nix::sched::{CloneFlags, setns};
use serde_json::Value;
use skep_tests::{ControlPlane, Lan, Machine, SLEEPER, as_soon_as, eventually, manifest};
use tempfile::TempDir;

use super::SOON;

const HOOK: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../examples/autoscaling/namespaces.sh"
);

/// The hook program's machines; dropping this deletes them.
struct Cloud(TempDir);

/// In the order in which the parts have to end.
struct Site {
    cluster: ControlPlane,
    cloud: Cloud,
    rack: Machine,
    /// The servers and their hook program run at its switch.
    lan: Lan,
}

impl Cloud {
    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn machines(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path("cloud")).into_iter().flatten().flatten();
        let mut names: Vec<String> = entries
            .map(|entry| entry.file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }
}

impl Drop for Cloud {
    fn drop(&mut self) {
        for name in self.machines() {
            eprintln!(
                "{}",
                fs::read_to_string(self.path(&format!("cloud/{name}/log"))).unwrap_or_default()
            );
            Command::new(HOOK)
                .arg(self.path("settings"))
                .arg("delete")
                .envs([("MACHINE_POOL", "cloud"), ("MACHINE_NAME", &name)])
                .status()
                .ok();
        }
    }
}

impl Site {
    fn new() -> Self {
        let lan = Lan::new();
        let cloud = Cloud(tempfile::tempdir().unwrap());
        let rack = lan.machine(0);
        let cluster = ControlPlane::in_lan(&lan);
        let dir = cloud.0.path().display().to_string();
        let skep = skep_tests::skep_binary();
        rack.engine
            .docker_lines(&["save", "-o", &format!("{dir}/images"), SLEEPER]);
        let settings = format!(
            "state={dir} bridge=switch network=192.168.99 skep='{}' images={dir}/images agent_flags=(--max-pods=1 --no-ingress)",
            skep.display()
        );
        fs::write(cloud.path("settings"), settings).unwrap();
        let config = format!(
            "providers:\n  cloud: {{hook: {{command: ['{HOOK}', {dir}/settings]}}}}\n  rack: {{wakeOnLan: {{broadcast: '192.168.99.255:9'}}}}"
        );
        fs::write(cloud.path("config"), config).unwrap();
        let mut site = Self {
            cluster,
            cloud,
            rack,
            lan,
        };
        for _ in 0..3 {
            site.cluster
                .add_server(&site.lan, &[&format!("--autoscaling-config={dir}/config")]);
        }
        site.cluster.wait_for_voters(3);
        let flags = [
            "--pool=rack",
            "--max-pods=1",
            "--no-ingress",
            &format!("--power-off-command=touch {dir}/off"),
        ];
        site.cluster
            .add_agent(&site.rack, &site.rack.engine.host(), &flags);
        site
    }

    fn autoscale(&self, pool: &str, max: u32) {
        self.cluster.apply(&format!(
            "apiVersion: skep.io/v1
kind: NodePool
metadata: {{name: {pool}}}
spec:
  maxPerZone: {max}
  autoscaling:
    provider: {pool}
    resources: {{cpu: 1, memory: 1Gi, pods: 1}}
    scaleUpAfterSeconds: 0
    scaleDownAfterSeconds: 0
    cooldownSeconds: 0"
        ));
    }

    /// Waits until the pool's machines are in these phases.
    fn wait_for(&self, pool: &str, phases: &[&str]) -> Vec<Value> {
        self.cluster.watch(
            &format!("nodepool/{pool}"),
            &format!("the machines of {pool} are {phases:?}"),
            SOON,
            |pool| {
                let machines = pool.get("status")?["machines"]
                    .as_array()
                    .cloned()
                    .unwrap_or_default();
                machines
                    .iter()
                    .map(|machine| machine["phase"].as_str().unwrap())
                    .eq(phases.iter().copied())
                    .then_some(machines)
            },
        )
    }

    /// Waits until so many pods run; returns their nodes.
    fn wait_for_pods(&self, count: usize) -> Vec<String> {
        self.cluster
            .watch_pods("app=web", &format!("{count} pods run"), SOON, |pods| {
                let running = pods.into_iter().filter(|pod| pod["status"]["phase"] == "Running");
                let mut nodes: Vec<String> = running
                    .map(|pod| pod["spec"]["nodeName"].as_str().unwrap().to_owned())
                    .collect();
                nodes.sort();
                (nodes.len() == count).then_some(nodes)
            })
    }

    /// Plays the network card of the sleeping machine.
    fn wait_for_magic_packet(&self) {
        let link = self
            .rack
            .engine
            .command("ip")
            .args(["-j", "link", "show", "eth0"])
            .output()
            .unwrap();
        let link: Value = serde_json::from_slice(&link.stdout).unwrap();
        let mac: Vec<u8> = link[0]["address"]
            .as_str()
            .unwrap()
            .split(':')
            .map(|byte| u8::from_str_radix(byte, 16).unwrap())
            .collect();
        let namespace =
            fs::File::open(format!("/run/netns/{}", self.rack.engine.namespace().unwrap())).unwrap();
        let bind = move || {
            setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
            UdpSocket::bind("0.0.0.0:9").unwrap()
        };
        let card = thread::spawn(bind).join().unwrap();
        let mut packet = [0; 200];
        card.set_read_timeout(Some(SOON)).unwrap();
        let length = card.recv(&mut packet).unwrap();
        assert_eq!(packet[..length], [vec![0xff; 6], mac.repeat(16)].concat());
    }
}

/// One story, so that the machines of both pools fall silent within the same lease.
#[test]
fn machines_are_created_through_a_leader_change_drained_deleted_powered_off_and_woken() {
    let mut site = Site::new();
    let rack = site.cluster.agents[0].name.clone();
    site.cluster.ok(&["cordon", &rack]);
    site.cluster.apply(&manifest::sleepers("web", 3));
    site.autoscale("cloud", 5);
    let leader = site.cluster.leader();
    let ordered = as_soon_as("the hook program is creating three machines", SOON, || {
        Some(site.cloud.machines()).filter(|names| names.len() == 3)
    });
    site.cluster.servers[leader].kill();
    site.wait_for("cloud", &["Running"; 3]);
    assert_eq!(site.wait_for_pods(3), ordered);
    assert_eq!(site.cloud.machines(), ordered);

    site.cluster.apply(&manifest::sleepers("web", 1));
    site.cluster.ok(&["uncordon", &rack]);
    eventually("the hook program has deleted its machines", SOON, || {
        site.cloud.machines().is_empty().then_some(())
    });
    assert_eq!(site.wait_for_pods(1), [rack.as_str()], "the last pod was moved");

    site.cluster.apply(&manifest::sleepers("web", 0));
    site.autoscale("cloud", 0);
    site.autoscale("rack", 1);
    as_soon_as("the agent runs its command", SOON, || {
        fs::remove_file(site.cloud.path("off")).ok()
    });
    site.cluster.agents[0].kill();
    site.wait_for("rack", &["Asleep"]);
    site.cluster.apply(&manifest::sleepers("web", 1));
    site.wait_for_magic_packet();
    site.cluster.start_agent(0, &site.rack);
    site.wait_for_pods(1);
    assert!(!site.cloud.path("off").exists());
    site.wait_for("cloud", &[]);
    assert_eq!(
        site.cluster.ok(&["get", "nodes", "-o", "name"]).trim(),
        format!("node/{rack}")
    );
}
