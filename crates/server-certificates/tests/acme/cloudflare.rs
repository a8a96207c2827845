//! Orders through a mock of Cloudflare's API, which writes its records into the real name server.

use std::sync::Arc;

use bytes::Bytes;
use expect_test::expect;
use http::{Request, Response, request::Parts};
use http_body_util::{BodyExt, Full};
use serde_json::{Value, json};
use skep_http::Limits;
use tokio::{net::TcpListener, process::Command, sync::Mutex};

use crate::{bind::SECRET, world::World};

struct Api {
    name_server_port: u16,
    records: Vec<Value>,
}

impl Api {
    async fn answer(&mut self, head: &Parts, body: &[u8]) -> (u16, Value) {
        let has = |name: &str, value: &str| head.headers.get(name).is_some_and(|sent| sent == value);
        let has_key = has("x-auth-key", SECRET) && has("x-auth-email", "a@shop.test");
        if !has_key && !has("authorization", &format!("Bearer {SECRET}")) {
            return (
                403,
                json!({"success": false, "errors": [{"code": 9109, "message": "Invalid access token"}]}),
            );
        }
        let result = match (head.method.as_str(), head.uri.path()) {
            ("GET", "/zones") if head.uri.query() == Some("name=shop.test") => json!([{"id": "z"}]),
            ("GET", "/zones") => json!([]),
            ("GET", "/zones/z/dns_records") => json!(self.records),
            ("POST", "/zones/z/dns_records") => {
                let mut record: Value = serde_json::from_slice(body).unwrap();
                record["id"] = self.records.len().to_string().into();
                self.update("add", &record).await;
                self.records.push(record.clone());
                record
            }
            ("DELETE", path) => {
                let id = path.strip_prefix("/zones/z/dns_records/").unwrap();
                let index = self.records.iter().position(|record| record["id"] == id).unwrap();
                let record = self.records.remove(index);
                self.update("delete", &record).await;
                json!({"id": id})
            }
            other => panic!("unexpected call {other:?}"),
        };
        (200, json!({"success": true, "errors": [], "result": result}))
    }

    async fn update(&self, verb: &str, record: &Value) {
        let [name, content] = ["name", "content"].map(|field| record[field].as_str().unwrap());
        let port = self.name_server_port;
        let script = format!(
            "echo 'server 127.0.0.1 {port}\nzone shop.test\nupdate {verb} {name}. 60 TXT {content}\nsend' | nsupdate -y hmac-sha256:sha256:{SECRET}"
        );
        assert!(
            Command::new("sh")
                .args(["-c", &script])
                .status()
                .await
                .unwrap()
                .success()
        );
    }
}

async fn start(records: Vec<Value>) -> (World, Arc<Mutex<Api>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let world = World::start(true, |settings| settings.cloudflare_api = url).await;
    let api = Arc::new(Mutex::new(Api {
        name_server_port: world.primary.port,
        records,
    }));
    let limits = Limits {
        connections: 8,
        lifetime: None,
        keep_alive: false,
    };
    let served = api.clone();
    tokio::spawn(skep_http::serve(listener, limits, move |request: Request<_>| {
        let api = served.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = BodyExt::collect(body).await.unwrap().to_bytes();
            let (status, answer) = api.lock().await.answer(&head, &body).await;
            Response::builder()
                .status(status)
                .body(Full::new(Bytes::from(answer.to_string())))
                .unwrap()
        }
    }));
    (world, api)
}

fn token(entry: &str) -> String {
    format!("cloudflare: {{apiTokenSecretRef: {{name: tsig, key: {entry}}}}}")
}

#[tokio::test]
async fn a_token_or_a_key_proves_names_and_the_records_of_others_stay() {
    let foreign =
        vec![json!({"id": "0", "name": "_acme-challenge.shop.test", "content": "of another client"})];
    let (world, api) = start(foreign.clone()).await;
    assert_eq!(
        world.order(&token("right"), "shop.test, '*.shop.test'").await,
        "*.shop.test shop.test"
    );
    let key = "cloudflare: {email: a@shop.test, apiKeySecretRef: {name: tsig, key: right}}";
    assert_eq!(world.order(key, "a.b.shop.test").await, "a.b.shop.test");
    assert_eq!(api.lock().await.records, foreign);
}

#[tokio::test]
async fn failures_name_their_remedy() {
    let (mut world, _) = start(Vec::new()).await;
    let failures = [
        world.order(&token("wrong"), "shop.test").await,
        world.order(&token("absent"), "shop.test").await,
        world.order(&token("right"), "alias.test").await,
    ];
    expect![[r#"
        Cloudflare's API: 403 Forbidden: Invalid access token; the token needs the permissions Zone:Read and DNS:Edit for the zone
        the login for Cloudflare cannot be read: put it, as one line, under `absent` in the issuer's secret tsig
        Cloudflare's API: no zone of this login has _acme-challenge.alias.test: the token needs the permissions Zone:Read and DNS:Edit for the zone"#]]
    .assert_eq(&failures.join("\n"));

    world.pebble.server.profile = "eternal".to_owned();
    let failure = world.order(&token("right"), "shop.test").await;
    assert!(
        failure.contains("it has no profile \"eternal\": remove spec.acme.profile"),
        "{failure}"
    );
}
