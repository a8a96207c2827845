//! Queue of reports to the server: the latest status of each pod and of the node, and events. Bounded; survives reconnects.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Mutex, MutexGuard},
};

use skep_api::{FromValue, PodStatus, Struct, convert};
use skep_net_ingress::Traffic;
use skep_proto::{
    AgentMessage, EventReport, EventReports, IngressTraffic, NetworkApplied, PodReport, PodReports,
    RouteTraffic, UsageReport, VolumeReport, agent_message::Message,
};
use skep_sys::Locked;
use tokio::sync::Notify;

/// The most pods or events in a message.
const BATCH_MAX: usize = 256;

/// The most queued events; the oldest are dropped first.
const EVENTS_MAX: usize = 1024;

/// Queued reports. A newer status replaces an older one that was not sent yet.
#[derive(Debug, Default)]
pub struct Outbox {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    pods: BTreeMap<String, PodReport>,
    unsent: BTreeSet<String>,
    node: Option<Struct>,
    node_unsent: bool,
    /// The revision of the node's network rules, if not reported yet.
    network: Option<u64>,
    /// Requests for Ingresses that were not reported yet.
    traffic: BTreeMap<Route, RouteStats>,
    /// Unsent reports by the name of their volume, and whether they are about a copy.
    volumes: BTreeMap<(String, bool), VolumeReport>,
    usage: Option<UsageReport>,
    events: VecDeque<EventReport>,
    /// Events that were sent but not acknowledged, by message number.
    unconfirmed: VecDeque<(u64, Vec<EventReport>)>,
}

/// Namespace and name of an Ingress, host and path.
type Route = [String; 4];

/// The requests of a route.
#[derive(Debug, Default)]
struct RouteStats {
    requests: u64,
    failures: u64,
    micros: u64,
}

impl Outbox {
    /// Queues a pod's status.
    pub fn report(&self, report: PodReport) {
        let mut state = self.lock();
        state.unsent.insert(report.uid.clone());
        state.pods.insert(report.uid.clone(), report);
        drop(state);
        self.changed.notify_one();
    }

    /// Records a pod's status that the server knows already.
    pub fn keep(&self, report: PodReport) {
        self.lock().pods.insert(report.uid.clone(), report);
    }

    /// Queues a pod's last status again.
    pub fn repeat(&self, uid: &str) {
        let mut state = self.lock();
        if state.pods.contains_key(uid) {
            state.unsent.insert(uid.to_owned());
            self.changed.notify_one();
        }
    }

    /// The pod's last reported status.
    pub fn status(&self, uid: &str) -> Option<PodStatus> {
        let document = self.lock().pods.get(uid)?.status.clone()?;
        PodStatus::from_value(convert::value_from_struct(document)).ok()
    }

    /// Removes a pod that the server no longer tracks.
    pub fn forget(&self, uid: &str) {
        let mut state = self.lock();
        state.pods.remove(uid);
        state.unsent.remove(uid);
    }

    /// Queues the node's status.
    pub fn node(&self, node: Struct) {
        let mut state = self.lock();
        state.node = Some(node);
        state.node_unsent = true;
        drop(state);
        self.changed.notify_one();
    }

    /// Reports that the node's rules are those of this revision.
    pub fn network_applied(&self, revision: u64) {
        self.lock().network = Some(revision);
        self.changed.notify_one();
    }

    /// Counts requests for an Ingress.
    pub fn ingress_traffic(&self, traffic: Traffic) {
        let route = [traffic.namespace, traffic.ingress, traffic.host, traffic.path];
        let mut state = self.lock();
        let sum = state.traffic.entry(route).or_default();
        sum.requests += traffic.answers.iter().sum::<u64>();
        sum.failures += traffic.answers[4];
        sum.micros += traffic.micros;
        drop(state);
        self.changed.notify_one();
    }

    /// Queues a volume's status.
    pub fn volume(&self, report: VolumeReport) {
        self.lock()
            .volumes
            .insert((report.name.clone(), report.copy.is_some()), report);
        self.changed.notify_one();
    }

    /// Queues a reading of resource usage.
    pub fn usage(&self, report: UsageReport) {
        self.lock().usage = Some(report);
        self.changed.notify_one();
    }

    /// Queues an event.
    pub fn event(&self, event: EventReport) {
        let mut state = self.lock();
        state.events.push_back(event);
        state.drop_old_events();
        drop(state);
        self.changed.notify_one();
    }

    /// Waits until there is something to send.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Prepares for a new session: all statuses are sent again, and unacknowledged events.
    pub fn restart(&self) {
        let mut state = self.lock();
        let State { pods, unsent, .. } = &mut *state;
        unsent.extend(pods.keys().cloned());
        state.node_unsent = state.node.is_some();
        // A new snapshot comes first: its revision is reported once the rules match it.
        state.network = None;
        while let Some((_, events)) = state.unconfirmed.pop_back() {
            for event in events.into_iter().rev() {
                state.events.push_front(event);
            }
        }
        state.drop_old_events();
        drop(state);
        self.changed.notify_one();
    }

    /// Sends all pod statuses again, at the server's request.
    pub fn resend_pods(&self) {
        let mut state = self.lock();
        let State { pods, unsent, .. } = &mut *state;
        unsent.extend(pods.keys().cloned());
        drop(state);
        self.changed.notify_one();
    }

    /// Records that the server has acknowledged this many messages of the session.
    pub fn confirm(&self, messages: u64) {
        let mut state = self.lock();
        while state
            .unconfirmed
            .front()
            .is_some_and(|(number, _)| *number <= messages)
        {
            state.unconfirmed.pop_front();
        }
    }

    /// The next message, which will be the session's `number`th; `None` if everything was sent.
    pub fn next(&self, number: u64) -> Option<AgentMessage> {
        let mut state = self.lock();
        let message = state
            .next_network()
            .or_else(|| state.next_node())
            .or_else(|| state.next_pods())
            .or_else(|| {
                state
                    .volumes
                    .pop_first()
                    .map(|(_, report)| Message::Volume(report))
            })
            .or_else(|| state.next_events(number))
            .or_else(|| state.next_traffic())
            .or_else(|| state.usage.take().map(Message::Usage));
        message.map(|message| AgentMessage {
            message: Some(message),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }
}

impl State {
    fn drop_old_events(&mut self) {
        let excess = self.events.len().saturating_sub(EVENTS_MAX);
        self.events.drain(..excess);
    }

    fn next_network(&mut self) -> Option<Message> {
        let revision = self.network.take()?;
        Some(Message::NetworkApplied(NetworkApplied { revision }))
    }

    fn next_node(&mut self) -> Option<Message> {
        std::mem::take(&mut self.node_unsent)
            .then(|| self.node.clone())
            .flatten()
            .map(Message::Node)
    }

    fn next_pods(&mut self) -> Option<Message> {
        let mut pods = Vec::new();
        while pods.len() < BATCH_MAX
            && let Some(uid) = self.unsent.pop_first()
        {
            pods.extend(self.pods.get(&uid).cloned());
        }
        (!pods.is_empty()).then_some(Message::Pods(PodReports { pods }))
    }

    fn next_traffic(&mut self) -> Option<Message> {
        let next = std::iter::from_fn(|| self.traffic.pop_first()).take(BATCH_MAX);
        let routes = next.map(|([namespace, ingress, host, path], answered)| RouteTraffic {
            namespace,
            ingress,
            host,
            path,
            requests: answered.requests,
            failures: answered.failures,
            millis: answered.micros / 1000,
        });
        let routes: Vec<_> = routes.collect();
        (!routes.is_empty()).then_some(Message::IngressTraffic(IngressTraffic { routes }))
    }

    fn next_events(&mut self, number: u64) -> Option<Message> {
        let count = self.events.len().min(BATCH_MAX);
        let events: Vec<EventReport> = self.events.drain(..count).collect();
        if events.is_empty() {
            return None;
        }
        self.unconfirmed.push_back((number, events.clone()));
        while self.unconfirmed.len() > EVENTS_MAX / BATCH_MAX {
            self.unconfirmed.pop_front();
        }
        Some(Message::Events(EventReports { events }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(uid: &str, gone: bool) -> PodReport {
        PodReport {
            uid: uid.to_owned(),
            gone,
            ..PodReport::default()
        }
    }

    fn event(reason: &str) -> EventReport {
        EventReport {
            reason: reason.to_owned(),
            ..EventReport::default()
        }
    }

    /// Summaries of all messages from this number on.
    fn drain(outbox: &Outbox, number: u64) -> Vec<String> {
        let messages = (number..)
            .map_while(|number| outbox.next(number))
            .filter_map(|message| message.message);
        let show = |message| match message {
            Message::Pods(reports) => {
                let all = reports
                    .pods
                    .iter()
                    .map(|pod| format!("{}{}", pod.uid, if pod.gone { "!" } else { "" }));
                format!("pods {}", all.collect::<Vec<_>>().join(" "))
            }
            Message::Events(reports) => {
                let all = reports.events.iter().map(|event| event.reason.as_str());
                format!("events {}", all.collect::<Vec<_>>().join(" "))
            }
            Message::Node(_) => "node".to_owned(),
            other => format!("{other:?}"),
        };
        messages.map(show).collect()
    }

    #[test]
    fn only_the_newest_state_of_a_pod_is_sent() {
        let outbox = Outbox::default();
        outbox.report(report("a", false));
        outbox.report(report("b", false));
        outbox.report(report("a", true));
        assert_eq!(drain(&outbox, 1), ["pods a! b"]);
        assert_eq!(drain(&outbox, 2), [""; 0]);
    }

    #[test]
    fn a_message_has_256_pods_at_most() {
        let outbox = Outbox::default();
        (0..600).for_each(|n| outbox.report(report(&format!("{n:03}"), false)));
        let sizes: Vec<usize> = drain(&outbox, 1)
            .iter()
            .map(|line| line.split(' ').count() - 1)
            .collect();
        assert_eq!(sizes, [256, 256, 88]);
    }

    #[test]
    fn a_new_session_receives_all_states_and_the_events_that_were_not_confirmed() {
        let outbox = Outbox::default();
        outbox.keep(report("known", false));
        outbox.report(report("new", false));
        outbox.event(event("First"));
        assert_eq!(drain(&outbox, 1), ["pods new", "events First"]);
        outbox.event(event("Second"));
        assert_eq!(drain(&outbox, 3), ["events Second"]);
        outbox.confirm(2);
        outbox.node(Struct::default());
        outbox.restart();
        assert_eq!(drain(&outbox, 1), ["node", "pods known new", "events Second"]);
    }

    #[test]
    fn on_request_a_server_receives_all_pods_again_and_no_event_twice() {
        let outbox = Outbox::default();
        outbox.report(report("a", false));
        outbox.event(event("First"));
        assert_eq!(drain(&outbox, 1), ["pods a", "events First"]);
        outbox.resend_pods();
        assert_eq!(drain(&outbox, 3), ["pods a"]);
    }

    #[test]
    fn requests_of_a_route_are_reported_together() {
        let outbox = Outbox::default();
        for answers in [[0, 5, 0, 0, 1], [0, 1, 0, 2, 0]] {
            outbox.ingress_traffic(Traffic {
                host: "a.com".to_owned(),
                answers,
                micros: 2500,
                ..Traffic::default()
            });
        }
        let message = outbox.next(1).and_then(|message| message.message);
        let Some(Message::IngressTraffic(traffic)) = message else {
            panic!("{message:?}");
        };
        let route = &traffic.routes[0];
        assert_eq!((route.requests, route.failures, route.millis), (9, 1, 5));
        assert_eq!((traffic.routes.len(), outbox.next(2)), (1, None));
    }

    #[test]
    fn events_are_bounded_and_the_oldest_go_first() {
        let outbox = Outbox::default();
        (0..EVENTS_MAX + 10).for_each(|n| outbox.event(event(&n.to_string())));
        let first = drain(&outbox, 1).remove(0);
        assert!(first.starts_with("events 10 11 "), "{first}");
    }

    #[test]
    fn after_a_reconnect_too_the_oldest_events_go_first() {
        let outbox = Outbox::default();
        (0..EVENTS_MAX).for_each(|n| outbox.event(event(&format!("old{n}"))));
        drain(&outbox, 1);
        (0..EVENTS_MAX).for_each(|n| outbox.event(event(&format!("new{n}"))));
        outbox.restart();
        let sent = drain(&outbox, 1).join(" ");
        assert!(sent.starts_with("events new0 new1 "), "{}", &sent[..40]);
        assert!(sent.ends_with(&format!(" new{}", EVENTS_MAX - 1)));
    }

    #[test]
    fn a_pod_that_the_server_forgot_is_not_reported_again() {
        let outbox = Outbox::default();
        outbox.report(report("a", true));
        outbox.forget("a");
        outbox.restart();
        assert_eq!(drain(&outbox, 1), [""; 0]);
    }
}
