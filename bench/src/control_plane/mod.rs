//! Benchmark: the same objects are applied to skep and to kube-apiserver with etcd, and then changed. One runs at a time.
//!
//! Four in ten are pods in groups of five replicas, which wait at a scheduling gate; the others are ConfigMaps and Secrets.
//! skep's server also runs its controllers and its scheduler, and records its history.

mod servers;

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::{StreamExt, stream};
use rand::{RngExt, SeedableRng, distr::Alphanumeric, rngs::StdRng};
use serde_json::{Value, json};
use skep_tests::{
    ControlPlane, as_soon_as,
    rest::{JSON, Rest},
};
use tokio::runtime::Runtime;

use self::servers::{Kubernetes, Servers};
use crate::{
    process::{cpu_seconds, proportional_mib},
    report::{Report, Row},
    rounds::{timed, wait},
};

const AIM: f64 = 0.07;
const CLIENTS: usize = 16;
const NAMESPACE: &str = "/api/v1/namespaces/default";
const START_WITHIN: Duration = Duration::from_secs(120);

/// Lets allocators and collectors return what they have needed only for the writes.
const SETTLE: Duration = Duration::from_secs(30);

struct Figures {
    cpu_seconds: f64,
    filled_mib: f64,
    restart_seconds: f64,
}

pub(crate) fn run(report: &mut Report, objects: usize) {
    let runtime = Runtime::new().expect("a runtime");
    let _inside = runtime.enter();
    eprintln!("control-plane: {objects} objects with skep");
    let ours = measure(&runtime, &mut ControlPlane::on_loopback(1), objects);
    eprintln!("control-plane: with kube-apiserver and etcd");
    let peer = measure(&runtime, &mut Kubernetes::start(), objects);
    let mut add = |what: &str, figure: fn(&Figures) -> f64, unit, aim| {
        let row = format!("{what}, {objects} objects");
        report.add(Row::new(
            "control-plane",
            row,
            [figure(&ours), figure(&peer)],
            unit,
            aim,
        ));
    };
    add("processor time", |all| all.cpu_seconds, "s", AIM);
    add("memory", |all| all.filled_mib, "MiB", AIM);
    add("restart after SIGKILL", |all| all.restart_seconds, "s", 1.0);
}

fn measure(runtime: &Runtime, servers: &mut dyn Servers, objects: usize) -> Figures {
    let await_object = |servers: &dyn Servers, path: &str| {
        as_soon_as("the server answers", START_WITHIN, || {
            runtime.block_on(servers.client().get(path, JSON))
        });
    };
    let sum =
        |servers: &dyn Servers, figure: fn(u32) -> f64| servers.pids().into_iter().map(figure).sum::<f64>();
    await_object(servers, NAMESPACE);
    let clients = [(); CLIENTS].map(|()| servers.client());
    // Kubernetes runs without the controller that would create it.
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}});
    runtime.block_on(apply(&clients[0], &account));
    let before = sum(servers, cpu_seconds);
    for version in ["1", "2"] {
        let write = async |number| apply(&clients[number % CLIENTS], &object(number, version)).await;
        runtime.block_on(stream::iter(0..objects).for_each_concurrent(CLIENTS, write));
    }
    let cpu_seconds = sum(servers, cpu_seconds) - before;
    wait(SETTLE);
    Figures {
        cpu_seconds,
        filled_mib: sum(servers, proportional_mib),
        restart_seconds: timed(|| {
            servers.restart();
            await_object(servers, &path(&object(objects - 1, "2")));
        }),
    }
}

async fn apply(client: &Rest, object: &Value) {
    let path = format!("{}?fieldManager=bench", path(object));
    let sent = client.send(
        "PATCH",
        &path,
        "application/apply-patch+yaml",
        object.to_string().into(),
    );
    let answer = sent.await.expect("the server answers");
    let code = answer.code;
    let body = answer.bytes().await;
    assert!(matches!(code, 200 | 201), "{path}: {code} {body:?}");
}

fn path(object: &Value) -> String {
    let [kind, name] =
        [&object["kind"], &object["metadata"]["name"]].map(|text| text.as_str().expect("a string"));
    format!("{NAMESPACE}/{}s/{name}", kind.to_lowercase())
}

fn object(number: usize, version: &str) -> Value {
    let text = |bytes| {
        let letters = StdRng::seed_from_u64(number as u64).sample_iter(Alphanumeric);
        String::from_iter(letters.take(bytes).map(char::from))
    };
    let (kind, field, content) = match number % 10 {
        replica @ 0..4 => ("Pod", "spec", pod_spec((number / 10 * 4 + replica) / 5)),
        4..7 => ("ConfigMap", "data", json!({"app.conf": text(900)})),
        _ => ("Secret", "data", json!({"key": STANDARD.encode(text(400))})),
    };
    let labels = json!({"app": format!("a{}", number / 50), "tier": "shop", "version": version});
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": format!("o{number}"), "labels": labels}, field: content})
}

fn pod_spec(group: usize) -> Value {
    let env = (0..8).map(|index| json!({"name": format!("V{index}"), "value": format!("{group}-{index}")}));
    let probe = json!({"httpGet": {"path": "/health", "port": 8080}});
    json!({
        "schedulingGates": [{"name": "example.com/wait"}],
        "containers": [{
            "name": "main", "image": format!("shop-{group}:1"), "env": Value::from_iter(env), "ports": [{"containerPort": 8080}],
            "livenessProbe": probe, "readinessProbe": probe,
            "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "128Mi"}},
        }],
    })
}
