//! Copies between stores.

use async_trait::async_trait;
use skep_image_registry::{
    ByteStream, CopyOptions, Descriptor, Error, Manifest, Plan, Platform, Progress, Reference, Result,
    Source, Store, attachment, bytes_stream, copy, read_blob,
};

use crate::fixture::{EVERYTHING, TestStore, name};

/// Cuts every transfer after this many bytes.
struct TruncatingSource(Store, usize);

#[async_trait]
impl Source for TruncatingSource {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        self.0.manifest(image).await
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let mut rest = read_blob(&self.0, image, blob, 1000)
            .await?
            .split_off(offset as usize);
        rest.truncate(self.1);
        Ok(bytes_stream(rest))
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_survives_cuts_as_long_as_it_advances() {
    let from = TestStore::new();
    let to = TestStore::new();
    let progress = Progress::default();
    from.image("web", "layer").await;
    let cut_after = async |bytes| {
        copy(
            &TruncatingSource(from.clone(), bytes),
            &*to,
            &name("web"),
            &EVERYTHING,
            &progress,
        )
        .await
    };
    assert!(matches!(cut_after(0).await, Err(Error::Unavailable(_))));
    assert!(to.names().unwrap().is_empty());
    let plan = cut_after(7).await.unwrap();
    assert_eq!([progress.transferred(), progress.done()], [plan.size(); 2]);
    assert!(to.has_blobs(&plan.root));
}

#[tokio::test]
async fn one_platform_keeps_the_digest_and_the_signatures_of_its_index() {
    let from = TestStore::new();
    let to = TestStore::new();
    let web = name("web");
    let index = from
        .index("web", &["unknown/unknown", "linux/amd64", "linux/arm64/v8"])
        .await;
    let tag = attachment(&web, index.digest, ".sig");
    let arm = index.manifests[2].digest;
    let signature = from.image(&tag.to_string(), "signature").await;
    let referrer = from.image("other", "referrer").await;
    from.put(
        &attachment(&web, arm, "").to_string(),
        Manifest::index(&[referrer.descriptor()]).unwrap(),
    )
    .await;
    let only = |architecture| CopyOptions {
        platforms: vec![Platform::linux(architecture)],
        signatures: true,
    };

    copy(&*from, &*to, &web, &only("aarch64"), &Progress::default())
        .await
        .unwrap();

    assert_eq!(to.size(index.manifests[1].digest), None);
    assert_eq!(Plan::read(&*to, &web, &EVERYTHING).await.unwrap().root, index);
    assert_eq!(to.manifest(&tag).await, Ok(signature));
    assert_eq!(to.referrers(&web, arm).await.unwrap(), [referrer.descriptor()]);
    let missing = Plan::read(&*from, &web, &only("riscv64")).await.unwrap_err();
    assert_eq!(
        missing.to_string(),
        "web:latest is not built for linux/riscv64, only for linux/amd64, linux/arm64/v8"
    );
}

#[tokio::test]
async fn indexes_nest_up_to_a_limit() {
    let store = TestStore::new();
    let mut root = store.image("web", "layer").await;
    for depth in 1..=5 {
        root = store
            .put("web", Manifest::index(&[root.descriptor()]).unwrap())
            .await;
        assert_eq!(
            Plan::read(&*store, &name("web"), &EVERYTHING).await.is_ok(),
            depth <= 4
        );
    }
}
