//! HTTPRoutes on a Service: weights, timeouts and retries between pods, with curl as the client.

use std::{
    convert::Infallible,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    thread,
};

use http_body_util::BodyExt;
use hyper::{
    Request, Response,
    body::Incoming,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use skep_tests::assert_contains;

use crate::{
    site::{SOON, Site, until},
    sockets::End,
};

const PORT: u16 = 7100;
const OBJECTS: &str = "
{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 7100}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: own}, spec: {selector: {app: client}, ports: [{port: 80, targetPort: 7100}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: next, namespace: plain}, spec: {selector: {app: outsider}, ports: [{port: 80, targetPort: 7100}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: api, namespace: plain}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: default}], to: [{group: '', kind: Service}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: api}
spec:
  parentRefs: [{group: '', kind: Service, name: api}]
  rules:
  - {matches: [{path: {value: /split}}], backendRefs: [{name: api, port: 80, weight: 3}, {name: next, namespace: plain, port: 80}]}
  - {matches: [{path: {value: /next}}], backendRefs: [{name: next, namespace: plain, port: 80}], timeouts: {request: 3s}}
  - {matches: [{path: {value: /own}}], backendRefs: [{name: own, port: 80}]}
  - {matches: [{path: {value: /silent}}], backendRefs: [{name: api, port: 80}], timeouts: {request: 200ms}}
  - {matches: [{path: {value: /flaky}}], backendRefs: [{name: api, port: 80}], retry: {codes: [503], attempts: 2, backoff: 10ms}}
";

#[test]
fn a_route_on_a_service_splits_limits_and_repeats_requests() {
    let mut site = Site::start();
    for (name, end) in [
        ("web", &site.web),
        ("outsider", &site.outsider),
        ("client", &site.client),
    ] {
        serve(name, end);
    }
    site.cluster.apply(OBJECTS);
    until("the status names the missing label", || {
        site.cluster
            .object("httproute/api")
            .to_string()
            .contains("is not in the mesh")
    });
    site.label("permissive");
    let api = site.cluster.object("service/api")["spec"]["clusterIP"]
        .as_str()
        .unwrap()
        .to_owned();
    let curl = |from: &End, rest: &str| {
        from.run(&format!(
            "curl -s --noproxy '*' -m 30 -w ' %{{http_code}}\\n' http://{api}{rest}"
        ))
    };
    let client = site.client.clone();
    let get = |rest: &str| curl(&client, rest);
    until("the route applies", || {
        get("/next").starts_with("outsider") && site.is_encrypted() == Some(true)
    });
    assert_contains(
        &site.cluster.ok(&["describe", "httproute/api"]),
        "Service default/api, port 80",
    );

    // All of these use one connection. Six standard deviations are allowed.
    let split = get("/split/[1-400]");
    assert_eq!(split.matches(" 200\n").count(), 400);
    assert!((48..=152).contains(&split.matches("outsider").count()), "{split}");
    assert_contains(&get("/silent"), " 504\n");
    assert_contains(&get("/other"), " 404\n");
    assert_contains(&get("/own"), "client HTTP/1.1");
    assert_contains(&curl(&site.outsider, "/next"), "web HTTP/1.1");
    let expected = format!("web HTTP/1.1 {} [\"203.0.113.9\"] secret 200\n", client.address);
    let put = || {
        assert_eq!(
            get("/flaky -X PUT -d secret -H 'X-Forwarded-For: 203.0.113.9'"),
            expected
        );
    };
    assert!(!site.nodes[1].captures("PUT /flaky", put));
    assert_eq!(
        get("/flaky --http2-prior-knowledge"),
        format!("web HTTP/2.0 {} []  200\n", client.address)
    );
    assert_contains(&get("/flaky -d once"), " 503\n");

    policies_hold_for_the_backend(&site, || get("/next").starts_with("outsider"));
    site.cluster.agents[0].kill();
    assert_contains(&get("/next"), "outsider");
    let mut idle = connect(&client, &api);
    assert_contains(&request(&mut idle), "outsider");
    site.cluster.start_agent(0, &site.machines[0]);
    assert_eq!(
        idle.read(&mut [0]).unwrap(),
        0,
        "a replaced netd ends its connections"
    );

    let mut open = connect(&client, &api);
    assert_contains(&request(&mut open), "outsider");
    site.cluster.ok(&["delete", "httproute/api"]);
    until("an open connection outlasts its route", || {
        request(&mut open).contains("web HTTP/1.1")
    });
}

fn policies_hold_for_the_backend(site: &Site, is_reached: impl Fn() -> bool) {
    let policies = [
        ("networkpolicy", "apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed, namespace: plain}, spec: {podSelector: {}}"),
        ("clusternetworkpolicy", "apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: closed}, spec: {tier: Admin, priority: 1,
  subject: {namespaces: {matchLabels: {kubernetes.io/metadata.name: plain}}}, ingress: [{action: Deny, from: [{namespaces: {}}]}]}"),
    ];
    for (kind, policy) in policies {
        site.cluster.apply(&format!("{{{policy}}}"));
        until("the policy refuses the client", || !is_reached());
        site.cluster.ok(&["delete", "-n", "plain", kind, "closed"]);
        until("the backend is reached again", &is_reached);
    }
}

fn connect(client: &End, address: &str) -> TcpStream {
    let stream = client
        .namespace
        .run(|| TcpStream::connect((address, 80)))
        .unwrap()
        .unwrap();
    stream.set_read_timeout(Some(SOON / 2)).unwrap();
    stream
}

fn request(stream: &mut TcpStream) -> String {
    stream
        .write_all(b"GET /next HTTP/1.1\r\nHost: api\r\n\r\n")
        .unwrap();
    let mut response = String::new();
    while !response.ends_with("[] ") {
        let mut byte = [0];
        stream.read_exact(&mut byte).expect(&response);
        response.push(byte[0].into());
    }
    response
}

/// Answers with its name and the request. `/silent` never answers, and `/flaky` fails twice out of three times.
fn serve(name: &'static str, end: &End) {
    let listener = end
        .namespace
        .run(|| TcpListener::bind(("0.0.0.0", PORT)))
        .unwrap()
        .unwrap();
    let count = Arc::new(AtomicUsize::new(0));
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let count = Arc::clone(&count);
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .unwrap();
            thread::spawn(move || runtime.block_on(serve_connection(name, stream, count)));
        }
    });
}

async fn serve_connection(name: &'static str, stream: TcpStream, count: Arc<AtomicUsize>) -> Option<()> {
    let client = stream.peer_addr().ok()?.ip();
    let mut start = [0; 3];
    stream.peek(&mut start).ok()?;
    stream.set_nonblocking(true).ok()?;
    let stream = TokioIo::new(tokio::net::TcpStream::from_std(stream).ok()?);
    let service = service_fn(move |request: Request<Incoming>| {
        let (head, body) = request.into_parts();
        let fails = head.uri.path() == "/flaky" && count.fetch_add(1, Relaxed) % 3 < 2;
        async move {
            if head.uri.path() == "/silent" {
                std::future::pending::<()>().await;
            }
            let body = body.collect().await.unwrap().to_bytes();
            let forwarded = Vec::from_iter(head.headers.get_all("x-forwarded-for"));
            let text = format!(
                "{name} {:?} {client} {forwarded:?} {}",
                head.version,
                String::from_utf8_lossy(&body)
            );
            Ok::<_, Infallible>(
                Response::builder()
                    .status(if fails { 503 } else { 200 })
                    .body(text)
                    .unwrap(),
            )
        }
    });
    match &start {
        b"PRI" => http2::Builder::new(TokioExecutor::new())
            .serve_connection(stream, service)
            .await
            .ok(),
        _ => http1::Builder::new().serve_connection(stream, service).await.ok(),
    }
}
