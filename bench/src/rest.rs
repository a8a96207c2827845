//! The Kubernetes API beside gRPC, on the same server: lists, gets, writes, and the memory of watches.

use std::{cell::Cell, time::Duration};

use futures::{StreamExt, stream};
use serde_json::{Value, json};
use skep_proto::ListRequest;
use skep_tests::{
    Client,
    rest::{JSON, PROTOBUF, Rest},
};
use tokio::runtime::Runtime;

use crate::{
    endtoend::Server,
    objects,
    process::{cpu_seconds, resident_mib},
    report::{Report, Row},
    rounds::{timed, wait, warmed_up},
};

/// REST may cost this many times as much as gRPC.
const AIM: f64 = 1.5;

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const REQUESTS: usize = 5000;
const AT_ONCE: usize = 32;
const WATCHES: usize = 1000;

/// Lets the allocator return what the server needed only to start.
const SETTLE: Duration = Duration::from_secs(12);

#[derive(Clone, Copy)]
enum Protocol {
    Rest,
    Grpc,
}

const PROTOCOLS: [Protocol; 2] = [Protocol::Rest, Protocol::Grpc];

/// A server with a client of each protocol.
struct Site<'a> {
    runtime: &'a Runtime,
    server: Server,
    rest: Rest,
    grpc: Client,
}

pub(crate) fn run(report: &mut Report, rounds: usize, pods: usize) {
    let runtime = Runtime::new().expect("a runtime");
    let site = Site::start(&runtime);
    site.lists(report, rounds, pods);
    site.requests(report, rounds, "writes", async |protocol, number| {
        site.create(protocol, number).await;
    });
    site.requests(report, rounds, "gets", async |protocol, _| {
        site.get(protocol).await;
    });
    drop(site);
    let memory = PROTOCOLS.map(|protocol| Site::start(&runtime).watches_mib(protocol));
    report.add(Row::new(
        "rest",
        format!("memory of {WATCHES} watches vs gRPC"),
        memory,
        "MiB",
        AIM,
    ));
}

impl<'a> Site<'a> {
    fn start(runtime: &'a Runtime) -> Self {
        let server = Server::start(runtime);
        let _inside = runtime.enter();
        let config = server.plane.config();
        let addresses = &server.plane.addresses;
        Self {
            runtime,
            rest: Rest::new(&config, &addresses[0]),
            grpc: Client::new(&config, addresses),
            server,
        }
    }

    /// Neither client decodes the documents.
    fn lists(&self, report: &mut Report, rounds: usize, pods: usize) {
        let mut grpc = self.server.client(self.runtime);
        objects::create(self.runtime, &grpc, (0..pods).map(pod));
        self.server.wait_for_quiet(self.runtime);
        for (name, accept) in [("table", TABLE), ("JSON", JSON), ("protobuf", PROTOBUF)] {
            let mut list = async |protocol| {
                let request = ListRequest {
                    kind: "pods".to_owned(),
                    ..ListRequest::default()
                };
                match protocol {
                    Protocol::Rest => self.fetch("/api/v1/pods", accept).await,
                    Protocol::Grpc if accept == TABLE => drop(grpc.table(request).await.expect("a table")),
                    Protocol::Grpc => drop(grpc.list(request).await.expect("a list")),
                }
            };
            let [[ours], [peer]] = warmed_up(rounds, &PROTOCOLS, |protocol| {
                [1e3 * timed(|| self.runtime.block_on(list(*protocol)))]
            });
            report.add(Row::new(
                "rest",
                format!("{pods} pods as {name} vs gRPC"),
                [ours, peer],
                "ms",
                AIM,
            ));
        }
    }

    fn requests(
        &self,
        report: &mut Report,
        rounds: usize,
        name: &str,
        request: impl AsyncFn(Protocol, usize),
    ) {
        let sent = Cell::new(0);
        let [ours, peer] = warmed_up(rounds, &PROTOCOLS, |protocol| {
            let numbers = stream::iter(sent.replace(sent.get() + REQUESTS)..).take(REQUESTS);
            let all = numbers.for_each_concurrent(AT_ONCE, |number| request(*protocol, number));
            let before = cpu_seconds(self.server.pid());
            let seconds = timed(|| self.runtime.block_on(all));
            let used = cpu_seconds(self.server.pid()) - before;
            [REQUESTS as f64 / seconds, 1e6 * used / REQUESTS as f64]
        });
        report.add_at_least(Row::new(
            "rest",
            format!("{name} vs gRPC"),
            [ours[0], peer[0]],
            "1/s",
            1.0 / AIM,
        ));
        report.add(Row::new(
            "rest",
            format!("{name}: server CPU for each vs gRPC"),
            [ours[1], peer[1]],
            "us",
            AIM,
        ));
    }

    async fn create(&self, protocol: Protocol, number: usize) {
        let name = format!("note-{number}");
        match protocol {
            Protocol::Grpc => drop(self.grpc.create(0, &name, "text").await.expect("it is created")),
            Protocol::Rest => {
                let body = json!({"metadata": {"name": name}, "data": {"text": "text"}}).to_string();
                let answer = self.rest.send("POST", CONFIG_MAPS, JSON, body.into()).await;
                let created = answer.filter(|answer| answer.code == 201).expect("it is created");
                created.bytes().await.expect("a whole answer");
            }
        }
    }

    async fn get(&self, protocol: Protocol) {
        match protocol {
            Protocol::Grpc => drop(self.grpc.get(0, "note-0").await.expect("it exists")),
            Protocol::Rest => self.fetch(&format!("{CONFIG_MAPS}/note-0"), JSON).await,
        }
    }

    async fn fetch(&self, path: &str, accept: &str) {
        let answer = self.rest.get(path, accept).await.expect("the server answers");
        answer.bytes().await.expect("a whole answer");
    }

    /// The growth of the server by open watches that have each delivered an event.
    fn watches_mib(&self, protocol: Protocol) -> f64 {
        self.runtime.block_on(self.create(protocol, 0));
        wait(SETTLE);
        let before = resident_mib(self.server.pid());
        let mut over_rest = Vec::new();
        let mut over_grpc = Vec::new();
        self.runtime.block_on(async {
            for _ in 0..WATCHES {
                match protocol {
                    Protocol::Rest => {
                        let mut watch = self
                            .rest
                            .get(&format!("{CONFIG_MAPS}?watch=1"), JSON)
                            .await
                            .expect("a watch");
                        watch.line().await.expect("an event");
                        over_rest.push(watch);
                    }
                    Protocol::Grpc => {
                        let mut watch = self.grpc.watch(0, 0).await.expect("a watch");
                        watch.message().await.expect("an event");
                        over_grpc.push(watch);
                    }
                }
            }
        });
        resident_mib(self.server.pid()) - before
    }
}

fn pod(number: usize) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": format!("web-{number}"), "labels": {"app": "web", "tier": "front"}},
        "spec": {"containers": [{
            "name": "main",
            "image": "registry.internal/web:1",
            "ports": [{"name": "http", "containerPort": 8080}],
            "env": [{"name": "MODE", "value": "production"}],
            "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
            "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
        }]},
    })
}
