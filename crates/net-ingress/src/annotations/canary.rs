//! Canaries: Ingresses that receive a share of another Ingress's requests.

use http::{HeaderMap, HeaderName};

use super::{AnnotationError, affinity, values};

/// The rules that select requests: by header, then by cookie, then by weight.
#[derive(Debug)]
pub(crate) struct Canary {
    pub(crate) enabled: bool,
    header: Option<HeaderName>,
    header_value: Option<String>,
    cookie: Option<String>,
    weight: u32,
    total: u32,
}

impl Default for Canary {
    fn default() -> Self {
        Self {
            enabled: false,
            header: None,
            header_value: None,
            cookie: None,
            weight: 0,
            total: 100,
        }
    }
}

impl Canary {
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), AnnotationError> {
        match name {
            "canary" => self.enabled = values::flag(value)?,
            "canary-by-header" => self.header = Some(values::header_name(value)?),
            "canary-by-header-value" => self.header_value = Some(value.to_owned()),
            "canary-by-cookie" => self.cookie = Some(value.to_owned()),
            "canary-weight" => self.weight = values::number(value)?,
            "canary-weight-total" => self.total = values::number(value)?,
            _ => return Err(AnnotationError::Name),
        }
        Ok(())
    }

    /// True if the request goes to the canary; `chance` is a random number.
    pub(crate) fn takes(&self, headers: &HeaderMap, chance: u32) -> bool {
        let header = self.header.as_ref().and_then(|name| headers.get(name));
        let by_header = header.and_then(|value| match &self.header_value {
            Some(wanted) => (value == wanted.as_str()).then_some(true),
            None => decided(value.to_str().ok()?),
        });
        let by_cookie = || decided(affinity::cookie(headers, self.cookie.as_deref()?)?);
        let by_chance = || u64::from(chance) * u64::from(self.total) < u64::from(self.weight) << 32;
        by_header.or_else(by_cookie).unwrap_or_else(by_chance)
    }
}

fn decided(value: &str) -> Option<bool> {
    match value {
        "always" => Some(true),
        "never" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use http::header::COOKIE;

    use super::*;

    fn canary(settings: &[(&str, &str)]) -> Canary {
        let mut canary = Canary::default();
        for (name, value) in settings {
            assert!(canary.set(name, value).is_ok(), "{name}");
        }
        canary
    }

    #[test]
    fn headers_decide_before_cookies_and_chance() {
        let canary = canary(&[
            ("canary-by-header", "X-Canary"),
            ("canary-by-cookie", "canary"),
            ("canary-weight", "100"),
        ]);
        let takes = |header: &str, cookie: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("x-canary", header.parse().unwrap());
            headers.insert(COOKIE, format!("canary={cookie}").parse().unwrap());
            canary.takes(&headers, u32::MAX)
        };
        assert!(takes("always", "never"));
        assert!(!takes("never", "always"));
        assert!(!takes("else", "never"));
        assert!(takes("else", "else"));
    }

    #[test]
    fn the_weight_is_a_share_of_all_requests() {
        let canary = canary(&[("canary-weight", "20")]);
        let taken = (0..1000)
            .filter(|step| canary.takes(&HeaderMap::new(), step * (u32::MAX / 1000)))
            .count();
        assert!((199..=201).contains(&taken), "{taken}");
        assert!(!Canary::default().takes(&HeaderMap::new(), 0));
    }
}
