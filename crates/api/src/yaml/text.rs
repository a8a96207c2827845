//! Decodes manifest files: UTF-16, concatenated files with byte order marks, text copied from web pages.

use std::borrow::Cow;

use serde_json::Value;

/// The byte order mark.
const BOM: char = '\u{feff}';

/// Decodes a file: UTF-8, or UTF-16 as Windows writes it.
///
/// # Errors
/// If the file is neither.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
    let wide = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
        text.ok()
            .filter(|_| rest.is_empty())
            .map(Cow::Owned)
            .ok_or_else(|| "is damaged UTF-16: save it anew, as UTF-8".to_owned())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        // Without a byte order mark, every other byte of plain text is 0.
        [first, 0, ..] if *first != 0 => wide(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => wide(bytes, u16::from_be_bytes),
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => Ok(Cow::Borrowed(text.strip_prefix(BOM).unwrap_or(text))),
            Err(error) => {
                let before = &bytes[..error.valid_up_to()];
                let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
                Err(format!("line {line} is not UTF-8: save the file as UTF-8"))
            }
        },
    }
}

/// Removes byte order marks, which concatenated files have in the middle.
pub fn without_marks(text: &str) -> Cow<'_, str> {
    if !text.contains(BOM) {
        return Cow::Borrowed(text);
    }
    let lines = text.split_inclusive('\n');
    Cow::Owned(lines.map(|line| line.trim_start_matches(BOM)).collect())
}

/// Detects a key that no manifest has and explains what it is a sign of.
pub(super) fn suspicious_key(document: &Value) -> Option<String> {
    match document {
        Value::Object(fields) => fields
            .iter()
            .find_map(|(key, value)| suspicious_start(key).or_else(|| suspicious_key(value))),
        Value::Array(items) => items.iter().find_map(suspicious_key),
        _ => None,
    }
}

/// The first line that begins with such a key, from 1; 0 if there is none.
pub(super) fn suspicious_line(text: &str) -> usize {
    let begins = |line: &str| suspicious_start(line.trim_start_matches([' ', '\t'])).is_some();
    text.lines().position(begins).map_or(0, |line| line + 1)
}

fn suspicious_start(text: &str) -> Option<String> {
    if text.starts_with(is_odd_blank) {
        return Some(odd_blanks());
    }
    let is_comment = text.starts_with("//") || text.starts_with("/*");
    is_comment.then(|| "JSON has no comments: take them out, or write the file as YAML with `#`".to_owned())
}

/// Explains a syntax error by the malformed line and the one before it, if they show where the text was copied from.
pub fn hint(line: &str, before: &str) -> Option<String> {
    if line.starts_with("```") {
        return Some("``` marks code in Markdown: take these lines out".to_owned());
    }
    if let Some(begin) = line.find("{{") {
        let rest = &line[begin..];
        let template = rest.find("}}").map_or(rest, |end| &rest[..end + 2]);
        return Some(format!(
            "`{template}` is a template that has not been filled in: render the file first, for example with `helm template`"
        ));
    }
    (line.contains(is_odd_blank) || before.contains(is_odd_blank)).then(odd_blanks)
}

fn odd_blanks() -> String {
    "the line has no-break spaces or the like, as web pages do: replace them by plain blanks".to_owned()
}

/// True for characters that look like a blank but are not one in YAML.
fn is_odd_blank(c: char) -> bool {
    c.is_whitespace() && !c.is_ascii_whitespace() && c != '\u{85}' || matches!(c, '\u{200b}' | '\u{2060}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_in_the_encodings_of_windows() {
        let text = "a: é\r\n";
        let utf16 = |unit: fn(u16) -> [u8; 2], marked: bool| {
            let mark = marked.then_some(0xfeff);
            mark.into_iter()
                .chain(text.encode_utf16())
                .flat_map(unit)
                .collect::<Vec<u8>>()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("{BOM}{text}").into_bytes(),
            utf16(u16::to_le_bytes, true),
            utf16(u16::to_be_bytes, true),
            utf16(u16::to_le_bytes, false),
            utf16(u16::to_be_bytes, false),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text), "{bytes:?}");
        }
        assert!(
            decode(b"a: 1\nb: \xe9\n")
                .unwrap_err()
                .starts_with("line 2 is not UTF-8")
        );
        assert!(decode(&[0xff, 0xfe, 0x61]).unwrap_err().contains("damaged"));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }
}
