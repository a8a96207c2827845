//! Logins, aliases and causes: what the comparison with nginx cannot ask, as it depends on changes of objects or on reports.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use skep_net_ingress::Report;
use tokio::{io::AsyncWriteExt, net::TcpStream};

use crate::harness::{Proxy, echo, fetch_on, ingress, raw, read_head, service};

fn secret(key: &str, text: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "users", "namespace": "shop"},
        "data": {key: BASE64_STANDARD.encode(text)},
    })
}

/// An Ingress of another name for one path of a host.
pub(crate) fn at_path(mut ingress: Value, path: &str) -> Value {
    ingress["metadata"]["name"] = json!(path.trim_matches('/'));
    ingress["spec"]["rules"][0]["http"]["paths"][0]["path"] = json!(path);
    ingress
}

async fn status(proxy: &Proxy, host: &str, path: &str, user: &str) -> String {
    let user = BASE64_STANDARD.encode(user);
    let request = format!(
        "GET {path} HTTP/1.1\r\nhost: {host}\r\nauthorization: Basic {user}\r\nconnection: close\r\n\r\n"
    );
    proxy.fetch(&request).await[9..12].to_owned()
}

pub(crate) async fn notice(proxy: &mut Proxy, reason: &str) -> String {
    let take = |report| match report {
        Report::Notice(notice) if notice.reason == reason => Some(notice.message),
        _ => None,
    };
    proxy.report(take).await
}

#[tokio::test]
async fn a_route_is_closed_without_its_passwords_and_follows_their_changes() {
    let basic = ingress(
        "a.com",
        "web",
        &[("auth-type", "basic"), ("auth-secret", "shop/users")],
    );
    let mut proxy = Proxy::start(&[service("web", &[echo("web").await]), vec![basic]].concat()).await;
    assert_eq!(status(&proxy, "a.com", "/", "ann:one").await, "503");

    proxy
        .apply(&[secret(
            "auth",
            "\u{feff}ann:{PLAIN}one\r\n\r\nbob:rl0uE4Kl2.Fdg\r\n",
        )])
        .await;
    assert!(
        notice(&mut proxy, "Passwords")
            .await
            .contains("user `bob` cannot log in")
    );
    assert_eq!(status(&proxy, "a.com", "/", "ann:one").await, "200");
    assert_eq!(status(&proxy, "a.com", "/", "ann:two").await, "401");

    proxy.apply(&[secret("auth", "ann:{PLAIN}two")]).await;
    assert_eq!(status(&proxy, "a.com", "/", "ann:one").await, "401");

    let by_map = [
        ("auth-type", "basic"),
        ("auth-secret", "users"),
        ("auth-secret-type", "auth-map"),
    ];
    proxy
        .apply(&[secret("bob", "{PLAIN}three"), ingress("a.com", "web", &by_map)])
        .await;
    assert_eq!(status(&proxy, "a.com", "/", "bob:three").await, "200");

    proxy
        .apply(&[ingress(
            "a.com",
            "web",
            &[("auth-type", "basic"), ("auth-secret", "bank/users")],
        )])
        .await;
    assert!(
        notice(&mut proxy, "Refused")
            .await
            .contains("a secret of this namespace")
    );
    assert_eq!(status(&proxy, "a.com", "/", "bob:three").await, "503");
}

#[tokio::test]
async fn the_access_log_distinguishes_the_causes_of_refusals() {
    let logged = |host: &str, more: &[(&str, &str)]| {
        let mut ingress = ingress(host, "web", more);
        ingress["metadata"]["annotations"]["skep.io/access-log"] = json!("true");
        ingress
    };
    let others = vec![
        secret("auth", "ann:{PLAIN}one"),
        logged("basic.com", &[("auth-type", "basic"), ("auth-secret", "users")]),
        logged("closed.com", &[("auth-type", "basic"), ("auth-secret", "absent")]),
        logged("port.com", &[("auth-url", "http://web.shop.svc:8123/")]),
    ];
    let mut proxy = Proxy::start(&[service("web", &[echo("web").await]), others].concat()).await;
    let cause = |report| match report {
        Report::Request(access) => Some(format!("{} {}", access.status, access.cause)),
        _ => None,
    };
    proxy.fetch("GET / basic.com").await;
    assert_eq!(proxy.report(cause).await, "401 This address needs a password.");
    for (host, code, part) in [
        ("basic.com", "401", "password is wrong"),
        ("closed.com", "503", "a guard that skep cannot apply"),
        ("port.com", "500", "8123"),
    ] {
        status(&proxy, host, "/", "ann:two").await;
        let cause = proxy.report(cause).await;
        assert!(cause.starts_with(code) && cause.contains(part), "{host}: {cause}");
    }
}

#[tokio::test]
async fn a_login_service_on_the_same_host_is_reached_through_its_ingress() {
    let login = raw(|head, _| {
        let is_known =
            head.starts_with("GET /oauth2/auth ") && head.contains(&BASE64_STANDARD.encode("ann:one"));
        format!(
            "HTTP/1.1 {} -\r\ncontent-length: 0\r\n\r\n",
            if is_known { 202 } else { 401 }
        )
    });
    let guarded = ingress("a.com", "web", &[("auth-url", "https://$host/oauth2/auth")]);
    let objects = [
        service("web", &[echo("web").await]),
        service("login", &[login.await]),
        vec![guarded],
    ];
    let mut proxy = Proxy::start(&objects.concat()).await;
    assert_eq!(status(&proxy, "a.com", "/", "ann:one").await, "500");
    assert!(
        notice(&mut proxy, "RequestFailed")
            .await
            .contains("got 500: auth-url: no Ingress of this host serves its path")
    );

    proxy
        .apply(&[at_path(ingress("a.com", "login", &[]), "/oauth2")])
        .await;
    assert_eq!(status(&proxy, "a.com", "/", "ann:one").await, "200");
    assert_eq!(status(&proxy, "a.com", "/", "ann:two").await, "401");
}

#[tokio::test]
async fn an_alias_has_the_guards_of_its_host_and_yields_to_rules() {
    let open = ingress(
        "a.com",
        "web",
        &[("server-alias", "b.com, c.com"), ("from-to-www-redirect", "true")],
    );
    let closed = at_path(
        ingress("a.com", "web", &[("allowlist-source-range", "192.0.2.1")]),
        "/admin",
    );
    let services = [
        service("web", &[echo("web").await]),
        service("own", &[echo("own").await]),
    ];
    let proxy = Proxy::start(
        &[
            services.concat(),
            vec![open, closed, ingress("c.com", "own", &[])],
        ]
        .concat(),
    )
    .await;
    assert!(proxy.fetch("GET /x b.com").await.contains("web\nGET /x "));
    assert_eq!(status(&proxy, "b.com", "/admin", "").await, "403");
    assert!(proxy.fetch("GET /x c.com").await.contains("own\nGET /x "));
    let moved = proxy.fetch("GET /x?y www.a.com").await;
    assert!(
        moved.starts_with("HTTP/1.1 308 ") && moved.contains("location: http://a.com/x?y\r\n"),
        "{moved}"
    );
}

#[tokio::test]
async fn an_external_name_follows_its_service_and_never_leads_to_the_node() {
    let alias = |name: &str| {
        json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "alias", "namespace": "shop"},
            "spec": {"type": "ExternalName", "externalName": name},
        })
    };
    let logged = ingress("a.com", "alias", &[("enable-access-log", "true")]);
    let mut proxy = Proxy::start(&[alias("web.shop.svc"), logged]).await;
    assert_eq!(status(&proxy, "a.com", "/", "").await, "503");
    proxy.apply(&service("web", &[echo("web").await])).await;
    assert_eq!(status(&proxy, "a.com", "/", "").await, "200");

    proxy.apply(&[alias("localhost")]).await;
    assert_eq!(status(&proxy, "a.com", "/", "").await, "503");
    let cause = |report| match report {
        Report::Request(access) if access.cause.starts_with("localhost") => Some(access.cause),
        _ => None,
    };
    assert!(proxy.report(cause).await.contains("only loopback"));
}

#[tokio::test]
async fn requests_with_one_key_stay_with_an_endpoint_and_fall_back_without_any() {
    let hashed = ingress(
        "a.com",
        "web",
        &[("upstream-hash-by", "$arg_user"), ("default-backend", "pages")],
    );
    let endpoints = [echo("one").await, echo("two").await, echo("three").await];
    let objects = [
        service("web", &endpoints),
        service("pages", &[echo("pages").await]),
        vec![hashed],
    ];
    let mut proxy = Proxy::start(&objects.concat()).await;
    let mut used = std::collections::BTreeSet::new();
    for user in 0..40 {
        let endpoint = async |path: &str| {
            let answer = proxy.fetch(&format!("GET {path}?user={user} a.com")).await;
            answer
                .split_once("\r\n\r\n")
                .unwrap()
                .1
                .lines()
                .next()
                .unwrap()
                .to_owned()
        };
        assert_eq!(endpoint("/a").await, endpoint("/b").await);
        used.insert(endpoint("/c").await);
    }
    assert!(used.len() > 1, "{used:?}");

    proxy.apply(&service("web", &[])).await;
    let answer = proxy.fetch("GET /a a.com").await;
    assert!(
        answer.contains("pages\nGET /a ") && answer.contains("x-code: 503\r\n"),
        "{answer}"
    );
}

#[tokio::test]
async fn odd_request_lines_are_escaped_on_a_kept_connection_and_bodies_are_not() {
    let web = raw(|head, _| {
        format!(
            "HTTP/1.1 204 -\r\nx-line: {}\r\n\r\n",
            head.lines().next().unwrap()
        )
    })
    .await;
    let proxy = Proxy::start(&[service("web", &[web]), vec![ingress("a.com", "web", &[])]].concat()).await;
    let mut stream = TcpStream::connect(proxy.http).await.unwrap();
    for _ in 0..2 {
        stream
            .write_all(b"GET /?a=\"\xe9\" HTTP/1.1\r\nhost: a.com\r\n\r\n")
            .await
            .unwrap();
        let head = read_head(&mut stream).await.unwrap();
        assert!(head.contains("x-line: GET /?a=%22%E9%22 "), "{head}");
    }
    // This body looks like a request line, and comes in a read of its own. The service takes it for its second request.
    let body = "GET /\"a\" HTTP/1.1\r\n\r\n";
    let head = format!(
        "POST / HTTP/1.1\r\nhost: a.com\r\nexpect: 100-continue\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    assert!(read_head(&mut stream).await.unwrap().starts_with("HTTP/1.1 100 "));
    // Escaped, it would be longer than its declared length, and its rest would spoil the next request.
    let answers = fetch_on(
        stream,
        &format!("{body}GET /last HTTP/1.1\r\nhost: b.com\r\nconnection: close\r\n\r\n"),
    )
    .await;
    assert!(
        answers.starts_with("HTTP/1.1 204 ") && answers.contains("HTTP/1.1 404 "),
        "{answers}"
    );
}
