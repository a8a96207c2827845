//! The routes of a host, matched as nginx matches locations: an exact path, else the longest prefix or pattern.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, hash_map::Entry},
    sync::Arc,
};

use rustls::sign::CertifiedKey;
use skep_api::PathPattern;

use super::{ClientCheck, Route};

/// Length and text of a path, in the order in which ingress-nginx tries them.
type PatternOrder = Reverse<(usize, String)>;

/// The routes and certificate of a host.
#[derive(Debug, Default)]
pub(crate) struct Host {
    exact: HashMap<String, Arc<Route>>,
    prefixes: HashMap<String, Arc<Route>>,
    /// The lengths of the prefixes.
    lengths: BTreeSet<usize>,
    patterns: BTreeMap<PatternOrder, (PathPattern, Arc<Route>)>,
    /// The default backend.
    pub(crate) fallback: Option<Arc<Route>>,
    pub(crate) certificate: Option<Arc<CertifiedKey>>,
    pub(crate) client_check: Option<Arc<ClientCheck>>,
    /// The route that gets all TLS connections, unopened.
    pub(crate) passthrough: Option<Arc<Route>>,
    /// True if a rule names the host, and not only a TLS entry.
    pub(crate) has_rules: bool,
    /// The host that it is another name of.
    pub(crate) alias: Option<String>,
}

/// The paths that lead to a route.
#[derive(Debug)]
pub(crate) enum Location {
    /// This path.
    Exact(String),
    /// The paths that begin with this prefix.
    Prefix(String),
    /// The paths that match the pattern, which was compiled from this text.
    Pattern(String, PathPattern),
}

impl Host {
    /// Adds a location of a route.
    ///
    /// # Errors
    /// The route that has the location already.
    pub(crate) fn add(&mut self, location: Location, route: &Arc<Route>) -> Result<(), Arc<Route>> {
        let entry = match location {
            Location::Exact(path) => self.exact.entry(path),
            Location::Prefix(path) => {
                self.lengths.insert(path.len());
                self.prefixes.entry(path)
            }
            Location::Pattern(text, pattern) => {
                let entry = self.patterns.entry(Reverse((text.len(), text)));
                let (_, holder) = entry.or_insert_with(|| (pattern, Arc::clone(route)));
                return Arc::ptr_eq(holder, route)
                    .then_some(())
                    .ok_or_else(|| Arc::clone(holder));
            }
        };
        match entry {
            Entry::Occupied(taken) => Err(Arc::clone(taken.get())),
            Entry::Vacant(vacant) => {
                vacant.insert(Arc::clone(route));
                Ok(())
            }
        }
    }

    /// Finds the route of a normalized path.
    pub(crate) fn find(&self, path: &str) -> Option<&Arc<Route>> {
        if let Some(exact) = self.exact.get(path) {
            return Some(exact);
        }
        let mut lengths = self.lengths.range(..=path.len()).rev();
        let prefix = lengths.find_map(|length| self.prefixes.get_key_value(path.get(..*length)?));
        let length = prefix.map_or(0, |(prefix, _)| prefix.len());
        // In nginx, `$` matches before a final line break too.
        let line = path.strip_suffix('\n');
        let matches =
            |pattern: &PathPattern| pattern.is_match(path) || line.is_some_and(|line| pattern.is_match(line));
        self.patterns
            .iter()
            .take_while(|(Reverse((longer, _)), _)| *longer > length)
            .find_map(|(_, (pattern, route))| matches(pattern).then_some(route))
            .or(prefix.map(|(_, route)| route))
    }

    /// The routes of the host; one with several locations is repeated.
    pub(crate) fn routes(&self) -> impl Iterator<Item = &Arc<Route>> {
        self.exact
            .values()
            .chain(self.prefixes.values())
            .chain(self.patterns.values().map(|(_, route)| route))
            .chain(&self.fallback)
    }
}
