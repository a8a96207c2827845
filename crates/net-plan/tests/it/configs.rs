//! The texts that users write: CNI configurations, a pod's list of networks, and the ConfigMap `kube-dns`.

use skep_api::{ConfigMap, ObjectMeta};
use skep_net_plan::{
    attachment::{NETWORKS, Network, Selection},
    dns_config::DnsConfig,
    names::RecordType,
};

fn selections(text: &str) -> Result<Vec<Selection>, String> {
    let annotations = [(NETWORKS.to_owned(), text.to_owned())].into();
    Selection::all(
        &ObjectMeta {
            annotations,
            ..ObjectMeta::default()
        },
        "shop",
    )
}

fn dns(key: &str, text: &str) -> Result<DnsConfig, String> {
    let mut map = ConfigMap::default();
    map.data.insert(key.to_owned(), text.to_owned());
    DnsConfig::of(&map).map_err(|error| error.message)
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, String>, part: &str) {
    let message = result.unwrap_err();
    assert!(message.contains(part), "{message}");
}

#[test]
fn both_forms_of_the_annotation_mean_the_same() {
    let long = r#"[{"name": "a", "namespace": "shop", "interface": "net1"}, {"name": "b", "namespace": "plant", "interface": "lan0"}]"#;
    assert_eq!(
        selections(" a, plant/b@lan0\r\n").unwrap(),
        selections(long).unwrap()
    );
    for (text, part) in [
        ("a,,b", "[1].name"),
        ("a@eth0", "has eth0 already"),
        ("a@net2,b", "has net2 already"),
        ("a@../all", "[0].interface"),
        ("a,a,a,a,a,a,a,a,a", "at most 8"),
        (r#"{"name": "a"}"#, "write a list"),
        (r#"[{"name": "a", "ips": ["10.0.0.1/33"]}]"#, "[0].ips[0]"),
        (r#"[{"name": "a", "mac": "01:00:5e:00:00:01"}]"#, "unicast"),
    ] {
        assert_refused(selections(text), part);
    }
}

#[test]
fn a_network_names_the_fields_that_are_invalid_or_without_effect() {
    for (fields, part) in [
        (r#""type": "sriov""#, "type: write macvlan"),
        (r#""type": "vlan", "vlanId": 4095"#, "vlanId: write a number"),
        (r#""type": "ipvlan", "mode": "l3""#, "mode: write l2"),
        (
            r#""type": "ipvlan", "mac": "02:00:00:00:00:01""#,
            "mac: only macvlan",
        ),
        (
            r#""plugins": [{"type": "macvlan"}, {"type": "firewall"}]"#,
            "plugins[1].type",
        ),
        (
            r#""type": "macvlan", "ipam": {"type": "host-local", "subnet": "255.255.255.255/32"}"#,
            "no address",
        ),
        (
            r#""type": "macvlan", "ipam": {"type": "whereabouts", "range": "::1-192.0.2.9/24"}"#,
            "ipam.range",
        ),
    ] {
        assert_refused(Network::parse(&format!("{{{fields}}}")), part);
    }
    let chained =
        r#"{"plugins": [{"type": "macvlan", "ipam": {}}, {"type": "tuning", "mtu": 1400, "promisc": true}]}"#;
    let network = Network::parse(&format!("\u{feff}{chained}\r\n")).unwrap();
    assert_eq!(network.link.mtu, Some(1400));
    assert_eq!(network.warnings, ["plugins[1].promisc: has no effect in skep"]);
}

#[test]
fn a_range_leaves_out_network_gateway_and_broadcast_and_is_bounded() {
    let free = |subnet: &str| {
        let config =
            format!(r#"{{"type": "macvlan", "ipam": {{"type": "host-local", "subnet": "{subnet}"}}}}"#);
        let ipam = Network::parse(&config).unwrap().ipam;
        let all = ipam.ranges[0][0]
            .addresses(u64::MAX)
            .filter(|address| !ipam.is_reserved(address.ip));
        Vec::from_iter(all.map(|address| address.ip.to_string()))
    };
    assert_eq!(free("192.0.2.4/30"), ["192.0.2.6"]);
    assert_eq!(free("::/0").len(), 4095);
}

#[test]
fn the_dns_configuration_is_read_or_refused_by_its_entry() {
    let hosts = dns(
        "hosts",
        "\u{feff}# line 1\r\n192.0.2.7\tPress_1.plant. press # old\r\n",
    )
    .unwrap();
    assert_eq!(
        hosts
            .lookup("press_1.plant", RecordType::A)
            .unwrap()
            .records
            .len(),
        1
    );
    assert_eq!(hosts.lookup("press", RecordType::Aaaa).unwrap().records, []);
    assert_eq!(hosts.lookup("old", RecordType::A), None);
    for (key, text, part) in [
        ("hosts", "\n192.0.2.7", "line 2"),
        (
            "hosts",
            "192.0.2.7 db.shop.svc.cluster.local",
            "a name of the cluster",
        ),
        ("stubDomains", "plant: [192.0.2.1]", "write JSON"),
        ("stubDomains", r#"{"plant": []}"#, "no name server"),
        ("upstreamNameservers", r#"["ns.example"]"#, "not the IP address"),
    ] {
        assert_refused(dns(key, text), part);
    }
}
