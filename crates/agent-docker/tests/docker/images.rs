//! Images.

use base64::{Engine as _, engine::general_purpose::URL_SAFE};
use skep_agent_docker::Docker;
use skep_agent_runtime::{Credentials, HOLDER_IMAGE, ImageInfo, Runtime, RuntimeError};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
    sync::mpsc,
};

use crate::engine::{Engine, docker};

/// The containerd store also names each image by its digest, even one that is from no registry.
fn tags(image: &ImageInfo) -> Vec<String> {
    Vec::from_iter(image.names.iter().filter(|name| !name.contains('@')).cloned())
}

#[tokio::test]
async fn an_image_is_known_by_name_and_id() {
    let engine = Engine::new().await;
    let image = engine
        .docker
        .image(&engine.image())
        .await
        .expect("an answer")
        .expect("it is there");
    assert_eq!(tags(&image), [engine.image()]);
    assert_eq!(image.user, "");
    assert!(image.size_bytes > 500_000, "{}", image.size_bytes);
    assert_eq!(engine.docker.image(&image.id).await, Ok(Some(image.clone())));
    let all = engine.docker.images().await.expect("a list");
    assert!(
        all.iter()
            .any(|one| one.id == image.id && one.names == image.names && one.size_bytes > 500_000),
        "{all:?}"
    );
}

#[tokio::test]
async fn a_missing_image_is_none() {
    let engine = Engine::new().await;
    assert_eq!(engine.docker.image("skep-agent-test/nowhere:1").await, Ok(None));
}

#[tokio::test]
async fn an_image_in_use_stays_even_when_its_container_has_ended() {
    let engine = Engine::new().await;
    let image = engine
        .docker
        .image(&engine.image())
        .await
        .expect("an answer")
        .expect("it is there");
    let id = engine.run(&engine.script("true")).await;
    engine.ended(&id).await;
    let error = engine
        .docker
        .remove_image(&image.id)
        .await
        .expect_err("a container uses it");
    assert!(error.to_string().contains("used by stopped container"), "{error}");
    engine.docker.remove(&id).await.expect("it goes");
    engine
        .docker
        .remove_image(&image.id)
        .await
        .expect("nothing uses it");
    assert_eq!(engine.docker.image(&engine.image()).await, Ok(None));
    engine
        .docker
        .remove_image(&image.id)
        .await
        .expect("it is gone already");
}

#[tokio::test]
async fn an_image_that_stays_keeps_all_its_names() {
    let engine = Engine::new().await;
    let names = ["stable", "old"].map(|tag| format!("skep-agent-test/{tag}:{}", &engine.image()[24..]));
    for name in &names {
        docker(&["tag", &engine.image(), name]);
    }
    let find = async || engine.docker.image(&engine.image()).await.expect("an answer");
    let before = find().await.expect("it is there");
    assert_eq!(tags(&before).len(), 3);
    let container = engine
        .docker
        .create(&engine.script("true"))
        .await
        .expect("it is made");
    engine
        .docker
        .remove_image(&before.id)
        .await
        .expect_err("a container uses it");
    let after = find().await.expect("it is there");
    let sorted = |mut names: Vec<String>| {
        names.sort();
        names
    };
    assert_eq!(sorted(after.names), sorted(before.names));
    engine.docker.remove(&container).await.expect("it goes");
    engine
        .docker
        .remove_image(&before.id)
        .await
        .expect("nothing uses it");
    for name in &names {
        assert_eq!(engine.docker.image(name).await, Ok(None));
    }
}

#[tokio::test]
async fn a_registry_that_does_not_answer_is_reported_with_the_engines_message() {
    let engine = Engine::new().await;
    let credentials = Credentials {
        server: "localhost:1".to_owned(),
        ..Credentials::default()
    };
    for credentials in [None, Some(&credentials)] {
        let error = engine
            .docker
            .pull("localhost:1/web:v1", credentials)
            .await
            .expect_err("nobody listens");
        assert!(
            matches!(&error, RuntimeError::Engine(words) if words.contains("localhost:1")),
            "{error:?}"
        );
    }
}

#[tokio::test]
async fn the_holders_image_is_there_once_it_is_requested() {
    let engine = Engine::new().await;
    let calls = (0..8).map(|_| engine.docker.ensure_holder_image());
    for answer in futures::future::join_all(calls).await {
        answer.expect("it is made or found");
    }
    let image = engine
        .docker
        .image(HOLDER_IMAGE)
        .await
        .expect("an answer")
        .expect("it is there");
    assert!(image.size_bytes < 1024, "{} bytes", image.size_bytes);
}

/// A fake engine that reports the credentials of a pull request.
async fn pulls_with(credentials: Credentials) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let host = format!("tcp://{}", listener.local_addr().expect("it is bound"));
    let (sender, mut received) = mpsc::channel(1);
    let engine = tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.expect("a client");
            let mut stream = BufReader::new(stream);
            let mut line = String::new();
            while line != "\r\n" {
                line.clear();
                if stream.read_line(&mut line).await.expect("a request") == 0 {
                    break;
                }
                if let Some(auth) = line.strip_prefix("x-registry-auth: ") {
                    sender.send(auth.trim().to_owned()).await.expect("somebody waits");
                }
            }
            let body = r#"{"ApiVersion":"1.41"}"#;
            let answer = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(answer.as_bytes()).await.expect("it listens");
        }
    });
    let pulled = Docker::new(&host).pull("r.io/web:v1", Some(&credentials)).await;
    let auth = received.try_recv();
    engine.abort();
    auth.unwrap_or_else(|_| panic!("no credentials came: {pulled:?}"))
}

#[tokio::test]
async fn credentials_come_as_the_engine_reads_them() {
    let credentials = Credentials {
        server: "r.io".to_owned(),
        username: "ci".to_owned(),
        password: "Secret~1?>~".to_owned(),
    };
    let auth = pulls_with(credentials).await;
    assert!(
        auth.contains(['-', '_']),
        "this password shows the difference: {auth}"
    );
    let text = URL_SAFE.decode(&auth).expect("base64url");
    let text = String::from_utf8(text).expect("text");
    assert!(text.contains(r#""password":"Secret~1?>~""#), "{text}");
}
