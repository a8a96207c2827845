//! Revoked certificates are refused, also on open connections.

use expect_test::expect;
use serde_json::json;
use skep_grpc::{cluster_client::ClusterClient, members_client::MembersClient};
use skep_pki::Tls;
use skep_proto::{
    InfoRequest, ListMembersRequest, RevokeCertificateRequest, WatchRequest,
    revoke_certificate_request::Which,
};
use tonic::{Status, transport::Channel};

use crate::{
    cluster::Cluster,
    harness::{ClientExt, refusal, within},
};

impl Cluster {
    async fn revoke(&self, which: Which) -> Result<(), Status> {
        let request = RevokeCertificateRequest { which: Some(which) };
        self.trust().revoke_certificate(request).await.map(drop)
    }
}

async fn members(channel: &Channel) -> Result<(), Status> {
    let mut client = MembersClient::new(channel.clone());
    client.list(ListMembersRequest {}).await.map(drop)
}

/// The final status of a watch that is open during `change`.
async fn watch_through(channel: &Channel, change: impl Future<Output = ()>) -> Option<Status> {
    let request = WatchRequest {
        kind: "Node".to_owned(),
        ..WatchRequest::default()
    };
    let mut client = ClusterClient::new(channel.clone());
    let mut events = client.watch(request).await.unwrap().into_inner();
    change.await;
    within(async {
        loop {
            match events.message().await {
                Ok(Some(_)) => {}
                Ok(None) => return None,
                Err(status) => return Some(status),
            }
        }
    })
    .await
}

#[tokio::test]
async fn a_person_whose_certificates_are_revoked_is_out_at_once_until_given_a_new_one() {
    let cluster = Cluster::start().await;
    let ann = cluster.user("ann", &["system:masters"]).await;
    let bob = cluster.user("bob", &["system:masters"]).await;
    members(&ann).await.unwrap();
    let ended = watch_through(&ann, async {
        cluster.revoke(Which::User("ann".to_owned())).await.unwrap();
    });
    assert!(ended.await.is_some(), "the watch was cut");
    let status = members(&ann).await.unwrap_err();
    expect!["Unauthorized: the certificates of user ann were revoked: ask an administrator for a new one"]
        .assert_eq(&refusal(&status));
    members(&bob).await.unwrap();
    let ann = cluster.user("ann", &["system:masters"]).await;
    members(&ann).await.unwrap();
}

#[tokio::test]
async fn a_single_certificate_is_revoked_by_its_number() {
    let cluster = Cluster::start().await;
    let lost = cluster.user_credentials("ann", &["system:masters"]).await;
    let written = format!("0{}", lost.certificate().serial.to_uppercase());
    let lost = cluster.dial(&Tls::new(lost).unwrap()).await.unwrap();
    members(&lost).await.unwrap();
    let kept = cluster.user("ann", &["system:masters"]).await;
    cluster.revoke(Which::Serial(written)).await.unwrap();
    let status = within(async {
        loop {
            // The open connection is closed; the next one gets the reason.
            let status = members(&lost).await.expect_err("it is revoked");
            if skep_grpc::status::detail(&status).is_some() {
                return status;
            }
        }
    })
    .await;
    assert!(
        refusal(&status).starts_with("Unauthorized: the certificate "),
        "{status}"
    );
    members(&kept).await.unwrap();
    let status = cluster.revoke(Which::Serial("ann".to_owned())).await.unwrap_err();
    assert!(
        refusal(&status).starts_with("BadRequest: serial: `ann` is no serial number"),
        "{status}"
    );
}

#[tokio::test]
async fn a_revocation_cannot_be_edited_or_deleted_by_hand() {
    let cluster = Cluster::start().await;
    cluster.revoke(Which::User("ann".to_owned())).await.unwrap();
    let client = cluster.server.client();
    let mut secrets = client.docs("Secret", "").await.into_iter();
    let stored = secrets
        .find(|secret| secret["type"] == "skep.io/revoked")
        .unwrap();
    let name = format!("kube-system/{}", stored["metadata"]["name"].as_str().unwrap());
    let status = client.delete_named("Secret", &name).await.unwrap_err();
    assert!(
        refusal(&status).ends_with("certificates stay revoked until they have ended"),
        "{status}"
    );
    let earlier = json!({ "data": { "issued-until": "MTk3MC0wMS0wMVQwMDowMDowMFo=" } });
    let status = client.patch_doc("Secret", &name, earlier).await.unwrap_err();
    assert!(
        refusal(&status).ends_with("what is in secrets of the type skep.io/revoked is skep's own"),
        "{status}"
    );
}

#[tokio::test]
async fn a_ca_that_retires_at_once_cuts_off_open_connections() {
    let cluster = Cluster::start().await;
    let tls = cluster.node("a").await;
    let session = cluster.session(&tls, "a").await.unwrap();
    let ann = cluster.user("ann", &["system:masters"]).await;
    let ended = watch_through(&ann, cluster.rotate(Some(0)));
    assert!(ended.await.is_some(), "the watch was cut");
    session.ended().await.unwrap_err();
    let info = ClusterClient::new(ann).info(InfoRequest {}).await;
    info.expect_err("its certificate is of the old CA");
}
