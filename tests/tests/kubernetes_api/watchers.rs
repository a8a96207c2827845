//! A thousand watchers on three servers, of which the leader is killed while objects change.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use serde_json::Value;
use skep_tests::{
    Client, ControlPlane,
    rest::{JSON, Rest, RestResponse},
};
use tokio::{
    runtime::Runtime,
    task::JoinSet,
    time::{interval, timeout},
};

const WATCHERS: usize = 1000;
const STARTED_AT_ONCE: usize = 50;
const OBJECTS: usize = 5;
const CHANGES: usize = 40;
const RETRY_EVERY: Duration = Duration::from_millis(250);
const WITHIN: Duration = Duration::from_secs(300);

const LIST: &str = "/api/v1/namespaces/default/configmaps?fieldSelector=metadata.name!%3Dkube-root-ca.crt";

/// A client that keeps a cache as client-go's informers do, and moves to the next server when its watch ends.
struct Informer {
    servers: Arc<[Rest]>,
    server: usize,
    revision: u64,
    cache: BTreeMap<String, Value>,
}

#[test]
fn a_thousand_watchers_see_each_change_once_and_in_order_across_the_loss_of_the_leader() {
    let mut cluster = ControlPlane::on_loopback(3);
    let story = async { timeout(WITHIN, story(&mut cluster)).await };
    Runtime::new()
        .unwrap()
        .block_on(story)
        .expect("every watcher catches up");
}

async fn story(cluster: &mut ControlPlane) {
    let writer = Client::new(&cluster.config(), &cluster.addresses);
    let servers: Arc<[Rest]> = cluster
        .addresses
        .iter()
        .map(|address| Rest::new(&cluster.config(), address))
        .collect();
    for number in 0..OBJECTS {
        retry(async |server| writer.create(server, &format!("note-{number}"), "").await.ok()).await;
    }
    let mut informers = JoinSet::new();
    let start = async |number: usize| {
        let streaming = number.is_multiple_of(2);
        retry(async |attempt| Informer::start(&servers, number + attempt, streaming).await).await
    };
    let mut started = stream::iter(0..WATCHERS)
        .map(&start)
        .buffer_unordered(STARTED_AT_ONCE);
    while let Some((informer, watch)) = started.next().await {
        assert_eq!(informer.cache.len(), OBJECTS);
        informers.spawn(informer.follow(watch));
    }

    let leader = cluster.leader();
    let mut written = Vec::new();
    for change in 1..=CHANGES {
        let name = format!("note-{}", change % OBJECTS);
        let text = change.to_string();
        let update = async |attempt| {
            writer
                .update((leader + 1 + attempt) % 3, &name, &text, &text)
                .await
                .ok()
        };
        written.push(retry(update).await);
        if change == CHANGES / 2 {
            cluster.servers[leader].kill();
        }
    }

    let (last, _) = retry(async |server| Informer::start(&servers, server, true).await).await;
    for (informer, seen) in informers.join_all().await {
        assert_eq!(seen, written);
        assert_eq!(informer.cache, last.cache);
    }
}

/// Tries the servers in turn.
async fn retry<T>(attempt: impl AsyncFn(usize) -> Option<T>) -> T {
    let mut pace = interval(RETRY_EVERY);
    let mut server = 0;
    loop {
        pace.tick().await;
        if let Some(done) = attempt(server).await {
            return done;
        }
        server = (server + 1) % 3;
    }
}

impl Informer {
    /// Fills the cache from the initial events of a watch if `streaming`, else from a list.
    async fn start(servers: &Arc<[Rest]>, server: usize, streaming: bool) -> Option<(Self, RestResponse)> {
        let mut informer = Self {
            servers: servers.clone(),
            server,
            revision: 0,
            cache: BTreeMap::new(),
        };
        let watch = if streaming {
            informer.stream_list().await?
        } else {
            informer.list().await?
        };
        Some((informer, watch))
    }

    async fn stream_list(&mut self) -> Option<RestResponse> {
        let mut watch = self
            .get("watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true")
            .await?;
        while self.apply(&watch.line().await?) {}
        Some(watch)
    }

    /// Each page comes from another server.
    async fn list(&mut self) -> Option<RestResponse> {
        let mut token = Some(String::new());
        while let Some(next) = token {
            let page = self
                .get(&format!("limit=3&continue={next}"))
                .await?
                .line()
                .await?;
            page["items"]
                .as_array()?
                .iter()
                .for_each(|object| self.keep(object));
            self.revision = revision(&page);
            self.server += 1;
            token = page["metadata"]["continue"].as_str().map(str::to_owned);
        }
        self.resume().await
    }

    /// Returns the revisions of the changes, after the last one.
    async fn follow(mut self, mut watch: RestResponse) -> (Self, Vec<u64>) {
        let mut seen = Vec::new();
        let last = CHANGES.to_string();
        loop {
            let Some(event) = watch.line().await else {
                watch = self.reconnect().await;
                continue;
            };
            if self.apply(&event) {
                seen.push(self.revision);
            }
            if event["object"]["data"]["text"] == last {
                return (self, seen);
            }
        }
    }

    async fn reconnect(&mut self) -> RestResponse {
        let mut pace = interval(RETRY_EVERY);
        loop {
            pace.tick().await;
            self.server += 1;
            if let Some(watch) = self.resume().await {
                return watch;
            }
        }
    }

    async fn resume(&self) -> Option<RestResponse> {
        self.get(&format!("watch=1&resourceVersion={}", self.revision))
            .await
    }

    async fn get(&self, query: &str) -> Option<RestResponse> {
        self.servers[self.server % self.servers.len()]
            .get(&format!("{LIST}&{query}"), JSON)
            .await
    }

    /// False for a bookmark.
    fn apply(&mut self, event: &Value) -> bool {
        assert_ne!(event["type"], "ERROR", "{event}");
        self.revision = revision(&event["object"]);
        let is_change = event["type"] != "BOOKMARK";
        if is_change {
            self.keep(&event["object"]);
        }
        is_change
    }

    fn keep(&mut self, object: &Value) {
        self.cache
            .insert(object["metadata"]["name"].to_string(), object["data"].clone());
    }
}

fn revision(document: &Value) -> u64 {
    let text = document["metadata"]["resourceVersion"].as_str();
    text.and_then(|text| text.parse().ok()).expect("a revision")
}
