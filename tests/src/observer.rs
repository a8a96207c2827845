//! Reads and watches a cluster's objects without starting a process.

use std::{
    fs::File,
    path::PathBuf,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use nix::sched::{CloneFlags, setns};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, Meter, Options, Reporter, discovery, reads::Listing, watch::Changes};
use skep_grpc::members_client::MembersClient;
use skep_proto::{ListMembersRequest, MemberInfo};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use crate::wait::{PAUSE_MAX, PAUSE_MIN, as_soon_as};

/// A watch is opened again after this silence: tests freeze servers and cut their links.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// Access to the objects of a cluster, as its administrator and in the config's namespace.
pub(crate) struct Observer {
    pub(crate) config: PathBuf,
    /// The network namespace from which the servers can be reached, if it is not the test's.
    pub(crate) network: Option<String>,
}

#[derive(Clone, Copy)]
struct Query<'a> {
    /// `KIND` or `KIND/NAME`.
    resource: &'a str,
    labels: &'a str,
}

#[derive(Debug)]
struct Silent;

impl Observer {
    pub(crate) fn object(&self, resource: &str) -> Value {
        let query = Query { resource, labels: "" };
        self.read(query)
            .map_or(Value::Null, |objects| query.document(objects))
    }

    pub(crate) fn pods(&self, labels: &str) -> Vec<Value> {
        not_deleted(self.read(Query::pods(labels)).unwrap_or_default())
    }

    pub(crate) fn watch<T>(
        &self,
        resource: &str,
        what: &str,
        limit: Duration,
        mut check: impl FnMut(Value) -> Option<T>,
    ) -> T {
        let query = Query { resource, labels: "" };
        self.wait(query, what, limit, |objects| check(query.document(objects)))
    }

    pub(crate) fn watch_pods<T>(
        &self,
        labels: &str,
        what: &str,
        limit: Duration,
        mut check: impl FnMut(Vec<Value>) -> Option<T>,
    ) -> T {
        self.wait(Query::pods(labels), what, limit, |pods| check(not_deleted(pods)))
    }

    /// The servers; none if the cluster does not answer.
    pub(crate) fn members(&self) -> Vec<MemberInfo> {
        let members = self.request(async {
            let ctx = self.connect()?;
            let mut client = MembersClient::new(ctx.connection().await?);
            anyhow::Ok(client.list(ListMembersRequest {}).await?.into_inner().members)
        });
        members.unwrap_or_default()
    }

    fn read(&self, query: Query<'_>) -> anyhow::Result<Vec<Value>> {
        self.request(async {
            let ctx = self.connect()?;
            query.listing(&ctx).await?.objects(&ctx).await
        })
    }

    fn request<T: Send>(&self, work: impl Future<Output = T> + Send) -> T {
        thread::scope(|scope| scope.spawn(|| self.block_on(work)).join()).expect("a request does not panic")
    }

    /// Checks the objects now and after each change. A cluster that does not answer satisfies no check.
    fn wait<T>(
        &self,
        query: Query<'_>,
        what: &str,
        limit: Duration,
        mut check: impl FnMut(Vec<Value>) -> Option<T>,
    ) -> T {
        thread::scope(|scope| {
            let (sender, mut latest) = watch::channel(Err("no answer".to_owned()));
            scope.spawn(move || {
                self.block_on(async {
                    tokio::select! {
                        () = self.follow(query, &sender) => {}
                        () = sender.closed() => {}
                    }
                });
            });
            let start = Instant::now();
            as_soon_as(what, Duration::MAX, || {
                assert!(
                    start.elapsed() < limit,
                    "not within {limit:?}: {what}; last seen: {}",
                    serde_json::json!(*latest.borrow())
                );
                latest.has_changed().ok().filter(|has_changed| *has_changed)?;
                let objects = latest.borrow_and_update().clone();
                check(objects.ok()?)
            })
        })
    }

    /// Publishes the objects after each change, through restarts of servers and changes of the config.
    async fn follow(&self, query: Query<'_>, latest: &watch::Sender<Result<Vec<Value>, String>>) {
        loop {
            let session = async {
                let ctx = self.connect()?;
                let listing = query.listing(&ctx).await?;
                loop {
                    let mut changes = Changes::new(&listing, false, listing.revision(&ctx).await?);
                    drop(latest.send_replace(Ok(listing.objects(&ctx).await?)));
                    let Ok(change) = timeout(SILENCE_MAX, changes.next(&ctx)).await else {
                        return anyhow::Ok(());
                    };
                    change?;
                    // Debounces a burst of changes.
                    sleep(PAUSE_MIN).await;
                }
            };
            if let Err(error) = session.await {
                drop(latest.send_replace(Err(format!("{error:#}"))));
                sleep(PAUSE_MAX / 4).await;
            }
        }
    }

    fn connect(&self) -> anyhow::Result<Context> {
        // Without a config, the client would turn to a cluster that is installed on this machine.
        anyhow::ensure!(self.config.exists(), "the cluster has written no config");
        skep_pki::install_crypto();
        let options = Options {
            config: Some(self.config.clone()),
            ..Options::default()
        };
        Context::new(options, Arc::new(Silent))
    }

    /// Moves the calling thread into the cluster's network for good.
    fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        if let Some(path) = &self.network {
            let network = File::open(path).expect("the cluster's network namespace");
            setns(network, CloneFlags::CLONE_NEWNET).expect("tests run as root");
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime").block_on(work)
    }
}

impl<'a> Query<'a> {
    fn pods(labels: &'a str) -> Self {
        Self {
            resource: "pods",
            labels,
        }
    }

    async fn listing(self, ctx: &Context) -> anyhow::Result<Listing> {
        let (alias, field_selector) = match self.resource.split_once('/') {
            Some((alias, name)) => (alias, format!("metadata.name={name}")),
            None => (self.resource, String::new()),
        };
        let kind = match Kind::from_alias(alias) {
            Some(kind) => kind,
            None => discovery::kinds(ctx)
                .await?
                .into_iter()
                .find(|kind| kind.is_called(alias))
                .with_context(|| format!("no kind is called {alias}"))?,
        };
        Ok(Listing {
            label_selector: self.labels.to_owned(),
            field_selector,
            ..Listing::new(kind, ctx.namespace())
        })
    }

    /// The named object or `null`; without a name, a list with `items`.
    fn document(self, mut objects: Vec<Value>) -> Value {
        if self.resource.contains('/') {
            objects.pop().unwrap_or_default()
        } else {
            serde_json::json!({ "items": objects })
        }
    }
}

impl Reporter for Silent {
    fn print(&self, _: &str) -> anyhow::Result<()> {
        Ok(())
    }

    fn note(&self, _: &str) {}

    fn meter(&self, _: &str) -> Meter {
        Box::new(|_, _| {})
    }
}

fn not_deleted(mut pods: Vec<Value>) -> Vec<Value> {
    pods.retain(|pod| pod["metadata"]["deletionTimestamp"].is_null());
    pods
}

/// Succeeds if the object's condition `Ready` has this status.
pub(crate) fn ready_is(object: &Value, status: &str) -> Option<()> {
    let mut conditions = object["status"]["conditions"].as_array()?.iter();
    conditions
        .any(|condition| condition["type"] == "Ready" && condition["status"] == status)
        .then_some(())
}
