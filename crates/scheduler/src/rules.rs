//! A template's constraints and preferences about other pods.

use crate::{obstacle::Obstacle, score, tables::Tables, template::Template, topology::NOWHERE};

/// A template's current constraints and preferences about other pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rules {
    pub(crate) hard: Vec<Rule>,
    pub(crate) marks: Vec<Mark>,
}

/// A constraint on a topology domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) term: usize,
    pub(crate) topology: usize,
    pub(crate) what: Requirement,
}

/// A constraint's requirement on the pod's domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requirement {
    /// Affinity: it contains pods that the term selects.
    BeNear,
    /// Anti-affinity: it contains none of them.
    BeApart,
    /// Symmetric anti-affinity: it contains no pod that states the term.
    NotBeRepelled,
    /// Topology spread: the skew stays within the limit.
    BeEven {
        max_skew: i64,
        min_domains: u32,
        own: i64,
    },
}

/// A preference that contributes to a domain's score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark {
    pub(crate) term: usize,
    pub(crate) topology: usize,
    pub(crate) what: Counts,
}

/// The quantity that a preference counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counts {
    /// The selected pods, with this weight.
    Near(i64),
    /// The preferences of pods in the domain towards this one.
    Drawn,
    /// Soft topology spread: fewer selected pods are better.
    SpreadConstraint { max_skew: i64 },
}

impl Rules {
    pub(crate) fn of(tables: &Tables, template: &Template) -> Self {
        let mut rules = Self::default();
        let mut must = |term: usize, what: Requirement| {
            let topology = tables.terms.rows[term].topology;
            rules.hard.push(Rule { term, topology, what });
        };
        template
            .affinity
            .iter()
            .for_each(|term| must(*term, Requirement::BeNear));
        template
            .anti
            .iter()
            .for_each(|term| must(*term, Requirement::BeApart));
        let selecting = &tables.label_sets.rows[template.label_set].terms;
        let mut repelled: Vec<usize> = selecting
            .iter()
            .copied()
            .filter(|term| tables.terms.rows[*term].repelled.total() != 0)
            .collect();
        // The first violated constraint is reported, so its choice must not depend on the order of events.
        repelled.sort_unstable_by_key(|term| tables.terms.rows[*term].identity());
        repelled
            .iter()
            .for_each(|term| must(*term, Requirement::NotBeRepelled));
        for even in &template.even {
            let max_skew = even.max_skew;
            let min_domains = even.min_domains;
            let own = even.own;
            must(
                even.term,
                Requirement::BeEven {
                    max_skew,
                    min_domains,
                    own,
                },
            );
        }
        let mut counts = |term: usize, what: Counts| {
            let topology = tables.terms.rows[term].topology;
            rules.marks.push(Mark { term, topology, what });
        };
        template
            .prefers
            .iter()
            .for_each(|(term, weight)| counts(*term, Counts::Near(*weight)));
        for even in &template.soft_even {
            counts(
                even.term,
                Counts::SpreadConstraint {
                    max_skew: even.max_skew,
                },
            );
        }
        let drawn = selecting
            .iter()
            .filter(|term| tables.terms.rows[**term].drawn_pods != 0);
        drawn.for_each(|term| counts(*term, Counts::Drawn));
        rules
    }
}

impl Tables {
    /// The obstacle, if the domain violates this constraint.
    pub(crate) fn broken<'a>(&self, template: &Template, rule: &Rule, domain: u32) -> Option<Obstacle<'a>> {
        let term = &self.terms.rows[rule.term];
        match rule.what {
            Requirement::BeNear => {
                let near =
                    domain != NOWHERE && (term.selected.get(domain) > 0 || self.may_be_first(template));
                (!near).then_some(Obstacle::NotNear(rule.term))
            }
            Requirement::BeApart => {
                let apart = domain == NOWHERE || term.selected.get(domain) == 0;
                (!apart).then_some(Obstacle::NotApart(rule.term))
            }
            Requirement::NotBeRepelled => {
                let free = domain == NOWHERE || term.repelled.get(domain) == 0;
                (!free).then_some(Obstacle::KeptAway(rule.term))
            }
            Requirement::BeEven { .. } if domain == NOWHERE => Some(Obstacle::NoDomain(rule.term)),
            Requirement::BeEven {
                max_skew,
                min_domains,
                ..
            } => {
                let even = self.fewest_needed(rule, domain) <= self.fewest(rule);
                (!even).then_some(Obstacle::Uneven(rule.term, max_skew, min_domains))
            }
        }
    }

    /// For topology spread: the minimum number of pods that every domain must have before this one may get the pod.
    pub(crate) fn fewest_needed(&self, rule: &Rule, domain: u32) -> i64 {
        let Requirement::BeEven { max_skew, own, .. } = rule.what else {
            return 0;
        };
        self.terms.rows[rule.term].selected.get(domain) + own - max_skew
    }

    /// For topology spread: the smallest number of pods in a domain.
    pub(crate) fn fewest(&self, rule: &Rule) -> i64 {
        let Requirement::BeEven { min_domains, .. } = rule.what else {
            return 0;
        };
        self.terms.rows[rule.term].fewest(min_domains)
    }

    /// Pods with affinity to themselves: the first one may go anywhere.
    fn may_be_first(&self, template: &Template) -> bool {
        let none = |term: &usize| self.terms.rows[*term].selected.total() == 0;
        template.self_affine && template.affinity.iter().all(none)
    }

    /// The contribution of a preference to the score of a domain.
    pub(crate) fn marks(&self, mark: &Mark, domain: u32) -> i64 {
        let term = &self.terms.rows[mark.term];
        let there = (domain != NOWHERE).then_some(domain);
        match mark.what {
            Counts::Near(weight) => there.map_or(0, |domain| score::near(weight, term.selected.get(domain))),
            Counts::Drawn => there.map_or(0, |domain| score::drawn(term.drawn.get(domain))),
            Counts::SpreadConstraint { max_skew } => {
                score::evenness(there.map(|domain| term.selected.get(domain)), max_skew)
            }
        }
    }
}
