//! The server, through the client and through raw requests.

use std::sync::Arc;

use async_trait::async_trait;
use skep_image_registry::{
    Auth, Descriptor, Error, Manifest, Plan, Progress, Reference, Remote, Result, Sink, Store, copy,
    digest_of,
    serve::{Catalog, Server},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use crate::{
    fixture::{EVERYTHING, TestStore, name},
    remote::client,
};

const PUSHER: &str = "authorization: Bearer secret";

struct Registry {
    store: TestStore,
    address: String,
}

#[async_trait]
impl Catalog for Registry {
    fn store(&self) -> &Store {
        &self.store
    }

    async fn names(&self) -> Result<Vec<Reference>> {
        Ok(self.store.names()?.into_keys().collect())
    }

    async fn login(&self, password: &str) -> Result<()> {
        (password == "secret")
            .then_some(())
            .ok_or(Error::Denied("wrong password".to_owned()))
    }

    async fn publish(&self, name: &Reference, manifest: &Manifest, _: &str) -> Result<()> {
        self.store.put_name(name, manifest).await
    }
}

impl Registry {
    async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let registry = Arc::new(Self {
            store: TestStore::new(),
            address: listener.local_addr().unwrap().to_string(),
        });
        tokio::spawn(Server::new(Arc::new(registry.store.clone()), Some(registry.clone())).run(listener));
        registry
    }

    /// Sends a request, checks that the response contains each of `expected`, and returns it.
    async fn check(&self, line: &str, headers: &[&str], body: &str, expected: &[&str]) -> String {
        let headers = [headers, &["host: localhost", "connection: close"]]
            .concat()
            .join("\r\n");
        let request = format!(
            "{line} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(&self.address).await.unwrap();
        let mut response = String::new();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.read_to_string(&mut response).await.unwrap();
        assert!(
            expected.iter().all(|part| response.contains(part)),
            "{line}: {response}"
        );
        response
    }
}

#[tokio::test]
async fn pushes_need_a_password_and_pulls_do_not() {
    let registry = Registry::start().await;
    let from = TestStore::new();
    let to = TestStore::new();
    let index = from.index("web", &["linux/amd64", "linux/arm64"]).await;
    let there = name(&format!("{}/shop/web:1", registry.address));
    let progress = Progress::default();
    let plan = Plan::read(&*from, &name("web"), &EVERYTHING).await.unwrap();
    for unauthorized in [Remote::new(Auth::Anonymous), client("wrong")] {
        assert!(matches!(
            plan.copy(&*from, &unauthorized, &there, &progress).await,
            Err(Error::Denied(_))
        ));
    }
    assert!(!registry.store.root().exists());

    plan.copy(&*from, &client("secret"), &there, &progress)
        .await
        .unwrap();

    assert_eq!(registry.store.names().unwrap()[&name("shop/web:1")], index.digest);
    let pulled = copy(
        &Remote::new(Auth::Anonymous),
        &*to,
        &there,
        &EVERYTHING,
        &progress,
    )
    .await
    .unwrap();
    assert_eq!(pulled.manifests, plan.manifests);
}

#[tokio::test]
async fn blobs_are_served_in_ranges_and_only_after_their_manifest() {
    let registry = Registry::start().await;
    let image = registry.store.image("registry.internal/web:1", "abcdef").await;
    let get = format!("GET /v2/web/blobs/{}", image.layers[0].digest);
    registry.check(&get, &[], "", &["BLOB_UNKNOWN"]).await;
    let headers = [
        image.media_type,
        &image.digest.to_string(),
        &format!("content-length: {}", image.bytes.len()),
    ];
    registry
        .check("HEAD /v2/web/manifests/1?ns=registry.internal", &[], "", &headers)
        .await;
    registry
        .check(&get.replace("GET", "HEAD"), &[], "", &["content-length: 6"])
        .await;
    registry
        .check(&get, &["range: bytes=1-2"], "", &["bytes 1-2/6", "\nbc"])
        .await;
    registry
        .check(&get, &["range: bytes=-2"], "", &["206 Partial", "\nef"])
        .await;
    registry
        .check(&get, &["range: bytes=6-"], "", &["416 Range"])
        .await;
}

#[tokio::test]
async fn chunks_are_taken_in_order() {
    let registry = Registry::start().await;
    let digest = digest_of(b"abcdef");
    let begun = registry
        .check("POST /v2/web/blobs/uploads/", &[PUSHER], "", &["202 Accepted"])
        .await;
    let upload = begun
        .lines()
        .find_map(|line| line.strip_prefix("location: "))
        .unwrap();
    let patch = format!("PATCH {upload}");
    registry
        .check(&patch, &[PUSHER, "content-range: 0-2"], "abc", &["range: 0-2"])
        .await;
    registry
        .check(
            &patch,
            &[PUSHER, "content-range: 4-5"],
            "ef",
            &["416 Range", "range: 0-2"],
        )
        .await;
    registry.check(&patch, &[], "def", &["UNAUTHORIZED"]).await;
    registry
        .check(
            &format!("PUT {upload}?digest={digest}"),
            &[PUSHER],
            "def",
            &["201 Created"],
        )
        .await;
    assert_eq!(registry.store.size(digest), Some(6));
}

#[tokio::test]
async fn tags_are_paged() {
    let registry = Registry::start().await;
    for image in ["web:1", "web:2", "web:3", "db:4"] {
        registry.store.image(image, "layer").await;
    }
    registry
        .check(
            "GET /v2/web/tags/list?n=2",
            &[],
            "",
            &[r#"["1","2"]"#, "list?n=2&last=2>"],
        )
        .await;
    registry
        .check("GET /v2/web/tags/list?n=2&last=2", &[], "", &[r#"["3"]"#])
        .await;
}

#[tokio::test]
async fn bad_requests_store_nothing() {
    let registry = Registry::start().await;
    let blob = Descriptor::of("", b"abc");
    let incomplete = Manifest::image(&blob, &[]).unwrap().bytes;
    for (line, body, code) in [
        ("PUT /v2/web/manifests/1", "{", "MANIFEST_INVALID"),
        (
            "PUT /v2/web/manifests/1",
            str::from_utf8(&incomplete).unwrap(),
            "MANIFEST_BLOB_UNKNOWN",
        ),
        (
            &format!("POST /v2/web/blobs/uploads/?digest={}", blob.digest),
            "abd",
            "DIGEST_INVALID",
        ),
        (
            "POST /v2/web/blobs/uploads/?digest=md5",
            "",
            "BLOB_UPLOAD_INVALID",
        ),
        ("PATCH /v2/web/blobs/uploads/..", "", "BLOB_UPLOAD_UNKNOWN"),
        ("GET /v2/../tags/list", "", "NAME_INVALID"),
        ("DELETE /v2/web/manifests/1", "", "skep image rm"),
    ] {
        registry.check(line, &[PUSHER], body, &[code]).await;
    }
    registry
        .check("GET /v2/_catalog", &["host: rebound.internal"], "", &["DENIED"])
        .await;
    assert_eq!(
        [
            registry.store.blobs().unwrap(),
            registry.store.partials().unwrap()
        ]
        .concat(),
        []
    );
}
