//! An address of an AddressPool, as clients on the local network see it: who answers, and what they notice if that node is lost.

use std::{
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use skep_tests::{ControlPlane, Host, Lan, Machine, WEB_V1, as_soon_as, eventually};

const SOON: Duration = Duration::from_secs(60);

/// The longest failover.
const TAKEOVER: Duration = Duration::from_secs(2);

const ADDRESS: &str = "192.168.99.200";

const BALANCER: &str = "
apiVersion: skep.io/v1
kind: AddressPool
metadata: {name: lan}
spec: {addresses: [192.168.99.200-192.168.99.209]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
";

/// Two Services that share an address, as manifests for MetalLB write them.
const SHARED: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: metallb-system}}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, namespace: metallb-system}
spec: {addresses: [192.168.99.190-192.168.99.209]}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: lan, namespace: metallb-system}}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  annotations: {metallb.io/loadBalancerIPs: 192.168.99.200, metallb.io/allow-shared-ip: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata:
  name: admin
  annotations: {metallb.universe.tf/loadBalancerIPs: 192.168.99.200, metallb.universe.tf/allow-shared-ip: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 81, targetPort: 8080}]}
";

struct Site {
    cluster: ControlPlane,
    machines: Vec<Machine>,
    lan: Lan,
}

impl Site {
    fn new() -> Self {
        let lan = Lan::new();
        let machines: Vec<Machine> = (0..2).map(|index| lan.machine(index)).collect();
        let mut cluster = ControlPlane::in_lan(&lan);
        cluster.add_server(&lan, &[]);
        for machine in &machines {
            cluster.add_agent(machine, &machine.engine.host(), &["--pod-network", "skep"]);
        }
        Self {
            cluster,
            machines,
            lan,
        }
    }

    /// The index of the node that reports announcing the address. At the start both may, until one yields.
    fn announcer(&self) -> usize {
        eventually("one node announces the address", SOON, || {
            let announces = |index: &usize| {
                let node = self
                    .cluster
                    .object(&format!("node/{}", self.cluster.agents[*index].name));
                node["status"]["loadBalancerIPs"][0] == ADDRESS
            };
            match Vec::from_iter((0..self.cluster.agents.len()).filter(announces))[..] {
                [index] => Some(index),
                _ => None,
            }
        })
    }

    fn run_web(&self, node: usize) {
        let node = &self.cluster.agents[node].name;
        self.cluster.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: web, labels: {{app: web}}}}, spec: {{nodeName: {node}, \
         terminationGracePeriodSeconds: 1, containers: [{{name: main, image: '{WEB_V1}', imagePullPolicy: Never}}]}}}}"
    ));
    }

    /// The hardware address that answers an ARP request for the address.
    fn holder(&self) -> Option<String> {
        let script = format!(
            "busybox arping -f -w 3 -I \"$(ip -o route get {ADDRESS} | sed 's/.* dev //; s/ .*//')\" {ADDRESS}"
        );
        let output = self
            .lan
            .command(Path::new("sh"))
            .args(["-c", &script])
            .output()
            .expect("a shell runs");
        let text = String::from_utf8_lossy(&output.stdout);
        Some(text.split_once('[')?.1.split_once(']')?.0.to_owned())
    }

    /// A client at the switch gets the page within half a second.
    fn answers(&self, port: u16) -> bool {
        let mut wget = self.lan.command(Path::new("timeout"));
        wget.args([
            "0.5",
            "busybox",
            "wget",
            "-qO-",
            &format!("http://{ADDRESS}:{port}/version"),
        ]);
        let output = wget.stdin(Stdio::null()).stderr(Stdio::null()).output();
        output.expect("busybox is installed").stdout == b"v1"
    }
}

#[test]
fn an_address_answers_and_moves_when_its_node_is_lost() {
    let site = Site::new();
    site.cluster.apply(BALANCER);
    let first = site.announcer();
    site.run_web(1 - first);
    eventually("the address answers", SOON, || site.answers(80).then_some(()));
    let described = site.cluster.ok(&["describe", "service", "web"]);
    let announcer = &site.cluster.agents[first].name;
    assert!(
        described.contains(&format!("node {announcer} announces {ADDRESS}")),
        "{described}"
    );

    site.machines[first].cut();
    let lost = Instant::now();
    as_soon_as("another node answers", SOON, || site.answers(80).then_some(()));
    let took = lost.elapsed();
    println!("the address moved within {took:?}");
    assert!(took < TAKEOVER, "{took:?}");
    for _ in 0..10 {
        assert!(site.answers(80), "clients go on");
    }
}

#[test]
fn an_address_stays_at_its_node_while_the_agent_restarts() {
    let mut site = Site::new();
    site.cluster.apply(BALANCER);
    site.run_web(1 - site.announcer());
    eventually("the address answers", SOON, || site.answers(80).then_some(()));
    let first = site.announcer();
    let holder = site.holder();
    assert!(holder.is_some());
    let stays = |site: &Site| {
        // Longer than another node would wait.
        let begin = Instant::now();
        while begin.elapsed() < TAKEOVER {
            assert_eq!(site.holder(), holder);
        }
        eventually("the address answers", SOON, || site.answers(80).then_some(()));
    };
    site.cluster.agents[first].kill();
    stays(&site);
    site.cluster.start_agent(first, &site.machines[first]);
    stays(&site);

    site.cluster.agents[first].stop();
    eventually("a node without an agent gives the address up", SOON * 2, || {
        site.holder().filter(|now| Some(now) != holder.as_ref())
    });
    eventually("the address answers", SOON, || site.answers(80).then_some(()));
}

#[test]
fn two_services_answer_at_one_address_which_one_node_announces() {
    let site = Site::new();
    site.cluster.apply(SHARED);
    site.run_web(0);
    eventually("both ports answer", SOON, || {
        (site.answers(80) && site.answers(81)).then_some(())
    });
    let other = &site.cluster.agents[1 - site.announcer()].name;
    let other = site.cluster.object(&format!("node/{other}"));
    assert!(other["status"]["loadBalancerIPs"].is_null(), "{other}");

    site.cluster.ok(&["delete", "service", "web"]);
    eventually("only the other port answers", SOON, || {
        (!site.answers(80) && site.answers(81)).then_some(())
    });
}

#[test]
fn a_node_that_only_sends_loses_the_address() {
    let site = Site::new();
    site.cluster.apply(BALANCER);
    let first = site.announcer();
    site.run_web(1 - first);
    eventually("the address answers", SOON, || site.answers(80).then_some(()));
    let holder = site.holder();
    // ARP still arrives, and the interface counts what it receives.
    let rules = "add table ip deaf; add chain ip deaf early { type filter hook prerouting priority -400; }; \
                 add rule ip deaf early iifname eth0 drop";
    let nft = site.machines[first].command(Path::new("nft")).arg(rules).status();
    assert!(nft.expect("nft is installed").success());
    let deaf = Instant::now();
    as_soon_as("another node answers", SOON, || site.answers(80).then_some(()));
    assert!(
        deaf.elapsed() < Duration::from_secs(20),
        "long before the node is stale"
    );
    eventually("only that node answers ARP", SOON, || {
        (0..5).all(|_| site.holder() != holder).then_some(())
    });
}
