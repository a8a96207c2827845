//! Mutual TLS between the pods of two machines, from the label's introduction to its removal.

mod identities;
mod restarts;
mod routes;

use std::time::Duration;

use skep_tests::{Cluster, SLEEPER, manifest};

use crate::site::{ECHO, METRICS, NODE_PORT, PERMISSIVE, Site, pod, ready, until};

/// One cluster serves all steps, as its start takes longer than most of them.
#[test]
fn a_labelled_namespace_has_mutual_tls() {
    let mut site = Site::start();
    the_permissive_mode_encrypts_and_breaks_nothing(&site);
    the_strict_mode_refuses_plaintext(&site);
    connections_keep_their_addresses_and_bytes(&site);
    ingresses_use_the_identity_of_their_node(&site);
    a_new_pod_has_its_proxy_from_the_start(&site);
    traffic_is_counted(&site);
    network_policies_keep_their_meaning(&site);
    identities::nodes_get_the_certificates_of_their_own_pods_only(&site);
    identities::a_certificate_counts_only_at_the_address_of_its_pod(&site);
    identities::certificates_follow_a_new_ca(&site);
    restarts::nothing_is_lost_when_agents_end_and_start(&mut site);
    restarts::a_replaced_process_follows_the_strict_mode(&mut site);
    restarts::a_netd_that_crashes_is_started_again(&site);
    restarts::an_agent_starts_without_a_server(&mut site);
    removing_the_label_breaks_nothing(&site);
}

fn the_permissive_mode_encrypts_and_breaks_nothing(site: &Site) {
    assert_eq!(site.is_encrypted(), Some(false));
    let mut earlier = site.client.echo(site.service).unwrap();
    site.label("permissive");
    until("connections are encrypted", || site.is_encrypted() == Some(true));
    assert!(earlier.repeats("still open"));
    assert_eq!(
        site.outsider.echo(site.service).unwrap().seen_as,
        site.outsider.address
    );
    assert!(
        site.nodes[1]
            .echo(site.nodes[0].port(NODE_PORT))
            .unwrap()
            .repeats("from outside")
    );
}

fn the_strict_mode_refuses_plaintext(site: &Site) {
    let [mut plain, mut encrypted] =
        [&site.outsider, &site.client].map(|end| end.echo(site.service).unwrap());
    site.label("strict");
    until("the plaintext connection ends", || !plain.repeats("open?"));
    assert!(encrypted.repeats("still open"));
    assert!(site.outsider.is_refused(site.service));
    assert!(site.nodes[0].is_refused(site.nodes[1].port(NODE_PORT)));
    assert!(site.nodes[1].get(site.nodes[0].port(NODE_PORT), "/").is_err());
    assert!(
        site.outsider
            .echo(site.web.port(PERMISSIVE))
            .unwrap()
            .repeats("exempt")
    );
    site.wait_for_event(
        "pod/web",
        &format!("refused plaintext from {} at port {ECHO}", site.outsider.address),
    );
    let answer = site
        .cluster
        .skep(&["can-reach", "pod/plain/outsider", "service/web:7"]);
    assert!(answer.stdout.contains("accepts mutual TLS only"), "{answer:?}");
}

fn connections_keep_their_addresses_and_bytes(site: &Site) {
    let bytes: Vec<u8> = (0..1_u32 << 20).flat_map(u32::to_be_bytes).collect();
    for server in [site.service, site.web.port(ECHO), site.outsider.port(ECHO)] {
        let echo = site.client.echo(server).unwrap();
        assert_eq!(echo.seen_as, site.client.address);
        assert!(echo.finish(&bytes) == bytes, "{server}");
    }
    assert!(site.web.echo(site.service).unwrap().repeats("to itself"));
    for closed in [1, skep_net_plan::mesh::INBOUND_PORT] {
        assert!(site.client.is_refused(site.web.port(closed)), "{closed}");
    }
}

fn ingresses_use_the_identity_of_their_node(site: &Site) {
    let is_served = || {
        site.nodes[0]
            .get(site.nodes[0].port(80), "/version")
            .is_ok_and(|page| page.ends_with("v1"))
    };
    until("the Ingress is served", is_served);
    assert!(!site.nodes[1].captures("GET /version", || assert!(is_served())));
}

/// Its readiness also shows that probes pass.
fn a_new_pod_has_its_proxy_from_the_start(site: &Site) {
    let init = format!("{{name: first, image: '{SLEEPER}', command: [wget, -qO-, 'http://web/version']}}");
    let is_overheard = site.nodes[1].captures("GET /version", || {
        site.cluster
            .apply(&pod("default", "late", &site.cluster.agents[0].name, &init));
        let late = ready(&site.cluster, &site.machines[0], "default", "late");
        assert!(site.outsider.is_refused(late.port(8080)));
    });
    assert!(!is_overheard);
}

fn traffic_is_counted(site: &Site) {
    for _ in 0..5 {
        assert!(
            site.client
                .get(site.web.port(8080), "/version")
                .unwrap()
                .ends_with("v1")
        );
    }
    let rows = [
        "default/client default/web 8080 yes 0 5 0",
        "plain/outsider default/late 8080 no 0 1 1",
        "default/client plain/outsider 7000 no 0 1 0",
    ];
    until("`skep top connections` has the rows", || {
        let table = site.cluster.ok(&["top", "connections", "-o", "wide"]);
        let cells = table.split_whitespace().collect::<Vec<_>>().join(" ");
        rows.iter().all(|row| cells.contains(row))
    });
    let metrics = site.nodes[1]
        .get(([127, 0, 0, 1], METRICS).into(), "/metrics")
        .unwrap();
    let parts = [
        "skep_mesh_response_latency_seconds_count",
        r#"client_service_account="client""#,
        r#"port="8080",mtls="true"} 5 "#,
    ];
    assert!(
        metrics
            .lines()
            .any(|line| parts.iter().all(|part| line.contains(part))),
        "{metrics}"
    );
}

fn network_policies_keep_their_meaning(site: &Site) {
    site.cluster.apply(
        "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{podSelector: {matchLabels: {app: client}}}], ports: [{port: 7000}]}]
",
    );
    until("the policy refuses another port", || {
        site.client
            .echo_within(site.web.port(PERMISSIVE), Duration::from_millis(500))
            .is_err()
            && site
                .cluster
                .ok(&["events", "--for", "pod/web"])
                .contains("from pod default/client at port 7001")
    });
    let ping = site
        .cluster
        .skep(&["ping", "pod/client", "pod/web:7001", "--count=1"]);
    assert!(ping.stdout.contains("Round trip: 0 of 1"), "{ping:?}");
    assert_eq!(site.is_encrypted(), Some(true));
    site.cluster.ok(&["delete", "networkpolicy/web"]);
    until("the policy is gone", || {
        site.client.echo(site.web.port(PERMISSIVE)).is_ok()
    });
}

fn removing_the_label_breaks_nothing(site: &Site) {
    let mut earlier = site.client.echo(site.web.port(ECHO)).unwrap();
    site.label("disabled");
    until("connections are plaintext", || site.is_encrypted() == Some(false));
    assert!(earlier.repeats("still open"));
    assert!(site.outsider.echo(site.web.port(ECHO)).is_ok());
}

#[test]
fn settings_that_would_leave_pods_in_plaintext_are_refused() {
    let cluster = Cluster::start_with(&["--pod-network", "engine"]);
    let sleeper = manifest::pod(
        "sleeper",
        &format!("{{name: main, image: '{SLEEPER}'}}"),
        &format!("nodeName: {}", cluster.node()),
    );
    cluster.apply(&sleeper);
    for (command, message) in [
        (
            ["label", "namespace/default", "skep.io/mtls=true"],
            "must be strict, permissive or disabled",
        ),
        (
            ["annotate", "pod/sleeper", "skep.io/mtls-permissive-ports=http"],
            "must be port numbers",
        ),
        (
            ["label", "namespace/default", "skep.io/mtls=strict"],
            "without --pod-network engine",
        ),
    ] {
        let outcome = cluster.skep(&command);
        assert!(
            outcome.code != 0 && outcome.stderr.contains(message),
            "{outcome:?}"
        );
    }
    cluster
        .apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {skep.io/mtls: strict}}}");
    assert_eq!(
        cluster
            .skep_with_input(&["apply", "-n", "shop", "-f", "-"], &sleeper)
            .code,
        0
    );
    until("the agent declines the pod", || {
        cluster
            .ok(&["events", "-n", "shop"])
            .contains("has no proxy for mutual TLS")
    });
}
