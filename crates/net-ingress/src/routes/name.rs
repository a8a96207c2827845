//! Normalizes host names.

use std::borrow::Cow;

/// The name in lower case, without port and final dot.
pub(crate) fn bare(host: &str) -> Cow<'_, str> {
    let end = if host.starts_with('[') {
        host.find(']').map_or(host.len(), |end| end + 1)
    } else {
        host.find(':').unwrap_or(host.len())
    };
    let name = host[..end].strip_suffix('.').unwrap_or(&host[..end]);
    if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
        Cow::Owned(name.to_ascii_lowercase())
    } else {
        Cow::Borrowed(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_case_and_final_dots_make_no_difference() {
        for (host, expected) in [
            ("a.com", "a.com"),
            ("A.Com:8080", "a.com"),
            ("a.com.", "a.com"),
            ("a.com.:80", "a.com"),
            ("[2001:DB8::1]:443", "[2001:db8::1]"),
            ("", ""),
        ] {
            assert_eq!(bare(host), expected);
        }
    }
}
