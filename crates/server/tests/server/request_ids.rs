//! A request's id belongs to its user, verb and object.

use serde_json::{Value, json};
use skep_proto::{
    ApplyPlanRequest, CreateRequest, DeleteRequest, PatchRequest, PlanRequest, WriteOptions, WriteResult,
};
use tonic::{Code, Status};

use crate::{
    cluster::Cluster,
    harness::{Client, ClientExt, Server, config_map, object_ref},
};

const ID: &str = "job-42";

fn options() -> Option<WriteOptions> {
    Some(WriteOptions {
        request_id: ID.to_owned(),
        ..Default::default()
    })
}

async fn create(client: &mut Client, document: Value) -> Result<String, Status> {
    let request = CreateRequest {
        object_json: document.to_string(),
        options: options(),
        ..Default::default()
    };
    let created: Value =
        serde_json::from_str(&client.create(request).await?.into_inner().object_json).unwrap();
    Ok(created["metadata"]["name"].as_str().unwrap().to_owned())
}

#[tokio::test]
async fn one_id_serves_other_verbs_and_objects_once_each() {
    let server = Server::start().await;
    let mut client = server.client();
    let generated =
        |prefix| json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "generateName": prefix } });
    let first = create(&mut client, generated("a-")).await.unwrap();
    assert_eq!(create(&mut client, generated("a-")).await.unwrap(), first);
    assert!(
        create(&mut client, generated("b-"))
            .await
            .unwrap()
            .starts_with("b-")
    );
    assert_eq!(
        create(&mut client, config_map("named", "1")).await.unwrap(),
        "named"
    );

    for value in ["2", "3"] {
        let patch = PatchRequest {
            r#ref: object_ref("cm", "named"),
            patch_json: json!({ "data": { "key": value } }).to_string(),
            options: options(),
            ..Default::default()
        };
        client.patch(patch).await.unwrap();
        assert_eq!(client.doc("cm", "named").await.unwrap()["data"]["key"], "2");
    }
    for name in ["named", &first, "named"] {
        let delete = DeleteRequest {
            r#ref: object_ref("cm", name),
            request_id: ID.to_owned(),
            ..Default::default()
        };
        assert!(client.delete(delete).await.unwrap().into_inner().gone);
        assert_eq!(client.doc("cm", name).await.unwrap_err().code(), Code::NotFound);
    }
}

#[tokio::test]
async fn administrators_do_not_share_ids() {
    let cluster = Cluster::start().await;
    let mut ada = Client::new(cluster.user("ada", &[skep_pki::ADMINS]).await);
    let mut bob = Client::new(cluster.user("bob", &[skep_pki::ADMINS]).await);
    create(&mut ada, config_map("one", "1")).await.unwrap();
    assert_eq!(
        create(&mut bob, config_map("one", "2")).await.unwrap_err().code(),
        Code::AlreadyExists
    );
}

#[tokio::test]
async fn the_retry_of_an_applied_plan_succeeds_and_writes_nothing() {
    let server = Server::start().await;
    let mut client = server.client();
    let objects_json = vec![config_map("a", "1").to_string(), config_map("b", "1").to_string()];
    let plan = PlanRequest {
        objects_json: objects_json.clone(),
        ..Default::default()
    };
    let revision = client.plan(plan).await.unwrap().into_inner().revision;
    let request = ApplyPlanRequest {
        objects_json,
        revision,
        options: options(),
        ..Default::default()
    };
    for result in [WriteResult::Created, WriteResult::Unchanged] {
        let written = client
            .apply_plan(request.clone())
            .await
            .unwrap()
            .into_inner()
            .written;
        assert_eq!(
            Vec::from_iter(written.iter().map(skep_proto::WriteResponse::result)),
            [result; 2]
        );
    }
    let other = ApplyPlanRequest {
        options: None,
        ..request
    };
    assert_eq!(client.apply_plan(other).await.unwrap_err().code(), Code::Aborted);
}
