//! High availability on three simulated machines, each with a server, an agent and an engine, with network failures.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde_json::Value;
use skep_tests::{LanCluster, WEB_V2, as_soon_as, eventually, manifest};

const SOON: Duration = Duration::from_secs(180);

/// Three machines, each with a server and an agent.
fn start() -> LanCluster {
    LanCluster::start(3, 3, &[], &[])
}

/// The running containers of a machine, by id.
fn containers(site: &LanCluster, index: usize) -> BTreeSet<String> {
    let list = [
        "ps",
        "--no-trunc",
        "--filter",
        "label=skep.io/node",
        "--format",
        "{{.ID}}",
    ];
    site.machines[index]
        .engine
        .docker_lines(&list)
        .into_iter()
        .collect()
}

fn all_containers(site: &LanCluster) -> BTreeSet<String> {
    (0..3).flat_map(|index| containers(site, index)).collect()
}

fn wait_until_running(site: &LanCluster, app: &str, count: usize) {
    site.cluster.watch_pods(
        &format!("app={app}"),
        &format!("{count} pods of {app} run"),
        SOON,
        |pods| {
            let running = pods
                .iter()
                .filter(|pod| pod["status"]["phase"] == "Running")
                .count();
            (running == count && pods.len() == count).then_some(())
        },
    );
}

/// The number of containers ever created for pods with this image.
fn containers_created(site: &LanCluster, image: &str) -> usize {
    let image = format!("image={image}");
    let of_pods = "label=skep.io/node";
    // Docker rounds relative times to whole seconds, and would omit containers created in the current one.
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = now.expect("the clock is set");
    let now = format!("{}.{:09}", now.as_secs(), now.subsec_nanos());
    let events = [
        "events",
        "--since",
        "24h",
        "--until",
        &now,
        "--filter",
        "event=create",
    ];
    let filters = ["--filter", &image, "--filter", of_pods, "--format", "{{.ID}}"];
    let args = [&events[..], &filters[..]].concat();
    let made = site
        .machines
        .iter()
        .map(|machine| machine.engine.docker_lines(&args).len());
    made.sum()
}

fn pods_on(site: &LanCluster, index: usize) -> usize {
    let here = |pod: &&Value| pod["spec"]["nodeName"] == *site.cluster.agents[index].name;
    site.cluster.pods("app=web").iter().filter(here).count()
}

fn local_pods(site: &LanCluster, index: usize) -> String {
    let data = site.cluster.agents[index].data_dir().display().to_string();
    site.cluster.skep(&["agent", "pods", "--data-dir", &data]).stdout
}

#[test]
fn a_machine_that_is_cut_off_loses_its_pods_and_takes_part_again_when_it_is_back() {
    let site = start();
    site.cluster.apply(&manifest::sleepers("web", 6));
    wait_until_running(&site, "web", 6);
    let cut = site.cluster.leader();
    let others: Vec<usize> = (0..3).filter(|index| *index != cut).collect();
    assert!(pods_on(&site, cut) > 0, "the pods are spread");
    let there = containers(&site, cut);
    let elsewhere = others.iter().flat_map(|index| containers(&site, *index));
    let elsewhere: BTreeSet<String> = elsewhere.collect();

    site.machines[cut].cut();
    eventually("another server leads", SOON, || {
        (site.cluster.leader() != cut).then_some(())
    });
    site.cluster.wait_for_node(cut, "Unknown");
    eventually("its pods are replaced", SOON, || {
        let pods = site.cluster.pods("app=web");
        let running = pods.iter().filter(|pod| pod["status"]["phase"] == "Running");
        let moved = running
            .filter(|pod| pod["spec"]["nodeName"] != *site.cluster.agents[cut].name)
            .count();
        (moved == 6).then_some(())
    });
    assert_eq!(containers(&site, cut), there, "the machine itself goes on");
    assert!(
        local_pods(&site, cut).contains("cut off"),
        "{}",
        local_pods(&site, cut)
    );

    site.machines[cut].reconnect();
    site.cluster.wait_for_node(cut, "True");
    site.cluster.wait_for_voters(3);
    eventually("what has moved is stopped", SOON, || {
        (all_containers(&site).len() == 6).then_some(())
    });
    assert!(
        all_containers(&site).is_superset(&elsewhere),
        "nothing was restarted needlessly"
    );
}

#[test]
fn a_majority_cut_off_and_back_and_a_rolling_restart_under_load_touch_no_container() {
    let mut site = start();
    site.cluster.apply(&manifest::sleepers("web", 6));
    wait_until_running(&site, "web", 6);
    let before = all_containers(&site);
    site.machines[1].cut();
    site.machines[2].cut();
    let refused = site
        .cluster
        .skep(&["--request-timeout", "10s", "create", "namespace", "lost"]);
    assert_ne!(refused.code, 0, "{refused:?}");
    eventually("every agent is cut off", SOON, || {
        (0..3)
            .all(|index| local_pods(&site, index).contains("cut off"))
            .then_some(())
    });
    assert_eq!(all_containers(&site), before);
    site.machines[1].reconnect();
    site.machines[2].reconnect();
    site.cluster.wait_for_voters(3);
    for index in 0..3 {
        site.cluster.wait_for_node(index, "True");
    }
    site.cluster.ok(&["create", "namespace", "found"]);
    let done = AtomicBool::new(false);
    let client = site.cluster.commands();
    let written = std::thread::scope(|scope| {
        let writer = scope.spawn(|| client.write_until(&done));
        for index in 0..3 {
            assert_eq!(site.cluster.servers[index].stop(), Some(0));
            site.cluster.start_server(index, &site.machines[index]);
            site.cluster.wait_for_voters(3);
        }
        done.store(true, Ordering::Relaxed);
        writer.join().expect("the writer ends")
    });
    assert!(written.acknowledged.len() > 5, "only {written:?}");
    assert_eq!(
        written.lost(&site.cluster),
        Vec::<&str>::new(),
        "acknowledged and lost"
    );
    for index in 0..3 {
        site.cluster.wait_for_node(index, "True");
    }
    wait_until_running(&site, "web", 6);
    assert_eq!(all_containers(&site), before);
}

#[test]
fn a_leader_killed_in_the_middle_of_a_rollout_doubles_no_container() {
    let mut site = start();
    site.cluster.apply(&manifest::sleepers("steady", 3));
    let careful = "strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}";
    site.cluster.apply(&manifest::web("web", 6, careful));
    wait_until_running(&site, "web", 6);
    wait_until_running(&site, "steady", 3);
    let steady = site.cluster.containers_of("app=steady");
    site.cluster
        .ok(&["set", "image", "deployment/web", &format!("main={WEB_V2}")]);
    as_soon_as("the rollout is on its way", SOON, || {
        let made = containers_created(&site, WEB_V2);
        (made > 0 && made < 6).then_some(())
    });
    let leader = site.cluster.leader();
    site.cluster.servers[leader].kill();
    eventually("the rollout goes on to its end", SOON, || {
        let status = site
            .cluster
            .skep(&["rollout", "status", "deployment/web", "--timeout=60s"]);
        (status.code == 0).then_some(())
    });
    wait_until_running(&site, "web", 6);
    eventually("what was replaced is gone", SOON, || {
        (all_containers(&site).len() == 9).then_some(())
    });
    assert_eq!(
        containers_created(&site, WEB_V2),
        6,
        "each new pod had one container"
    );
    assert_eq!(site.cluster.containers_of("app=steady"), steady);
    site.cluster.start_server(leader, &site.machines[leader]);
    site.cluster.wait_for_voters(3);
    for index in 0..3 {
        site.cluster.wait_for_node(index, "True");
    }
    assert_eq!(all_containers(&site).len(), 9);
    assert_eq!(site.cluster.containers_of("app=steady"), steady);
}
