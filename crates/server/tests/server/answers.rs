//! Answers for stock clients: JSON, pages that end by bytes, and values in place of sentences.

use expect_test::expect;
use serde_json::{Value, json};
use skep_grpc::metrics_client::MetricsClient;
use skep_proto::{
    ApplyPlanRequest, ApplyRequest, DescribeResponse, Encoding, GetRequest, ListRequest, PlanRequest,
    SummaryRequest, UpdateRequest, UsageQuery, WatchRequest, WriteOptions, WriteResult, rollout::State,
    wait::Reason,
};
use tonic::{Code, codec::CompressionEncoding::Gzip};

use crate::{
    agent::{Agent, Behaviour, node_document},
    cluster::Cluster,
    harness::{Client, ClientExt, Server, config_map, deployment, object_ref, refusal, within},
};

/// Like every library's client, it accepts 4 MiB.
fn stock(server: &Server) -> Client {
    Client::new(server.channel.clone())
}

fn apply(json: &str) -> ApplyRequest {
    ApplyRequest {
        object_json: json.to_owned(),
        ..Default::default()
    }
}

fn get(kind: &str, name: &str, encoding: Encoding) -> GetRequest {
    GetRequest {
        r#ref: object_ref(kind, name),
        encoding: encoding.into(),
        ..Default::default()
    }
}

async fn read(client: &mut Client, request: GetRequest) -> Value {
    serde_json::from_str(&client.get(request).await.unwrap().into_inner().object_json).unwrap()
}

fn large(number: usize, letter: &str) -> Value {
    let mut large = config_map(&format!("large-{number}"), &letter.repeat(900_000));
    large["metadata"]["labels"] = json!({ "size": "large" });
    large
}

/// A client of the user `ada`, who has this role in `default`.
async fn user_with(cluster: &Cluster, role: &str) -> tonic::transport::Channel {
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": { "name": "ada" },
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role },
        "subjects": [{ "apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "ada" }],
    });
    cluster.server.client().create_doc(binding).await.unwrap();
    cluster.user("ada", &[]).await
}

#[tokio::test]
async fn pages_end_by_bytes_and_show_one_moment() {
    let server = Server::start().await;
    for number in 0..7 {
        server.client().create_doc(large(number, "a")).await.unwrap();
    }
    for (limit, encoding) in [(10, Encoding::Unspecified), (0, Encoding::Json)] {
        let mut request = ListRequest {
            kind: "cm".to_owned(),
            label_selector: "size=large".to_owned(),
            limit,
            encoding: encoding.into(),
            ..Default::default()
        };
        let mut pages = Vec::new();
        loop {
            let page = stock(&server).list(request.clone()).await.unwrap().into_inner();
            pages.push((page.items.len() + page.items_json.len(), page.remaining_items));
            server.client().delete_named("cm", "large-6").await.ok();
            request.r#continue = page.r#continue;
            if request.r#continue.is_empty() {
                break;
            }
        }
        assert_eq!(pages, [(3, 4), (3, 1), (1, 0)]);
        server.client().create_doc(large(6, "a")).await.unwrap();
    }
    assert_eq!(
        server.client().docs("cm", "size=large").await.len(),
        7,
        "released clients get all without a limit"
    );
}

#[tokio::test]
async fn a_large_plan_fits_and_can_be_applied() {
    let server = Server::start().await;
    for number in 0..4 {
        server.client().create_doc(large(number, "a")).await.unwrap();
    }
    let objects_json = Vec::from_iter((0..4).map(|number| large(number, "b").to_string()));
    let request = PlanRequest {
        objects_json: objects_json.clone(),
        ..Default::default()
    };
    let plan = stock(&server).plan(request).await.unwrap().into_inner();
    assert!(plan.is_shortened && plan.objects.len() == 4);
    let request = ApplyPlanRequest {
        objects_json,
        revision: plan.revision,
        ..Default::default()
    };
    let written = stock(&server)
        .apply_plan(request)
        .await
        .unwrap()
        .into_inner()
        .written;
    assert!(written[0].object_json.len() > 900_000);
    assert!(written[3].object_json.len() < 1000 && written[3].object_json.contains("large-3"));
}

#[tokio::test]
async fn kubernetes_json_hides_skeps_fields_and_can_be_sent_back() {
    let server = Server::start().await;
    let mut client = stock(&server);
    client
        .apply(apply(&deployment("web", 2).to_string()))
        .await
        .unwrap();
    client
        .until("deploy", "web", |web| web["status"]["rollout"].is_object())
        .await;
    let web = read(&mut client, get("deploy", "web", Encoding::Json)).await;
    assert!(web["spec"]["replicas"].is_u64() && web["status"]["rollout"].is_object());
    assert!(web["metadata"]["managedFields"].is_null());
    let with_managers = GetRequest {
        managed_fields: true,
        ..get("deploy", "web", Encoding::KubernetesJson)
    };
    let web = read(&mut client, with_managers).await;
    assert!(web["status"]["rollout"].is_null() && web["metadata"]["managedFields"].is_array());

    let mut web = read(&mut client, get("deploy", "web", Encoding::KubernetesJson)).await;
    web["metadata"]["resourceVersion"].take();
    let options = WriteOptions {
        encoding: Encoding::KubernetesJson.into(),
        ..Default::default()
    };
    let update = UpdateRequest {
        object_json: web.to_string(),
        options: Some(options),
        ..Default::default()
    };
    assert_eq!(
        client.update(update).await.unwrap().into_inner().result(),
        WriteResult::Unchanged
    );
}

#[tokio::test]
async fn json_that_is_none_is_refused_with_its_field() {
    let server = Server::start().await;
    let mut refusals = String::new();
    let dense = format!("[{}0]", r#"{"a":0},"#.repeat(200_000));
    for json in ["", "kind: Pod", "[]", &dense] {
        refusals += &(refusal(&stock(&server).apply(apply(json)).await.unwrap_err()) + "\n");
    }
    let half = format!(r#"{{"a":[{}0]}}"#, r#"{"a":0},"#.repeat(60_000));
    let request = PlanRequest {
        objects_json: vec![half; 2],
        ..Default::default()
    };
    refusals += &refusal(&stock(&server).plan(request).await.unwrap_err());
    expect![[r#"
        BadRequest: object: send it, or object_json
        BadRequest: object_json: is not JSON (expected value at line 1 column 1): send one document, and convert YAML first
        BadRequest: object_json: is no object: send one mapping with apiVersion, kind and metadata
        RequestEntityTooLarge: the request has too many values, or more than 104857 mappings: split it
        RequestEntityTooLarge: the request has too many values, or more than 104857 mappings: split it"#]].assert_eq(&refusals);
    stock(&server)
        .apply(apply(&format!("\u{feff}{}\r\n", config_map("saved", "1"))))
        .await
        .unwrap();
}

#[tokio::test]
async fn a_compressed_request_counts_with_its_whole_size() {
    let cluster = Cluster::start().await;
    let request = apply(&large(0, "a").to_string());
    let mut stranger = Client::new(cluster.user("eve", &[]).await).send_compressed(Gzip);
    let status = stranger.apply(request.clone()).await.unwrap_err();
    assert!(
        status.message().contains("sends at most 65536 bytes"),
        "{status:?}"
    );
    let mut editor = Client::new(user_with(&cluster, "edit").await).send_compressed(Gzip);
    editor.apply(request).await.unwrap();
    let status = editor.apply(apply(&" ".repeat(17 << 20))).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange);
}

async fn describe(client: &mut Client, name: &str) -> DescribeResponse {
    client
        .describe(get("deploy", name, Encoding::Json))
        .await
        .unwrap()
        .into_inner()
}

#[tokio::test]
async fn a_watch_tells_when_a_rollout_is_complete() {
    let server = Server::start().await;
    let mut client = stock(&server);
    client.create_doc(deployment("web", 2)).await.unwrap();
    let request = WatchRequest {
        kind: "deploy".to_owned(),
        encoding: Encoding::Json.into(),
        ..Default::default()
    };
    let mut events = client.watch(request).await.unwrap().into_inner();
    let mut event = within(events.message()).await.unwrap().unwrap();
    assert!(event.existing && event.rollout.as_ref().unwrap().state() == State::Progressing);
    let _agent = Agent::connect(&server.channel, "a").await;
    while event.rollout.as_ref().unwrap().state() != State::Complete {
        event = within(events.message()).await.unwrap().unwrap();
        assert!(!event.existing && event.object.is_none());
    }
    assert_eq!(event.rollout.unwrap().available, 2);
    assert_eq!(describe(&mut client, "web").await.waits, []);
}

#[tokio::test]
async fn a_restricted_user_learns_as_values_why_pods_wait() {
    let cluster = Cluster::start().await;
    let admin = cluster.server.client();
    let channel = user_with(&cluster, "view").await;
    let _agent = Agent::connect_as(
        &cluster.server.channel,
        node_document("a", "4"),
        Behaviour::Watches,
    )
    .await
    .unwrap();
    let mut web = deployment("web", 2);
    web["spec"]["progressDeadlineSeconds"] = 1.into();
    web["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{ "secretRef": { "name": "db" } }]);
    admin.create_doc(web.clone()).await.unwrap();
    web["metadata"]["namespace"] = "kube-public".into();
    admin.create_doc(web).await.unwrap();
    admin
        .until("deploy", "web", |web| {
            web["status"].to_string().contains("ProgressDeadlineExceeded")
        })
        .await;

    let described = describe(&mut Client::new(channel.clone()), "web").await;
    assert_eq!(described.rollout.unwrap().state(), State::Failed);
    let wait = described
        .waits
        .iter()
        .find(|wait| wait.reason() == Reason::Configuration)
        .unwrap();
    assert_eq!(
        (wait.pods, &wait.awaited),
        (2, &object_ref("Secret", "default/db"))
    );

    let mut metrics = MetricsClient::new(channel);
    let of = |namespace: &str| SummaryRequest {
        namespace: namespace.to_owned(),
    };
    let own = metrics.summary(of("default")).await.unwrap().into_inner();
    let subjects = Vec::from_iter(
        own.findings
            .iter()
            .map(|finding| (&*finding.code, &finding.r#ref)),
    );
    assert_eq!(
        subjects,
        [("WorkloadDown", &object_ref("Deployment", "default/web"))]
    );
    assert!(own.summary.is_none());
    for namespace in ["", "kube-public"] {
        assert_eq!(
            metrics.summary(of(namespace)).await.unwrap_err().code(),
            Code::PermissionDenied
        );
    }
}

#[tokio::test]
async fn usage_comes_in_pages() {
    let server = Server::start().await;
    let mut agents = Vec::new();
    for name in ["a", "b", "c"] {
        agents.push(Agent::connect(&server.channel, name).await);
    }
    let mut metrics = MetricsClient::new(server.channel.clone());
    let mut query = UsageQuery {
        limit: 2,
        ..Default::default()
    };
    for names in [&["a", "b"][..], &["c"]] {
        let page = metrics.top_nodes(query.clone()).await.unwrap().into_inner();
        assert_eq!(Vec::from_iter(page.rows.iter().map(|row| &*row.name)), names);
        query.r#continue = page.r#continue;
    }
    assert_eq!(query.r#continue, "");
}
