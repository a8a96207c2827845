//! Three machines with empty engines and no route outside: a shop from one bundle, a delta over links that are cut at
//! random moments, and a node replaced by an empty one. Each machine counts its attempts to reach the outside.

use std::{fs, process::Child, time::Duration};

use skep_tests::{ControlPlane, Engine, Lan, Machine, SeededRng, WEB_V1, as_soon_as, eventually, stand_in};

use super::{WITHIN, Workstation, assert_has, noise};

/// Counts name lookups, and packets for addresses other than those of the LAN and the pods. The search for a silent server is a broadcast.
const COUNTER: &str = "
table inet outside {
  counter attempts {}
  chain count {
    type filter hook postrouting priority 0
    meta l4proto { tcp, udp } th dport 53 counter name attempts accept
    oifname eth0 ip daddr != { 192.168.99.0/24, 10.200.0.0/16, 224.0.0.0/4, 255.255.255.255 } counter name attempts
  }
}
";

/// Breaks all connections to the server's machine, as a long cut would.
const RESET: &str = "
table inet broken {
  chain output {
    type filter hook output priority 0
    ip daddr 192.168.99.1 meta l4proto tcp reject with tcp reset
  }
}
";

/// Beside the chart: a pod on every node, and a job whose image changes with the version.
const MANIFESTS: &str = "
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: till}
spec:
  selector: {matchLabels: {app: till}}
  updateStrategy: {rollingUpdate: {maxUnavailable: 3}}
  template:
    metadata: {labels: {app: till}}
    spec:
      initContainers: [{name: prepare, image: 'busybox:1', command: ['true']}]
      containers: [{name: till, image: 'registry.internal/shop:VERSION', imagePullPolicy: Always}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: announce}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: announce, image: 'registry.internal/shop:VERSION', command: [cat, /www/version]}]
";

/// The fields are dropped in this order: processes before their engines.
struct Site {
    cluster: ControlPlane,
    machines: Vec<Machine>,
    lan: Lan,
    workstation: Workstation,
}

#[test]
fn shop_is_installed_upgraded_and_repaired_without_a_route_outside() {
    let mut site = Site::new();
    site.workstation.refuses(
        &site.line("bundle install v2.bundle"),
        "first install the bundle v1",
    );
    let plan = site.skep("bundle install v1.bundle --dry-run");
    assert_has(
        &plan,
        &[
            "registry.internal/redis:7 new",
            "+ statefulset/shop-database",
            "NODE NEEDS FREE ROOM",
        ],
    );
    assert!(!site.skep("image ls").contains("redis"));

    let report = site.skep("bundle install v1.bundle --timeout 4m");
    assert_eq!(report.matches("has all images").count(), 3, "{report}");
    site.assert_serves("v1");
    site.skep("exec shop-database-0 -- redis-cli set stock 12");

    site.workstation.refuses(
        &site.line("fleet diff --bundle v2.bundle"),
        "missing: image registry.internal/shop:v2",
    );
    site.upgrade_over_failing_links();
    assert_has(&site.skep("fleet diff --bundle v2.bundle"), &["up to date"]);
    site.assert_serves("v2");

    site.workstation.ok("rm v1.bundle v2.bundle");
    site.replace_a_node();
    site.assert_serves("v2");
    assert_eq!(site.skep("exec shop-database-0 -- redis-cli get stock"), "12\n");
    site.assert_no_outbound_traffic();
}

impl Site {
    /// The servers and agents run the program of the bundle.
    fn new() -> Self {
        let lan = Lan::new();
        let cluster = ControlPlane::in_lan(&lan);
        let workstation = Workstation::with_config(&cluster.config());
        create_bundles(&workstation);
        workstation
            .ok("rm bin/helm bin/skep; tar xf v1.bundle install.sh; PREFIX=$PWD sh install.sh v1.bundle");
        workstation.write("counter.nft", COUNTER);
        let mut site = Self {
            cluster,
            machines: Vec::new(),
            lan,
            workstation,
        };
        site.cluster.set_program(Some(&site.workstation.path("bin/skep")));
        site.cluster.set_pod_cidr("10.200.0.0/16");
        (0..3).for_each(|index| site.add_machine(index));
        site.skep("image settings --offline");
        site
    }

    fn add_machine(&mut self, index: u8) {
        let machine = self.lan.empty_machine(index);
        assert!(machine.engine.docker_lines(&["images", "-q"]).is_empty());
        self.on(&machine, "nft -f counter.nft");
        if index == 0 {
            self.cluster.add_server(&machine, &[]);
        }
        self.cluster.add_agent(&machine, &machine.engine.host(), &[]);
        self.machines.push(machine);
    }

    fn on(&self, machine: &Machine, line: &str) -> String {
        self.workstation.ok(&format!("{} {line}", enter(machine)))
    }

    /// The client runs on the second machine, so its link is cut and its packets are counted too.
    fn line(&self, arguments: &str) -> String {
        format!("{} skep {arguments}", enter(&self.machines[1]))
    }

    #[track_caller]
    fn skep(&self, arguments: &str) -> String {
        self.workstation.ok(&self.line(arguments))
    }

    /// Sends a request to the shop's Service from each node.
    fn assert_serves(&self, version: &str) {
        let url = format!(
            "http://{}/version",
            self.cluster.object("service/shop-web")["spec"]["clusterIP"]
                .as_str()
                .unwrap()
        );
        let answer = |pod: &serde_json::Value| {
            let name = pod["metadata"]["name"].as_str().unwrap();
            self.cluster
                .skep(&[
                    "exec", name, "-c", "till", "--", "busybox", "timeout", "10", "wget", "-qO-", &url,
                ])
                .stdout
        };
        eventually(&format!("three tills get {version}"), WITHIN, || {
            self.cluster
                .pods("app=till")
                .iter()
                .map(answer)
                .eq([version; 3])
                .then_some(())
        });
    }

    /// The client is killed, then loses its connections, then any link drops packets.
    fn upgrade_over_failing_links(&self) {
        self.machines[1].limit_uplink("2mbit");
        let mut rng = SeededRng::new("cuts", 1);
        let mut killed = self.start_upgrade("killed.log");
        pause(rng.between(500, 1500));
        killed.kill().unwrap();
        killed.wait().unwrap();

        let mut upgrade = self.start_upgrade("upgrade.log");
        self.workstation.write("reset.nft", RESET);
        self.on(&self.machines[1], "nft -f reset.nft");
        self.wait_for_line("upgrade.log", "trying again");
        self.on(&self.machines[1], "nft delete table inet broken");
        self.machines[1].limit_uplink("20mbit");
        for _ in 0..5 {
            pause(rng.between(100, 1000));
            let machine = &self.machines[rng.index(3)];
            machine.cut();
            pause(rng.between(200, 1500));
            machine.reconnect();
        }
        let status = upgrade.wait().unwrap();
        let log = self.workstation.ok("cat upgrade.log");
        assert!(status.success(), "{log}");
        assert_has(
            &log,
            &[
                "registry.internal/redis:7 unchanged",
                "~ deployment/shop-web",
                "announce is replaced",
            ],
        );
        assert_eq!(self.skep("logs job/announce").trim(), "v2");
    }

    /// Returns once the plan is printed.
    fn start_upgrade(&self, log: &str) -> Child {
        let line = self.line("bundle install v2.bundle --timeout 4m");
        let child = self
            .workstation
            .command(&format!("export TMPDIR=$PWD; exec {line} >{log} 2>&1"))
            .spawn()
            .unwrap();
        self.wait_for_line(log, "ROOM");
        child
    }

    fn wait_for_line(&self, log: &str, part: &str) {
        as_soon_as(&format!("{log} contains {part}"), WITHIN, || {
            let text = fs::read_to_string(self.workstation.path(log)).ok()?;
            assert!(!text.lines().any(|line| line.starts_with("error:")), "{text}");
            text.contains(part).then_some(())
        });
    }

    /// Not the database's node: its volume is local.
    fn replace_a_node(&mut self) {
        let database = self.cluster.object("pod/shop-database-0");
        let agent = self
            .cluster
            .agents
            .iter_mut()
            .find(|agent| database["spec"]["nodeName"] != agent.name)
            .unwrap();
        agent.kill();
        let remove = format!("node remove --yes {}", agent.name);
        self.skep(&remove);
        self.add_machine(3);
    }

    fn assert_no_outbound_traffic(&self) {
        let attempts = |machine| self.on(machine, "nft list counter inet outside attempts");
        for machine in &self.machines {
            assert_has(&attempts(machine), &["packets 0 "]);
        }
        // The counter works: the switch plays a host outside.
        self.workstation.ok(&format!(
            "{} ip address add 192.0.2.1/32 dev switch",
            self.lan.enter().join(" ")
        ));
        self.on(&self.machines[0], "busybox ping -c 1 192.0.2.1");
        assert_has(&attempts(&self.machines[0]), &["packets 1 "]);
    }
}

/// `v1.bundle`, and the delta `v2.bundle`, in which a twentieth of the shop's only layer differs.
fn create_bundles(workstation: &Workstation) {
    let engine = Engine::own("workshop", 30);
    stand_in::make_redis(&engine, "registry.internal/redis:7");
    let run = |script: &str| workstation.ok(&format!("export DOCKER_HOST={}; {script}", engine.host()));
    run(&format!(
        "docker tag {WEB_V1} busybox:1; mkdir root; docker export $(docker create {WEB_V1}) | tar xC root"
    ));
    workstation.write("root/www/catalog", noise(0, 8 << 20));
    for (number, since) in [(1, ""), (2, "--since v1.bundle")] {
        let version = format!("v{number}");
        let image = format!("registry.internal/shop:v{number}");
        workstation.write("root/www/version", &version);
        workstation.write("root/www/offers", noise(number, 450 << 10));
        workstation.write("app/tills.yaml", MANIFESTS.replace("VERSION", &version));
        run(&format!(
            r#"tar cC root --sort=name . | docker import -c 'CMD ["/start"]' -c 'ENV PATH=/bin' - {image}"#
        ));
        run(&format!(
            "skep bundle create -f app --chart repository/examples/charts/shop \
             --set web.image={image},ingress.enabled=false {since} -o {version}.bundle"
        ));
    }
    let delta_bytes = workstation.path("v2.bundle").metadata().unwrap().len();
    assert!(delta_bytes < 3 << 20, "the delta has {delta_bytes} bytes");
}

fn enter(machine: &Machine) -> String {
    format!("nsenter --net=/run/netns/{}", machine.engine.namespace().unwrap())
}

#[expect(clippy::disallowed_methods, reason = "the moment and the length of a fault")]
fn pause(millis: u64) {
    std::thread::sleep(Duration::from_millis(millis));
}
