//! The allocations of a write, from the client's request to its answer, with the log and the history. Budgets only go down.

use serde_json::{Value, json};
use skep_proto::{ApplyRequest, WriteOptions};
use skep_test_kit::heap::{Counting, assert_budget};

use crate::harness::{ClientExt, Server, config_map, deployment};

#[global_allocator]
static HEAP: Counting = Counting::new();

/// The median, which leaves out the server's periodic work.
async fn allocations_each(write: impl AsyncFn(usize)) -> usize {
    let mut counts = Vec::new();
    for number in 0..100 {
        let before = HEAP.allocations();
        write(number).await;
        counts.push(HEAP.allocations() - before);
    }
    counts.sort_unstable();
    counts[counts.len() / 2]
}

#[tokio::test]
async fn a_replaced_config_map() {
    let server = Server::start().await;
    let client = server.client();
    client.create_doc(config_map("settings", "")).await.unwrap();
    let count = allocations_each(async |number| {
        let document = config_map("settings", &number.to_string());
        client.update_doc(document).await.unwrap();
    });
    assert_budget("allocations to replace a ConfigMap", count.await, 450);
}

#[tokio::test]
async fn a_pod_template_that_is_applied_again() {
    let server = Server::start().await;
    let env =
        Value::from_iter((0..8).map(|index| json!({"name": format!("SETTING_{index}"), "value": "text"})));
    let mut template = deployment("web", 1)["spec"]["template"].take();
    template["spec"]["containers"][0]["env"] = env;
    let count = allocations_each(async |number| {
        let metadata = json!({"name": "web", "labels": {"version": number.to_string()}});
        let document =
            json!({"apiVersion": "v1", "kind": "PodTemplate", "metadata": metadata, "template": template});
        let request = ApplyRequest {
            object_json: document.to_string(),
            server_side: true,
            options: Some(WriteOptions {
                field_manager: "helm".to_owned(),
                ..WriteOptions::default()
            }),
            ..ApplyRequest::default()
        };
        server.client().apply(request).await.unwrap();
    });
    assert_budget("allocations for a server-side apply", count.await, 1200);
}
