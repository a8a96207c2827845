//! The ConfigMap `kube-dns`, with dnsmasq as the plant's name server.

use skep_tests::{assert_contains, assert_fails};

use super::{Attached, Plant};
use crate::site::until;

pub(super) fn the_config_map_takes_effect_in_a_running_pod(plant: &Plant, pod: &Attached) {
    let cluster = plant.cluster();
    let resolver = cluster.ok(&[
        "get",
        "-n",
        "kube-system",
        "service/kube-dns",
        "-o",
        "jsonpath={.spec.clusterIP}",
    ]);
    let dig = |question: &str| pod.eth0.dig(resolver.trim().parse().unwrap(), question);
    let configure = |data: &str| {
        cluster.apply(&format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: kube-dns, namespace: kube-system}}, data: {{{data}}}}}"));
    };
    // Nothing listens at port 54.
    configure(
        r#"stubDomains: '{"plant.test": ["192.168.99.254"]}', upstreamNameservers: '["192.168.99.254:54"]', hosts: 192.0.2.7 press.plant.test"#,
    );
    until("the host is known", || dig("Press.plant.test") == "192.0.2.7\n");
    assert_eq!(dig("-x 192.0.2.7"), "press.plant.test.\n");
    assert_eq!(dig("oven.plant.test"), "192.0.2.1\n");
    assert!(!dig("office.test").contains("192.0.2.1"));
    assert_contains(
        &cluster.ok(&["resolve", "press.plant.test"]),
        "`hosts` of the ConfigMap kube-system/kube-dns",
    );

    configure(r#"upstreamNameservers: '["192.168.99.254"]'"#);
    until("the upstream answers", || dig("office.test") == "192.0.2.1\n");
    assert_eq!(dig("press.plant.test"), "192.0.2.1\n");
    let patch = r#"{"data": {"hosts": "press 192.0.2.7"}}"#;
    assert_fails(
        &cluster.skep(&["patch", "-n", "kube-system", "configmap/kube-dns", "-p", patch]),
        "line 1: write an address",
    );
}
