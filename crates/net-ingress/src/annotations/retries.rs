//! `proxy-next-upstream`: the failures after which a request goes to another endpoint.

use std::time::Duration;

use http::{Method, StatusCode};
use skep_net_gateway::plan::Rule;

use super::{AnnotationError, values};

/// The most tries, also for `0`, which in nginx means any number.
const TRIES_MAX: u32 = 10;

/// When, and how often, a request is tried again.
#[derive(Debug)]
pub(crate) struct Retries {
    pub(crate) after_error: bool,
    pub(crate) after_timeout: bool,
    pub(crate) after_statuses: Vec<StatusCode>,
    /// Also for requests that an endpoint may have carried out, and that must not be carried out twice.
    of_any_method: bool,
    pub(crate) tries: u32,
    /// No further try begins after this time.
    pub(crate) within: Option<Duration>,
    /// The pause before a repetition, for the `retry` of an HTTPRoute. With one, an endpoint may be tried twice.
    pub(crate) backoff: Option<Duration>,
}

impl Default for Retries {
    fn default() -> Self {
        Self {
            after_error: true,
            after_timeout: true,
            after_statuses: Vec::new(),
            of_any_method: false,
            tries: 3,
            within: None,
            backoff: None,
        }
    }
}

impl Retries {
    /// Those of a route's rule. A rule that names the method in all its matches may also repeat a POST.
    pub(crate) fn of_rule(rule: &Rule) -> Self {
        let Some(retry) = &rule.retry else {
            return Self {
                within: rule.backend_timeout,
                ..Self::default()
            };
        };
        Self {
            after_statuses: retry
                .codes
                .iter()
                .filter_map(|code| StatusCode::from_u16(*code).ok())
                .collect(),
            of_any_method: rule.matches.iter().all(|one| one.method.is_some()),
            tries: retry.attempts.saturating_add(1),
            backoff: Some(retry.backoff),
            ..Self::default()
        }
    }

    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), AnnotationError> {
        match (name, value) {
            ("proxy-next-upstream", _) => self.set_conditions(value)?,
            ("proxy-next-upstream-tries", "0") => self.tries = TRIES_MAX,
            ("proxy-next-upstream-tries", _) => self.tries = values::number(value)?.clamp(1, TRIES_MAX),
            ("proxy-next-upstream-timeout", "0") => self.within = None,
            ("proxy-next-upstream-timeout", _) => self.within = Some(values::seconds(value)?),
            _ => return Err(AnnotationError::Name),
        }
        Ok(())
    }

    fn set_conditions(&mut self, value: &str) -> Result<(), AnnotationError> {
        let words: Vec<&str> = value.split_whitespace().collect();
        let status = |word: &&str| word.strip_prefix("http_")?.parse::<StatusCode>().ok();
        let others = ["error", "timeout", "invalid_header", "non_idempotent", "off"];
        if words.is_empty()
            || !words
                .iter()
                .all(|word| others.contains(word) || status(word).is_some())
        {
            let right = "write off, or some of error, timeout, invalid_header, non_idempotent and http_502";
            return Err(AnnotationError::Value(right.to_owned()));
        }
        let words = if words.contains(&"off") { &[] } else { &words[..] };
        self.after_error = words.contains(&"error") || words.contains(&"invalid_header");
        self.after_timeout = words.contains(&"timeout");
        self.of_any_method = words.contains(&"non_idempotent");
        self.after_statuses = words.iter().filter_map(status).collect();
        Ok(())
    }

    /// True if a request of this method may be sent a second time.
    pub(crate) fn repeats(&self, method: &Method) -> bool {
        self.of_any_method || !matches!(method.as_str(), "POST" | "PATCH" | "LOCK")
    }
}
