//! Writes, damage and collection.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use skep_image_registry::{BlobState, Descriptor, Error, Store, Sweep, bytes_stream, read_blob};

use crate::fixture::{TestStore, name};

#[tokio::test]
async fn a_cut_write_resumes_after_a_restart() {
    let store = TestStore::new();
    let blob = Descriptor::of("", b"abcdef");
    assert!(matches!(
        store.write(&blob, 0, bytes_stream("abcd")).await,
        Err(Error::Unavailable(_))
    ));
    let reopened = Store::new(store.root());
    assert_eq!(reopened.state(&blob), BlobState::Partial(4));
    reopened.write(&blob, 4, bytes_stream("ef")).await.unwrap();
    assert_eq!(fs::read(store.path(blob.digest)).unwrap(), b"abcdef");
}

#[tokio::test]
async fn wrong_content_is_dropped() {
    let store = TestStore::new();
    let blob = Descriptor::of("", b"abc");
    for content in ["abd", "abcd"] {
        assert!(matches!(
            store.write(&blob, 0, bytes_stream(content)).await,
            Err(Error::Corrupt(_))
        ));
        assert_eq!(store.state(&blob), BlobState::Partial(0));
    }
}

#[tokio::test]
async fn a_blob_damaged_on_disk_is_removed_when_read() {
    let store = TestStore::new();
    let blob = store.put_bytes("", "abc").await.unwrap();
    fs::write(store.path(blob.digest), "abd").unwrap();
    assert!(matches!(
        read_blob(&*store, &name("a"), &blob, 10).await,
        Err(Error::Corrupt(_))
    ));
    assert_eq!(store.size(blob.digest), None);
}

#[tokio::test]
async fn reads_create_no_directory() {
    let store = TestStore::new();
    store.update_names(std::collections::BTreeMap::clear).unwrap();
    store.sweep(&Sweep::default(), SystemTime::now()).await.unwrap();
    assert!(!store.root().exists());
}

#[tokio::test]
async fn sweeps_remove_garbage_then_the_cache_and_never_kept_images() {
    let store = TestStore::new();
    let [kept, cached, removed] = [
        store.image("a", "a").await,
        store.image("b", "b").await,
        store.image("c", "c").await,
    ];
    let uploaded = store.put_bytes("", "no manifest yet").await.unwrap();
    let foreign = store.path(uploaded.digest).with_file_name("notes");
    fs::write(&foreign, "").unwrap();
    let left_after = async |minutes, bytes_to_free| {
        let sweep = Sweep {
            kept: store.reachable(vec![kept.digest]).await.unwrap(),
            cached: store.reachable(vec![cached.digest]).await.unwrap(),
            bytes_to_free,
            age_min: Duration::from_mins(10),
        };
        store
            .sweep(&sweep, SystemTime::now() + Duration::from_mins(minutes))
            .await
            .unwrap();
        [&kept.layers[0], &uploaded, &cached.layers[0], &removed.layers[0]]
            .map(|blob| store.size(blob.digest).is_some())
    };
    assert_eq!(left_after(0, u64::MAX).await, [true; 4]);
    assert_eq!(left_after(20, 0).await, [true, true, true, false]);
    assert_eq!(left_after(20, u64::MAX).await, [true, true, false, false]);
    assert_eq!(left_after(10_000, 0).await, [true, false, false, false]);
    assert!(foreign.exists());
}
