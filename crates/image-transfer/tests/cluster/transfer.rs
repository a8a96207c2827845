use std::{
    fs,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use futures::future::try_join_all;
use skep_grpc::blobs_client::BlobsClient;
use skep_image_registry::{
    BlobState, ByteStream, Descriptor, Error, Manifest, Reference, Result, Sink, Source, Store, bytes_stream,
    digest_of,
};
use skep_pki::{Ca, Connector, Identity, Tls};
use skep_proto::{BlobRequest, ImageSettings, ImagesDone, WriteBlob, blob_request::Operation};

use crate::fixture::{Fixture, MB, certificate, name, noise, now, push};

fn of_node(ca: &Ca, name: &str) -> Tls {
    certificate(
        ca,
        &Identity::Node {
            name: name.to_owned(),
        },
    )
}

#[tokio::test]
async fn an_image_enters_a_zone_once_and_its_next_version_as_a_delta() {
    let fixture = Fixture::new("a1 b1 b2 b3");
    let first = noise(1, 2 * MB);
    push(&fixture.cluster, "web:1", &first).await;
    fixture.distribute("web:1").await;
    assert_eq!(fixture.relayed_from("a1") / MB, 2);
    push(
        &fixture.cluster,
        "web:2",
        &[&noise(2, MB / 10), &first[1000..]].concat(),
    )
    .await;
    fixture.distribute("web:2").await;
    assert!(fixture.relayed_from("a1") < MB / 8);
    assert_eq!(fixture.holders("web:2").await, ["a1", "b1", "b2", "b3"]);
}

#[tokio::test]
async fn cut_transfers_resume_in_full_and_as_deltas() {
    let fixture = Fixture::new("a1 b1");
    let first = noise(1, 4 * MB);
    let second = [first.clone(), noise(2, 4 * MB)].concat();
    for (image, content) in [("web:1", first), ("web:2", second)] {
        push(&fixture.cluster, image, &content).await;
        fixture.state().cut_after = Some(3 * MB);
        fixture.distribute(image).await;
        assert_eq!(fixture.state().cut_after, None);
        assert!(fixture.relayed_from("a1") < 7 * MB, "{image}");
    }
}

#[tokio::test]
async fn an_upload_resumes_and_is_verified() {
    let fixture = Fixture::new("a1");
    let content = noise(1, MB);
    let image = name("web:1");
    let blob = Descriptor::of("", &content);
    let put = |offset, bytes: &[u8]| {
        fixture
            .cluster
            .put_blob(&image, &blob, offset, bytes_stream(bytes.to_vec()))
    };
    assert!(matches!(put(0, &noise(2, MB)).await, Err(Error::Corrupt(_))));
    assert!(matches!(
        put(0, &content[..MB / 2]).await,
        Err(Error::Unavailable(_))
    ));
    let Ok(BlobState::Partial(offset @ 1..)) = fixture.cluster.blob_state(&image, &blob).await else {
        panic!("nothing was kept")
    };
    put(offset, &content[offset as usize..]).await.unwrap();
    assert_eq!(
        fixture.cluster.blob_state(&image, &blob).await,
        Ok(BlobState::Complete)
    );
}

#[tokio::test]
async fn concurrent_transfers_share_the_limit_of_their_zone() {
    let fixture = Fixture::new("a1 b1");
    let site_bytes_per_second = [("b".to_owned(), MB as u64)].into();
    fixture
        .cluster
        .configure(ImageSettings {
            site_bytes_per_second,
            ..Default::default()
        })
        .await
        .unwrap();
    push(&fixture.cluster, "web:1", &noise(1, MB)).await;
    push(&fixture.cluster, "db:1", &noise(2, MB)).await;
    let began = Instant::now();
    tokio::join!(fixture.distribute("web:1"), fixture.distribute("db:1"));
    assert!(began.elapsed() > Duration::from_millis(1600));
}

#[tokio::test]
async fn a_damaged_copy_is_discarded_and_another_used() {
    for damage in [noise(2, MB), noise(1, MB / 2)] {
        let fixture = Fixture::new("a1 a2 a3");
        let layer = push(&fixture.cluster, "web:1", &noise(1, MB))
            .await
            .layers
            .remove(0);
        push(fixture.node("a2").store(), "web:1", &noise(1, MB)).await;
        fs::write(fixture.node("a1").store().path(layer.digest), damage).unwrap();
        fixture
            .node("a3")
            .fetch(&name("web:1"), &layer, None)
            .await
            .unwrap();
        assert_eq!(fixture.node("a1").store().size(layer.digest), None);
    }
}

#[tokio::test]
async fn copies_are_made_again_until_the_last_is_lost() {
    let fixture = Fixture::new("a1 a2 b1 b2");
    push(&fixture.cluster, "web:1", b"content").await;
    for holders in [["a1", "a2"], ["a2", "b1"]] {
        while !fixture.hub.replicate().await.unwrap() {}
        assert_eq!(fixture.holders("web:1").await, holders);
        fixture.state().nodes.remove(holders[0]);
    }
    fixture.state().nodes.remove("b1");
    let error = fixture
        .cluster
        .distribute(&[name("web:1")], &[], |_| {})
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("node b2: no connected node has sha256:"),
        "{error}"
    );
}

/// Counts its downloads.
struct Origin(Store, AtomicUsize);

#[async_trait]
impl Source for Origin {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        self.0.manifest(image).await
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        self.1.fetch_add(1, Relaxed);
        self.0.blob(image, blob, offset).await
    }
}

#[tokio::test]
async fn one_node_downloads_and_the_others_fetch_without_the_server() {
    let ca = Ca::create(now());
    let dir = tempfile::tempdir().unwrap();
    let image = name("web:1");
    let fixture = Fixture::with_certificates("a1 a2 a3 b1", |node| Some(of_node(&ca, node)));
    let origin = Origin(Store::new(dir.path()), AtomicUsize::new(0));
    let layer = push(&origin.0, "web:1", &noise(1, MB)).await.layers.remove(0);
    let nodes = fixture.state().nodes.clone();
    try_join_all(
        nodes
            .values()
            .map(|node| node.fetch(&image, &layer, Some(&origin))),
    )
    .await
    .unwrap();
    assert_eq!(origin.1.load(Relaxed), 1);
    assert_eq!(fixture.state().relayed.values().sum::<usize>(), 0);
}

#[tokio::test]
async fn a_peer_with_another_certificate_is_reached_through_the_server() {
    let ca = Ca::create(now());
    let fixture = Fixture::with_certificates("a1 a2", |_| Some(of_node(&ca, "a2")));
    push(&fixture.cluster, "web:1", &noise(1, MB)).await;
    fixture.distribute("web:1").await;
    assert!(fixture.relayed_from("a1") > MB);
}

#[tokio::test]
async fn the_port_serves_only_reads_by_nodes_with_a_ticket() {
    let ca = Ca::create(now());
    let fixture = Fixture::with_certificates("a1", |node| Some(of_node(&ca, node)));
    let request = |blob: &str, operation| BlobRequest {
        digest: digest_of(blob.as_bytes()).to_string(),
        ticket: Vec::new(),
        operation: Some(operation),
    };
    let introduction = fixture
        .node("a1")
        .answer(request("layer", Operation::Introduce(ImagesDone {})))
        .await;
    let is_served = async |tls: &Tls, request| {
        let endpoint = skep_pki::endpoint(&introduction.address).unwrap();
        let channel = endpoint.connect_with_connector_lazy(Connector::new(tls.node_client_config("a1")));
        BlobsClient::new(channel)
            .ask(BlobRequest {
                ticket: introduction.ticket.clone(),
                ..request
            })
            .await
            .is_ok()
    };
    let node = of_node(&ca, "a2");
    let stat = || Operation::Stat(ImagesDone {});
    assert!(is_served(&node, request("layer", stat())).await);
    assert!(!is_served(&node, request("other", stat())).await);
    assert!(!is_served(&node, request("layer", Operation::Write(WriteBlob::default()))).await);
    assert!(
        !is_served(
            &certificate(&ca, &Identity::admin("admin")),
            request("layer", stat())
        )
        .await
    );
}
