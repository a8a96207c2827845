//! A cluster of two machines becomes dual-stack under traffic, and goes back.

use std::{
    fs::File,
    io::ErrorKind,
    net::{IpAddr, SocketAddr},
    path::Path,
    time::Duration,
};

use serde_json::{Value, json};
use skep_api::{Cidr, Ipv6Prefix};
use skep_net_kernel::Namespace;
use skep_tests::{Host, Lan, Machine, assert_contains};

use crate::{
    site::{ECHO, NODE_PORT, Site, pod, ready, until},
    sockets::End,
};

pub(crate) const PREFIX: &str = "fd00:1::/64";
/// The machines' network.
pub(crate) const LAN: &str = "fd00:99::";
pub(crate) const SHORT: Duration = Duration::from_secs(1);

/// Leads port 8000 of the nodes to the Service `web`.
pub(crate) const GATEWAY: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec: {gatewayClassName: skep, listeners: [{name: http, port: 8000, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}
";

#[test]
fn a_running_cluster_becomes_dual_stack() {
    let mut site = Site::start();
    let switch = plug_in(&site.lan, &site.machines);
    let mut open = site.client.echo(site.service).unwrap();
    obstacles_change_nothing(&site);

    assert_eq!(
        site.cluster.ok(&["ipv6", "on", PREFIX]),
        "dual-stack, with fd00:1::/96\n"
    );
    running_pods_gain_an_address(&site);
    let service = services_have_both_families(&site);
    the_outside_reaches_nodes_and_pools(&site, &switch);
    policies_hold_for_both_families(&site, service);
    new_pods_know_both_addresses(&site);
    a_restarted_agent_keeps_them(&mut site, service);
    assert!(open.repeats("IPv4 went on"));
    mutual_tls_is_not_bypassed(&site);
    nothing_is_left_when_it_is_off(&site);
}

pub(crate) fn shell(host: &dyn Host, script: &str) -> String {
    let output = host
        .command(Path::new("sh"))
        .args(["-ec", script])
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

pub(crate) fn lan(host: &str, port: u16) -> SocketAddr {
    SocketAddr::new(format!("{LAN}{host}").parse().unwrap(), port)
}

/// The IPv6 address of a pod.
fn six(pod: &End) -> IpAddr {
    PREFIX.parse::<Ipv6Prefix>().unwrap().address(pod.address)
}

/// Gives the machines IPv6, and returns a client on their network.
pub(crate) fn plug_in(network: &Lan, machines: &[Machine]) -> End {
    for (index, machine) in machines.iter().enumerate() {
        shell(
            machine,
            &format!("ip address add {LAN}{}/64 dev eth0 nodad", index + 1),
        );
    }
    shell(network, &format!("ip address add {LAN}fe/64 dev switch nodad"));
    End {
        namespace: Namespace::from(File::open(network.namespace()).unwrap()).into(),
        address: lan("fe", 0).ip(),
    }
}

fn pod_ips(site: &Site, name: &str) -> Value {
    site.cluster.object(&format!("pod/{name}"))["status"]["podIPs"].clone()
}

fn obstacles_change_nothing(site: &Site) {
    let refusal = |prefix: &str| {
        let outcome = site.cluster.skep(&["ipv6", "on", prefix]);
        assert_ne!(outcome.code, 0);
        assert!(site.cluster.ok(&["ipv6"]).starts_with("IPv4 only\n"));
        outcome.stderr
    };
    assert_contains(&refusal("fe80::/64"), "such as fd00:1::/64");
    assert_contains(
        &refusal("fd00:99::/64"),
        "overlaps the network fd00:99::/64 at eth0",
    );

    let disable = |value: u8| {
        shell(
            &site.machines[1],
            &format!("echo {value} >/proc/sys/net/ipv6/conf/lo/disable_ipv6"),
        )
    };
    disable(1);
    assert_contains(&refusal(PREFIX), "run `sysctl net.ipv6.conf.lo.disable_ipv6=0`");
    disable(0);
    until("the node can have IPv6", || {
        site.cluster.ok(&["ipv6"]) == "IPv4 only\n"
    });
}

fn running_pods_gain_an_address(site: &Site) {
    let client = &site.client;
    let web = &site.web;
    until("the status has both addresses", || {
        pod_ips(site, "web") == json!([{ "ip": web.address }, { "ip": six(web) }])
    });
    assert_eq!(client.echo((six(web), ECHO).into()).unwrap().seen_as, six(client));
    assert!(client.echo((six(&site.outsider), ECHO).into()).is_ok());
    // More than a packet holds.
    let bytes = vec![7; 1 << 20];
    assert!(
        site.nodes[0]
            .echo((six(web), ECHO).into())
            .unwrap()
            .finish(&bytes)
            == bytes
    );
    until("the node has both families", || {
        let node = site
            .cluster
            .object(&format!("node/{}", site.cluster.agents[0].name));
        let block = node["spec"]["podCIDRs"][1]
            .as_str()
            .and_then(|block| block.parse::<Cidr>().ok());
        block.is_some_and(|block| block.prefix == 120 && block.contains(six(client)))
            && node["status"]["addresses"][1]["address"] == "fd00:99::1"
    });
    // The machine goes on listening to its router.
    assert_eq!(
        shell(&site.machines[0], "cat /proc/sys/net/ipv6/conf/eth0/accept_ra"),
        "2\n"
    );
}

fn resolves(site: &Site, question: &str, answer: &str) {
    until(&format!("{question} is {answer}"), || {
        site.client.dig(site.resolver.ip(), question).trim() == answer
    });
}

/// Returns the IPv6 address of `web`.
fn services_have_both_families(site: &Site) -> SocketAddr {
    let cluster = &site.cluster;
    let client = &site.client;
    let cluster_ip = |name: &str, index: usize| -> IpAddr {
        let service = cluster.object(&format!("service/{name}"));
        service["spec"]["clusterIPs"][index]
            .as_str()
            .unwrap()
            .parse()
            .unwrap()
    };
    cluster.ok(&[
        "patch",
        "service/web",
        "-p",
        r#"{"spec": {"ipFamilyPolicy": "PreferDualStack"}}"#,
    ]);
    let only_ipv6 = |name: &str, fields: &str| {
        cluster.apply(&format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{ipFamilies: [IPv6], \
             ports: [{{name: echo, port: 7, targetPort: {ECHO}}}], {fields}}}}}"
        ));
    };
    only_ipv6("sticky", "selector: {app: web}, sessionAffinity: ClientIP");
    only_ipv6("headless", "selector: {app: web}, clusterIP: None");
    only_ipv6("empty", "selector: {app: none}");
    let [web, sticky, empty] = [("web", 1), ("sticky", 0), ("empty", 0)]
        .map(|(name, index)| SocketAddr::new(cluster_ip(name, index), 7));
    for service in [web, sticky] {
        for from in [client, &site.web, &site.nodes[0], &site.nodes[1]] {
            until(&format!("{service} answers {}", from.address), || {
                from.echo_within(service, SHORT).is_ok()
            });
        }
        assert_eq!(client.echo(service).unwrap().seen_as, six(client));
    }
    until("a Service without endpoints refuses", || {
        client
            .echo_within(empty, SHORT)
            .is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    });
    for (name, address) in [
        ("web", web.ip()),
        ("sticky", sticky.ip()),
        ("headless", six(&site.web)),
    ] {
        resolves(
            site,
            &format!("{name}.default.svc.cluster.local AAAA"),
            &address.to_string(),
        );
    }
    resolves(
        site,
        &format!("-x {}", web.ip()),
        "web.default.svc.cluster.local.",
    );
    let host = format!(
        "{}.headless.default.svc.cluster.local.",
        six(&site.web).to_string().replace(':', "-")
    );
    resolves(site, &format!("-x {}", six(&site.web)), &host);
    let servers = client.dig(
        site.resolver.ip(),
        "_echo._tcp.headless.default.svc.cluster.local SRV",
    );
    assert_contains(&servers, &format!(" {ECHO} {host}"));
    resolves(site, &format!("{} A", cluster.agents[1].name), "192.168.99.2");
    resolves(site, &format!("{} AAAA", cluster.agents[1].name), "fd00:99::2");
    assert_eq!(
        cluster.object("servicecidr/kubernetes")["spec"]["cidrs"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
    web
}

fn the_outside_reaches_nodes_and_pools(site: &Site, switch: &End) {
    for node in ["1", "2"] {
        until("the node port answers", || {
            switch.echo_within(lan(node, NODE_PORT), SHORT).is_ok()
        });
        until("the Ingress answers", || {
            switch
                .get(lan(node, 80), "/version")
                .is_ok_and(|page| page.ends_with("v1"))
        });
    }
    site.cluster.apply(GATEWAY);
    for address in [lan("2", 8000), "192.168.99.2:8000".parse().unwrap()] {
        until("the Gateway answers", || {
            switch
                .get(address, "/version")
                .is_ok_and(|page| page.ends_with("v1"))
        });
    }
    site.cluster.ok(&["delete", "gateway", "edge"]);
    switch.serve(ECHO);
    assert_eq!(
        site.client.echo(switch.port(ECHO)).unwrap().seen_as,
        lan("1", 0).ip()
    );

    site.cluster.apply(&format!(
        "{{apiVersion: skep.io/v1, kind: AddressPool, metadata: {{name: lan}}, spec: {{addresses: [192.168.99.200, '{LAN}100-{LAN}1ff']}}}}
---
{{apiVersion: v1, kind: Service, metadata: {{name: pooled}}, spec: {{type: LoadBalancer, ipFamilyPolicy: RequireDualStack, \
         selector: {{app: web}}, ports: [{{port: 7, targetPort: {ECHO}}}]}}}}"
    ));
    for address in ["192.168.99.200:7".parse().unwrap(), lan("100", 7)] {
        until(&format!("{address} is announced"), || {
            switch.echo_within(address, SHORT).is_ok()
        });
    }
}

fn policies_hold_for_both_families(site: &Site, service: SocketAddr) {
    let cluster = &site.cluster;
    let client = &site.client;
    let outsider = &site.outsider;
    let allow = |from: &str| {
        cluster.apply(&format!(
            "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: web}}, \
             spec: {{podSelector: {{matchLabels: {{app: web}}}}, ingress: [{{from: [{{podSelector: {{}}}}{from}]}}]}}}}"
        ));
    };
    let is_explained = |to: SocketAddr| {
        cluster
            .skep(&["can-reach", "pod/plain/outsider", &to.to_string()])
            .code
            == 0
    };
    let mut open = outsider.echo_within(service, SHORT).unwrap();
    allow("");
    until("the open connection is cut", || !open.repeats("still there?"));
    assert!(outsider.echo_within(service, SHORT).is_err() && !is_explained(service));
    assert!(client.echo(service).is_ok());
    site.wait_for_event("pod/web", "refused a connection from pod plain/outsider");

    allow(&format!(", {{ipBlock: {{cidr: '{}/128'}}}}", six(outsider)));
    until("the block is allowed", || {
        outsider.echo_within(service, SHORT).is_ok()
    });
    assert!(outsider.echo_within(site.service, SHORT).is_err());
    assert_eq!((is_explained(service), is_explained(site.service)), (true, false));
    cluster.ok(&["delete", "networkpolicy", "web"]);
}

fn new_pods_know_both_addresses(site: &Site) {
    let variable = "    env: [{name: IPS, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}]\n";
    site.cluster
        .apply(&(pod("default", "new", &site.cluster.agents[0].name, "") + variable));
    let new = ready(&site.cluster, &site.machines[0], "default", "new");
    let seen = site
        .cluster
        .ok(&["exec", "new", "--", "sh", "-c", "echo $IPS; cat /etc/hosts"]);
    assert_contains(&seen, &format!("{},{}\n", new.address, six(&new)));
    assert_contains(&seen, &format!("{}\tnew\n", six(&new)));
    assert_eq!(
        new.echo((six(&site.web), ECHO).into()).unwrap().seen_as,
        six(&new)
    );
}

fn a_restarted_agent_keeps_them(site: &mut Site, service: SocketAddr) {
    let slices = |site: &Site| {
        site.cluster
            .ok(&["get", "endpointslices", "-o", "jsonpath={..addresses}"])
    };
    let before = slices(site);
    let mut open = site.client.echo(service).unwrap();
    site.cluster.agents[1].stop();
    shell(
        &site.machines[1],
        "nft list tables ip6 | grep skep- | sed 's/^/delete /' | nft -f -",
    );
    site.cluster.start_agent(1, &site.machines[1]);
    until("the rules are back", || {
        site.web.echo_within(service, SHORT).is_ok()
    });
    assert!(open.repeats("IPv6 went on"));
    assert_eq!(slices(site), before);
}

fn mutual_tls_is_not_bypassed(site: &Site) {
    let direct = SocketAddr::new(six(&site.web), ECHO);
    let only_ipv4 = json!([{ "ip": site.web.address }]);
    site.label("strict");
    until("the pod has IPv4 only", || pod_ips(site, "web") == only_ipv4);
    assert!(site.outsider.echo_within(direct, SHORT).is_err());
    site.label("disabled");
    until("it has IPv6 again", || {
        site.outsider.echo_within(direct, SHORT).is_ok()
    });
}

fn nothing_is_left_when_it_is_off(site: &Site) {
    let cluster = &site.cluster;
    assert_contains(
        &cluster.skep(&["ipv6", "off"]).stderr,
        "Services have IPv6, such as default/empty",
    );
    cluster.ok(&["delete", "service", "sticky", "headless", "empty", "pooled"]);
    cluster.ok(&[
        "patch",
        "service/web",
        "-p",
        r#"{"spec": {"ipFamilyPolicy": "SingleStack"}}"#,
    ]);
    assert_eq!(cluster.ok(&["ipv6", "off"]), "IPv4 only\n");
    until("the pod has IPv4 only", || {
        pod_ips(site, "web") == json!([{ "ip": site.web.address }])
    });
    for machine in &site.machines {
        let left = shell(
            machine,
            "ip -6 address; ip -6 route show table all; nft list ruleset ip6",
        );
        assert!(!left.contains("fd00:1:"), "{left}");
    }
    let inside = cluster.ok(&["exec", "web", "--", "cat", "/proc/net/if_inet6"]);
    assert!(!inside.contains("fd000001"), "{inside}");
    until("IPv4 works", || {
        site.client.echo_within(site.service, SHORT).is_ok()
    });
}
