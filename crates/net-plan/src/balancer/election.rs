//! The election: each node decides from the heartbeats of the others whether it announces an address.
//!
//! The nodes that watch an address listen. If none announces it for a while, the first candidate does; each further one waits a
//! little longer. If two announce it at the same time, the one with the higher [`Rank`] stops at the other's first heartbeat.
//!
//! A move cuts connections, so a node keeps its address when a preferred one returns. Only a stale node is relieved, or one
//! that is off-link: it has no interface with a carrier in the address's subnet. Such a node still announces an address that no
//! other one does, since a router may lead there. A node of an earlier release counts as on-link, so an off-link one yields to it.
//!
//! A node that hears nobody is isolated, and counts as off-link. If it is the last one running, it keeps its addresses. If it can only
//! send, the others hear that it is isolated, and take them. They answer each such heartbeat, which ends the isolation of a node that
//! does hear.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

use super::{Candidate, Heartbeat, Rank, Watch};

/// The interval of heartbeats for each address.
pub const INTERVAL: Duration = Duration::from_millis(400);

/// Three heartbeats were lost: the node that announced the address has gone.
const SILENCE: Duration = Duration::from_millis(1200);

/// How much longer each further candidate waits.
const STAGGER: Duration = Duration::from_millis(150);

/// How much longer an off-link candidate waits: until all others have had their turn.
const OFF_LINK_DELAY: Duration = Duration::from_millis(600);

/// For how long a stale node announces an address before one that has a server relieves it: it may be about to reconnect.
const RELIEF: Duration = Duration::from_secs(10);

/// A node whose probes all fail is isolated once it has had no heartbeat for so long.
const ISOLATION: Duration = Duration::from_secs(3);

/// Whether a node can announce addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Eligibility {
    /// The node's rules are not installed.
    #[default]
    NotReady,
    /// The node receives nothing: others may announce its addresses by now.
    CutOff,
    /// The node has had no server for a while: nodes that have one come first.
    Stale,
    /// The node can announce addresses.
    Ready,
}

/// A node's part in the elections for the addresses that it watches.
#[derive(Clone, Debug)]
pub struct Election {
    node: String,
    eligibility: Eligibility,
    contests: BTreeMap<IpAddr, AddressElection>,
    /// When the last heartbeat arrived, or this node began to listen.
    last_heard: Option<Instant>,
    is_isolated: bool,
}

#[derive(Clone, Debug)]
struct AddressElection {
    watch: Watch,
    /// The node's place among the candidates, if it is one.
    position: Option<u32>,
    is_announced: bool,
    is_off_link: bool,
    /// When another node's last heartbeat for the address arrived, or this one began to listen.
    last_heartbeat: Instant,
    /// The sender of that heartbeat, and since when it is stale while this one is not.
    holder: Option<String>,
    relieved_from: Option<Instant>,
}

impl Election {
    /// For the node of this name, which is not ready yet.
    pub fn new(node: &str) -> Self {
        Self {
            node: node.to_owned(),
            eligibility: Eligibility::NotReady,
            contests: BTreeMap::new(),
            last_heard: None,
            is_isolated: false,
        }
    }

    /// Takes in who watches which address; these are all addresses.
    pub fn watch(&mut self, watches: BTreeMap<IpAddr, Watch>, now: Instant) {
        let mut before = std::mem::take(&mut self.contests);
        let contest = |(address, watch): (IpAddr, Watch)| {
            let mut contest = AddressElection::new(watch, &self.node, now);
            let known = before.remove(&address);
            // One that becomes a candidate listens first.
            if let Some(known) = known.filter(|known| contest.position.is_some() && known.position.is_some())
            {
                let watch = contest.watch;
                let position = contest.position;
                contest = AddressElection {
                    watch,
                    position,
                    ..known
                };
            }
            (address, contest)
        };
        self.contests = watches.into_iter().map(contest).collect();
    }

    /// Notes whether the node can announce addresses. One that could not listens first.
    pub fn set_eligibility(&mut self, eligibility: Eligibility, now: Instant) {
        let before = std::mem::replace(&mut self.eligibility, eligibility);
        for contest in self.contests.values_mut() {
            if !contest.allows(eligibility) {
                contest.is_announced = false;
            } else if !contest.allows(before) {
                contest.listen(now);
            }
        }
    }

    /// Notes for which of the watched addresses the node is off-link.
    pub fn set_off_link(&mut self, addresses: &BTreeSet<IpAddr>) {
        for (address, contest) in &mut self.contests {
            contest.is_off_link = addresses.contains(address);
        }
    }

    /// True if the node has no interface with a carrier in the address's subnet.
    pub fn is_off_link(&self, address: IpAddr) -> bool {
        self.contests
            .get(&address)
            .is_some_and(|contest| contest.is_off_link)
    }

    /// Notes the nodes that do not answer this node's probes. To be called before each round of heartbeats.
    pub fn set_unreachable(&mut self, nodes: &BTreeSet<String>, now: Instant) {
        let is_quiet = now >= *self.last_heard.get_or_insert(now) + ISOLATION;
        let reaches_none = {
            let mut others = self
                .watched()
                .flat_map(|(address, _)| self.others(address))
                .peekable();
            others.peek().is_some() && others.all(|other| nodes.contains(&other.node))
        };
        self.is_isolated = is_quiet && reaches_none;
    }

    /// True if no other candidate answers probes or sends heartbeats.
    pub fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Handles a heartbeat of another node. True if that node needs a heartbeat of this one at once.
    pub fn on_heartbeat(&mut self, from: &str, heartbeat: &Heartbeat, now: Instant) -> bool {
        let mut contradicts = false;
        for address in &heartbeat.addresses {
            let own = self.rank(*address);
            let Some(contest) = self.contests.get_mut(address) else {
                continue;
            };
            if heartbeat.is_release {
                contest.release(from, now);
                continue;
            }
            let precedes = own
                < Rank::of(from, *address)
                    .stale(heartbeat.is_stale)
                    .off_link(heartbeat.is_off_link);
            if contest.is_announced && precedes {
                contradicts = true;
            } else if own.is_off_link || !heartbeat.is_off_link {
                // To an on-link node, an off-link one is as good as silent.
                contest.yield_to(from, precedes && heartbeat.is_stale && !own.is_stale, now);
            }
        }
        self.last_heard = Some(now);
        self.is_isolated = false;
        contradicts
    }

    /// Goes on announcing the addresses that the previous process of this node has won, as far as it still may.
    pub fn resume(&mut self, addresses: &[IpAddr]) {
        for (address, contest) in &mut self.contests {
            contest.is_announced |= addresses.contains(address) && contest.due(self.eligibility).is_some();
        }
    }

    /// Begins to announce the addresses that no other node does.
    pub fn decide(&mut self, now: Instant) {
        for contest in self.contests.values_mut() {
            let is_due = contest.due(self.eligibility).is_some_and(|due| due <= now);
            contest.is_announced |= is_due;
        }
    }

    /// When [`Self::decide`] has something to do, unless a heartbeat arrives before.
    pub fn due(&self) -> Option<Instant> {
        let contests = self.contests.values();
        contests.filter_map(|contest| contest.due(self.eligibility)).min()
    }

    /// The addresses that the node announces.
    pub fn announced(&self) -> impl Iterator<Item = (IpAddr, &Watch)> {
        let announced = self.contests.iter().filter(|(_, contest)| contest.is_announced);
        announced.map(|(address, contest)| (*address, &contest.watch))
    }

    /// The other nodes that watch an address.
    pub fn others(&self, address: IpAddr) -> impl Iterator<Item = &Candidate> {
        let candidates = self.contests.get(&address).into_iter();
        candidates
            .flat_map(|contest| &contest.watch.candidates)
            .filter(|candidate| candidate.node != self.node)
    }

    /// The addresses for which the node is a candidate.
    pub fn watched(&self) -> impl Iterator<Item = (IpAddr, &Watch)> {
        let own = self
            .contests
            .iter()
            .filter(|(_, contest)| contest.position.is_some());
        own.map(|(address, contest)| (*address, &contest.watch))
    }

    /// True if the node is a candidate for an address.
    pub fn is_candidate(&self) -> bool {
        self.watched().next().is_some()
    }

    /// The standing of this node.
    pub fn eligibility(&self) -> Eligibility {
        self.eligibility
    }

    fn rank(&self, address: IpAddr) -> Rank {
        Rank::of(&self.node, address)
            .stale(self.eligibility == Eligibility::Stale)
            .off_link(self.is_off_link(address) || self.is_isolated)
    }
}

impl AddressElection {
    fn new(watch: Watch, node: &str, now: Instant) -> Self {
        let mut candidates = (0..).zip(&watch.candidates);
        Self {
            position: candidates
                .find(|(_, candidate)| candidate.node == node)
                .map(|(position, _)| position),
            watch,
            is_announced: false,
            is_off_link: false,
            last_heartbeat: now,
            holder: None,
            relieved_from: None,
        }
    }

    fn allows(&self, eligibility: Eligibility) -> bool {
        match eligibility {
            Eligibility::NotReady => false,
            Eligibility::CutOff => self.watch.candidates.len() == 1,
            Eligibility::Stale | Eligibility::Ready => true,
        }
    }

    /// Waits for others before this node announces the address.
    fn listen(&mut self, now: Instant) {
        (self.is_announced, self.last_heartbeat) = (false, now);
        (self.holder, self.relieved_from) = (None, None);
    }

    /// Another node announces the address.
    fn yield_to(&mut self, holder: &str, relieves: bool, now: Instant) {
        (self.is_announced, self.last_heartbeat) = (false, now);
        self.holder = Some(holder.to_owned());
        self.relieved_from = relieves.then(|| self.relieved_from.unwrap_or(now));
    }

    /// The node that announced the address has stopped: the first candidate need not wait.
    fn release(&mut self, from: &str, now: Instant) {
        if !self.is_announced && self.holder.as_ref().is_none_or(|holder| holder == from) {
            self.listen(now.checked_sub(SILENCE).unwrap_or(now));
        }
    }

    /// When this node begins to announce the address unless a heartbeat arrives before.
    fn due(&self, eligibility: Eligibility) -> Option<Instant> {
        let position = self
            .position
            .filter(|_| !self.is_announced && self.allows(eligibility))?;
        if self.watch.candidates.len() == 1 {
            return Some(self.last_heartbeat);
        }
        let silent =
            self.last_heartbeat + SILENCE + STAGGER * position + OFF_LINK_DELAY * u32::from(self.is_off_link);
        let relief = self.relieved_from.map(|from| from + RELIEF);
        Some(relief.map_or(silent, |relief| relief.min(silent)))
    }
}
