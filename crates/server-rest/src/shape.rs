//! Bounds the cost of a document by its shape. A limit on bytes does not: six bytes make a mapping of 600, an alias repeats
//! its anchor, each error repeats the keys above it, and YAML indents each line by its depth.

use http::StatusCode;
use prost::encoding::{WireType, decode_key, decode_varint};
use serde_json::Value;
use skep_api::yaml;

use crate::{ApiError, Result};

/// The most memory that a decoded request may take.
pub(crate) const DECODED_BYTES_MAX: usize = 64 << 20;

/// The memory of a mapping and of a list that are not empty, and of any value or key.
pub(crate) const MAPPING_BYTES: usize = 640;
const LIST_BYTES: usize = 128;
pub(crate) const VALUE_BYTES: usize = 32;

/// The keys on the way to a value, together.
const PATH_BYTES_MAX: usize = 8 << 10;

/// Aliases and indentation may add this many bytes to a document, and then make it this many times as long.
const GROWTH_BYTES: usize = 64 << 10;
const GROWTH_FACTOR: usize = 8;

/// The most that aliases add to a document of any size.
const ALIASED_BYTES_MAX: usize = 3 << 20;

/// A mapping or a list counts as a text of this length, so that aliases cannot make many from a few bytes.
const COLLECTION_TEXT_BYTES: usize = 24;

/// Deeper than prost and `Struct` decode.
const MESSAGE_DEPTH_MAX: usize = 400;

/// Refuses JSON that would take too much memory, without decoding it.
///
/// # Errors
/// With status 413.
pub fn check_json(text: &[u8]) -> Result<()> {
    check_weight(weight_of_json(text))
}

/// As [`check_json`] for a text in YAML. Its parser limits the number of values, unless the text is JSON.
///
/// # Errors
/// With status 413.
pub fn check_yaml(text: &str) -> Result<()> {
    let start = text.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
    if start.starts_with(['{', '[']) {
        check_json(text.as_bytes())?;
    }
    Ok(())
}

/// As [`check_json`] for a gRPC message, whose documents are `google.protobuf.Struct`s.
///
/// # Errors
/// With status 413.
pub fn check_message(message: &[u8]) -> Result<()> {
    check_weight(weight_of_message(message, 0))
}

/// Refuses a document that was decoded from `sent_bytes` if aliases have inflated it, or if its keys are very long.
///
/// # Errors
/// With status 413.
pub fn check_decoded(document: &Value, sent_bytes: usize) -> Result<()> {
    let size = Size::of(document);
    let allowed_bytes = grown(sent_bytes).min(sent_bytes + ALIASED_BYTES_MAX);
    if size.text_bytes.max(size.collections * COLLECTION_TEXT_BYTES) > allowed_bytes {
        return Err(too_large(
            "aliases make the document many times as long as its text: write the repeated parts out"
                .to_owned(),
        ));
    }
    check_paths(&size)
}

/// Refuses a document whose keys are very long.
///
/// # Errors
/// With status 413.
pub fn check_keys(document: &Value) -> Result<()> {
    check_paths(&Size::of(document))
}

/// A document in YAML's block style; in its flow style, which is JSON, if the indentation would be most of the text.
pub fn to_yaml(document: &Value) -> String {
    if fits_block_style(document) {
        yaml::to_string(document)
    } else {
        format!("{document}\n")
    }
}

/// As [`to_yaml`], as an item of a list.
pub(crate) fn to_yaml_item(document: Value) -> String {
    if fits_block_style(&document) {
        yaml::to_string(&vec![document].into())
    } else {
        format!("- {document}\n")
    }
}

pub(crate) fn weight_of_json(text: &[u8]) -> usize {
    let mut weight = 0;
    let mut is_quoted = false;
    let mut bytes = text.iter().peekable();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' => drop(bytes.next()),
            _ if is_quoted => {}
            b'{' if bytes.peek() != Some(&&b'}') => weight += MAPPING_BYTES,
            b'[' if bytes.peek() != Some(&&b']') => weight += LIST_BYTES,
            b',' | b':' => weight += VALUE_BYTES,
            _ => {}
        }
        if weight > DECODED_BYTES_MAX {
            break;
        }
    }
    weight
}

/// Reads every field of variable length as a message, up to its first fault. A text mostly has one within a few bytes.
fn weight_of_message(mut bytes: &[u8], depth: usize) -> usize {
    const STRUCT_VALUE: u32 = 5;
    const LIST_VALUE: u32 = 6;
    let mut weight = 0;
    while weight <= DECODED_BYTES_MAX
        && depth <= MESSAGE_DEPTH_MAX
        && !bytes.is_empty()
        && let Some((number, content)) = take_field(&mut bytes)
    {
        let Some(content) = content else { continue };
        weight += VALUE_BYTES + weight_of_message(content, depth + 1);
        weight += match number {
            STRUCT_VALUE if !content.is_empty() => MAPPING_BYTES,
            LIST_VALUE if !content.is_empty() => LIST_BYTES,
            _ => 0,
        };
    }
    weight
}

/// The number of the next field, and its content if it has a variable length.
fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<(u32, Option<&'a [u8]>)> {
    let (number, wire_type) = decode_key(bytes).ok()?;
    let length = match wire_type {
        WireType::LengthDelimited => usize::try_from(decode_varint(bytes).ok()?).ok()?,
        WireType::Varint => decode_varint(bytes).ok().map(|_| 0)?,
        WireType::SixtyFourBit => 8,
        WireType::ThirtyTwoBit => 4,
        WireType::StartGroup | WireType::EndGroup => 0,
    };
    let content = bytes.split_off(..length)?;
    Some((
        number,
        (wire_type == WireType::LengthDelimited).then_some(content),
    ))
}

fn check_weight(bytes: usize) -> Result<()> {
    if bytes <= DECODED_BYTES_MAX {
        return Ok(());
    }
    Err(too_large(format!(
        "the request has too many values, or more than {} mappings: split it",
        DECODED_BYTES_MAX / MAPPING_BYTES
    )))
}

fn check_paths(size: &Size) -> Result<()> {
    if size.path_bytes <= PATH_BYTES_MAX {
        return Ok(());
    }
    Err(too_large(format!(
        "the keys above a value have {} bytes together, and may have {PATH_BYTES_MAX}: shorten them",
        size.path_bytes
    )))
}

fn fits_block_style(document: &Value) -> bool {
    let size = Size::of(document);
    size.indent_bytes <= grown(size.text_bytes)
}

fn grown(bytes: usize) -> usize {
    bytes.saturating_mul(GROWTH_FACTOR).saturating_add(GROWTH_BYTES)
}

fn too_large(message: String) -> ApiError {
    ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, message)
}

#[derive(Default)]
struct Size {
    /// Keys and texts, and a byte for each value: no more than any encoding takes.
    text_bytes: usize,
    /// Mappings and lists.
    collections: usize,
    /// The blanks of the block style.
    indent_bytes: usize,
    /// The longest path, of keys only.
    path_bytes: usize,
}

impl Size {
    fn of(document: &Value) -> Self {
        let mut size = Self::default();
        size.add(document, 0, 0);
        size
    }

    fn add(&mut self, value: &Value, indent: usize, path_bytes: usize) {
        self.text_bytes += 1;
        self.collections += usize::from(value.is_object() || value.is_array());
        self.indent_bytes += indent;
        self.path_bytes = self.path_bytes.max(path_bytes);
        match value {
            Value::String(text) => {
                self.text_bytes += text.len();
                self.indent_bytes += indent * text.matches('\n').count();
            }
            Value::Array(items) => items
                .iter()
                .for_each(|item| self.add(item, indent + 2, path_bytes)),
            Value::Object(fields) => {
                for (key, field) in fields {
                    self.text_bytes += key.len();
                    self.add(field, indent + 2, path_bytes + key.len());
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use serde_json::json;
    use skep_api::Struct;

    use super::*;

    fn is_accepted(document: &Value) -> [bool; 3] {
        let text = document.to_string();
        let message = Struct::of(document).unwrap().encode_to_vec();
        [
            check_json(text.as_bytes()),
            check_yaml(&text),
            check_message(&message),
        ]
        .map(|checked| checked.is_ok())
    }

    #[test]
    fn many_tiny_mappings_are_refused_but_not_a_text_of_them_or_a_dense_object() {
        let tiny = json!({ "items": vec![json!({ "": null }); 120_000] });
        assert_eq!(is_accepted(&tiny), [false; 3]);
        assert_eq!(is_accepted(&json!({ "text": tiny.to_string() })), [true; 3]);
        let variables = vec![json!({ "name": "NAME", "value": "value" }); 50_000];
        assert_eq!(is_accepted(&json!({ "env": variables })), [true; 3]);
    }

    #[test]
    fn aliases_may_repeat_a_little() {
        let check = |bytes, aliases| {
            let text = format!("a: &a {}\nb: [{}]", "x".repeat(bytes), "*a,".repeat(aliases));
            check_decoded(&yaml::documents(&text).unwrap()[0], text.len())
        };
        assert_eq!(check(500, 90), Ok(()));
        assert!(check(50_000, 90).unwrap_err().message.contains("aliases"));
    }

    #[test]
    fn the_keys_of_a_path_count_together() {
        let key = "k".repeat(PATH_BYTES_MAX / 2 + 1);
        assert_eq!(check_keys(&json!([{ &key: 1 }, { &key: 1 }])), Ok(()));
        assert!(check_keys(&json!({ &key: [{ &key: 1 }] })).is_err());
    }

    #[test]
    fn a_deep_document_is_printed_in_proportion_and_reads_the_same() {
        assert_eq!(to_yaml(&json!({ "a": [1] })), "a:\n- 1\n");
        for leaf in [json!(vec![1; 10_000]), json!("a\n".repeat(10_000))] {
            let deep = (0..40).fold(leaf, |inner, _| json!({ "a": inner }));
            let text = to_yaml(&deep);
            assert!(text.len() < 40_000);
            assert_eq!(yaml::documents(&text).unwrap()[0], deep);
            let list = format!("items:\n{}", to_yaml_item(deep.clone()));
            assert_eq!(yaml::documents(&list).unwrap()[0]["items"][0], deep);
        }
    }
}
