//! `rewrite-target`: replaces the path and query sent to endpoints.

use regex_lite::{Captures, Regex};

use super::path;

/// The longest expansion of a target, which may repeat a group any number of times.
const BYTES_MAX: usize = 16 << 10;

/// The new path and query; `None` if it is too long. `$1` to `$9` in the target stand for the capture groups of the route's pattern.
pub(crate) fn rewritten(
    target: &str,
    pattern: Option<&Regex>,
    path: &str,
    query: Option<&str>,
) -> Option<String> {
    let captures = pattern.and_then(|pattern| pattern.captures(path));
    let (target_path, target_query) = target.split_once('?').unwrap_or((target, ""));
    let mut result = path::encode(&expand(target_path, captures.as_ref())?);
    if !result.starts_with('/') {
        result.insert(0, '/');
    }
    let new = path::encode(&expand(target_query.trim_end_matches('?'), captures.as_ref())?);
    // As nginx has it: the client's query follows the target's, unless that ends with a question mark.
    let old = query.filter(|_| !target.ends_with('?'));
    let mut separator = '?';
    for query in [Some(new.as_str()), old]
        .into_iter()
        .flatten()
        .filter(|query| !query.is_empty())
    {
        result.push(separator);
        result.push_str(query);
        separator = '&';
    }
    Some(result)
}

fn expand(template: &str, captures: Option<&Captures<'_>>) -> Option<String> {
    let mut parts = template.split('$');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let group = part.chars().next().and_then(|first| first.to_digit(10));
        let Some(group) = group else {
            text.push('$');
            text.push_str(part);
            continue;
        };
        let matched = captures.and_then(|captures| captures.get(group as usize));
        text.push_str(matched.map_or("", |matched| matched.as_str()));
        text.push_str(&part[1..]);
        if text.len() > BYTES_MAX {
            return None;
        }
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_and_queries_go_where_nginx_puts_them() {
        let pattern = Regex::new("(?i)^(?:/shop(/|$)(.*))").unwrap();
        for (target, path, query, expected) in [
            ("/$2", "/shop/cart/1", None, "/cart/1"),
            ("/$2", "/shop", Some("a=1"), "/?a=1"),
            ("/", "/shop/cart", None, "/"),
            ("$2", "/shop/cart", None, "/cart"),
            ("/i.php?q=$2", "/shop/cart", Some("a=1"), "/i.php?q=cart&a=1"),
            ("/i.php?q=$2?", "/shop/cart", Some("a=1"), "/i.php?q=cart"),
            ("/$2?", "/shop/cart", Some("a=1"), "/cart"),
            ("/$2", "/shop/a b%", None, "/a%20b%25"),
            ("/a$b$9", "/shop", None, "/a$b"),
        ] {
            assert_eq!(
                rewritten(target, Some(&pattern), path, query).unwrap(),
                expected,
                "{target} {path}"
            );
        }
        assert_eq!(rewritten("/new$1", None, "/old", None).unwrap(), "/new");
    }

    #[test]
    fn a_target_that_repeats_a_group_has_a_limit() {
        let pattern = Regex::new("(.*)").unwrap();
        assert_eq!(
            rewritten(&"$1".repeat(10_000), Some(&pattern), "/abc", None),
            None
        );
    }
}
