//! Turns the paths of Ingresses into locations, as ingress-nginx does. A narrower match would let requests pass a guarded
//! route, and reach the open route of a shorter path.

use skep_api::PathType;

use super::rules::Rules;
use crate::routes::Location;

/// The characters that have a meaning in a regular expression.
const SIGNS: [char; 11] = ['(', '[', '{', '*', '+', '?', '|', '^', '$', '\\', '.'];

/// The locations of a path.
#[derive(Debug)]
pub(super) struct Locations {
    /// If an older Ingress has this one, the two are in conflict.
    pub(super) main: Location,
    /// Added after the main locations of all paths, where they are still vacant.
    pub(super) further: Vec<Location>,
}

impl Locations {
    /// `is_regex_host` if any path of the host [uses regular expressions](uses_regex): all its paths are such then.
    ///
    /// # Errors
    /// The Ingress asks for regular expressions, and the path is none.
    pub(super) fn of(
        rules: &Rules,
        path: &str,
        path_type: PathType,
        is_regex_host: bool,
    ) -> Result<Self, String> {
        let is_regex = uses_regex(rules, path);
        let stem = path.trim_end_matches('/');
        let is_by_segment = path_type == PathType::Prefix && !is_regex;
        let text = if is_by_segment {
            format!("{stem}/")
        } else {
            path.to_owned()
        };
        let mut further = Vec::new();
        let main = if is_regex_host {
            let strict = is_regex && path_type != PathType::Exact;
            let main = if strict {
                pattern(rules, &text)?
            } else {
                lenient(rules, &text)?
            };
            if is_by_segment && !stem.is_empty() {
                further.extend(lenient(rules, stem));
            }
            main
        } else if path_type == PathType::Exact {
            Location::Exact(text)
        } else {
            Location::Prefix(text)
        };
        if path_type != PathType::Exact && !stem.is_empty() {
            // Kubernetes ignores the final slash of a prefix, and nginx redirects to it.
            if !is_regex_host && (is_by_segment || stem != path) {
                further.push(Location::Exact(stem.to_owned()));
            } else if !is_by_segment && stem != path && !stem.contains(SIGNS) {
                further.extend(pattern(rules, &format!("{stem}$")));
            }
            // The controller that the guard was written for may take the path for a string prefix or a pattern.
            if rules.options.refused.is_some() {
                further.extend(pattern(rules, stem).ok().or_else(|| around(rules, stem)));
            }
        }
        Ok(Self { main, further })
    }
}

/// True if the path makes regular expressions of all paths of its host.
pub(super) fn uses_regex(rules: &Rules, path: &str) -> bool {
    rules.options.regex
        || rules
            .options
            .rewrite
            .as_ref()
            .is_some_and(|rewrite| rewrite.text != path)
}

/// A location with all that a pattern could match which cannot be compiled: whatever begins with its literal start.
pub(super) fn around(rules: &Rules, path: &str) -> Option<Location> {
    let end = path.find(SIGNS).unwrap_or(path.len());
    let mut start = path[..end].to_owned();
    if path[end..].starts_with(['*', '?', '{']) {
        start.pop();
    }
    if has_outer_alternative(path) {
        start.clear();
    }
    let start: String = start.chars().take(256).collect();
    Some(Location::Pattern(
        path.to_owned(),
        rules.compiler.compile(&start).ok()?,
    ))
}

fn has_outer_alternative(path: &str) -> bool {
    let mut depth = 0_usize;
    path.chars().any(|sign| {
        match sign {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        sign == '|' && depth == 0
    })
}

fn pattern(rules: &Rules, text: &str) -> Result<Location, String> {
    Ok(Location::Pattern(text.to_owned(), rules.compiler.compile(text)?))
}

/// A path that was not written as a pattern matches literally if it is not a valid one.
fn lenient(rules: &Rules, text: &str) -> Result<Location, String> {
    pattern(rules, text).or_else(|_| pattern(rules, &regex_lite::escape(text)))
}
