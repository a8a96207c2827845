//! Three machines without IPv4 become a cluster, whose pods and Services then do without it too.

use std::net::{IpAddr, SocketAddr};

use serde_json::json;
use skep_tests::{ControlPlane, Lan, Machine, assert_contains};

use crate::{
    ipv6::{GATEWAY, LAN, PREFIX, SHORT, lan, plug_in, shell},
    site::{ECHO, NODE_PORT, OBJECTS, PERMISSIVE, end, pod, ready, until},
    sockets::End,
};

const HOST_PORT: u16 = 7070;

/// The machines are declared after the cluster, so that their engines end after the agents.
struct Site {
    switch: End,
    cluster: ControlPlane,
    machines: Vec<Machine>,
    _lan: Lan,
}

/// `web` runs on the second machine, the others on the first.
struct Pods {
    client: End,
    outsider: End,
    web: End,
}

#[test]
fn pods_and_machines_do_without_ipv4() {
    let mut site = Site::start(3, "skep up");
    site.cluster
        .apply("{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {ports: [{port: 80}]}}");
    assert_contains(
        &site.refusal(&["ipv6", "only"]),
        "Services have IPv4, such as default/old",
    );
    site.cluster.ok(&["delete", "service", "old"]);
    assert_contains(
        &site.refusal(&["--as", "someone", "ipv6", "only"]),
        "cannot patch",
    );
    assert_eq!(
        site.cluster.ok(&["ipv6", "only", PREFIX]),
        "IPv6 only, with fd00:1::/96\n"
    );

    site.cluster.apply(OBJECTS);
    let pods = site.start_pods();
    pods_have_no_ipv4(&site, &pods);
    let service = names_lead_to_services(&site, &pods);
    the_outside_reaches_pods(&site, &pods);
    policies_hold(&site, &pods, service);
    mutual_tls_carries_ipv6(&site, &pods, service);
    a_restarted_agent_keeps_the_addresses(&mut site, &pods, service);

    assert_contains(
        &site.refusal(&["ipv6", "on"]),
        "pods are running, such as default/client",
    );
    site.cluster
        .ok(&["delete", "pods", "--all", "--all-namespaces", "--grace-period=1"]);
    assert_eq!(site.cluster.ok(&["ipv6", "on"]), "dual-stack, with fd00:1::/96\n");
    assert!(site.cluster_ip("default", "kubernetes").is_ipv4());
}

#[test]
fn pods_of_both_families_cross_a_network_without_ipv4() {
    let site = Site::start(2, "skep up --direct-routes");
    until("the nodes name the remedy", || {
        site.cluster.ok(&["events", "-A"]).contains("run `skep ipv6 on`")
    });
    site.cluster.apply(OBJECTS);
    let Pods { client, web, .. } = site.start_pods();
    let large = vec![7; 1 << 20];
    assert!(web.address.is_ipv4() && client.echo(web.port(ECHO)).unwrap().finish(&large) == large);

    // The switch is no node, whatever its VXLAN packets claim.
    let device = shell(&site.machines[1], "ip -d -o link show type vxlan");
    let id = device
        .split_whitespace()
        .skip_while(|word| *word != "id")
        .nth(1)
        .unwrap();
    let header = format!("08000000{:06x}00", id.parse::<u32>().unwrap());
    site.switch.run(&format!(
        "python3 -c 'import socket; socket.socket(socket.AF_INET6, socket.SOCK_DGRAM).sendto(bytes.fromhex(\"{header}\") + bytes(60), (\"{LAN}2\", 8472))'"
    ));
    until("the packet is dropped", || {
        shell(&site.machines[1], "nft list ruleset ip6").contains("counter packets 1 ")
    });

    site.cluster.ok(&["ipv6", "on", PREFIX]);
    let six = SocketAddr::new(
        PREFIX
            .parse::<skep_api::Ipv6Prefix>()
            .unwrap()
            .address(web.address),
        ECHO,
    );
    until("IPv6 arrives", || client.echo_within(six, SHORT).is_ok());
    assert_contains(
        &shell(&site.machines[0], &format!("ip route get {}", six.ip())),
        "via fd00:99::2 dev eth0",
    );

    for (machine, number) in site.machines.iter().zip(1..) {
        shell(
            machine,
            &format!(
                "ip address del {LAN}{number}/64 dev eth0; ip address add {LAN}1{number}/64 dev eth0 nodad"
            ),
        );
    }
    until("the renumbered machines find each other", || {
        [web.port(ECHO), six]
            .iter()
            .all(|server| client.echo_within(*server, SHORT).is_ok())
    });
}

impl Site {
    /// Every machine is a server and a node.
    fn start(count: u8, first: &str) -> Self {
        let network = Lan::new();
        let machines = Vec::from_iter((0..count).map(|index| network.machine(index)));
        let switch = plug_in(&network, &machines);
        let mut cluster = ControlPlane::in_lan(&network);
        let mut line = first.to_owned();
        for (index, machine) in machines.iter().enumerate() {
            shell(machine, "ip -4 address flush dev eth0");
            cluster.add_up(machine, &machine.engine.host(), &line);
            cluster.wait_for_node(index, "True");
            if index == 0 {
                line = cluster.ok(&["invite", "--role", "server"]);
                assert_contains(&line, "[fd00:99::1]:7443");
                line = line.replace('\'', "");
            }
        }
        Self {
            switch,
            cluster,
            machines,
            _lan: network,
        }
    }

    fn refusal(&self, args: &[&str]) -> String {
        let outcome = self.cluster.skep(args);
        assert_ne!(outcome.code, 0, "{args:?}");
        outcome.stderr
    }

    fn start_pods(&self) -> Pods {
        let pods = [
            ("default", "client", 0),
            ("plain", "outsider", 0),
            ("default", "web", 1),
        ];
        for (namespace, name, node) in pods {
            let mut manifest = pod(namespace, name, &self.cluster.agents[node].name, "");
            manifest += "    env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]\n";
            if name == "web" {
                manifest += &format!("    ports: [{{containerPort: {ECHO}, hostPort: {HOST_PORT}}}]\n");
            }
            self.cluster.apply(&manifest);
        }
        let [client, outsider, web] =
            pods.map(|(namespace, name, node)| ready(&self.cluster, &self.machines[node], namespace, name));
        web.serve(ECHO);
        web.serve(PERMISSIVE);
        Pods {
            client,
            outsider,
            web,
        }
    }

    fn cluster_ip(&self, namespace: &str, name: &str) -> IpAddr {
        let address = self.cluster.ok(&[
            "get",
            "-n",
            namespace,
            "service",
            name,
            "-o",
            "jsonpath={.spec.clusterIP}",
        ]);
        address.trim().parse().unwrap()
    }

    fn in_client(&self, script: &str) -> String {
        self.cluster.ok(&["exec", "client", "--", "sh", "-c", script])
    }
}

fn pods_have_no_ipv4(site: &Site, Pods { client, web, .. }: &Pods) {
    let status = &site.cluster.object("pod/client")["status"];
    assert!(client.address.is_ipv6());
    assert_eq!(status["podIPs"], json!([{ "ip": client.address }]));
    assert_eq!(status["hostIPs"], json!([{ "ip": "fd00:99::1" }]));
    assert_eq!(site.in_client("echo $IP").trim(), client.address.to_string());
    assert_eq!(
        client.run("ip -4 -o address | grep -v 127.0.0.1; ip -4 route"),
        ""
    );
    let large = vec![7; 1 << 20];
    let echo = client.echo(web.port(ECHO)).unwrap();
    assert_eq!(echo.seen_as, client.address);
    assert!(echo.finish(&large) == large);
    site.cluster.ok(&["ping", "client", "pod/plain/outsider"]);
    site.cluster.ok(&["ping", "client", "service/web"]);
    assert_contains(
        &site
            .cluster
            .skep(&["can-reach", "pod/client", "192.0.2.1:80"])
            .stdout,
        "IPv6 only",
    );
    for command in [["get", "endpoints/web"], ["describe", "service/web"]] {
        until("the endpoint has brackets", || {
            site.cluster.ok(&command).contains(&web.port(ECHO).to_string())
        });
    }
}

/// Returns the echo port of `web`.
fn names_lead_to_services(site: &Site, Pods { client, .. }: &Pods) -> SocketAddr {
    let resolver = site.cluster_ip("kube-system", "kube-dns");
    assert_contains(
        &site.in_client("cat /etc/resolv.conf"),
        &format!("nameserver {resolver}\n"),
    );
    until("the Service answers by its name", || {
        let fetch = ["exec", "client", "--", "wget", "-qO-", "http://web/version"];
        site.cluster.skep(&fetch).stdout.trim() == "v1"
    });
    assert_eq!(client.dig(resolver, "web.default.svc.cluster.local A"), "");

    let account = "/var/run/secrets/kubernetes.io/serviceaccount";
    let authority = site.cluster.path("ca.crt");
    std::fs::write(&authority, site.in_client(&format!("cat {account}/ca.crt"))).unwrap();
    let request = site.in_client(&format!(
        "echo \"--oauth2-bearer $(cat {account}/token) https://[$KUBERNETES_SERVICE_HOST]/version\""
    ));
    until("the API answers with a valid certificate", || {
        client
            .run(&format!(
                "curl -sg --noproxy '*' --cacert {} {request}",
                authority.display()
            ))
            .contains("gitVersion")
    });
    SocketAddr::new(site.cluster_ip("default", "web"), 7)
}

fn the_outside_reaches_pods(Site { switch, cluster, .. }: &Site, pods: &Pods) {
    cluster.apply(GATEWAY);
    cluster.apply(&format!(
        "{{apiVersion: skep.io/v1, kind: AddressPool, metadata: {{name: lan}}, spec: {{addresses: ['{LAN}100-{LAN}1ff']}}}}
---
{{apiVersion: v1, kind: Service, metadata: {{name: pooled}}, spec: {{type: LoadBalancer, loadBalancerIP: '{LAN}180', \
         selector: {{app: web}}, ports: [{{port: 7, targetPort: {ECHO}}}]}}}}"
    ));
    for address in [lan("3", NODE_PORT), lan("2", HOST_PORT), lan("180", 7)] {
        until(&format!("{address} answers"), || {
            switch.echo_within(address, SHORT).is_ok()
        });
    }
    let serves = |address| {
        switch
            .get(address, "/version")
            .is_ok_and(|page| page.ends_with("v1"))
    };
    until("the Ingress answers", || serves(lan("3", 80)));
    until("the Gateway answers", || {
        let address = cluster.object("gateway/edge")["status"]["addresses"][0]["value"]
            .as_str()
            .map(str::to_owned);
        address.is_some_and(|address| serves(SocketAddr::new(address.parse().unwrap(), 8000)))
    });
    switch.serve(ECHO);
    assert_eq!(
        pods.client.echo(switch.port(ECHO)).unwrap().seen_as,
        lan("1", 0).ip()
    );
    assert_eq!(
        cluster.ok(&["api-address", "fd00:99::200"]),
        "https://[fd00:99::200]:443\n"
    );
    cluster.ok(&["get", "nodes"]);
    assert_eq!(cluster.ok(&["api-address", "none"]), "none\n");
}

fn policies_hold(Site { cluster, .. }: &Site, Pods { client, outsider, .. }: &Pods, service: SocketAddr) {
    cluster.apply(
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}, \
         spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{podSelector: {}}]}]}}",
    );
    until("the outsider is refused", || {
        outsider.echo_within(service, SHORT).is_err()
    });
    assert!(client.echo(service).is_ok());
    let is_explained = |from: &str| cluster.skep(&["can-reach", from, "service/web:7"]).code == 0;
    assert_eq!(
        (is_explained("pod/client"), is_explained("pod/plain/outsider")),
        (true, false)
    );
    cluster.ok(&["delete", "networkpolicy", "web"]);
}

fn mutual_tls_carries_ipv6(
    site: &Site,
    Pods {
        client,
        outsider,
        web,
    }: &Pods,
    service: SocketAddr,
) {
    site.cluster
        .ok(&["label", "namespace/default", "skep.io/mtls=strict"]);
    until("plaintext is refused", || outsider.is_refused(web.port(ECHO)));
    until("the client has its proxy", || {
        client.echo_within(service, SHORT).is_ok()
    });
    let mut echo = client.echo(service).unwrap();
    let mut is_echoed = false;
    assert_eq!(echo.seen_as, client.address);
    let node = end(site.cluster.agents[1].pid(), "fd00:99::2");
    assert!(!node.captures("card 4711", || is_echoed = echo.repeats("card 4711")) && is_echoed);
    assert_eq!(
        outsider.echo(web.port(PERMISSIVE)).unwrap().seen_as,
        outsider.address
    );
    until("another node's Ingress has its proxy", || {
        site.switch
            .get(lan("3", 80), "/version")
            .is_ok_and(|page| page.ends_with("v1"))
    });
    // The application's own use of loopback is left alone.
    assert_eq!(
        web.echo("[::1]:7000".parse().unwrap())
            .unwrap()
            .seen_as
            .to_string(),
        "::1"
    );
}

fn a_restarted_agent_keeps_the_addresses(site: &mut Site, pods: &Pods, service: SocketAddr) {
    let mut open = pods.client.echo(service).unwrap();
    site.cluster.agents[1].stop();
    site.cluster.start_agent(1, &site.machines[1]);
    site.cluster.wait_for_voters(3);
    until("the agent answers", || {
        site.cluster.skep(&["exec", "web", "--", "true"]).code == 0
    });
    assert!(open.repeats("still there") && pods.client.echo(service).is_ok());
    assert_eq!(
        site.cluster.object("pod/web")["status"]["podIPs"],
        json!([{ "ip": pods.web.address }])
    );
}
