//! [`Url`]: a URL as Go reads it, which neither normalizes it nor insists on a host.

use std::collections::BTreeMap;

/// The punctuation that needs no escape in a path or a host.
const PLAIN: &str = "-._~!$&'()*+,;=:@/[]%";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Url {
    pub scheme: String,
    /// With the port.
    pub host: String,
    path: String,
    query: String,
}

impl Url {
    /// Accepts an absolute URL or an absolute path.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_scheme = |word: &str| {
            word.starts_with(|c: char| c.is_ascii_alphabetic())
                && word
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
        };
        let rest = text.split('#').next()?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (scheme, rest) = match rest.split_once(':') {
            _ if rest.starts_with('/') => ("", rest),
            parts => parts.filter(|(scheme, _)| is_scheme(scheme))?,
        };
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            None if rest.starts_with('/') => ("", rest),
            None => ("", ""),
        };
        let url = Self {
            scheme: scheme.to_ascii_lowercase(),
            host: authority.rsplit('@').next()?.to_owned(),
            path: path.to_owned(),
            query: query.to_owned(),
        };
        (url.is_valid() && !text.contains(|c: char| c.is_ascii_control())).then_some(url)
    }

    /// An IPv6 address comes without its brackets. The port may be empty.
    pub(crate) fn hostname_and_port(&self) -> (&str, &str) {
        let parts = self.host.rsplit_once(':').filter(|(_, port)| !port.contains(']'));
        let (name, port) = parts.unwrap_or((&self.host, ""));
        (name.trim_matches(['[', ']']), port)
    }

    pub(crate) fn escaped_path(&self) -> String {
        let escaped = |byte: u8| match char::from(byte) {
            letter if is_plain(letter) => letter.to_string(),
            _ => format!("%{byte:02X}"),
        };
        self.path.bytes().map(escaped).collect()
    }

    pub(crate) fn query(&self) -> BTreeMap<String, Vec<String>> {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, value) in form_urlencoded::parse(self.query.as_bytes()).into_owned() {
            all.entry(name).or_default().push(value);
        }
        all
    }

    pub(crate) fn bytes(&self) -> usize {
        self.scheme.len() + self.host.len() + self.path.len() + self.query.len()
    }

    fn is_valid(&self) -> bool {
        let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
        self.host.chars().all(|c| is_plain(c) || !c.is_ascii())
            && self.host.starts_with('[') == self.host.contains(']')
            && self
                .hostname_and_port()
                .1
                .bytes()
                .all(|digit| digit.is_ascii_digit())
            && self.path.split('%').skip(1).all(is_escape)
    }
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || PLAIN.contains(letter)
}
