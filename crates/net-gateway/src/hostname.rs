//! Host names of listeners and routes. `*.example.com` matches one or more labels, and the empty name every host.

/// The patterns that match a host, the most specific first, wildcards without their star.
pub fn patterns(host: &str) -> impl Iterator<Item = &str> {
    let parents = host
        .match_indices('.')
        .filter(|(dot, _)| *dot > 0)
        .map(|(dot, _)| &host[dot..]);
    let own = Some(host).filter(|host| !host.is_empty() && !host.starts_with('.'));
    own.into_iter().chain(parents).chain([""])
}

/// A pattern as [`patterns`] has it.
pub fn key(pattern: &str) -> &str {
    pattern.strip_prefix('*').unwrap_or(pattern)
}

/// True if some host matches both patterns.
pub fn intersect(a: &str, b: &str) -> bool {
    let covers = |wide: &str, narrow: &str| patterns(narrow).any(|pattern| pattern == key(wide));
    covers(a, b) || covers(b, a)
}

/// The most specific of the items whose pattern matches a host.
pub fn closest<'a, T>(items: &'a [T], pattern: impl Fn(&T) -> &str, host: &str) -> Option<&'a T> {
    patterns(host).find_map(|wanted| items.iter().find(|item| key(pattern(item)) == wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_needs_at_least_one_label() {
        for (a, b, expected) in [
            ("a.com", "a.com", true),
            ("", "*.a.com", true),
            ("*.a.com", "x.y.a.com", true),
            ("*.a.com", "*.y.a.com", true),
            ("*.a.com", "*.a.com", true),
            ("*.a.com", "a.com", false),
            ("*.a.com", "xa.com", false),
        ] {
            assert_eq!(
                (intersect(a, b), intersect(b, a)),
                (expected, expected),
                "{a} {b}"
            );
        }
        assert_eq!(Vec::from_iter(patterns(".a.com")), [".com", ""]);
    }
}
