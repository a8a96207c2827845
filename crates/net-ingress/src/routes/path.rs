//! Normalizes paths, so that `/a/../admin` matches the route for `/admin`, as endpoints interpret it.

use std::{borrow::Cow, fmt::Write};

/// The first of the last 256 characters, which are for private use, and here stand for single bytes.
const RAW: u32 = 0x10_FF00;

/// Decodes the path and removes empty, `.` and `..` segments; `None` if it leaves the root or is malformed.
pub(crate) fn normal(path: &str) -> Option<Cow<'_, str>> {
    if is_normal(path) {
        return Some(Cow::Borrowed(path));
    }
    let decoded = decode(path).filter(|path| path.starts_with('/'))?;
    let mut segments: Vec<&str> = Vec::new();
    for segment in decoded.split('/') {
        match segment {
            "" | "." => {}
            ".." => {
                segments.pop()?;
            }
            _ => segments.push(segment),
        }
    }
    let mut normal = String::with_capacity(decoded.len());
    for segment in &segments {
        normal.push('/');
        normal.push_str(segment);
    }
    let is_directory = decoded.ends_with('/') || decoded.ends_with("/.") || decoded.ends_with("/..");
    if is_directory || normal.is_empty() {
        normal.push('/');
    }
    Some(Cow::Owned(normal))
}

fn is_normal(path: &str) -> bool {
    let mut after_slash = false;
    path.starts_with('/')
        && path.bytes().all(|byte| {
            let fits = byte != b'%' && !(after_slash && matches!(byte, b'/' | b'.'));
            after_slash = byte == b'/';
            fits
        })
}

/// Routes are text, so a byte that is no UTF-8 becomes a character from [`RAW`] on.
fn decode(path: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(path.len());
    let mut rest = path.as_bytes();
    while let [first, others @ ..] = rest {
        rest = others;
        if *first != b'%' {
            bytes.push(*first);
            continue;
        }
        let (digits, others) = rest.split_at_checked(2)?;
        let digit = |byte: u8| char::from(byte).to_digit(16);
        let byte = u8::try_from(digit(digits[0])? * 16 + digit(digits[1])?).ok()?;
        if byte == 0 {
            return None;
        }
        bytes.push(byte);
        rest = others;
    }
    let raw = |byte: &u8| char::from_u32(RAW + u32::from(*byte)).expect("it is within the range");
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for sign in chunk.valid().chars() {
            if u32::from(sign) < RAW {
                text.push(sign);
            } else {
                text.extend(sign.encode_utf8(&mut [0; 4]).as_bytes().iter().map(raw));
            }
        }
        text.extend(chunk.invalid().iter().map(raw));
    }
    Some(text)
}

/// Percent-encodes a path.
pub(crate) fn encode(path: &str) -> String {
    escape(path, b"-._~!$&'()*+,;=:@/")
}

/// Percent-encodes what a URL cannot have, in a text that may have escapes already.
pub(crate) fn escape_rest(text: &str) -> String {
    escape(text, b"-._~!$&'()*+,;=:@/%")
}

/// Percent-encodes a text as the value of a parameter.
pub(crate) fn escape_all(text: &str) -> String {
    escape(text, b"-._~")
}

fn escape(text: &str, kept: &[u8]) -> String {
    let mut encoded = String::with_capacity(text.len());
    let mut push = |byte: u8| {
        if byte.is_ascii_alphanumeric() || kept.contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            write!(encoded, "%{byte:02X}").expect("a string takes all text");
        }
    };
    for sign in text.chars() {
        match u32::from(sign).checked_sub(RAW) {
            Some(byte) => push(byte as u8),
            None => sign.encode_utf8(&mut [0; 4]).bytes().for_each(&mut push),
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_paths_have_one_normal_form() {
        for (path, expected) in [
            ("/", "/"),
            ("/a/b/", "/a/b/"),
            ("/a.b/c", "/a.b/c"),
            ("//a///b", "/a/b"),
            ("/a/./b", "/a/b"),
            ("/public/../admin", "/admin"),
            ("/public/%2e%2E/admin", "/admin"),
            ("/public/%2e%2e%2fadmin", "/admin"),
            ("/a/..", "/"),
            ("/a/b/.", "/a/b/"),
            ("/%61dmin", "/admin"),
            ("/z%C3%BCrich", "/zürich"),
        ] {
            assert_eq!(normal(path).as_deref(), Some(expected), "{path}");
        }
    }

    #[test]
    fn paths_that_lead_nowhere_are_none() {
        for path in ["", "*", "/..", "/a/../../b", "/%", "/%4", "/%zz", "/%00", "/%+1"] {
            assert_eq!(normal(path), None, "{path}");
        }
    }

    #[test]
    fn encoded_paths_are_decoded_to_the_same() {
        for path in ["/a b", "/100%", "/zürich/?", "/a/b:c@d"] {
            assert_eq!(normal(&encode(path)).as_deref(), Some(path));
        }
        for raw in ["/caf%E9", "/%F4%8F%BF%A9%C3"] {
            assert_eq!(encode(&normal(raw).unwrap()), raw);
        }
    }
}
