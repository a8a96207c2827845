//! Changes to the headers of a response, collected while its request is handled.

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use skep_net_gateway::nginx::HeaderEffect;

/// The statuses to which nginx's `add_header` applies without `always`.
const SUCCESSES: [u16; 10] = [200, 201, 204, 206, 301, 302, 303, 304, 307, 308];

/// Changes in their order.
#[derive(Default)]
pub(super) struct Edits(Vec<(HeaderEffect, HeaderName, HeaderValue)>);

impl Edits {
    pub(super) fn push(&mut self, effect: HeaderEffect, name: HeaderName, value: HeaderValue) {
        self.0.push((effect, name, value));
    }

    pub(super) fn apply(self, status: StatusCode, headers: &mut HeaderMap) {
        for (effect, name, value) in self.0 {
            match effect {
                HeaderEffect::SetRequest => {}
                HeaderEffect::SetResponse => replace(headers, [(name, value)]),
                HeaderEffect::AddOnSuccess if !SUCCESSES.contains(&status.as_u16()) => {}
                HeaderEffect::AddOnSuccess | HeaderEffect::AddAlways => {
                    if !value.is_empty() {
                        headers.append(name, value);
                    }
                }
            }
        }
    }
}

/// Replaces headers; an empty value removes one. Their spellings with underscores go too: CGI and WSGI take those for the same
/// header, so a client could forge a user's name with them.
pub(super) fn replace(headers: &mut HeaderMap, changes: impl IntoIterator<Item = (HeaderName, HeaderValue)>) {
    for (name, value) in changes {
        let is_alike = |other: &&HeaderName| {
            other.as_str().contains('_') && other.as_str().replace('_', "-") == name.as_str()
        };
        let alike: Vec<HeaderName> = headers.keys().filter(is_alike).cloned().collect();
        for other in alike.iter().chain([&name]) {
            headers.remove(other);
        }
        if !value.is_empty() {
            headers.insert(name, value);
        }
    }
}
