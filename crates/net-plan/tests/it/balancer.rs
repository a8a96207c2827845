//! The election for the addresses of load balancers while nodes come, go and are cut off.

mod isolation;
mod links;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    net::IpAddr,
    time::{Duration, Instant},
};

use expect_test::{Expect, expect};
use proptest::prelude::*;
use serde_json::{Value, json};
use skep_api::Object;
use skep_net_plan::{
    balancer::{Election, Eligibility, Heartbeat, INTERVAL, watches},
    facts::Facts,
};

use crate::cluster::{node, object, slice};

const STEP: Duration = Duration::from_millis(50);

/// Nodes on a network, in simulated time.
struct Lan {
    facts: Facts,
    nodes: BTreeMap<String, Node>,
    /// Nodes that neither send nor receive.
    cut: BTreeSet<String>,
    /// Nodes that send, but do not receive.
    deaf: BTreeSet<String>,
    /// Nodes of a release that does not read `is_off_link`.
    earlier: BTreeSet<String>,
    begin: Instant,
    now: Instant,
    log: String,
}

struct Node {
    election: Election,
    announced: BTreeSet<IpAddr>,
    next_heartbeat: Instant,
}

impl Lan {
    fn new(names: &[&str], objects: &[Object]) -> Self {
        let mut facts = Facts::default();
        for (number, name) in (1..).zip(names) {
            facts.set(&node(name, &format!("192.168.0.{number}"), ""));
        }
        objects.iter().for_each(|object| facts.set(object));
        let begin = Instant::now();
        let mut lan = Self {
            facts,
            nodes: BTreeMap::new(),
            cut: BTreeSet::new(),
            deaf: BTreeSet::new(),
            earlier: BTreeSet::new(),
            begin,
            now: begin,
            log: String::new(),
        };
        names.iter().for_each(|name| lan.start(name));
        lan
    }

    fn start(&mut self, name: &str) {
        let mut election = Election::new(name);
        election.watch(watches(&self.facts), self.now);
        election.set_eligibility(Eligibility::Ready, self.now);
        let announced = BTreeSet::new();
        let next_heartbeat = self.now;
        let node = Node {
            election,
            announced,
            next_heartbeat,
        };
        self.nodes.insert(name.to_owned(), node);
    }

    fn kill(&mut self, name: &str) {
        self.nodes.remove(name);
        self.note(&format!("{name} is killed"));
    }

    fn set_eligibility(&mut self, name: &str, eligibility: Eligibility) {
        self.nodes
            .get_mut(name)
            .unwrap()
            .election
            .set_eligibility(eligibility, self.now);
        self.note(&format!("{name} is {eligibility:?}"));
    }

    fn learn(&mut self, object: &Object) {
        self.facts.set(object);
        for node in self.nodes.values_mut() {
            node.election.watch(watches(&self.facts), self.now);
        }
    }

    fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.now += STEP;
            let names: Vec<String> = self.nodes.keys().cloned().collect();
            names.iter().for_each(|name| self.step(name));
        }
    }

    fn step(&mut self, name: &str) {
        let now = self.now;
        let node = self.nodes.get_mut(name).unwrap();
        node.election.decide(now);
        let announced: BTreeSet<_> = node.election.announced().map(|(address, _)| address).collect();
        let before = std::mem::replace(&mut node.announced, announced.clone());
        let is_due = node.next_heartbeat <= now || announced.difference(&before).next().is_some();
        if is_due {
            node.next_heartbeat = now + INTERVAL;
        }
        for address in announced.difference(&before) {
            self.note(&format!("{name} announces {address}"));
        }
        let released: Vec<_> = before.difference(&announced).copied().collect();
        for address in &released {
            self.note(&format!("{name} stops {address}"));
        }
        self.send(name, true, &released);
        if is_due {
            self.send(name, false, &announced.into_iter().collect::<Vec<_>>());
        }
    }

    fn send(&mut self, from: &str, is_release: bool, addresses: &[IpAddr]) {
        let is_isolated = self.nodes[from].election.is_isolated();
        let heartbeat = Heartbeat {
            run: 0,
            number: 0,
            is_stale: self.nodes[from].election.eligibility() == Eligibility::Stale,
            is_isolated,
            is_off_link: is_isolated
                || addresses
                    .iter()
                    .any(|address| self.nodes[from].election.is_off_link(*address)),
            is_release,
            addresses: addresses.to_vec(),
        };
        let election = &self.nodes[from].election;
        let others = addresses.iter().flat_map(|address| election.others(*address));
        let to: BTreeSet<String> = others.map(|candidate| candidate.node.clone()).collect();
        for to in to {
            if self.cut.contains(from) || self.cut.contains(&to) || self.deaf.contains(&to) {
                continue;
            }
            let Some(node) = self.nodes.get_mut(&to) else {
                continue;
            };
            let mut received = heartbeat.clone();
            received.is_off_link &= !self.earlier.contains(&to);
            if node.election.on_heartbeat(from, &received, self.now) {
                node.next_heartbeat = self.now;
            }
            if is_isolated && !self.deaf.contains(from) {
                // The receiver's own heartbeat, or one without addresses.
                let received = Heartbeat {
                    is_isolated: false,
                    is_off_link: false,
                    addresses: self.nodes[&to].announced.iter().copied().collect(),
                    ..received
                };
                let sender = self.nodes.get_mut(from).unwrap();
                sender.election.on_heartbeat(&to, &received, self.now);
            }
        }
    }

    fn note(&mut self, what: &str) {
        let time = self.now.duration_since(self.begin).as_millis();
        writeln!(self.log, "{time} ms: {what}").unwrap();
    }

    fn announcers(&self, address: IpAddr) -> Vec<&str> {
        let nodes = self.nodes.iter();
        let announcing = nodes.filter(|(_, node)| node.announced.contains(&address));
        announcing.map(|(name, _)| name.as_str()).collect()
    }

    fn check(&self, expected: &Expect) {
        expected.assert_eq(&self.log);
    }
}

fn pool(spec: Value) -> Object {
    object(
        json!({"apiVersion": "skep.io/v1", "kind": "AddressPool", "metadata": {"name": "lan"}, "spec": spec}),
    )
}

fn balancer(name: &str, address: &str, policy: &str) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
        "spec": {"type": "LoadBalancer", "externalTrafficPolicy": policy, "ports": [{"port": 80}]},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]},
                   "conditions": [{"type": "AddressAssigned", "status": "True", "reason": "FromPool"}]},
    }))
}

fn web(policy: &str) -> [Object; 2] {
    let pool = pool(json!({"addresses": ["192.168.0.200-192.168.0.220"]}));
    [pool, balancer("web", "192.168.0.200", policy)]
}

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn the_next_node_takes_over_and_keeps_the_address() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Cluster"));
    lan.run(5 * SECOND);
    let first = lan.announcers([192, 168, 0, 200].into())[0].to_owned();
    lan.kill(&first);
    lan.run(5 * SECOND);
    lan.start(&first);
    lan.run(15 * SECOND);
    lan.check(&expect![[r#"
        1200 ms: b announces 192.168.0.200
        5000 ms: b is killed
        6150 ms: a announces 192.168.0.200
    "#]]);
}

#[test]
fn a_node_that_was_unplugged_leaves_the_address_where_it_is() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Cluster"));
    lan.run(2 * SECOND);
    lan.cut.insert("b".to_owned());
    lan.set_eligibility("b", Eligibility::CutOff);
    lan.run(5 * SECOND);
    lan.cut.clear();
    lan.set_eligibility("b", Eligibility::Ready);
    lan.run(30 * SECOND);
    lan.check(&expect![[r#"
        1200 ms: b announces 192.168.0.200
        2000 ms: b is CutOff
        2050 ms: b stops 192.168.0.200
        3350 ms: a announces 192.168.0.200
        7000 ms: b is Ready
    "#]]);
}

#[test]
fn a_node_without_a_server_is_relieved_and_does_not_get_the_address_back() {
    let mut lan = Lan::new(&["a", "b"], &web("Cluster"));
    lan.run(2 * SECOND);
    lan.set_eligibility("b", Eligibility::Stale);
    lan.run(15 * SECOND);
    lan.set_eligibility("b", Eligibility::Ready);
    lan.run(30 * SECOND);
    lan.check(&expect![[r#"
        1200 ms: b announces 192.168.0.200
        2000 ms: b is Stale
        12400 ms: a announces 192.168.0.200
        12400 ms: b stops 192.168.0.200
        17000 ms: b is Ready
    "#]]);
}

#[test]
fn nodes_converge_after_a_partition() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Cluster"));
    lan.run(2 * SECOND);
    let first = lan.announcers([192, 168, 0, 200].into())[0].to_owned();
    lan.cut.insert(first.clone());
    lan.run(3 * SECOND);
    lan.cut.clear();
    lan.run(SECOND);
    lan.check(&expect![[r#"
        1200 ms: b announces 192.168.0.200
        3350 ms: a announces 192.168.0.200
        5250 ms: a stops 192.168.0.200
    "#]]);
}

#[test]
fn an_address_follows_the_endpoints_if_the_policy_is_local() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Local"));
    lan.learn(&slice("web", &["10.64.1.2@a"]));
    lan.run(2 * SECOND);
    lan.learn(&slice("web", &["10.64.1.2@a-", "10.64.2.2@b"]));
    lan.run(SECOND);
    lan.learn(&slice("web", &["10.64.2.2@b-"]));
    lan.run(SECOND);
    lan.check(&expect![[r#"
        50 ms: a announces 192.168.0.200
        2050 ms: a stops 192.168.0.200
        2050 ms: b announces 192.168.0.200
    "#]]);
}

#[test]
fn a_shared_address_is_announced_by_one_node_that_serves_all_its_services() {
    let mut lan = Lan::new(&["a", "b", "c"], &web("Local"));
    lan.learn(&balancer("mail", "192.168.0.200", "Local"));
    lan.learn(&balancer("zone", "192.168.0.200", "Cluster"));
    lan.learn(&slice("web", &["10.64.1.2@a", "10.64.3.2@c"]));
    lan.learn(&slice("mail", &["10.64.2.3@b", "10.64.3.3@c"]));
    lan.run(5 * SECOND);
    assert_eq!(lan.announcers([192, 168, 0, 200].into()), ["c"]);
    lan.learn(&slice("mail", &["10.64.2.3@b"]));
    lan.run(5 * SECOND);
    assert_eq!(lan.announcers([192, 168, 0, 200].into()), ["b"]);
}

#[test]
fn addresses_are_spread_over_the_selected_nodes() {
    let pool =
        pool(json!({"addresses": ["192.168.0.0/24"], "nodeSelector": {"matchLabels": {"edge": "yes"}}}));
    let mut facts = Facts::default();
    facts.set(&pool);
    for number in 1..=9 {
        let mut node = node(&format!("node-{number}"), &format!("10.0.0.{number}"), "");
        let labels = &mut node.meta_mut().labels;
        if number < 7 {
            labels.insert("edge".to_owned(), "yes".to_owned());
        }
        if number == 6 {
            let excluded = "node.kubernetes.io/exclude-from-external-load-balancers";
            labels.insert(excluded.to_owned(), String::new());
        }
        facts.set(&node);
    }
    for number in 0..100 {
        facts.set(&balancer(
            &format!("s{number}"),
            &format!("192.168.0.{number}"),
            "Cluster",
        ));
    }
    let mut firsts: BTreeMap<String, u32> = BTreeMap::new();
    for watch in watches(&facts).into_values() {
        assert_eq!(watch.candidates.len(), 4);
        *firsts.entry(watch.candidates[0].node.clone()).or_default() += 1;
    }
    expect![[r#"
        {
            "node-1": 20,
            "node-2": 21,
            "node-3": 16,
            "node-4": 20,
            "node-5": 23,
        }
    "#]]
    .assert_debug_eq(&firsts);
}

#[test]
fn nodes_that_servers_have_lost_come_last() {
    let names = ["a", "b", "c", "d", "e", "f"];
    let mut lan = Lan::new(&names, &web("Cluster"));
    let first = |lan: &Lan| {
        let candidates = watches(&lan.facts)
            .into_values()
            .flat_map(|watch| watch.candidates);
        candidates.map(|candidate| candidate.node).collect::<Vec<_>>()
    };
    let before = first(&lan);
    for (number, name) in (1..)
        .zip(names)
        .filter(|(_, name)| before.contains(&(*name).to_owned()))
    {
        let mut lost = node(name, &format!("192.168.0.{number}"), "");
        if let Object::Node(node) = &mut lost {
            let lost = json!([{"type": "Ready", "status": "Unknown"}]);
            node.status.conditions = serde_json::from_value(lost).unwrap();
        }
        lan.learn(&lost);
    }
    let after = first(&lan);
    assert!(
        !before.contains(&after[0]) && !before.contains(&after[1]),
        "{before:?} {after:?}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Whatever happens, in the end one node announces the address, and goes on when the others return.
    #[test]
    fn one_node_announces_an_address(events in prop::collection::vec((0..5_usize, 0..3_u8, 0..4000_u64), 1..12)) {
        let names = ["a", "b", "c", "d", "e"];
        let address = [192, 168, 0, 200].into();
        let mut lan = Lan::new(&names, &web("Cluster"));
        for (index, event, millis) in events {
            let name = names[index];
            match event {
                0 if lan.nodes.len() > 2 => drop(lan.nodes.remove(name)),
                0 | 1 if !lan.nodes.contains_key(name) => lan.start(name),
                _ => { lan.cut.insert(name.to_owned()); }
            }
            lan.run(Duration::from_millis(millis));
        }
        lan.cut.clear();
        lan.run(12 * SECOND);
        let mut candidates = watches(&lan.facts).remove(&address).unwrap().candidates.into_iter();
        prop_assert!(candidates.any(|candidate| lan.announcers(address) == [&candidate.node]), "{}", lan.log);
        let settled = lan.log.clone();
        for name in names {
            if !lan.nodes.contains_key(name) {
                lan.start(name);
            }
        }
        lan.run(12 * SECOND);
        prop_assert_eq!(lan.log, settled);
    }
}
