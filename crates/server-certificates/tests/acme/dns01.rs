//! Orders with dns-01. Pebble asks the secondary, which lags: an order that does not wait for it fails.

use std::{fs, net::UdpSocket, time::Duration};

use expect_test::expect;
use futures::future::join_all;

use crate::{
    bind::{ALGORITHMS, SECRET},
    process::{eventually, free_port},
    world::World,
};

const BOTH: &str = "shop.test, '*.shop.test'";
const RECORD: &str = "_acme-challenge.shop.test";

/// A hook that logs its calls and runs `nsupdate`.
fn nsupdate(world: &World) -> String {
    let port = world.primary.port;
    world.hook(&format!(
        r#"echo "$1 $2" >>calls
case $1 in present) change="add $2 60" ;; cleanup) change="delete $2" ;; esac
printf 'server 127.0.0.1 {port}\nzone shop.test\nupdate %s TXT "%s"\nsend\n' "$change" "$3" | nsupdate -y hmac-sha256:sha256:{SECRET}"#
    ))
}

fn calls(world: &World) -> String {
    fs::read_to_string(world.directory.path().join("calls")).unwrap_or_default()
}

#[tokio::test]
async fn a_name_and_its_wildcard_are_proven_in_one_order_and_only_their_records_are_removed() {
    let world = World::new().await;
    let names = format!("{BOTH}, kept.shop.test");
    let issued = world.order(&world.rfc2136("md5", ""), &names).await;
    assert_eq!(issued, "*.shop.test kept.shop.test shop.test");
    assert_eq!(world.primary.additions(), 3);
    assert_eq!(world.primary.texts(RECORD), "");
    assert_eq!(
        world.primary.texts("_acme-challenge.kept.shop.test"),
        "\"of another client\""
    );
}

#[tokio::test]
async fn updates_are_signed_with_each_algorithm_and_sent_over_either_protocol() {
    let world = World::new().await;
    let order = async |(algorithm, protocol): (&str, &str)| {
        let more = format!("tsigAlgorithm: hmac{algorithm}, protocol: {protocol}");
        let solver = world.rfc2136(&format!("{}.", algorithm.to_uppercase()), &more);
        let name = format!("{algorithm}.shop.test");
        assert_eq!(world.order(&solver, &name).await, name);
    };
    join_all(
        ALGORITHMS
            .into_iter()
            .zip(["UDP", "TCP", "UDP", "TCP"])
            .map(order),
    )
    .await;
}

#[tokio::test]
async fn a_hook_writes_the_records_and_orders_for_one_domain_are_serialized() {
    let world = World::new().await;
    let hook = nsupdate(&world);
    let issued = tokio::join!(world.order(&hook, BOTH), world.order(&hook, "'*.shop.test'"));
    assert_eq!([issued.0, issued.1], ["*.shop.test shop.test", "*.shop.test"]);
    assert!(calls(&world).starts_with(&format!("present {RECORD}.\n").repeat(2)));
    assert_eq!(
        calls(&world).lines().nth(2).unwrap(),
        format!("cleanup {RECORD}.")
    );
    assert_eq!(world.primary.texts(RECORD), "");
}

#[tokio::test]
async fn cnames_are_followed_if_the_solver_enables_it() {
    let world = World::new().await;
    let server = world.rfc2136("md5", "");
    let hook = nsupdate(&world);
    let following = |provider: &str| format!("cnameStrategy: Follow, {provider}");
    assert_eq!(
        world.order(&following(&server), "'*.alias.test'").await,
        "*.alias.test"
    );
    assert_eq!(world.order(&following(&hook), "alias.test").await, "alias.test");
    let failures = [
        world.order(&server, "alias.test").await,
        world.order(&following(&server), "loop.alias.test").await,
        world.order(&following(&hook), "odd.alias.test").await,
    ];
    expect![[r#"
        _acme-challenge.alias.test is a CNAME for delegated.shop.test: set `cnameStrategy: Follow` in the issuer's solver, or delete the CNAME
        the CNAMEs from _acme-challenge.loop.alias.test form a loop or too long a chain: correct them
        `$(id).shop.test` cannot be the name of a record: it may have 253 letters, digits, `-`, `_` and `.`"#]].assert_eq(&failures.join("\n"));
    assert_eq!(
        calls(&world),
        "present delegated.shop.test.\ncleanup delegated.shop.test.\n"
    );
    assert_eq!(world.primary.texts("delegated.shop.test"), "");
}

#[tokio::test]
async fn a_refused_update_reports_what_to_change() {
    let world = World::new().await;
    let good = world.rfc2136("md5", "");
    let unsigned = format!("rfc2136: {{nameserver: '127.0.0.1:{}'}}", world.primary.port);
    let mut failures = Vec::new();
    for (solver, name) in [
        (good.replace("name: tsig", "name: other"), "shop.test"),
        (good.replace("right", "left"), "shop.test"),
        (good.replace("right", "raw"), "shop.test"),
        (good.replace("right", "wrong"), "shop.test"),
        (world.rfc2136("sha256", ""), "shop.test"),
        (world.rfc2136("reader", "tsigAlgorithm: HMACSHA256"), "shop.test"),
        (unsigned, "shop.test"),
        (good.clone(), "www.alias.test"),
        (good.clone(), "nowhere.test"),
    ] {
        failures.push(world.order(&solver, name).await);
    }
    expect![[r#"
        the TSIG key cannot be read: there is no such secret; put the key, in base64 as the name server has it, under `right` in the issuer's secret other
        the TSIG key cannot be read: the entry is missing or not text; put the key, in base64 as the name server has it, under `left` in the issuer's secret tsig
        the TSIG key cannot be read: it is not in base64; put the key, in base64 as the name server has it, under `raw` in the issuer's secret tsig
        the name server PRIMARY answers BADSIG to the update of _acme-challenge.shop.test in zone shop.test: its key has another secret; check tsigSecretSecretRef
        the name server PRIMARY answers BADKEY to the update of _acme-challenge.shop.test in zone shop.test: it has no such key; check tsigKeyName and tsigAlgorithm, which is HMACMD5 where not stated
        the name server PRIMARY answers REFUSED to the update of _acme-challenge.shop.test in zone shop.test: allow the key to update TXT records of this name (BIND: update-policy)
        the name server PRIMARY answers REFUSED to the update of _acme-challenge.shop.test in zone shop.test: the update is not signed; set tsigKeyName and tsigSecretSecretRef
        the name server PRIMARY answers NOTAUTH to the update of _acme-challenge.www.alias.test in zone alias.test: it does not serve this zone; name the zone's primary in rfc2136.nameserver
        no zone has _acme-challenge.nowhere.test: check the name, or give the servers resolvers that know it with --dns01-recursive-nameservers"#]].assert_eq(&failures.join("\n"));
}

#[tokio::test]
async fn a_silent_name_server_is_named() {
    let world = World::new().await;
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let failure = world
        .order(&format!("rfc2136: {{nameserver: '{address}'}}"), "shop.test")
        .await;
    expect!["cannot reach the name server SILENT: timed out; check rfc2136.nameserver, and that the cluster's servers may reach it"].assert_eq(&failure.replace(&address, "SILENT"));
}

#[tokio::test]
async fn a_hook_that_is_not_allowed_fails_or_hangs_is_reported() {
    let world = World::start(true, |settings| settings.hook_timeout = Duration::from_secs(2)).await;
    let mut failures = vec![world.order("hook: {program: /bin/true}", BOTH).await];
    for script in [
        "echo \"$1\" >>calls; seq 100000 >&2; echo the token has expired >&2; exit 3",
        "[ $1 = cleanup ] || sleep 60",
    ] {
        failures.push(world.order(&world.hook(script), BOTH).await);
    }
    let hook = world.hook("");
    fs::remove_file(world.directory.path().join("hook")).unwrap();
    failures.push(world.order(&hook, BOTH).await);
    expect![[r#"
        the hook is not allowed: start every server with --dns01-program /bin/true
        `/hook present _acme-challenge.shop.test.` has failed (exit status: 3): the token has expired; an administrator can try the hook on the leading server
        `/hook present _acme-challenge.shop.test.` has not ended within 2s; an administrator can try the hook on the leading server
        `/hook present _acme-challenge.shop.test.` cannot be run: No such file or directory (os error 2); an administrator can try the hook on the leading server"#]].assert_eq(&failures.join("\n"));
    assert_eq!(calls(&world), "present\ncleanup\n");
}

#[tokio::test]
async fn a_secondary_that_stays_behind_is_named_and_the_records_are_removed() {
    let world = World::start(false, |settings| {
        settings.propagation_timeout = Duration::from_secs(1);
    })
    .await;
    let failure = world.order(&world.rfc2136("md5", ""), BOTH).await;
    expect!["the TXT record _acme-challenge.shop.test was written, but 1s later it is not at ns.shop.test: check that the solver writes to the zone that they serve, and that zone transfers work"].assert_eq(&failure);
    assert_eq!(
        (world.primary.additions(), world.primary.texts(RECORD)),
        (2, String::new())
    );
}

#[tokio::test]
async fn the_resolvers_are_queried_if_no_name_server_of_the_zone_answers_or_a_flag_demands_it() {
    let blocked = World::start(true, |settings| settings.authoritative_port = free_port()).await;
    assert_eq!(
        blocked.order(&nsupdate(&blocked), BOTH).await,
        "*.shop.test shop.test"
    );
    let configured = World::start(false, |settings| {
        settings.resolvers_only = true;
        settings.propagation_timeout = Duration::from_secs(1);
    });
    let configured = configured.await;
    let failure = configured.order(&configured.rfc2136("md5", ""), BOTH).await;
    assert!(failure.contains("not at the servers' resolvers:"), "{failure}");
}

#[tokio::test]
async fn an_acme_server_that_sees_another_zone_is_reported() {
    let mut world = World::new().await;
    let other = World::new().await;
    let World {
        pebble,
        account,
        public,
        ..
    } = other;
    (world.pebble, world.account) = (pebble, account);
    let failure = world.order(&world.rfc2136("md5", ""), "'*.shop.test'").await;
    assert!(
        failure.starts_with("*.shop.test could not be confirmed: "),
        "{failure}"
    );
    assert!(
        failure.ends_with("check the domain's NS records and DNSSEC"),
        "{failure}"
    );
    assert_eq!(
        (world.primary.texts(RECORD), public.texts(RECORD)),
        Default::default()
    );
}

#[tokio::test]
async fn each_name_of_an_order_has_its_own_solver() {
    let world = World::new().await;
    let solvers = format!("{{http01: {{}}}}, {{dns01: {{{}}}}}", world.rfc2136("md5", ""));
    let failure = world.order_with(&solvers, BOTH).await;
    assert!(failure.ends_with("given to the nodes: 1 over HTTP"), "{failure}");
    assert_eq!(
        (world.primary.additions(), world.primary.texts(RECORD)),
        (1, String::new())
    );
}

#[tokio::test]
async fn an_abandoned_order_removes_its_records() {
    let world = World::start(false, |_| {}).await;
    let solver = world.rfc2136("md5", "");
    tokio::select! {
        outcome = world.order(&solver, BOTH) => panic!("{outcome}"),
        () = eventually("the records are there", || world.primary.additions() == 2) => {}
    }
    eventually("the records are gone", || world.primary.texts(RECORD).is_empty()).await;
}
