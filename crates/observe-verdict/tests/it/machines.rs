//! The findings about servers and nodes, which have to be right when the state is not.

use std::time::Duration;

use expect_test::expect;
use skep_api::{Object, TaintEffect, node_limits::Limit, well_known::CLOUD_UNINITIALIZED};
use skep_observe_verdict::{Attention, Finding, Observed, Server, Sighting, findings, findings_of_node};
use skep_proto::{Evidence, Fault, Part};
use skep_test_kit::{at, node, pod, quantity};

use crate::{all_heard, ids, judge, lines, state, text};

fn evidence(faults: &[(Part, &str, &str)]) -> Evidence {
    let fault = |(part, name, why): &(Part, &str, &str)| Fault {
        part: (*part).into(),
        name: (*name).to_owned(),
        why: (*why).to_owned(),
        for_millis: 40_000,
    };
    Evidence {
        time_millis: at(1000).as_millis(),
        working: 1,
        faults: faults.iter().map(fault).collect(),
    }
}

fn seen(seconds_ago: u64, faults: &[(Part, &str, &str)]) -> Sighting {
    Sighting {
        age: Duration::from_secs(seconds_ago),
        clock_ahead_millis: Some(0),
        evidence: evidence(faults).into(),
        evidence_age: None,
    }
}

/// The findings at 1000 s in a cluster of the nodes a and b and the servers a, b and c, after this change.
fn with(objects: Vec<Object>, change: impl FnOnce(&mut Observed)) -> Vec<Finding> {
    let state = state(objects);
    let server = |name: &str| Server {
        name: name.to_owned(),
        votes: true,
        is_reached: true,
        stalled: None,
        sighting: Some(seen(0, &[])),
    };
    let mut observed = Observed {
        servers: ["a", "b", "c"].map(server).into(),
        ..all_heard(&state)
    };
    change(&mut observed);
    findings(&state, &observed, at(1000))
}

#[test]
fn a_ready_node_is_believed_only_with_fresh_evidence() {
    let heard = |sighting: Option<Sighting>| {
        lines(&with(Vec::new(), |observed| {
            observed.nodes.remove("b");
            observed
                .nodes
                .extend(sighting.map(|sighting| ("b".to_owned(), sighting)));
        }))
    };
    assert_eq!(heard(Some(seen(30, &[]))), "");
    let unknown = "NodeSilent: node b is recorded as ready, but has not been heard from";
    assert_eq!(
        heard(Some(seen(31, &[(Part::Engine, "", "stale")]))),
        format!("{unknown} for 31s\n")
    );
    assert_eq!(heard(None), format!("{unknown} since this server's start\n"));
}

#[test]
fn a_node_that_a_restored_cluster_has_not_heard_is_to_be_started_or_removed() {
    let found = with(vec![node("c").not_ready().object()], |observed| {
        observed.absent_since_restore = ["a", "b", "c"].map(String::from).into();
        observed.nodes.retain(|name, _| name == "a");
    });
    expect![[r#"
        NodeSilent: node b has not reported since the cluster was restored or recovered
        NodeSilent: node c has not reported since the cluster was restored or recovered
    "#]]
    .assert_eq(&lines(&found));
    assert!(found[0].remedy.ends_with("skep node remove b --yes"));
}

#[test]
fn a_server_that_replicates_is_believed_only_with_fresh_evidence() {
    let found = |seconds| {
        lines(&with(Vec::new(), |observed| {
            observed.servers[2].sighting = Some(Sighting {
                evidence_age: Some(Duration::from_secs(seconds)),
                ..seen(0, &[])
            });
        }))
    };
    assert_eq!(found(30), "");
    assert_eq!(
        found(31),
        "TaskFailing: server c answers, but has sent no evidence for 31s\n"
    );
}

#[test]
fn a_node_behind_a_server_without_evidence_counts_by_its_usage() {
    let found = with(Vec::new(), |observed| {
        observed.nodes.remove("b");
        observed.node_disks.insert("b".to_owned(), None);
    });
    assert_eq!(found, []);
}

#[test]
fn a_lost_node_keeps_its_finding_when_its_lease_expires() {
    let lost = |node: Object| {
        ids(&with(vec![node], |observed| {
            drop(observed.nodes.insert("c".to_owned(), seen(50, &[])));
        }))
    };
    assert_eq!(lost(node("c").object()), lost(node("c").not_ready().object()));
}

#[test]
fn the_path_to_a_node_is_a_finding_only_while_that_node_is_heard() {
    let found = |seconds_ago| {
        ids(&with(Vec::new(), |observed| {
            observed
                .nodes
                .insert("a".to_owned(), seen(0, &[(Part::Peer, "b", "no answer")]));
            observed.nodes.insert("b".to_owned(), seen(seconds_ago, &[]));
        }))
    };
    assert_eq!(found(5), ["PeerUnreachable node/a b"]);
    assert_eq!(found(35), ["NodeSilent node/b"]);
}

#[test]
fn causes_come_before_their_effects_and_are_linked() {
    let stuck = pod("db").node("b").running().object();
    let found = with(vec![stuck], |observed| {
        let faults = [(Part::Netd, "", ""), (Part::Engine, "", "it does not answer")];
        observed.nodes.insert("b".to_owned(), seen(5, &faults));
        observed.nodes.insert(
            "a".to_owned(),
            seen(0, &[(Part::PathMtu, "b", "large packets\nget lost")]),
        );
    });
    let causes = Vec::from_iter(found.iter().map(|finding| finding.caused_by.as_str()));
    assert_eq!(causes, ["", "EngineFailing node/b", "", "EngineFailing node/b"]);
    expect![[r#"
        NEEDS ATTENTION (4)
          node b: the container engine: it does not answer
            -> on b, see `systemctl status docker containerd`, and restart the one that hangs
               EngineFailing node/b, critical, for 45s
          node b: the pods' DNS (skep netd) has given no sign of work for 45s
            -> the agent replaces it; if this lasts, read the log on b: journalctl -u skep
               DnsFailing node/b, critical, for 45s
          node a: the path to node b: large packets get lost
            -> raise the MTU of the ports between the two; or find the size that passes, and give it to the nodes' interfaces: ip link set DEVICE mtu 1400
               PathMtuTooSmall node/a, critical, for 40s
          Pod default/db: waiting for its health check
            -> skep describe pod db -n default
               PodNotReady pod/default/db, critical
    "#]]
    .assert_eq(&Attention::of(found, at(1000)).to_string());
}

#[test]
fn a_part_of_a_later_release_is_a_finding_too() {
    let mut evidence = evidence(&[(Part::Task, "novel", "")]);
    evidence.faults[0].part = 999;
    evidence.faults[0].for_millis = u64::MAX;
    assert_eq!(
        ids(&findings_of_node("a", evidence, None)),
        ["TaskFailing node/a novel"]
    );
}

#[test]
fn a_node_judges_itself_without_a_server() {
    let found = findings_of_node(
        "a",
        evidence(&[(Part::Disk, "/srv", "it is read-only")]),
        Some((at(900), "refused")),
    );
    expect![[r#"
        DiskFailing: node a: the disk of /srv: it is read-only
        NodeSilent: node a has no session with a server: refused
    "#]]
    .assert_eq(&lines(&found));
}

#[test]
fn a_full_disk_is_named_although_the_state_says_that_all_is_well() {
    let found = with(Vec::new(), |observed| {
        observed.servers[0].sighting = Some(seen(0, &[(Part::Log, "", "no room")]));
        observed.nodes.insert("a".to_owned(), seen(60, &[]));
    });
    assert_eq!(ids(&found), ["LogRefusesWrites server/a", "NodeSilent node/a"]);
    assert_eq!(found[1].caused_by, found[0].id());
}

#[test]
fn a_webhook_without_its_service_is_one_finding_also_after_a_failed_call() {
    let service = serde_json::json!({ "namespace": "policy", "name": "gone", "port": 443 });
    let webhooks = serde_json::json!({ "webhooks": [{ "name": "a", "clientConfig": { "service": service }, "rules": [{}] }] });
    let configuration = crate::object::<skep_api::ValidatingWebhookConfiguration>("one", webhooks);
    let found = with(vec![configuration], |observed| {
        let names = [
            "a of validatingwebhookconfiguration/one",
            "b of validatingwebhookconfiguration/one",
        ];
        observed.servers[0].sighting = Some(seen(0, &names.map(|name| (Part::Webhook, name, "refused"))));
    });
    expect![[r#"
        WebhookFailing: the webhook b of validatingwebhookconfiguration/one: refused
        WebhookFailing: ValidatingWebhookConfiguration one: webhook a refuses all its requests: service policy/gone does not exist
    "#]].assert_eq(&lines(&found));
}

#[test]
fn a_receiver_is_a_subject_of_its_own_if_a_server_reports_it() {
    let found = with(Vec::new(), |observed| {
        let fault = [(Part::Receiver, "phone", "refused")];
        observed.servers[1].sighting = Some(seen(0, &fault));
        observed.nodes.insert("b".to_owned(), seen(0, &fault));
    });
    assert_eq!(
        ids(&found),
        ["TaskFailing node/b phone", "ReceiverFailing receiver/phone"]
    );
}

#[test]
fn a_voter_that_answers_and_stores_nothing_does_not_count() {
    let found = with(Vec::new(), |observed| {
        observed.servers[2].stalled = Some(Duration::from_secs(45));
    });
    assert_eq!(
        lines(&found),
        "ServerStalled: server c answers, but has stored nothing for 45s, and no further server may fail\n"
    );
}

#[test]
fn only_a_server_that_is_not_seen_to_run_is_to_be_started_or_removed() {
    let remedy = |seconds_ago| {
        let mut found = with(Vec::new(), |observed| {
            observed.servers[2].is_reached = false;
            observed.servers[2].sighting = Some(seen(seconds_ago, &[]));
        });
        found.remove(0).remedy
    };
    assert!(remedy(60).contains("skep member remove c"));
    assert!(!remedy(5).contains("remove"));
}

#[test]
fn clocks_that_cost_the_quorum_are_named_and_no_recovery_is_advised() {
    let without_quorum = |sighting: Option<Sighting>| {
        let found = with(Vec::new(), |observed| {
            observed.has_quorum = false;
            observed.servers[1].sighting.clone_from(&sighting);
            observed.servers[2].sighting = sighting;
        });
        Attention::of(found, at(1000)).to_string()
    };
    let ahead = Sighting {
        clock_ahead_millis: Some(420 * 86_400_000),
        ..Sighting::default()
    };
    expect![[r#"
        NEEDS ATTENTION (2)
          the clock of a is 420d behind those of most machines
            -> compare `date` on the machines, and set the wrong clock
               ClockSkew server/a, warning
          the servers have no quorum, so nothing can be changed, although most of them run
            -> mend the clocks or disks that are named above; else look for a starved processor or a duplicate address
               NoQuorum cluster, critical
    "#]].assert_eq(&without_quorum(Some(ahead)));
    let alone = without_quorum(None);
    assert!(
        alone.contains("skep server recover") && alone.contains("ServerUnreachable server/c"),
        "{alone}"
    );
}

#[test]
fn the_clock_that_differs_from_most_is_the_wrong_one() {
    let wrong = |ahead: [i64; 3]| {
        ids(&with(Vec::new(), |observed| {
            for (server, seconds) in observed.servers.iter_mut().zip(ahead) {
                server.sighting.as_mut().unwrap().clock_ahead_millis = Some(seconds * 1000);
            }
        }))
    };
    assert!(wrong([0, 60, -60]).is_empty());
    assert_eq!(wrong([0, 1, -600]), ["ClockSkew server/c"]);
    assert_eq!(wrong([0, 600, 601]), ["ClockSkew server/a"]);
}

#[test]
fn a_node_that_cannot_do_its_job_needs_attention() {
    const GPU: &str = "nvidia.com/gpu";
    let mut half = node("half").resource(GPU, "2").build();
    half.status.allocatable.insert(GPU.to_owned(), quantity("1"));
    let objects = || {
        [
            node("cloud")
                .taint(CLOUD_UNINITIALIZED, "true", TaintEffect::NoSchedule)
                .object(),
            half.clone().into(),
            node("unplugged").resource(GPU, "0").object(),
            node("unused").resource(GPU, "0").object(),
            pod("train").request(GPU, "1").node("unplugged").ready().object(),
        ]
    };
    expect![[r#"
        NodeUninitialized: node cloud takes no pods: it is uninitialized, and waits for a cloud controller manager
        DevicesLost: node half: only 1 of its 2 nvidia.com/gpu can be used
        DevicesLost: node unplugged has no nvidia.com/gpu any more, and a pod there needs it
    "#]].assert_eq(&lines(&judge(objects(), 60)));
    assert!(!text(objects(), 10).contains("NodeUninitialized"));
}

#[test]
fn a_limit_that_is_not_enforced_needs_attention_once_a_pod_states_it() {
    let verdict = |resource: &str| {
        let mut board = node("board").build();
        board
            .status
            .conditions
            .extend(Limit::condition(&[Limit::Memory, Limit::Pids]));
        let mut web = pod("web").node("board").ready().build();
        web.spec.containers[0]
            .resources
            .limits
            .insert(resource.to_owned(), quantity("8"));
        text([Object::from(board), Object::from(web)], 0)
    };
    assert!(verdict("cpu").contains("nothing needs attention"));
    assert!(verdict("memory").contains("cgroup_enable=memory"));
}
