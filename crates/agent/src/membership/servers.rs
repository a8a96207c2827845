//! The known servers: configured ones, and those learned from the cluster, which are kept in a file.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    sync::{Mutex, MutexGuard},
};

use rand::seq::SliceRandom;
use skep_agent_node::config::TlsFiles;
use skep_sys::Locked;

/// The most servers that are remembered.
const SERVERS_MAX: usize = 32;

/// The known servers, each as `host:port`.
#[derive(Debug)]
pub(crate) struct Servers {
    /// Configured servers.
    named: Vec<String>,
    files: TlsFiles,
    list: Mutex<List>,
}

#[derive(Debug)]
struct List {
    /// All servers in the order of connection attempts, which differs between nodes.
    all: Vec<String>,
    next: usize,
    /// The content of the file.
    kept: Vec<String>,
}

impl Servers {
    /// The configured servers and those in the file.
    pub(crate) fn new(named: &[String], files: TlsFiles) -> Self {
        let learned = fs::read_to_string(files.servers()).unwrap_or_default();
        let learned: Vec<String> = learned.lines().map(|line| line.trim().to_owned()).collect();
        let mut all = union(&learned, named);
        all.shuffle(&mut rand::rng());
        Self {
            named: named.to_vec(),
            files,
            list: Mutex::new(List {
                all,
                next: 0,
                kept: learned,
            }),
        }
    }

    /// All servers, the current one first.
    pub(crate) fn all(&self) -> Vec<String> {
        let list = self.lock();
        let (late, early) = list.all.split_at(list.next.min(list.all.len()));
        [early, late].concat()
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().all.len()
    }

    /// The server to connect to; `None` if none is known.
    pub(crate) fn current(&self) -> Option<String> {
        let list = self.lock();
        list.all.get(list.next).cloned()
    }

    /// Moves on to the next server after a failure.
    pub(crate) fn advance(&self) {
        let mut list = self.lock();
        list.next = (list.next + 1) % list.all.len().max(1);
    }

    /// Makes a server on the machine with this address the current one, unless that is the server `except`. The machine's pods then
    /// keep their connections to the API when another machine fails.
    pub(crate) fn prefer(&self, machine: IpAddr, except: Option<&str>) {
        let is_own = |server: &str| {
            server
                .parse()
                .is_ok_and(|server: SocketAddr| server.ip() == machine)
        };
        let mut list = self.lock();
        if !except.is_some_and(is_own)
            && let Some(own) = list.all.iter().position(|server| is_own(server))
        {
            list.next = own;
        }
    }

    /// Replaces the learned servers. The configured ones are kept as a fallback.
    pub(crate) fn learn(&self, servers: &[String]) {
        let mut list = self.lock();
        if servers.is_empty() || is_same(servers, &list.kept) {
            return;
        }
        list.take(union(servers, &self.named));
        match self.files.remember_servers(servers) {
            Ok(()) => list.kept = servers.to_vec(),
            Err(error) => {
                tracing::warn!(%error, "cannot save the list of servers in {}", self.files.dir.display());
            }
        }
    }

    /// Adds servers that have answered a search, in place of those of earlier searches. True if one is new: it is the current one.
    pub(crate) fn add_found(&self, found: impl IntoIterator<Item = String>) -> bool {
        let mut list = self.lock();
        let found = Vec::from_iter(found);
        let Some(new) = found.iter().find(|server| !list.all.contains(server)) else {
            return false;
        };
        list.all = union(&union(&list.kept, &self.named), &found);
        list.next = list.all.iter().position(|server| server == new).unwrap_or(0);
        true
    }

    fn lock(&self) -> MutexGuard<'_, List> {
        self.list.locked()
    }
}

impl List {
    /// Keeps the current server first: it is the one that has sent the list.
    fn take(&mut self, mut all: Vec<String>) {
        let current = self.all.get(self.next).cloned();
        all.shuffle(&mut rand::rng());
        let at = all.iter().position(|server| Some(server) == current.as_ref());
        self.next = at.unwrap_or(0);
        self.all = all;
    }
}

fn union(first: &[String], second: &[String]) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for server in first.iter().chain(second) {
        if !server.is_empty() && !all.contains(server) && all.len() < SERVERS_MAX {
            all.push(server.clone());
        }
    }
    all
}

fn is_same(some: &[String], others: &[String]) -> bool {
    some.len() == others.len() && some.iter().all(|server| others.contains(server))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(named: &[&str], dir: &tempfile::TempDir) -> Servers {
        Servers::new(
            &strings(named),
            TlsFiles {
                dir: dir.path().to_owned(),
            },
        )
    }

    fn strings(list: &[&str]) -> Vec<String> {
        list.iter().map(|item| (*item).to_owned()).collect()
    }

    fn sorted(servers: &Servers) -> Vec<String> {
        let mut all = servers.all();
        all.sort();
        all
    }

    #[test]
    fn every_server_is_tried() {
        let dir = tempfile::tempdir().unwrap();
        let servers = servers(&["a:1", "b:1", "c:1"], &dir);
        let mut dialled: Vec<String> = (0..3)
            .map(|_| {
                let server = servers.current().unwrap();
                servers.advance();
                server
            })
            .collect();
        dialled.sort();
        assert_eq!(dialled, ["a:1", "b:1", "c:1"]);
    }

    #[test]
    fn learned_servers_are_dialled_after_a_restart_and_those_named_stay() {
        let dir = tempfile::tempdir().unwrap();
        servers(&["a:1"], &dir).learn(&strings(&["b:1", "c:1"]));
        assert_eq!(sorted(&servers(&["a:1"], &dir)), ["a:1", "b:1", "c:1"]);
        assert_eq!(sorted(&servers(&[], &dir)), ["b:1", "c:1"]);
    }

    #[test]
    fn servers_that_are_found_displace_only_those_found_before() {
        let dir = tempfile::tempdir().unwrap();
        let servers = servers(&["a:1"], &dir);
        assert!(servers.add_found(strings(&["b:1"])));
        assert!(!servers.add_found(strings(&["a:1", "b:1"])));
        assert!(servers.add_found(strings(&["a:1", "c:1"])));
        assert_eq!(servers.all(), ["c:1", "a:1"]);
    }

    #[test]
    fn the_server_that_announced_the_others_stays_the_one_to_dial() {
        let dir = tempfile::tempdir().unwrap();
        let servers = servers(&["a:1"], &dir);
        servers.learn(&strings(&["b:1", "a:1", "c:1", "d:1"]));
        assert_eq!(servers.current().as_deref(), Some("a:1"));
        assert_eq!(servers.len(), 4);
    }

    #[test]
    fn the_machines_own_server_comes_first_unless_it_has_just_failed() {
        let dir = tempfile::tempdir().unwrap();
        let all = ["10.0.0.1:7443", "10.0.0.2:7443", "10.0.0.3:7443"];
        let servers = servers(&all, &dir);
        for (last, own) in (1..).zip(all) {
            let machine = IpAddr::from([10, 0, 0, last]);
            servers.prefer(machine, None);
            assert_eq!(servers.current().unwrap(), own);
            servers.advance();
            servers.prefer(machine, Some(own));
            let other = servers.current().unwrap();
            assert_ne!(other, own);
            servers.prefer(machine, Some(&other));
            assert_eq!(servers.current().unwrap(), own);
        }
    }
}
