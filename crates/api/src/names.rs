//! Syntax rules for names, keys and values. Each check returns the problem as the second half of a sentence that begins
//! with the text, or `None` if the text is valid.

use std::net::{IpAddr, Ipv4Addr};

use crate::Cidr;

const LABEL_MAX: usize = 63;
const SUBDOMAIN_MAX: usize = 253;

fn alphanumeric_ends(text: &str) -> bool {
    let ends = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    ends(text.chars().next()) && ends(text.chars().next_back())
}

pub(crate) fn too_long(text: &str, max: usize) -> Option<String> {
    (text.len() > max).then(|| format!("is {} characters long, {max} are allowed", text.len()))
}

/// RFC 1123 label: a namespace, container, volume.
pub fn dns_label(text: &str) -> Option<String> {
    if let Some(problem) = too_long(text, LABEL_MAX) {
        return Some(problem);
    }
    let fits = alphanumeric_ends(text)
        && text
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    (!fits).then(|| {
        "must consist of lower-case letters, digits and `-`, and start and end with a letter or digit"
            .to_owned()
    })
}

/// RFC 1035 label: a DNS label that starts with a letter.
pub fn dns_1035_label(text: &str) -> Option<String> {
    let starts_with_letter = text.starts_with(|c: char| c.is_ascii_lowercase());
    dns_label(text).or_else(|| (!starts_with_letter).then(|| "must start with a letter".to_owned()))
}

/// RFC 1123 subdomain: labels joined by dots; most objects' names.
pub fn dns_subdomain(text: &str) -> Option<String> {
    if let Some(problem) = too_long(text, SUBDOMAIN_MAX) {
        return Some(problem);
    }
    let part = |part: &str| {
        alphanumeric_ends(part)
            && part
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
    };
    (!text.split('.').all(part)).then(|| {
        "must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a \
         letter or digit"
            .to_owned()
    })
}

/// A host's DNS name, or `*.example.com` for names below example.com.
pub fn host_pattern(text: &str) -> Option<String> {
    let name = text.strip_prefix("*.").unwrap_or(text);
    if name.contains('*') {
        return Some("may have `*` only as its whole first part, such as *.example.com".to_owned());
    }
    if ip(name).is_none() {
        return Some("is an IP address, should be a DNS name".to_owned());
    }
    dns_subdomain(name)
}

/// A label's key, a taint's key, an extended resource: `name` or `example.com/name`.
pub fn qualified_name(text: &str) -> Option<String> {
    let (prefix, name) = match text.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, text),
    };
    if let Some(prefix) = prefix {
        if prefix.is_empty() {
            return Some("has nothing before its `/`".to_owned());
        }
        if let Some(problem) = dns_subdomain(prefix) {
            return Some(format!("has the prefix `{prefix}`, which {problem}"));
        }
    }
    if name.is_empty() {
        return Some("is empty; a key looks like `app` or `example.com/app`".to_owned());
    }
    if name.len() > LABEL_MAX {
        return Some(format!(
            "has a name of {} characters, {LABEL_MAX} are allowed",
            name.len()
        ));
    }
    name_characters(name)
}

/// Value of a label; may be empty.
pub fn label_value(text: &str) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    too_long(text, LABEL_MAX).or_else(|| name_characters(text))
}

fn name_characters(text: &str) -> Option<String> {
    let fits = alphanumeric_ends(text)
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    (!fits).then(|| {
        "must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit"
            .to_owned()
    })
}

/// IANA service name, for the name of a container port.
pub fn port_name(text: &str) -> Option<String> {
    const MAX: usize = 15;
    if let Some(problem) = too_long(text, MAX) {
        return Some(problem);
    }
    let fits = alphanumeric_ends(text)
        && text
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        && text.chars().any(|c| c.is_ascii_lowercase())
        && !text.contains("--");
    (!fits).then(|| {
        "must consist of lower-case letters, digits and single `-`, with at least one letter, and start and end with a \
         letter or digit"
            .to_owned()
    })
}

/// Name of an environment variable.
pub fn env_name(text: &str) -> Option<String> {
    let fits = !text.is_empty()
        && text
            .bytes()
            .all(|byte| (b' '..=b'~').contains(&byte) && byte != b'=');
    (!fits).then(|| "must consist of printable ASCII characters other than `=`".to_owned())
}

/// Name of a CSI driver.
pub fn csi_driver(text: &str) -> Option<String> {
    too_long(text, LABEL_MAX).or_else(|| dns_subdomain(&text.to_ascii_lowercase()))
}

/// A finalizer of one of Kubernetes' own kinds.
pub(crate) fn finalizer(text: &str) -> Option<String> {
    let is_known = text.contains('/') || ["kubernetes", "orphan", "foregroundDeletion"].contains(&text);
    qualified_name(text).or_else(|| (!is_known).then(|| format!("needs a domain, as in example.com/{text}")))
}

/// Key of a config map or secret; it may become a file name.
pub fn config_key(text: &str) -> Option<String> {
    if text.is_empty() {
        return Some("is empty".to_owned());
    }
    if let Some(problem) = too_long(text, SUBDOMAIN_MAX) {
        return Some(problem);
    }
    if text == "." || text.starts_with("..") {
        return Some("must not be `.` or start with `..`".to_owned());
    }
    let fits = text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    (!fits).then(|| "must consist of letters, digits, `-`, `_` and `.`".to_owned())
}

/// IPv4 or IPv6 address.
pub fn ip(text: &str) -> Option<String> {
    text.parse::<IpAddr>()
        .is_err()
        .then(|| format!("is not an IP address such as {}", Ipv4Addr::new(10, 0, 0, 1)))
}

/// An IP address that other machines can send packets to.
pub fn unicast_ip(text: &str) -> Option<String> {
    let Ok(address) = text.parse::<IpAddr>() else {
        return ip(text);
    };
    let address = address.to_canonical();
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let is_special =
        address.is_unspecified() || address.is_loopback() || address.is_multicast() || is_link_local;
    is_special.then(|| {
        "may not be used: it is an unspecified, loopback, link-local, broadcast or multicast address"
            .to_owned()
    })
}

/// A block of addresses, of either family.
pub fn cidr(text: &str) -> Option<String> {
    text.parse::<Cidr>()
        .is_err()
        .then(|| "is not a range of addresses such as 10.64.3.0/24".to_owned())
}

/// True if a pattern, in which `*` stands for any text, matches the whole text.
pub fn glob(pattern: &str, text: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, suffix) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    text.strip_prefix(prefix)
        .and_then(|rest| rest.strip_suffix(suffix))
        .and_then(|rest| {
            middle
                .split('*')
                .try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))
        })
        .is_some()
}

/// True if there are no patterns, or one of them matches as for [`glob`].
pub fn is_selected(patterns: &[String], text: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| glob(pattern, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_rfc_1123() {
        for good in ["a", "web-0", "0web", &"x".repeat(63)] {
            assert_eq!(dns_label(good), None, "{good}");
        }
        for bad in ["", "Web", "-web", "web-", "web.one", "wéb", &"x".repeat(64)] {
            assert!(dns_label(bad).is_some(), "{bad}");
        }
        assert_eq!(dns_subdomain("web.v1.example"), None);
        for bad in ["", "web..v1", ".web", "web."] {
            assert!(dns_subdomain(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn hosts_may_begin_with_an_asterisk() {
        for good in ["example.com", "*.example.com", "localhost"] {
            assert_eq!(host_pattern(good), None, "{good}");
        }
        for bad in [
            "",
            "*",
            "*.*.com",
            "a.*.com",
            "*.10.0.0.1",
            "10.0.0.1",
            "Example.com",
            "a.com/b",
        ] {
            assert!(host_pattern(bad).is_some(), "{bad}");
        }
        assert_eq!(dns_1035_label("web-2"), None);
        assert!(dns_1035_label("2web").is_some() && dns_1035_label("web.a").is_some());
    }

    #[test]
    fn addresses_that_no_packet_reaches_are_known() {
        for good in ["10.0.0.1", "fd00::1", "192.0.2.1"] {
            assert_eq!(unicast_ip(good), None, "{good}");
        }
        for bad in [
            "x",
            "0.0.0.0",
            "127.0.0.2",
            "169.254.169.254",
            "224.0.0.1",
            "255.255.255.255",
            "::1",
            "fe80::1",
            "::ffff:127.0.0.1",
        ] {
            assert!(unicast_ip(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn keys_may_have_a_domain() {
        for good in ["app", "app.kubernetes.io/name", "A_b.c-d"] {
            assert_eq!(qualified_name(good), None, "{good}");
        }
        for bad in ["", "/app", "app/", "Example.com/app", "a/b/c", "-app", "app app"] {
            assert!(qualified_name(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn port_and_variable_names_have_their_own_rules() {
        assert_eq!(port_name("http-2"), None);
        for bad in ["8080", "a--b", "averyveryverylongname", "Http"] {
            assert!(port_name(bad).is_some(), "{bad}");
        }
        assert_eq!(env_name("1 JAVA_OPTS.x-1"), None);
        for bad in ["", "A=B", "A\n", "É"] {
            assert!(env_name(bad).is_some(), "{bad}");
        }
        for bad in ["", ".", "..data", "a/b"] {
            assert!(config_key(bad).is_some(), "{bad}");
        }
    }
}
