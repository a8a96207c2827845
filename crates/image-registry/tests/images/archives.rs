//! Archives, intact and damaged.

use std::{fs, io::Read, os::unix::fs::symlink};

use futures::TryStreamExt;
use skep_image_registry::{Archive, Manifest, Progress, Result, Source, copy, docker_archive};

use crate::fixture::{EVERYTHING, TestStore, name};

async fn saved() -> (Manifest, Vec<u8>) {
    let store = TestStore::new();
    let image = store.image("web", "layer").await;
    let chunks: Vec<_> = docker_archive(&store, &image, "web:1")
        .unwrap()
        .try_collect()
        .await
        .unwrap();
    (image, chunks.concat())
}

async fn load(content: &[u8]) -> Result<Manifest> {
    let store = TestStore::new();
    let path = store.directory.path().join("images");
    fs::write(&path, content).unwrap();
    Ok(copy(
        &Archive::open(&path).await?,
        &*store,
        &name("web:1"),
        &EVERYTHING,
        &Progress::default(),
    )
    .await?
    .root)
}

#[tokio::test]
async fn compression_is_recognized_by_content() {
    let (image, tar) = saved().await;
    let mut gzip = Vec::new();
    flate2::read::GzEncoder::new(&tar[..], flate2::Compression::fast())
        .read_to_end(&mut gzip)
        .unwrap();
    for content in [zstd::encode_all(&tar[..], 1).unwrap(), gzip, tar] {
        assert_eq!(load(&content).await.as_ref(), Ok(&image));
    }
}

#[tokio::test]
async fn bad_archives_are_refused_with_the_reason() {
    let (_, tar) = saved().await;
    let altered = String::from_utf8(tar.clone())
        .unwrap()
        .replace("layer\0", "later\0");
    for (content, reason) in [
        (&b""[..], "cut short"),
        (&tar[..600], "cut short"),
        (&[b'x'; 2000], "not a tar archive"),
        (&zstd::encode_all(&[0; 9000][..], 1).unwrap(), "not a tar archive"),
        (&tar[1024..], "neither index.json nor manifest.json"),
        (altered.as_bytes(), "does not match its digest"),
    ] {
        let error = load(content).await.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[tokio::test]
async fn a_layout_in_a_directory_is_read_without_leaving_it() {
    let store = TestStore::new();
    let image = store.image("web", "layer").await;
    let entries = ["web:1", "only-a-tag"].map(|name| {
        let mut entry = image.descriptor();
        entry
            .annotations
            .insert("org.opencontainers.image.ref.name".to_owned(), name.to_owned());
        entry
    });
    fs::write(
        store.root().join("index.json"),
        Manifest::index(&entries).unwrap().bytes,
    )
    .unwrap();
    fs::write(store.directory.path().join("outside"), "").unwrap();
    symlink("../outside", store.root().join("link")).unwrap();

    let archive = Archive::open(store.root()).await.unwrap();

    assert_eq!(archive.unnamed(), [image.digest]);
    assert_eq!(archive.manifest(&name("web:1")).await, Ok(image));
    assert!(archive.member("link").is_err() && archive.member("../outside").is_err());
}
