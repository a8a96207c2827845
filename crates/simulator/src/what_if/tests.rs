//! Predictions for clusters that a scenario has built.

use expect_test::expect;
use skep_api::{Kind, ObjectKey};

use super::*;
use crate::{Named, Scenario};

/// Three nodes of two cores, in zones a, b and a, on which pods take 20 s to start.
fn live(documents: &[String]) -> Live {
    let head = "{apiVersion: skep.io/v1, kind: Scenario, duration: 2m, timing: {start: 20s}, \
        nodes: [{name: node, count: 3, zones: [a, b], resources: {cpu: 2, memory: 4Gi}}]}";
    let scenario = Scenario::read(&format!("{head}\n---\n{}", documents.join("\n---\n"))).unwrap();
    let mut simulation = Simulation::new(scenario, None).unwrap();
    simulation.run(|_| {}).unwrap();
    Live {
        now: simulation.wall(),
        state: simulation.state,
        settings: simulation.settings,
        voters: Vec::new(),
    }
}

/// Each pod asks for half a core; `spec` adds fields to it.
fn deployment(name: &str, replicas: u32, spec: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, \
         selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}}, \
         spec: {{containers: [{{name: main, image: web, resources: {{requests: {{cpu: 500m}}}}}}], {spec}}}}}}}}}"
    )
}

fn in_zone_b() -> String {
    deployment("local", 1, "nodeSelector: {topology.kubernetes.io/zone: b}")
}

fn half_an_hour() -> WhatIf {
    WhatIf {
        duration: Duration::from_secs(1800),
        ..WhatIf::default()
    }
}

fn lose(nodes: &str) -> WhatIf {
    WhatIf {
        lose: vec![nodes.to_owned()],
        ..half_an_hour()
    }
}

fn drain(nodes: &str) -> WhatIf {
    WhatIf {
        drain: vec![nodes.to_owned()],
        ..half_an_hour()
    }
}

fn scale(name: &str, replicas: i32) -> WhatIf {
    let target = Named {
        kind: Kind::Deployment,
        key: ObjectKey::new("default", name),
    };
    WhatIf {
        scale: vec![Scale { target, replicas }],
        ..half_an_hour()
    }
}

fn predict(question: &WhatIf, live: Live) -> Prediction {
    question.predict(live, || false).unwrap()
}

#[test]
fn a_lost_node_takes_down_what_ran_only_there() {
    let live = live(&[deployment("web", 3, ""), deployment("single", 1, "")]);
    let single = live.state.list::<skep_api::Pod>(None).next().unwrap();
    let prediction = predict(&lose(&format!("node/{}", single.spec.node_name)), live);
    expect![[r#"
        1 workload would be down; every pod would fit.

        NAMESPACE   WORKLOAD            READY   LOWEST   AFTER   EFFECT
        default     deployment/single       1        0       1   down for 95s
        default     deployment/web          3        2       3   up, with fewer pods for 94s

        Simulated 30m without autoscalers and cron jobs. Nothing was changed.
    "#]]
    .assert_eq(&prediction.to_string());
}

#[test]
fn a_pod_that_is_bound_to_a_lost_zone_does_not_come_back() {
    expect![[r#"
        1 workload would be down; 1 pod would have no node.

        NAMESPACE   WORKLOAD           READY   LOWEST   AFTER   EFFECT
        default     deployment/local       1        0       0   down, and does not come back

        Would not be replaced:
          1 pod of deployment/local in default: stays on node node-2, which is not ready: no other node could take it: 0/3 nodes fit: 2 lack the label topology.kubernetes.io/zone=b, 1 is not ready

        Simulated 30m without autoscalers and cron jobs. Nothing was changed.
    "#]]
    .assert_eq(&predict(&lose("zone/b"), live(&[in_zone_b()])).to_string());
}

#[test]
fn nothing_is_replaced_without_a_quorum() {
    let voters = ["node-1", "node-2", "node-3"].map(str::to_owned).into();
    let prediction = predict(
        &lose("zone/a"),
        Live {
            voters,
            ..live(&[deployment("web", 3, "")])
        },
    );
    expect![[r#"
        No workload would be down. The servers would lose their quorum: pods on other nodes keep running, but none is replaced.

        NAMESPACE   WORKLOAD         READY   LOWEST   AFTER   EFFECT
        default     deployment/web       3        1       1   up, with 2 pods fewer

        Simulated 30m without autoscalers and cron jobs. Nothing was changed.
    "#]].assert_eq(&prediction.to_string());
}

#[test]
fn a_drain_starts_replacements_first_and_takes_as_long_as_the_live_pods_took() {
    let prediction = predict(&drain("zone/a"), live(&[deployment("web", 3, "")]));
    assert!(prediction.is_harmless(), "{prediction}");
    assert_eq!(prediction.workloads, [], "three pods serve at all times");
    assert!(
        (20..70).contains(&prediction.drain_seconds.unwrap()),
        "{prediction}"
    );
}

#[test]
fn a_budget_blocks_a_drain() {
    let budget = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: one}, \
        spec: {minAvailable: 1, selector: {matchLabels: {app: local}}}}";
    expect![[r#"
        No workload would be down; 1 pod would have no node. The drain would not end.

        Would not fit:
          1 pod of deployment/local in default: 0/3 nodes fit: 2 lack the label topology.kubernetes.io/zone=b, 1 is cordoned

        Would block the drain:
          1 pod of deployment/local in default: Cannot evict pod default/local-x7bvhjp6ts-kr7cb as it would violate the pod's disruption budget: the budget one needs 1 healthy pods and has 1 currently

        Simulated 30m without autoscalers and cron jobs. Nothing was changed.
    "#]].assert_eq(&predict(&drain("zone/b"), live(&[in_zone_b(), budget.to_owned()])).to_string());
}

#[test]
fn scaling_names_the_pods_that_nodes_and_quotas_have_no_capacity_for() {
    let quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: pods}, spec: {hard: {pods: 30}}}";
    let live = live(&[deployment("web", 3, ""), quota.to_owned()]);
    expect![[r#"
        No workload would be down; 28 pods would have no node.

        NAMESPACE   WORKLOAD         READY   LOWEST   AFTER   EFFECT
        default     deployment/web       3        3      12   up, settled after 27s

        Would not fit:
          18 pods of deployment/web in default: 0/3 nodes fit: 3 have too little cpu (500m wanted, 0 free at most); closest is node-1, which lacks 500m cpu
          10 pods of deployment/web in default: pod is forbidden: exceeded quota: pods, requested: pods=1, used: pods=30, limited: pods=30

        Simulated 30m without autoscalers and cron jobs. Nothing was changed.
    "#]].assert_eq(&predict(&scale("web", 40), live).to_string());
}

#[test]
fn mistakes_name_what_exists() {
    let refusal = |question: WhatIf| {
        question
            .predict(live(&[in_zone_b()]), || false)
            .unwrap_err()
            .to_string()
    };
    let questions = [
        lose("zone/c"),
        drain("rack/1"),
        scale("web", 1),
        scale("local", -1),
        half_an_hour(),
    ];
    expect![[r#"
        there is no zone `c`: the cluster has a, b
        `rack/1` names no nodes: write node/NAME, zone/NAME or pool/NAME
        there is no deployment default/web: `skep get deployments -A` lists them
        replicas: -1 is not between 0 and 100000
        name an incident: nodes to lose or to drain, or a workload to scale"#]]
    .assert_eq(&questions.map(refusal).join("\n"));
}

#[test]
fn a_prediction_can_be_cancelled() {
    assert_eq!(
        lose("zone/a").predict(live(&[in_zone_b()]), || true),
        Err(WhatIfError::Cancelled)
    );
}
