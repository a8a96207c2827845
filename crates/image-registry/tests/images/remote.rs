//! The client against scripted registries.

use futures::TryStreamExt;
use skep_image_registry::{Auth, Credentials, Descriptor, Error, Remote, Source, digest_of, fetch_manifest};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
};

use crate::fixture::name;

const CHALLENGE: &str = "401 \r\nwww-authenticate: Bearer realm=\"/token\"\r\n\r\n";

/// Answers each request's head with the text after `HTTP/1.1`; returns the address.
async fn scripted(mut answer: impl FnMut(&str) -> String + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while stream.read_line(&mut head).await.unwrap() > 2 {}
            let response = format!("HTTP/1.1 {}", answer(&head));
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    address
}

async fn read(remote: &Remote, registry: &str, offset: u64) -> Result<String, Error> {
    let content = remote
        .blob(&name(&format!("{registry}/web")), &Descriptor::default(), offset)
        .await?;
    Ok(String::from_utf8(content.try_collect::<Vec<_>>().await?.concat()).unwrap())
}

pub(crate) fn client(password: &str) -> Remote {
    Remote::new(Auth::Given(Credentials {
        username: "deployer".to_owned(),
        password: password.to_owned(),
    }))
}

#[tokio::test]
async fn expired_tokens_are_replaced_and_not_sent_to_the_storage() {
    let storage = scripted(|head| format!("200 \r\n\r\n{head}")).await;
    let mut valid = 0;
    let registry = scripted(move |head| {
        if head.starts_with("GET /token?service=&scope=repository%3Aweb%3Apull") && head.contains("Basic ") {
            format!("200 \r\n\r\n{{\"access_token\": \"t{valid}\"}}")
        } else if head.contains(&format!("Bearer t{valid}")) {
            valid += 1;
            format!("307 \r\nlocation: http://{storage}/signed\r\n\r\n")
        } else {
            CHALLENGE.to_owned()
        }
    })
    .await;
    let remote = client("secret");
    for _ in 0..2 {
        let echoed = read(&remote, &registry, 0).await.unwrap();
        assert!(
            echoed.starts_with("GET /signed") && !echoed.contains("authorization"),
            "{echoed}"
        );
    }
    assert!(remote.has_sent_credentials());
    assert!(matches!(
        read(&Remote::new(Auth::Anonymous), &registry, 0).await,
        Err(Error::Denied(_))
    ));
}

#[tokio::test]
async fn an_unchanged_tag_costs_no_pull() {
    let index = |version: usize| {
        format!(r#"{{"schemaVersion": 2, "manifests": [], "annotations": {{"v": "{version}"}}}}"#)
    };
    let (methods, seen) = std::sync::mpsc::channel();
    // The tag moves before the third request, and the fifth is refused.
    let mut count = 0;
    let registry = scripted(move |head| {
        if !head.contains("/manifests/") {
            return "200 \r\n\r\n".to_owned();
        }
        count += 1;
        methods.send(head[..4].trim().to_owned()).unwrap();
        let body = index(usize::from(count >= 3));
        match count {
            5.. => "403 \r\n\r\n".to_owned(),
            _ if head.starts_with("HEAD") => format!(
                "200 \r\ndocker-content-digest: {}\r\n\r\n",
                digest_of(body.as_bytes())
            ),
            _ => format!("200 \r\n\r\n{body}"),
        }
    })
    .await;
    let cache = skep_image_registry::ManifestCache::default();
    let image = name(&format!("{registry}/web:latest"));
    let read = async || {
        fetch_manifest(
            &Remote::new(Auth::Anonymous).with_manifests(cache.clone()),
            &image,
        )
        .await
    };
    for version in [0, 0, 1] {
        assert_eq!(read().await.unwrap().bytes, index(version));
    }
    assert!(matches!(read().await, Err(Error::Denied(_))));
    assert_eq!(
        Vec::from_iter(seen.try_iter()),
        ["GET", "HEAD", "HEAD", "GET", "HEAD", "GET"]
    );
}

#[tokio::test]
async fn a_blob_resumes_whether_or_not_the_registry_honours_ranges() {
    for answer in ["200 \r\n\r\nabcdef", "206 \r\n\r\nef"] {
        let registry = scripted(|_| answer.to_owned()).await;
        assert_eq!(read(&client(""), &registry, 4).await.unwrap(), "ef");
    }
}

#[tokio::test]
async fn redirect_loops_end() {
    let answer = |head: &str| {
        if head.starts_with("GET /v2/ ") {
            "200 \r\n\r\n"
        } else {
            "307 \r\nlocation: /again\r\n\r\n"
        }
        .to_owned()
    };
    let error = read(&client(""), &scripted(answer).await, 0).await.unwrap_err();
    assert!(error.to_string().ends_with("307 Temporary Redirect"), "{error}");
}

#[tokio::test]
async fn a_registry_cannot_substitute_a_pinned_manifest() {
    let registry = scripted(|_| "200 \r\n\r\n{\"schemaVersion\": 2}".to_owned()).await;
    let image = name(&format!("{registry}/web@{}", digest_of(b"other")));
    assert!(matches!(
        fetch_manifest(&client(""), &image).await,
        Err(Error::Corrupt(_))
    ));
}
