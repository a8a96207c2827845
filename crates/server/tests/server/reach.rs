//! Reachability between pods, and how a plan would change it.

use expect_test::{Expect, expect};
use serde_json::{Value, json};
use skep_api::convert;
use skep_proto::CanReachRequest;

use crate::{
    agent::{Agent, Behaviour, node_document, ready_status},
    harness::{Client, ClientExt, Server, TIMEOUT, deployment, pod, refusal},
};

/// Two pods of the Deployment `web`, and a pod `db` at port 5432; all run.
async fn shop(server: &Server) -> (Client, Agent) {
    let client = server.client();
    let mut node = node_document("n1", "4");
    node["status"]["addresses"] = json!([{ "type": "InternalIP", "address": "192.168.0.1" }]);
    let mut agent = Agent::connect_as(&server.channel, node, Behaviour::Watches)
        .await
        .unwrap();
    let mut db = pod("db", "1");
    db["spec"]["containers"][0]["ports"] = json!([{ "name": "sql", "containerPort": 5432 }]);
    client.create_doc(db).await.unwrap();
    client.create_doc(deployment("web", 2)).await.unwrap();
    let pods = |seen: &crate::agent::Received| -> Vec<Value> {
        let pods = seen.assigned.iter().filter(|(name, _)| name.starts_with("Pod/"));
        pods.map(|(_, pod)| pod.clone()).collect()
    };
    let seen = agent.until(|seen| pods(seen).len() == 3).await;
    for (number, pod) in (2..).zip(pods(&seen)) {
        let mut status = ready_status(&pod);
        status["podIP"] = format!("10.244.0.{number}").into();
        agent.report(&pod, status).await;
        let name = pod["metadata"]["name"].as_str().unwrap();
        client
            .until("pod", name, |pod| pod["status"]["podIP"].is_string())
            .await;
    }
    (client, agent)
}

fn policy(name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": { "name": name }, "spec": spec })
}

/// Lets clients with this label reach `db`.
fn clients_of_db(label: &str) -> Value {
    let selects = |label: &str| json!({ "podSelector": { "matchLabels": { "app": label } } });
    let mut spec = selects("db");
    spec["ingress"] = json!([{ "from": [selects(label)], "ports": [{ "port": "sql" }] }]);
    policy("db", &spec)
}

async fn cuts(client: &Client, documents: &[&Value]) -> String {
    let objects = documents.iter().map(|document| (*document).clone());
    let objects = objects.filter_map(convert::struct_from_value);
    let request = skep_proto::PlanRequest {
        objects: objects.collect(),
        ..Default::default()
    };
    let plan = client.clone().plan(request).await.unwrap().into_inner();
    assert!(!plan.has_more_cuts);
    let end = |end: Option<skep_proto::ObjectRef>| {
        end.map_or_else(
            || "outside".to_owned(),
            |end| format!("{} {}", end.kind, end.name),
        )
    };
    let lines = plan.cuts.into_iter().map(|cut| {
        format!(
            "{} -> {} [{}] {}\n",
            end(cut.from),
            end(cut.to),
            cut.port,
            cut.why
        )
    });
    lines.collect()
}

#[tokio::test]
async fn a_plan_names_the_connections_that_policies_and_labels_would_cut() {
    let server = Server::start().await;
    let (client, _agent) = shop(&server).await;
    let deny = policy("deny", &json!({ "podSelector": {} }));
    expect![[r#"
        Deployment web -> Pod db [] NetworkPolicy default/deny
        outside -> Pod db [] NetworkPolicy default/deny
        Pod db -> Deployment web [] NetworkPolicy default/deny
        Deployment web -> Deployment web [] NetworkPolicy default/deny
        outside -> Deployment web [] NetworkPolicy default/deny
    "#]]
    .assert_eq(&cuts(&client, &[&deny]).await);
    let db = clients_of_db("web");
    expect![[r#"
        outside -> Pod db [] NetworkPolicy default/db
    "#]]
    .assert_eq(&cuts(&client, &[&db]).await);

    client.create_doc(db.clone()).await.unwrap();
    assert_eq!(cuts(&client, &[&db, &deployment("web", 3)]).await, "");
    let mut renamed = deployment("web", 2);
    renamed["spec"]["template"]["metadata"]["labels"]["tier"] = "front".into();
    assert_eq!(cuts(&client, &[&renamed]).await, "");
    let mut picky = db;
    picky["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"]["tier"] = "front".into();
    expect![[r#"
        Deployment web -> Pod db [] NetworkPolicy default/db
    "#]]
    .assert_eq(&cuts(&client, &[&picky]).await);
    assert_eq!(
        cuts(&client, &[&picky, &renamed]).await,
        "",
        "the new pods have the label"
    );
}

async fn reaches(client: &Client, from: &str, to: &str) -> String {
    let request = CanReachRequest {
        from: from.to_owned(),
        to: to.to_owned(),
        namespace: String::new(),
    };
    match client.clone().can_reach(request).await {
        Ok(response) => {
            let response = response.into_inner();
            format!("{} {}\n", response.reaches, response.reasons.join("; "))
        }
        Err(status) => refusal(&status) + "\n",
    }
}

async fn check(client: &Client, questions: &[(&str, &str)], expected: &Expect) {
    let mut answers = String::new();
    for (from, to) in questions {
        answers += &reaches(client, from, to).await;
    }
    expected.assert_eq(&answers);
}

#[tokio::test]
async fn reachability_is_reported_with_the_deciding_policy() {
    let server = Server::start().await;
    let (client, _agent) = shop(&server).await;
    client.create_doc(clients_of_db("web")).await.unwrap();
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "db" },
        "spec": { "type": "NodePort", "selector": { "app": "db" }, "ports": [{ "port": 5432, "nodePort": 30432 }] },
    });
    client.create_doc(service).await.unwrap();
    let ready = tokio::time::timeout(TIMEOUT, async {
        while reaches(&client, "192.168.0.1", "service/db")
            .await
            .contains("no endpoint")
        {
            tokio::task::yield_now().await;
        }
    });
    ready.await.unwrap();
    let web = client.docs("pod", "app=web").await;
    let web = format!("pod/{}", web[0]["metadata"]["name"].as_str().unwrap());
    check(
        &client,
        &[
            ("203.0.113.7", "pod/db:sql"),
            ("203.0.113.7", "db.default.svc.cluster.local:5432"),
            ("203.0.113.7", "192.168.0.1:30432"),
            ("node/n1", "pod/db:5432"),
            ("pod/nobody", "db:5432"),
            ("pod/db", "nobody:5432"),
            ("db", "pod/db:5432"),
        ],
        &expect![[r#"
            false no rule allows it among connections to default/db, which are restricted by NetworkPolicy default/db
            false no rule allows it among connections to default/db, which are restricted by NetworkPolicy default/db
            false no rule allows it among connections to default/db, which are restricted by NetworkPolicy default/db
            true a node always reaches its own pods: default/db
            false there is no Pod default/nobody
            false there is no name nobody: there is no Service default/nobody
            BadRequest: from: `db` is no client; write pod/NAME, node/NAME or an IP address
        "#]],
    )
    .await;
    for to in ["pod/db:5432", "db", "db.default:5432", "node/n1:30432"] {
        let answer = reaches(&client, &web, to).await;
        assert!(
            answer.starts_with("true") && answer.contains("NetworkPolicy default/db allows"),
            "{to}: {answer}"
        );
    }
    let answer = reaches(&client, &web, "pod/db:22").await;
    assert!(answer.starts_with("false"), "{answer}");
}
