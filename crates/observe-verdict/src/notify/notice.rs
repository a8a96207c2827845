//! [`Notice`]: the news for one receiver, and its text for people.

use std::{collections::BTreeSet, fmt::Write as _};

use serde::Serialize;
use skep_api::{Time, duration::human};

use crate::{Finding, Severity};

/// The news for one receiver. Each list has causes before their effects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Notice {
    /// The cluster's name.
    pub site: String,
    /// True if a person has asked for it; it then has no findings.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub test: bool,
    /// The findings that are new to the receiver.
    pub began: Vec<Finding>,
    /// Also those whose beginning it has missed.
    pub ended: Vec<Ended>,
    /// The open findings that it knows.
    pub lasting: Vec<Finding>,
}

/// A finding that is over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Ended {
    /// As it began.
    #[serde(flatten)]
    pub finding: Finding,
    /// When it was last seen, roughly.
    pub until: Time,
}

impl Notice {
    /// Without findings.
    pub fn new(site: &str) -> Self {
        Self {
            site: site.to_owned(),
            ..Self::default()
        }
    }

    /// True if a finding has begun or ended.
    pub fn has_news(&self) -> bool {
        !self.began.is_empty() || !self.ended.is_empty()
    }

    /// That of its most urgent new finding.
    pub fn severity(&self) -> Option<Severity> {
        self.began.iter().map(|finding| finding.severity).min()
    }

    /// One line, such as `shop-117: NodeNotReady node/m2, and 3 more`.
    pub fn title(&self) -> String {
        let more = |count: usize| String::from_iter((count > 1).then(|| format!(", and {} more", count - 1)));
        let news = match (self.began.first(), self.ended.first()) {
            (Some(first), _) => format!("{}{}", first.id(), more(self.began.len())),
            (None, Some(_)) if self.lasting.is_empty() => "OK again".to_owned(),
            (None, Some(first)) => format!("ended: {}{}", first.finding.id(), more(self.ended.len())),
            (None, None) => "a test".to_owned(),
        };
        format!("{}: {news}", self.site)
    }

    /// Each cause with its remedy, and its effects below it.
    pub fn text(&self) -> String {
        if self.test {
            return "This is a test. Findings of `skep status` that last will arrive here, and so will their end.\n".to_owned();
        }
        let ids = BTreeSet::from_iter(self.began.iter().map(Finding::id));
        let mut text = String::new();
        for cause in self
            .began
            .iter()
            .filter(|finding| !ids.contains(&finding.caused_by))
        {
            let _ = writeln!(
                text,
                "{}: {}\n  -> {}",
                cause.severity, cause.problem, cause.remedy
            );
            let id = cause.id();
            for effect in self.began.iter().filter(|finding| finding.caused_by == id) {
                let _ = writeln!(text, "  also: {}", effect.problem);
            }
        }
        for Ended { finding, until } in &self.ended {
            let lasted = until.since(finding.since.unwrap_or(*until));
            let _ = writeln!(text, "ended after {}: {}", human(lasted), finding.problem);
        }
        if !self.lasting.is_empty() {
            let _ = writeln!(text, "still open: {} more; see `skep status`", self.lasting.len());
        }
        text
    }
}
