//! The matches of one listener, in the order of precedence that the Gateway API defines. A look-up costs the same among thousands of
//! routes as among a few, unless they differ only in headers or are regular expressions.

use std::{borrow::Cow, cmp::Reverse, collections::HashMap, sync::Arc};

use http::HeaderMap;
use regex_lite::{Regex, RegexBuilder};

use crate::{
    Name, hostname,
    plan::{Match, PathMatch, ValueMatch},
};

/// The memory of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 128 << 10;

/// Finds the value of the best match for a request.
#[derive(Debug)]
pub struct Table<T> {
    /// By [`hostname::key`].
    hosts: HashMap<String, Paths<T>>,
}

/// The parts of a request that matches inspect.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    /// In lower case, without port.
    pub host: &'a str,
    /// In the form of the table's paths.
    pub path: &'a str,
    /// Without the question mark.
    pub query: &'a str,
    /// The method.
    pub method: &'a str,
    /// The headers.
    pub headers: &'a HeaderMap,
}

/// Breaks ties between matches that are equally specific; the smallest wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Precedence {
    /// The route's creation time.
    pub created: i64,
    /// The route.
    pub route: Arc<Name>,
    /// The index of the rule.
    pub rule: usize,
}

#[derive(Debug)]
struct Paths<T> {
    exact: HashMap<String, Vec<Entry<T>>>,
    prefixes: HashMap<String, Vec<Entry<T>>>,
    patterns: Vec<Entry<T>>,
}

#[derive(Debug)]
struct Entry<T> {
    path: Option<Regex>,
    method: Option<String>,
    headers: Vec<(String, Expected)>,
    query: Vec<(String, Expected)>,
    precedence: Precedence,
    value: T,
}

#[derive(Debug)]
enum Expected {
    Text(String),
    Pattern(Regex),
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self {
            hosts: HashMap::new(),
        }
    }
}

impl<T> Table<T> {
    /// Adds a match for a host name of a route.
    ///
    /// # Errors
    /// A pattern is invalid; those of plans are not.
    pub fn insert(
        &mut self,
        host: &str,
        one: &Match,
        precedence: Precedence,
        value: T,
    ) -> Result<(), regex_lite::Error> {
        let entry = Entry {
            path: match &one.path {
                PathMatch::Pattern(text) => Some(compile(text)?),
                _ => None,
            },
            method: one.method.clone(),
            headers: Expected::all(&one.headers)?,
            query: Expected::all(&one.query)?,
            precedence,
            value,
        };
        let paths = self
            .hosts
            .entry(hostname::key(host).to_owned())
            .or_insert_with(|| Paths {
                exact: HashMap::new(),
                prefixes: HashMap::new(),
                patterns: Vec::new(),
            });
        let entries = match &one.path {
            PathMatch::Exact(path) => paths.exact.entry(path.clone()).or_default(),
            PathMatch::Prefix(path) => paths.prefixes.entry(path.clone()).or_default(),
            PathMatch::Pattern(_) => &mut paths.patterns,
        };
        entries.reserve_exact(1);
        entries.insert(
            entries.partition_point(|other| other.rank() <= entry.rank()),
            entry,
        );
        Ok(())
    }

    /// Removes the matches of a route for this host name and path.
    pub fn remove(&mut self, host: &str, path: &PathMatch, route: &Name) {
        let Some(paths) = self.hosts.get_mut(hostname::key(host)) else {
            return;
        };
        let is_other = |entry: &Entry<T>| *entry.precedence.route != *route;
        let remove = |by_path: &mut HashMap<String, Vec<Entry<T>>>, path: &String| {
            if let Some(entries) = by_path.get_mut(path) {
                entries.retain(is_other);
                if entries.is_empty() {
                    by_path.remove(path);
                }
            }
        };
        match path {
            PathMatch::Exact(path) => remove(&mut paths.exact, path),
            PathMatch::Prefix(path) => remove(&mut paths.prefixes, path),
            PathMatch::Pattern(_) => paths.patterns.retain(is_other),
        }
        if paths.exact.is_empty() && paths.prefixes.is_empty() && paths.patterns.is_empty() {
            self.hosts.remove(hostname::key(host));
        }
    }

    /// True without any match.
    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// The best match: by the closest host name that has one; there an exact path, a pattern, then the longest prefix. With the
    /// length of the prefix, or else of the whole path.
    pub fn find(&self, request: RequestHead<'_>) -> Option<(&T, usize)> {
        let mut hosts = hostname::patterns(request.host).filter_map(|host| self.hosts.get(host));
        hosts.find_map(|paths| paths.find(request))
    }
}

impl<T> Paths<T> {
    fn find(&self, request: RequestHead<'_>) -> Option<(&T, usize)> {
        let path = request.path;
        let ends = [path.len()]
            .into_iter()
            .chain(path.rmatch_indices('/').map(|(slash, _)| slash));
        let prefixes = ends.map(|end| (self.prefixes.get(&path[..end]), end));
        let mut lists = [self.exact.get(path), Some(&self.patterns)]
            .into_iter()
            .map(|list| (list, path.len()))
            .chain(prefixes);
        lists.find_map(|(list, length)| {
            Some((&list?.iter().find(|entry| entry.matches(request))?.value, length))
        })
    }
}

impl<T> Entry<T> {
    fn rank(&self) -> impl Ord + use<'_, T> {
        let pattern = self.path.as_ref().map(|pattern| pattern.as_str().len());
        (
            Reverse((
                pattern,
                self.method.is_some(),
                self.headers.len(),
                self.query.len(),
            )),
            &self.precedence,
        )
    }

    fn matches(&self, request: RequestHead<'_>) -> bool {
        let has_header = |(name, expected): &(String, Expected)| {
            header(request.headers, name).is_some_and(|value| expected.matches(&value))
        };
        let has_parameter = |(name, expected): &(String, Expected)| {
            let first = form_urlencoded::parse(request.query.as_bytes()).find(|(other, _)| other == name);
            first.is_some_and(|(_, value)| expected.matches(&value))
        };
        self.method.as_ref().is_none_or(|method| method == request.method)
            && self.headers.iter().all(has_header)
            && self.query.iter().all(has_parameter)
            && self
                .path
                .as_ref()
                .is_none_or(|pattern| pattern.is_match(request.path))
    }
}

impl Expected {
    fn all(values: &[(String, ValueMatch)]) -> Result<Vec<(String, Self)>, regex_lite::Error> {
        let one = |(name, value): &(String, ValueMatch)| {
            let expected = match value {
                ValueMatch::Exact(text) => Self::Text(text.clone()),
                ValueMatch::Pattern(text) => Self::Pattern(compile(text)?),
            };
            Ok((name.clone(), expected))
        };
        values.iter().map(one).collect()
    }

    fn matches(&self, value: &str) -> bool {
        match self {
            Self::Text(text) => text == value,
            Self::Pattern(pattern) => pattern.is_match(value),
        }
    }
}

/// The lines of a header, joined by commas (RFC 9110, 5.3).
fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<Cow<'a, str>> {
    let lines = headers
        .get_all(name)
        .into_iter()
        .map(|line| String::from_utf8_lossy(line.as_bytes()));
    lines.reduce(|all, line| Cow::Owned(all.into_owned() + "," + &line))
}

/// A pattern for a whole text.
pub(crate) fn compile(text: &str) -> Result<Regex, regex_lite::Error> {
    let build = |text: &str| RegexBuilder::new(text).size_limit(PATTERN_BYTES_MAX).build();
    // Alone first: `a)|(b` would undo the anchors.
    build(text)?;
    build(&format!("^(?:{text})$"))
}
