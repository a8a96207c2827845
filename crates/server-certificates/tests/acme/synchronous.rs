//! Orders at a mock of an ACME server that validates a challenge before it answers the request for that. step-ca always does,
//! Pebble only when it is quick.

use std::{
    future::ready,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use expect_test::expect;
use http::{Request, Response};
use http_body_util::Full;
use serde_json::{Value, json};
use skep_api::PrivateKeyAlgorithm;
use skep_http::{Limits, ServerTls};
use skep_server_certificates::acme;
use tokio::net::TcpListener;

use crate::{
    pebble::tls_pair,
    world::{World, account_key, login},
};

/// The answer to a challenge: one that is already invalid, or an HTTP error.
#[derive(Clone, Copy)]
enum Validation {
    Fails,
    IsRefused,
}

struct Mock {
    url: String,
    validation: Validation,
    challenge: Value,
}

impl Mock {
    fn answer(&mut self, path: &str) -> (u16, Value) {
        let at = |path: &str| format!("{}/{path}", self.url);
        let body = match (path, self.validation) {
            ("/dir", _) => {
                json!({"newNonce": at("nonce"), "newAccount": at("account"), "newOrder": at("order")})
            }
            ("/nonce" | "/account" | "/resource", _) => json!({"status": "valid"}),
            ("/order", _) => {
                json!({"status": "pending", "authorizations": [at("name")], "finalize": at("sign")})
            }
            ("/name", _) => json!({
                "identifier": {"type": "dns", "value": "shop.test"},
                "status": self.challenge["status"],
                "challenges": [self.challenge],
            }),
            ("/challenge", Validation::Fails) => {
                self.challenge["status"] = "invalid".into();
                self.challenge["error"] = json!({"detail": "no TXT record"});
                self.challenge.clone()
            }
            ("/challenge", Validation::IsRefused) => {
                return (403, json!({"detail": "the account is closed"}));
            }
            _ => panic!("unexpected request for {path}"),
        };
        (200, body)
    }
}

/// Serves until the test ends, and returns the address of the directory.
async fn serve(validation: Validation) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let mock = Arc::new(Mutex::new(Mock {
        url: url.clone(),
        validation,
        challenge: json!({"type": "dns-01", "url": format!("{url}/challenge"), "token": "t", "status": "pending"}),
    }));
    let location = format!("{url}/resource");
    let answer = move |request: Request<_>| {
        let (status, body) = mock.lock().unwrap().answer(request.uri().path());
        let response = Response::builder()
            .status(status)
            .header("replay-nonce", "n")
            .header("location", &location);
        ready(response.body(Full::new(Bytes::from(body.to_string()))).unwrap())
    };
    let limits = Limits {
        connections: 8,
        lifetime: None,
        keep_alive: false,
    };
    let (chain, key) = tls_pair();
    let tls = ServerTls::new(&chain, &key).unwrap();
    tokio::spawn(skep_http::serve_with(listener, Some(tls), limits, answer));
    format!("{url}/dir")
}

async fn failure_if(validation: Validation) -> String {
    let mut world = World::new().await;
    let directory = serve(validation).await;
    world.pebble.server.directory.clone_from(&directory);
    let key = account_key(PrivateKeyAlgorithm::ECDSA, 256);
    world.account = acme::login(&world.pebble.server, login(&key)).await.unwrap();
    let failure = world.order(&world.rfc2136("md5", ""), "shop.test").await;
    assert_eq!(world.primary.texts("_acme-challenge.shop.test"), "");
    failure.replace(&directory, "MOCK")
}

#[tokio::test]
async fn a_validation_that_fails_at_once_is_reported_with_its_name_and_remedy() {
    expect!["shop.test could not be confirmed: no TXT record; the ACME server has to see the zone that the solver writes to: check the domain's NS records and DNSSEC"].assert_eq(&failure_if(Validation::Fails).await);
}

#[tokio::test]
async fn a_refused_validation_is_not_blamed_on_the_zone() {
    expect!["the ACME server MOCK: the account is closed"]
        .assert_eq(&failure_if(Validation::IsRefused).await);
}
