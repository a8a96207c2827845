use skep_image_registry::{Descriptor, Digest, Manifest, Platform, Sink, Source, attachment};
use skep_image_transfer::Node;
use skep_proto::{ImageSettings, RemoveImagesRequest};

use crate::fixture::{Fixture, name, push};

async fn pull(node: &Node, image: &str, content: &[u8]) -> Manifest {
    let manifest = push(node.store(), image, content).await;
    node.record(&name(image), manifest.digest).await.unwrap();
    manifest
}

#[tokio::test]
async fn a_node_defines_no_name_for_others_until_a_user_pins_it() {
    let fixture = Fixture::new("a1 a2");
    let first = fixture.node("a1");
    let second = fixture.node("a2");
    let pushed = push(&fixture.cluster, "web:1", b"pushed").await;
    pull(&first, "web:1", b"other").await;
    assert_eq!(second.manifest(&name("web:1")).await, Ok(pushed));
    let cached = pull(&first, "db:1", b"cached").await;
    for image in [
        name("db:1"),
        name("db").at(cached.digest),
        name("web").at(cached.digest),
    ] {
        assert_eq!(second.resolve(&image).await.unwrap().entry, None);
    }
    assert!(!first.kept().await.unwrap().contains(&cached.layers[0].digest));
    fixture.cluster.pin(&name("db:1"), true).await.unwrap();
    assert!(first.kept().await.unwrap().contains(&cached.layers[0].digest));
    assert_eq!(second.manifest(&name("db:1")).await, Ok(cached));
}

#[tokio::test]
async fn an_incomplete_image_is_neither_named_nor_pinned() {
    let fixture = Fixture::new("a1");
    let manifest = pull(&fixture.node("a1"), "db:1", b"cached").await;
    fixture
        .node("a1")
        .store()
        .remove(manifest.layers[0].digest)
        .unwrap();
    for result in [
        fixture.cluster.pin(&name("db:1"), true).await,
        fixture.cluster.put_name(&name("db:2"), &manifest).await,
    ] {
        assert!(result.unwrap_err().to_string().contains("no connected node has"));
    }
}

#[tokio::test]
async fn pruning_spares_used_and_pinned_images_and_takes_signatures_along() {
    let fixture = Fixture::new("a1");
    let former = name("web").at(push(&fixture.cluster, "web:1", b"old").await.digest);
    let signature = attachment(&former, former.digest().unwrap(), ".sig");
    for image in [&signature.to_string(), "web:1", "tool:1"] {
        push(&fixture.cluster, image, b"new").await;
    }
    pull(&fixture.node("a1"), "db:1", b"cached").await;
    fixture.cluster.pin(&name("tool:1"), true).await.unwrap();
    fixture.state().in_use = [name("web:1"), former.clone()].into();
    let prune = async |force| {
        let removed = fixture
            .cluster
            .remove(RemoveImagesRequest {
                unused: true,
                force,
                ..Default::default()
            })
            .await;
        Vec::from_iter(removed.unwrap().iter().map(|entry| name(&entry.reference)))
    };
    assert_eq!(prune(true).await, [name("db:1")]);
    fixture.state().in_use.remove(&former);
    assert_eq!(prune(false).await, []);
    assert_eq!(prune(true).await, [signature, former]);
    let refused = fixture
        .cluster
        .remove(RemoveImagesRequest {
            references: vec!["web:1".to_owned()],
            ..Default::default()
        })
        .await;
    assert_eq!(
        refused.unwrap_err().to_string(),
        "web:1 is used by a pod or a workload: add --force to remove it anyway"
    );
}

#[tokio::test]
async fn pruning_spares_the_former_image_of_a_tag_while_a_container_may_run_it() {
    let fixture = Fixture::new("a1");
    let old = push(&fixture.cluster, "web:1", b"old").await;
    let new = push(&fixture.cluster, "web:1", b"new").await;
    fixture.state().in_use = [name("web:1")].into();
    let prune_beside = async |id: Digest| {
        fixture.state().running = [(name("web").repository().to_owned(), [id.to_string()].into())].into();
        let request = RemoveImagesRequest {
            unused: true,
            force: true,
            dry_run: true,
            ..Default::default()
        };
        let removed = fixture.cluster.remove(request).await.unwrap();
        Vec::from_iter(removed.iter().map(|entry| name(&entry.reference)))
    };
    assert_eq!(prune_beside(old.digest).await, [], "containerd's store");
    assert_eq!(
        prune_beside(old.config.as_ref().unwrap().digest).await,
        [],
        "the classic store"
    );
    assert_eq!(prune_beside(new.digest).await, [name("web").at(old.digest)]);
    fixture.node("a1").store().remove(old.digest).unwrap();
    assert_eq!(prune_beside(new.digest).await, [], "no node has its manifest");
}

#[tokio::test]
async fn a_prefetch_takes_one_platform_and_a_copy_all_that_were_pushed() {
    let fixture = Fixture::new("a1 a2");
    let image = name("web:1");
    let first = fixture.node("a1");
    let own = push(first.store(), "own", b"own").await;
    let other = push(first.store(), "other", b"other").await;
    let entries = [
        (Platform::host(), own.descriptor()),
        (Platform::linux("s390x"), other.descriptor()),
        (Platform::linux("riscv64"), Descriptor::of("", b"never pushed")),
    ];
    let index = Manifest::index(&entries.map(|(platform, entry)| Descriptor {
        platform: Some(platform),
        ..entry
    }))
    .unwrap();
    fixture.cluster.put_manifest(&image, &index).await.unwrap();
    fixture.cluster.put_name(&image, &index).await.unwrap();
    let stored =
        || [&own, &other].map(|image| fixture.node("a2").store().size(image.layers[0].digest).is_some());
    fixture.distribute("web:1").await;
    assert_eq!(stored(), [true, false]);
    while !fixture.hub.replicate().await.unwrap() {}
    assert_eq!(stored(), [true, true]);
}

#[tokio::test]
async fn a_restarted_node_remembers_that_the_cluster_is_offline() {
    let fixture = Fixture::new("a1");
    for offline in [true, false] {
        fixture
            .cluster
            .configure(ImageSettings {
                offline: Some(offline),
                ..Default::default()
            })
            .await
            .unwrap();
        fixture.node("a1").resolve(&name("web:1")).await.unwrap();
        assert_eq!(
            Node::new("a1", fixture.node("a1").store().clone()).is_offline(),
            offline
        );
    }
}

#[tokio::test]
async fn an_image_is_missing_once_no_node_has_all_of_it() {
    let nodes = Vec::from_iter((10..50).map(|number| format!("a{number}")));
    let fixture = Fixture::new(&nodes.join(" "));
    let mut manifests = Vec::new();
    for (node, image) in [("a10", "first:1"), ("a30", "damaged:1"), ("a49", "last:1")] {
        manifests.push(pull(&fixture.node(node), image, image.as_bytes()).await);
    }
    let missing = || {
        fixture
            .cluster
            .missing(["first:1", "damaged:1", "last:1"].map(name).into())
    };
    assert_eq!(missing().await, Ok(Vec::new()));
    let layer = manifests[1].layers[0].digest;
    fixture.node("a30").store().remove(layer).unwrap();
    fixture.state().nodes.remove("a49");
    assert_eq!(missing().await, Ok(vec![name("damaged:1"), name("last:1")]));
}
