//! Tiers, budgets, quotas, limits, priorities and pools under the controllers.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{
    APPARMOR_ANNOTATION, Condition, Deployment, Node, NodePool, Object, Pod, PodDisruptionBudget, ReplicaSet,
    ResourceQuota, Time, well_known,
};
use skep_controllers::missing_defaults;
use skep_state::{Change, DeleteOptions, Propagation, Verb};
use skep_test_kit::{deployment, node, pod};

use crate::sim::Sim;

fn object(document: Value) -> Object {
    let decoded = skep_api::admit::decode(document, skep_api::admit::Validation::Strict);
    decoded.unwrap_or_else(|errors| panic!("{errors:?}")).object
}

/// A cluster with the default tiers, and a node of each pool in two zones.
fn tiered() -> Sim {
    let mut sim = Sim::empty();
    for change in missing_defaults(&sim.state) {
        let Verb::Create(object) = change.verb else {
            panic!()
        };
        sim.create(*object);
    }
    for pool in ["production", "general", "spot"] {
        for zone in ["x", "y"] {
            let labels = node(&format!("{pool}-{zone}")).label(well_known::POOL, &format!("{pool}-pool"));
            sim.create(labels.label(well_known::ZONE, zone).cpu("8").memory("32Gi"));
        }
    }
    sim.settle();
    sim
}

fn budgets(sim: &Sim) -> Vec<String> {
    let reported = |budget: &PodDisruptionBudget| {
        let status = &budget.status;
        format!(
            "{}: {} allowed, {} of {} healthy, {} needed",
            budget.metadata.name,
            status.disruptions_allowed,
            status.current_healthy,
            status.expected_pods,
            status.desired_healthy
        )
    };
    sim.state
        .list::<PodDisruptionBudget>(None)
        .map(reported)
        .collect()
}

#[test]
fn each_tier_gives_its_pods_what_they_leave_open() {
    let mut sim = tiered();
    for tier in ["mission-critical", "business-critical", "non-critical"] {
        let mut web = deployment(&format!("web-{}", &tier[..3]), 2)
            .template_label(well_known::TIER, tier)
            .build();
        let limits = &mut web.spec.template.spec.containers[0].resources.limits;
        limits.insert("cpu".to_owned(), "1".parse().unwrap());
        limits.insert("memory".to_owned(), "1Gi".parse().unwrap());
        sim.create(web);
    }
    sim.settle();
    let mut reported: Vec<String> = sim
        .pods()
        .iter()
        .map(|pod| {
            let filled = &pod.metadata.annotations[well_known::TIER_FILLED];
            format!(
                "{} priority {}: {filled}\n",
                pod.spec.node_name,
                pod.spec.priority.unwrap()
            )
        })
        .collect();
    reported.sort();
    expect![[r#"
        general-x priority 1000000: priorityClassName=high-priority, nodeSelector[skep.io/pool]=general-pool, topologySpreadConstraints[kubernetes.io/hostname]=ScheduleAnyway, main.requests=cpu 700m memory 751619277
        general-y priority 1000000: priorityClassName=high-priority, nodeSelector[skep.io/pool]=general-pool, topologySpreadConstraints[kubernetes.io/hostname]=ScheduleAnyway, main.requests=cpu 700m memory 751619277
        production-x priority 2000000000: priorityClassName=system-cluster-critical, nodeSelector[skep.io/pool]=production-pool, topologySpreadConstraints[topology.kubernetes.io/zone]=DoNotSchedule, main.requests=cpu 500m memory 512Mi
        production-y priority 2000000000: priorityClassName=system-cluster-critical, nodeSelector[skep.io/pool]=production-pool, topologySpreadConstraints[topology.kubernetes.io/zone]=DoNotSchedule, main.requests=cpu 500m memory 512Mi
        spot-x priority -1000000: priorityClassName=low-priority, nodeSelector[skep.io/pool]=spot-pool, main.requests=cpu 900m memory 966367642
        spot-y priority -1000000: priorityClassName=low-priority, nodeSelector[skep.io/pool]=spot-pool, main.requests=cpu 900m memory 966367642
    "#]]
    .assert_eq(&reported.concat());
    sim.advance(10);
    expect![[r#"
        [
            "deployment-web-bus: 1 allowed, 2 of 2 healthy, 1 needed",
            "deployment-web-mis: 0 allowed, 2 of 2 healthy, 2 needed",
            "deployment-web-non: 2 allowed, 2 of 2 healthy, 0 needed",
        ]
    "#]]
    .assert_debug_eq(&budgets(&sim));
}

#[test]
fn a_pods_own_settings_win() {
    let sim = tiered();
    let mut own: Pod = pod("own")
        .label(well_known::TIER, "mission-critical")
        .label("app", "own")
        .build();
    own.spec.priority_class_name = "low-priority".to_owned();
    own.spec
        .node_selector
        .insert(well_known::POOL.to_owned(), "spot-pool".to_owned());
    let affinity = json!({ "podAntiAffinity": {} });
    own.spec.affinity = serde_json::from_value(affinity).unwrap();
    let resources = &mut own.spec.containers[0].resources;
    resources.limits.insert("cpu".to_owned(), "2".parse().unwrap());
    resources
        .requests
        .insert("cpu".to_owned(), "300m".parse().unwrap());
    let before = own.clone();
    assert_eq!(skep_admission::pod(&sim.state, &mut own), Ok(vec![]));
    assert_eq!(own.spec.priority, Some(-1_000_000));
    own.spec.priority = None;
    own.spec.preemption_policy = None;
    assert_eq!(std::mem::take(&mut own.spec.service_account_name), "default");
    let spec = &mut *own.spec;
    spec.service_account.clear();
    spec.volumes.clear();
    spec.containers[0].volume_mounts.clear();
    own.status.qos_class = before.status.qos_class;
    // Every pod with requests gets these tolerations, with or without a tier.
    let added = std::mem::take(&mut own.spec.tolerations);
    let keys: Vec<&str> = added.iter().map(|one| one.key.as_str()).collect();
    assert_eq!(keys, ["node.kubernetes.io/memory-pressure"]);
    assert_eq!(own, before);
}

#[test]
fn admission_again_changes_nothing() {
    let sim = tiered();
    let mut one = pod("one")
        .label(well_known::TIER, "mission-critical")
        .label("app", "one")
        .build();
    one.spec.containers[0]
        .resources
        .limits
        .insert("cpu".to_owned(), "2".parse().unwrap());
    skep_admission::pod(&sim.state, &mut one).unwrap();
    let admitted = one.clone();
    assert_eq!(skep_admission::pod(&sim.state, &mut one), Ok(vec![]));
    assert_eq!(one, admitted);
}

#[test]
fn an_unknown_tier_is_reported_with_those_there_are_and_a_replica_set_reports_it() {
    let mut sim = tiered();
    let mut lost = pod("lost").label(well_known::TIER, "gold").build();
    let errors = skep_admission::pod(&sim.state, &mut lost).unwrap_err();
    expect![
        "metadata.labels[skep.io/tier]: `gold` is not a tier of this cluster: write one of business-critical, mission-critical, non-critical"
    ]
    .assert_eq(&errors[0].to_string());
    sim.create(deployment("web", 1).template_label(well_known::TIER, "gold"));
    sim.settle();
    let set = sim.state.list::<ReplicaSet>(None).next().unwrap();
    let failure = Condition::find(&set.status.conditions, "ReplicaFailure").unwrap();
    assert!(
        failure.message.contains("`gold` is not a tier"),
        "{}",
        failure.message
    );
}

#[test]
fn a_budget_of_ones_own_replaces_that_of_the_tier() {
    let mut sim = tiered();
    sim.create(deployment("web", 2).template_label(well_known::TIER, "mission-critical"));
    sim.advance(10);
    assert_eq!(
        budgets(&sim),
        ["deployment-web: 0 allowed, 2 of 2 healthy, 2 needed"]
    );
    let own = json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": "mine" },
        "spec": { "minAvailable": "50%", "selector": { "matchLabels": { "app": "web" } } },
    });
    sim.create(object(own));
    sim.settle();
    assert_eq!(budgets(&sim), ["mine: 1 allowed, 2 of 2 healthy, 1 needed"]);
    sim.delete::<PodDisruptionBudget>("mine", Propagation::Background);
    sim.settle();
    assert_eq!(
        budgets(&sim),
        ["deployment-web: 0 allowed, 2 of 2 healthy, 2 needed"]
    );
    sim.delete::<Deployment>("web", Propagation::Background);
    sim.advance(10);
    assert_eq!(budgets(&sim), [""; 0]);
}

fn quota(cpu: &str) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "q" }, "spec": { "hard": { "cpu": cpu } },
    }))
}

#[test]
fn a_replica_set_makes_as_many_pods_as_the_quota_allows_and_reports_the_limit() {
    let mut sim = Sim::new();
    sim.create(quota("1"));
    sim.create(deployment("web", 3).cpu("400m"));
    sim.settle();
    assert_eq!(sim.pods().len(), 2);
    let set = sim.state.list::<ReplicaSet>(None).next().unwrap().clone();
    let failure = Condition::find(&set.status.conditions, "ReplicaFailure").unwrap();
    assert_eq!(
        failure.message,
        "pod is forbidden: exceeded quota: q, requested: cpu=400m, used: cpu=800m, limited: cpu=1"
    );
    sim.edit::<ResourceQuota>("q", |quota| {
        quota.spec.hard.insert("cpu".to_owned(), "2".parse().unwrap());
    });
    sim.settle();
    assert_eq!(sim.pods().len(), 3);
    assert_eq!(
        sim.get::<ResourceQuota>("q").status.used["cpu"].to_string(),
        "1200m"
    );
    let set = sim.state.list::<ReplicaSet>(None).next().unwrap();
    assert_eq!(set.status.conditions, []);
}

#[test]
fn pods_of_a_lost_node_take_no_quota_from_their_replacements() {
    let mut sim = Sim::new();
    sim.create(quota("1200m"));
    sim.create(deployment("web", 3).cpu("400m"));
    sim.advance(10);
    assert_eq!(sim.get::<Deployment>("web").status.available_replicas, 3);
    sim.kubelet.dead.insert("a".to_owned());
    // Until the node counts as lost, its pods are evicted, and their grace periods are over.
    sim.advance(40 + 30 + 30 + 10);
    let stuck = sim.state.pods_on("a").filter(|pod| pod.is_overdue()).count();
    assert!(stuck > 0, "there were pods on it");
    assert_eq!(sim.get::<Deployment>("web").status.available_replicas, 3);
    assert_eq!(
        sim.get::<ResourceQuota>("q").status.used["cpu"].to_string(),
        "1200m"
    );
}

#[test]
fn a_quota_below_what_runs_explains_itself_and_takes_nothing_away() {
    let mut sim = Sim::new();
    sim.create(deployment("web", 3).cpu("400m"));
    sim.settle();
    sim.create(quota("1"));
    sim.advance(30);
    assert_eq!(sim.pods().len(), 3);
    let quota = sim.get::<ResourceQuota>("q");
    expect!["there is more than there may be: cpu 1200m of 1; what is there stays, and nothing is added until it is less"]
        .assert_eq(&quota.status.conditions[0].message);
}

fn with_limit_range() -> Sim {
    let mut sim = Sim::new();
    sim.create(object(json!({
        "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "l" },
        "spec": { "limits": [{
            "type": "Container", "default": { "cpu": "500m" }, "defaultRequest": { "cpu": "100m" }, "max": { "cpu": 1 },
            "maxLimitRequestRatio": { "cpu": 5 },
        }] },
    })));
    sim
}

#[test]
fn a_limit_range_gives_defaults() {
    let sim = with_limit_range();
    let mut silent = pod("silent").build();
    skep_admission::pod(&sim.state, &mut silent).unwrap();
    let resources = &silent.spec.containers[0].resources;
    assert_eq!(resources.limits["cpu"].to_string(), "500m");
    assert_eq!(resources.requests["cpu"].to_string(), "100m");
}

#[test]
fn a_limit_range_enforces_its_bounds() {
    let sim = with_limit_range();
    let mut greedy = pod("greedy").cpu("100m").build();
    greedy.spec.containers[0]
        .resources
        .limits
        .insert("cpu".to_owned(), "2".parse().unwrap());
    let errors = skep_admission::pod(&sim.state, &mut greedy).unwrap_err();
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    expect![[r#"
        spec.containers[0].resources: maximum cpu usage per Container is 1, but limit is 2 (limit range l)
        spec.containers[0].resources: cpu max limit to request ratio per Container is 5, but provided ratio is 20.00 (limit range l)"#]]
    .assert_eq(&errors.join("\n"));
}

#[test]
fn a_pod_that_requests_more_than_the_default_limit_is_limited_to_that() {
    let mut sim = Sim::new();
    sim.create(object(json!({
        "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "l" },
        "spec": { "limits": [{ "type": "Container", "default": { "cpu": "500m" }, "defaultRequest": { "cpu": "500m" } }] },
    })));
    let mut requesting: Object = pod("asking").cpu("700m").build().into();
    let reported = skep_admission::object(&sim.state, &mut requesting).unwrap();
    let Object::Pod(requesting) = requesting else {
        panic!()
    };
    assert_eq!(
        requesting.spec.containers[0].resources.limits["cpu"].to_string(),
        "700m"
    );
    assert!(
        reported[0].contains("more than the default limit 500m (limit range l)"),
        "{reported:?}"
    );
}

#[test]
fn pods_keep_to_the_security_level_of_their_namespace() {
    let mut sim = Sim::new();
    let namespace = |level: &str| {
        object(json!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": { "name": "safe", "labels": { "pod-security.kubernetes.io/enforce": level } },
        }))
    };
    sim.create(namespace("baseline"));
    let web = |host_network: bool| {
        let mut web = pod("web").namespace("safe").build();
        web.spec.host_network = host_network;
        web
    };
    skep_admission::pod(&sim.state, &mut web(false)).unwrap();
    let errors = skep_admission::pod(&sim.state, &mut web(true)).unwrap_err();
    assert!(skep_admission::forbids(&errors));
    expect![[r#"spec: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)"#]]
        .assert_eq(&errors[0].to_string());
    sim.create(web(false));
    let reported = skep_admission::check(&sim.state, &namespace("restricted")).unwrap();
    assert!(
        reported[0].ends_with("(see skep audit -n safe): web"),
        "{reported:?}"
    );
}

#[test]
fn apparmor_annotations_become_fields_and_count_for_the_standards() {
    let mut sim = Sim::new();
    sim.create(
        skep_test_kit::namespace("safe")
            .label("pod-security.kubernetes.io/enforce", "baseline")
            .object(),
    );
    let admit = |container: &str, profile: &str| {
        let mut web = pod("web").namespace("safe").build();
        web.metadata
            .annotations
            .insert(format!("{APPARMOR_ANNOTATION}{container}"), profile.to_owned());
        match skep_admission::pod(&sim.state, &mut web) {
            Ok(_) => json!(web.spec.containers[0].security_context).to_string(),
            Err(errors) => errors[0].message.clone(),
        }
    };
    assert_eq!(admit("main", "runtime/default"), "null");
    assert!(admit("main", "localhost/deny-write").contains(r#""localhostProfile":"deny-write""#));
    assert!(admit("main", "unconfined").contains("forbidden AppArmor profile"));
    assert!(admit("main", "localhost/unconfined").contains("is no profile"));
    assert!(admit("typo", "localhost/deny-write").contains("no container `typo`"));
}

#[test]
fn ineffective_metadata_is_reported() {
    let sim = Sim::new();
    let exported = object(json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": { "name": "a", "ownerReferences": [
            { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": "4f3c" },
        ] },
    }));
    let reported = skep_admission::check(&sim.state, &exported).unwrap();
    assert!(
        reported[0].contains("there is no Deployment `web` with the uid 4f3c"),
        "{reported:?}"
    );
}

#[test]
fn missing_references_of_a_tier_or_a_pod_are_reported() {
    let sim = tiered();
    let reported = |document: serde_json::Value| {
        skep_admission::check(&sim.state, &object(document))
            .unwrap()
            .join("\n")
    };
    let tier = |class: &str, pool: &str| {
        reported(json!({
            "apiVersion": "skep.io/v1", "kind": "WorkloadTier", "metadata": { "name": "mine" },
            "spec": { "priorityClassName": class, "nodePool": pool },
        }))
    };
    assert_eq!(tier("high-priority", "spot-pool"), "");
    expect![[r#"
        spec.priorityClassName: there is no PriorityClass `highest`: write one of high-priority, low-priority, system-cluster-critical, system-node-critical, or create it; pods of tier mine cannot be created until there is one
        spec.nodePool: there is no pool `nowhere` and no node in it: pods of tier mine wait until one is (skep up --pool nowhere, or skep label node NAME skep.io/pool=nowhere)"#]].assert_eq(&tier("highest", "nowhere"));
    let named = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" },
        "spec": { "nodeName": "n9", "containers": [{ "name": "main", "image": "web:1" }] },
    });
    expect!["spec.nodeName: there is no node `n9`: the pod is removed at once; leave the field out to have a node chosen, or name one of skep get nodes"].assert_eq(&reported(named));
    let mut sim = sim;
    let class = |name: &str, value: i32| {
        object(json!({
            "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": { "name": name },
            "value": value, "globalDefault": true,
        }))
    };
    let first = class("first", 5);
    assert_eq!(skep_admission::check(&sim.state, &first).unwrap(), [""; 0]);
    sim.create(first.clone());
    assert_eq!(skep_admission::check(&sim.state, &first).unwrap(), [""; 0]);
    let second = skep_admission::check(&sim.state, &class("second", 7)).unwrap();
    expect!["globalDefault: `first` is the class of pods that name none already: of several the one of the least value counts, which is `first`; set globalDefault: false in the others"].assert_eq(&second.join("\n"));
}

#[test]
fn a_pods_priority_is_that_of_its_class() {
    let sim = tiered();
    let refused = |class: &str, priority: Option<i32>| {
        let mut one = pod("one").build();
        one.spec.priority_class_name = class.to_owned();
        one.spec.priority = priority;
        skep_admission::pod(&sim.state, &mut one).unwrap_err()[0].to_string()
    };
    assert_eq!(
        refused("high-priority", Some(7)),
        "spec.priority: 7 is not the priority of its class, which is 1000000: leave it out and name a class"
    );
    assert!(
        refused("lost", None)
            .starts_with("spec.priorityClassName: there is no PriorityClass `lost`: write one of")
    );
}

#[test]
fn nodes_get_what_their_pool_specifies_and_lose_it_when_it_no_longer_does() {
    let mut sim = tiered();
    let member = |sim: &Sim| {
        let node: Node = sim.get("spot-x");
        let taints: Vec<String> = node.spec.taints.iter().map(|taint| taint.key.clone()).collect();
        (node.metadata.labels.get("disk").cloned(), taints)
    };
    sim.edit::<NodePool>("spot-pool", |pool| {
        pool.spec.labels.insert("disk".to_owned(), "slow".to_owned());
        let taint = json!({ "key": "spot", "value": "true", "effect": "NoSchedule" });
        pool.spec.taints.push(serde_json::from_value(taint).unwrap());
    });
    sim.settle();
    assert_eq!(member(&sim), (Some("slow".to_owned()), vec!["spot".to_owned()]));
    assert_eq!(sim.get::<NodePool>("spot-pool").status.nodes, 2);
    expect!["1 nodes in zone x, 2 wanted at least, 1 nodes in zone y, 2 wanted at least"]
        .assert_eq(&sim.get::<NodePool>("spot-pool").status.conditions[0].message);
    // Pods of the tier tolerate it.
    sim.create(deployment("batch", 1).template_label(well_known::TIER, "non-critical"));
    sim.settle();
    assert!(sim.pods()[0].spec.node_name.starts_with("spot-"));
    sim.edit::<Node>("spot-x", |node| {
        node.metadata.labels.remove(well_known::POOL);
    });
    sim.settle();
    assert_eq!(member(&sim), (None, vec![]));
}

fn mark(sim: &mut Sim, name: &str, until: Time) {
    sim.edit::<Pod>(name, |pod| {
        let annotations = &mut pod.metadata.annotations;
        annotations.insert(well_known::REPLACED_UNTIL.to_owned(), until.to_string());
    });
}

#[test]
fn a_pod_that_is_to_be_replaced_gets_its_replacement_first_and_the_budget_then_allows_it_to_go() {
    let mut sim = tiered();
    sim.create(deployment("web", 2).template_label(well_known::TIER, "mission-critical"));
    sim.advance(10);
    let old = sim.pods()[0].clone();
    let until = sim.now.plus(std::time::Duration::from_secs(300));
    mark(&mut sim, &old.metadata.name, until);
    sim.settle();
    assert_eq!(sim.pods().len(), 3);
    assert_eq!(
        budgets(&sim),
        ["deployment-web: 0 allowed, 2 of 2 healthy, 2 needed"]
    );
    sim.advance(10);
    assert_eq!(
        budgets(&sim),
        ["deployment-web: 1 allowed, 3 of 2 healthy, 2 needed"]
    );
    let deployed: Deployment = sim.get("web");
    assert_eq!(
        (deployed.status.replicas, deployed.status.available_replicas),
        (2, 2)
    );
    let evict = Change::new(Verb::Evict {
        pod: old.metadata.key(),
        options: DeleteOptions::default(),
    });
    sim.propose(evict).unwrap();
    sim.advance(10);
    assert_eq!(sim.pods().len(), 2);
    assert!(sim.find::<Pod>(&old.metadata.name).is_none());
}

#[test]
fn a_replacement_that_nobody_waits_for_any_more_goes_again() {
    let mut sim = tiered();
    sim.create(deployment("web", 2).template_label(well_known::TIER, "non-critical"));
    sim.advance(10);
    let old = sim.pods()[0].metadata.name.clone();
    let until = sim.now.plus(std::time::Duration::from_secs(60));
    mark(&mut sim, &old, until);
    sim.advance(30);
    assert_eq!(sim.pods().len(), 3);
    sim.advance(60);
    assert_eq!(sim.pods().len(), 2);
}

#[test]
fn a_forecast_names_the_victims_and_leaves_the_state_alone() {
    let mut sim = Sim::empty();
    sim.create(node("a").cpu("4"));
    let mut small = pod("small").cpu("3").build();
    small.spec.priority = Some(-5);
    sim.create(small);
    sim.advance(10);
    let mut large = pod("large").cpu("3").build();
    large.spec.priority = Some(7);
    let mut after = sim.state.clone();
    let entry = skep_state::Entry {
        request_id: String::new(),
        sent: None,
        now: sim.now,
        changes: vec![Change::create(large)],
    };
    after.apply(&entry).pop().unwrap().unwrap();
    let before = sim.state.clone();
    let reported = skep_controllers::forecast(&sim.state, after, &sim.settings, sim.now);
    assert_eq!(reported.preempted.len(), 1);
    let victim = &reported.preempted[0];
    assert_eq!((victim.pod.name.as_str(), victim.priority), ("small", -5));
    assert!(
        victim
            .why
            .contains("makes room for pod default/large of priority 7"),
        "{}",
        victim.why
    );
    assert_eq!(
        (reported.placements[0].node.as_str(), reported.placements[0].pods),
        ("a", 1)
    );
    assert!(sim.state == before);
}

#[test]
fn a_forecast_leaves_out_the_pods_that_another_workload_gets_anyway() {
    let mut sim = Sim::empty();
    sim.create(node("a").cpu("4"));
    sim.advance(10);
    let with = |state: &skep_state::State, name| {
        let mut state = state.clone();
        let entry = skep_state::Entry {
            request_id: String::new(),
            sent: None,
            now: sim.now,
            changes: vec![Change::create(deployment(name, 2).build())],
        };
        state.apply(&entry).pop().unwrap().unwrap();
        state
    };
    let of_web = |before: &skep_state::State| {
        skep_controllers::forecast(before, with(before, "web"), &sim.settings, sim.now)
    };
    let alone = of_web(&sim.state);
    assert_eq!(alone.placements.len(), 1);
    assert_eq!(of_web(&with(&sim.state, "other")), alone);
}

#[test]
fn a_condition_of_another_program_stays_on_a_pool() {
    let mut sim = tiered();
    let own = Condition::new("Audited", skep_api::ConditionStatus::True, "", "");
    sim.status::<NodePool>("general-pool", |pool| pool.status.conditions.push(own.clone()));
    sim.settle();
    assert!(
        sim.get::<NodePool>("general-pool")
            .status
            .conditions
            .contains(&own)
    );
}
