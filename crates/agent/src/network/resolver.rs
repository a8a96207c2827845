//! The DNS server of the node's pods, which answers in each pod's own network namespace.

use std::{
    collections::BTreeMap,
    fs::File,
    net::IpAddr,
    os::fd::AsFd,
    sync::{Arc, Mutex, MutexGuard, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use skep_api::EgressPolicy;
use skep_network::{
    Planner,
    names::{self, Answer, NotReady, RecordType, ResolvConf},
};
use skep_resolver::{Client, Cluster, DomainServers, Place, Resolver, Serving, Settings};
use skep_sys::{Locked, RwLocked};
use tokio::sync::{mpsc, oneshot};

use super::{Command, Member};
use crate::{blocking::blocking, error::with_causes};

/// The interface of programs on the node's own network.
const LOOPBACK: &str = "lo";

/// The DNS server, and whom it answers.
pub(super) struct Names {
    cluster: Arc<Known>,
    /// Domains with name servers of their own.
    domains: Vec<DomainServers>,
    /// With its address, which the cluster decides.
    resolver: Mutex<Option<(IpAddr, Resolver)>>,
    /// By the pod's uid, with the process whose network namespace it is; the node's own has no uid.
    serving: Mutex<BTreeMap<String, (u32, Serving)>>,
    /// Held while sockets are opened: a container's start and an inspection of it may both connect its pod.
    opening: tokio::sync::Mutex<()>,
}

/// What the cluster answers.
struct Known {
    planner: Arc<RwLock<Planner>>,
    commands: mpsc::Sender<Command>,
}

impl Names {
    pub(super) fn new(
        planner: &Arc<RwLock<Planner>>,
        commands: mpsc::Sender<Command>,
        domains: Vec<DomainServers>,
    ) -> Self {
        Self {
            cluster: Arc::new(Known {
                planner: Arc::clone(planner),
                commands,
            }),
            domains,
            resolver: Mutex::default(),
            serving: Mutex::default(),
            opening: tokio::sync::Mutex::default(),
        }
    }

    /// Answers a pod from now on.
    ///
    /// # Errors
    /// In words, where the server cannot listen for it.
    pub(super) async fn serve(&self, member: &Member) -> Result<(), String> {
        let (meta, interface) = (&member.pod.metadata, &member.interface);
        let client = Client {
            namespace: meta.namespace.clone(),
            pod: meta.name.clone(),
            uid: meta.uid.clone(),
            searches: member
                .pod
                .spec
                .dns_config
                .iter()
                .flat_map(|config| config.searches.clone())
                .collect(),
        };
        let place = match interface.resolver {
            Some(_) => Listen::In(interface.pid),
            None => Listen::From(interface.name.clone()),
        };
        self.answer(client, interface.pid, place).await
    }

    /// Answers programs on the node's own network from now on.
    ///
    /// # Errors
    /// As for a pod.
    pub(super) async fn serve_node(&self, node_name: &str) -> Result<(), String> {
        let client = Client {
            namespace: String::new(),
            pod: node_name.to_owned(),
            uid: String::new(),
            searches: Vec::new(),
        };
        self.answer(client, std::process::id(), Listen::From(LOOPBACK.to_owned()))
            .await
    }

    async fn answer(&self, mut client: Client, pid: u32, place: Listen) -> Result<(), String> {
        let _opening = self.opening.lock().await;
        let uid = client.uid.clone();
        let is_answered = self.serving().get(&uid).is_some_and(|(known, _)| *known == pid);
        // Simulated containers have no process.
        if is_answered || pid == 0 {
            return Ok(());
        }
        let resolver = self.resolver();
        client.searches.extend(blocking(of_machine).await.searches);
        let serving = blocking(move || match place {
            Listen::In(pid) => match File::open(format!("/proc/{pid}/ns/net")) {
                Ok(namespace) => resolver
                    .serve(client, Place::Namespace(namespace.as_fd()))
                    .map(Some),
                // It has ended.
                Err(_) => Ok(None),
            },
            Listen::From(interface) => resolver.serve(client, Place::Interface(&interface)).map(Some),
        });
        let serving = serving.await.map_err(|error| with_causes(&error))?;
        if let Some(serving) = serving {
            self.serving().insert(uid, (pid, serving));
        }
        Ok(())
    }

    /// The pod's network namespace is not needed any more: open sockets would keep it.
    pub(super) fn end(&self, uid: &str) {
        self.serving().remove(uid);
    }

    /// The same, unless it is still that of this process.
    pub(super) fn end_before(&self, uid: &str, pid: u32) {
        let mut serving = self.serving();
        if serving.get(uid).is_some_and(|(known, _)| *known != pid) {
            serving.remove(uid);
        }
    }

    fn resolver(&self) -> Resolver {
        let address = self.cluster.planner.read_locked().settings().resolver();
        let mut known = self.resolver.locked();
        match &*known {
            Some((at, resolver)) if *at == address => resolver.clone(),
            _ => {
                let settings = Settings {
                    address,
                    machine: Box::new(|| of_machine().servers()),
                    domains: self.domains.clone(),
                };
                let resolver = Resolver::new(Arc::clone(&self.cluster) as Arc<dyn Cluster>, settings);
                *known = Some((address, resolver.clone()));
                resolver
            }
        }
    }

    fn serving(&self) -> MutexGuard<'_, BTreeMap<String, (u32, Serving)>> {
        self.serving.locked()
    }
}

fn of_machine() -> ResolvConf {
    ResolvConf::of_machine(|path| std::fs::read_to_string(path).ok())
}

/// Where questions of a client come in.
enum Listen {
    /// In the network namespace of this process.
    In(u32),
    /// On the node, from this interface.
    From(String),
}

impl Known {
    /// Whether connections may depend on the names that pods look up.
    fn has_policies(&self) -> bool {
        let planner = self.planner.read_locked();
        planner.facts().list::<EgressPolicy>(None).next().is_some()
    }
}

#[async_trait]
impl Cluster for Known {
    fn lookup(&self, name: &str, wanted: RecordType) -> Result<Option<Answer>, NotReady> {
        let planner = self.planner.read_locked();
        names::Names::new(planner.facts(), planner.settings()).lookup(name, wanted)
    }

    fn lookup_in_stack(&self, client: &Client, name: &str, wanted: RecordType) -> Option<Answer> {
        let planner = self.planner.read_locked();
        names::Names::new(planner.facts(), planner.settings()).lookup_in_stack(
            &client.namespace,
            name,
            wanted,
        )
    }

    async fn answered(&self, client: &Client, name: &str, addresses: &[IpAddr], keep: Duration) {
        if !self.has_policies() {
            return;
        }
        let (reply, done) = oneshot::channel();
        let learned = Command::Resolved {
            uid: client.uid.clone(),
            name: name.to_owned(),
            addresses: addresses.to_vec(),
            keep,
            reply,
        };
        if self.commands.send(learned).await.is_ok() {
            // Where the rules cannot be changed, the connection is refused, and the node says why.
            drop(done.await);
        }
    }
}
