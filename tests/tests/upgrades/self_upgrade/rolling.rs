//! Several servers and nodes.

use serde_json::Value;
use skep_tests::{ControlPlane, Engine, Lan, Loopback, assert_contains, manifest};

use super::{
    SOON, WAIT_FOR_WEB,
    release::{backups, bundle, running},
};

/// The release of each server and then of each agent.
fn releases(cluster: &ControlPlane) -> Vec<String> {
    let daemons = cluster.servers.iter().chain(&cluster.agents);
    daemons
        .map(|daemon| running(&daemon.data_dir()).unwrap_or_else(|| "installed".to_owned()))
        .collect()
}

#[test]
fn a_failing_node_rolls_all_back_and_a_sound_release_reaches_all_in_order() {
    let engine = Engine::shared().host();
    let mut cluster = ControlPlane::new();
    cluster.never_evict();
    for _ in 0..3 {
        cluster.add_server(&Loopback, &[]);
    }
    cluster.wait_for_voters(3);
    for pool in ["general", "trial"] {
        cluster.add_agent(&Loopback, &engine, &["--pool", pool]);
    }
    cluster.apply(&manifest::sleepers("web", 2));
    cluster.ok(WAIT_FOR_WEB);
    let containers = cluster.containers_of("app=web");
    assert_eq!(containers.len(), 2);

    let broken = bundle(
        &cluster.config(),
        "broken",
        "[[ $* = *'--pool trial'* ]] && exit 1",
    );
    let outcome = cluster.skep(&["upgrade", &broken, "--min-ready=0s"]);
    let cause = format!("cause of the rollback: node/{}", cluster.agents[1].name);
    assert!(
        outcome.code == 1 && outcome.stdout.contains(&cause),
        "{outcome:?}"
    );
    assert_eq!(outcome.stdout.matches("Reverted").count(), 4, "{outcome:?}");
    assert_eq!(releases(&cluster), ["installed"; 5]);

    let starts = cluster.path("starts");
    let sound = bundle(
        &cluster.config(),
        "sound",
        &format!("echo $3 >>'{}'", starts.display()),
    );
    cluster.ok(&["upgrade", &sound, "--min-ready=1s", "--pools=trial"]);
    assert_eq!(releases(&cluster), ["sound"; 5]);
    let starts = std::fs::read_to_string(starts).unwrap();
    let after_servers: Vec<&str> = starts.split_whitespace().skip(3).collect();
    assert_eq!(after_servers, [&cluster.agents[1].name, &cluster.agents[0].name]);
    assert_eq!(cluster.containers_of("app=web"), containers);
    for server in &mut cluster.servers {
        assert_eq!(backups(&server.data_dir()).len(), 2);
    }
    assert_eq!(
        cluster.servers[0].stop(),
        Some(0),
        "the supervisor forwards the signal"
    );
}

#[test]
fn machines_that_are_server_and_node_restart_once_and_go_back_together() {
    let lan = Lan::new();
    let machines = [0, 1].map(|index| lan.empty_machine(index));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_up(&machines[0], &machines[0].engine.host(), "skep up");
    cluster.wait_for_node(0, "True");
    let line = cluster.ok(&["invite", "--role", "server"]);
    cluster.add_up(&machines[1], &machines[1].engine.host(), &line);
    cluster.wait_for_node(1, "True");

    // The leader is the last to restart.
    let fails_at_leader = format!("[[ $* = *{}* ]] && exit 1", cluster.agents[0].name);
    cluster.ok(&["member", "transfer", &cluster.agents[0].name]);
    let broken = bundle(&cluster.config(), "broken", &fails_at_leader);
    let outcome = cluster.skep(&["upgrade", &broken, "--min-ready=0s"]);
    assert!(
        outcome.code == 1 && outcome.stdout.contains("Reverted"),
        "{outcome:?}"
    );
    assert_eq!(releases(&cluster), ["installed"; 2]);

    let starts = cluster.path("starts");
    let sound = bundle(
        &cluster.config(),
        "sound",
        &format!("echo $1 >>'{}'", starts.display()),
    );
    cluster.ok(&["upgrade", &sound, "--min-ready=1s"]);
    assert_eq!(releases(&cluster), ["sound"; 2]);
    assert_eq!(std::fs::read_to_string(starts).unwrap().matches("up").count(), 2);
}

#[test]
fn a_site_that_is_off_shows_what_waits_and_follows_when_it_is_back() {
    let mut cluster = ControlPlane::on_loopback(1);
    let engine = Engine::shared().host();
    cluster.add_agent(&Loopback, &engine, &["--zone", "office"]);
    let far = cluster.add_agent(&Loopback, &engine, &["--zone", "harbour"]);
    cluster.agents[far].kill();
    cluster.wait_for_node(far, "Unknown");
    let next = bundle(&cluster.config(), "next", "");
    assert_contains(
        &cluster.ok(&["upgrade", &next, "--min-ready=0s"]),
        "Waiting: 2 of 3",
    );
    cluster.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: meter}}, spec: {{nodeName: {}, tolerations: [{{operator: Exists}}], \
         containers: [{{name: meter, image: meter, imagePullPolicy: Never}}]}}}}",
        cluster.agents[far].name
    ));

    let sites = cluster.ok(&["site", "status"]);
    let rows: Vec<&str> = sites.lines().skip(1).collect();
    for part in ["harbour", "Away", " ago", "1 pod to start, upgrade to"] {
        assert_contains(rows[0], part);
    }
    assert!(
        rows[1].starts_with("office") && rows[1].ends_with("nothing"),
        "{sites}"
    );
    let harbour: Value =
        serde_json::from_str(&cluster.ok(&["site", "status", "harbour", "-o", "json"])).unwrap();
    assert_eq!(harbour[0]["podsToStart"][0], "default/meter");
    assert_contains(
        &cluster.skep(&["zone", "status", "pier"]).stderr,
        "the zones are: harbour, office",
    );

    cluster.start_agent(far, &Loopback);
    cluster.watch("upgrade/skep", "the upgrade is complete", SOON, |upgrade| {
        (upgrade["status"]["phase"] == "Complete").then_some(())
    });
    assert_eq!(releases(&cluster), ["next"; 3]);
}

#[test]
#[cfg(target_arch = "x86_64")]
fn machines_of_the_first_release_are_named_with_the_command_to_run_there() {
    let mut cluster = ControlPlane::new();
    let engine = Engine::shared().host();
    cluster.set_program(Some(&skep_tests::released::program(1)));
    cluster.add_server(&Loopback, &[]);
    let old = cluster.add_agent(&Loopback, &engine, &[]);
    let next = bundle(&cluster.config(), "next", "");
    assert_contains(
        &cluster.skep(&["upgrade", &next]).stderr,
        "server s0 cannot upgrade itself",
    );

    cluster.set_program(None);
    cluster.servers[0].stop();
    cluster.start_server(0, &Loopback);
    cluster.wait_for_voters(1);
    cluster.add_agent(&Loopback, &engine, &[]);
    let report = cluster.ok(&["upgrade", &next, "--min-ready=0s"]);
    let line = report
        .lines()
        .find(|line| line.starts_with(&format!("node/{}", cluster.agents[old].name)));
    assert_contains(line.unwrap(), "sh install.sh BUNDLE");
    assert_eq!(releases(&cluster), ["next", "installed", "next"]);
}
