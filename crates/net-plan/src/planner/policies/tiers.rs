//! The rules of ClusterNetworkPolicies, around those of a pod's namespace.

use skep_api::PolicyType;

use super::{LocalPod, Members, Policies, bounded_name, peer_field, refusal, rule, verdict, word};
use crate::{
    policy::{Action, Peer, Selection, Tier, Tiers},
    rules::{Name, Rule, Step, Test, Verdict},
};

impl Policies<'_> {
    /// Puts the admin tier before the rules of the namespace, and the baseline in their place if there are none.
    pub(super) fn with_tiers(
        &mut self,
        pod: &LocalPod,
        direction: PolicyType,
        tiers: &Tiers<'_>,
        mut rules: Vec<Rule>,
    ) -> Vec<Rule> {
        let baseline = rules.is_empty().then_some((Tier::Baseline, "after-baseline"));
        let mut selects_pods = false;
        for (tier, rest) in baseline.into_iter().chain([(Tier::Admin, "after-admin")]) {
            if tiers.rules(tier).next().is_none() {
                continue;
            }
            if rules.is_empty() {
                rules.push(rule([verdict(Verdict::Accept)]));
            }
            let pass = self.goto(pod, direction, rest, std::mem::take(&mut rules));
            let deny = self.goto(pod, direction, "denied", refusal(pod, direction).into());
            for (policy, one) in tiers.rules(tier) {
                let then = match one.action {
                    Action::Accept => &Verdict::Accept,
                    Action::Deny => &deny,
                    Action::Pass => &pass,
                };
                let sets = bounded_name(
                    &format!("cluster-{}", word(direction)),
                    &format!("{}/{}", self.namespace, policy.name),
                );
                rules.extend(self.matching(&sets, &one.connections, direction, then));
                selects_pods |= one.action != Action::Accept && matches!(one.connections.peer, Peer::Pods(_));
            }
            rules.push(rule([verdict(pass)]));
        }
        if selects_pods {
            self.only_known_peers(pod, direction, rules)
        } else {
            rules
        }
    }

    /// A new pod of another node is in no set yet, and would escape a rule that denies it. Its packets are dropped until it is known.
    fn only_known_peers(&mut self, pod: &LocalPod, direction: PolicyType, rules: Vec<Rule>) -> Vec<Rule> {
        let known = verdict(self.goto(pod, direction, "known", rules));
        let peer = peer_field(direction);
        let sets = format!("known-{}/{}", word(direction), self.namespace);
        let is_pod = self.group(
            format!("{sets}/pods"),
            Members::Pods(Selection::everything()),
            peer,
        );
        let is_node = self.group(format!("{sets}/nodes"), Members::Gateways, peer);
        vec![
            rule([is_pod, known.clone()]),
            rule([is_node, known.clone()]),
            rule([Step::Test(peer, Test::Outside(self.stack.pods)), known]),
            rule([verdict(Verdict::Drop)]),
        ]
    }

    /// The verdict that leads to a further chain of the pod with these rules.
    fn goto(&mut self, pod: &LocalPod, direction: PolicyType, purpose: &str, rules: Vec<Rule>) -> Verdict {
        let name: Name = format!("{}-{}/{purpose}", word(direction), pod.interface).into();
        self.part.chain(name.clone(), rules);
        Verdict::Goto(name)
    }
}
