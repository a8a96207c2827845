//! Encodes an OpenAPI v2 document as protobuf, the only form in which Go clients read it.
//!
//! The field numbers are those of the package `openapi.v2` of Google's gnostic. Only the keywords in use are covered.

use serde_json::Value;

use super::{items, members, text};
use crate::protobuf::wire::Writer;

type Encode = fn(&mut Writer, &Value);

/// The keywords of a schema whose values are integers or booleans.
const COUNTS: [(u32, &str); 8] = [
    (8, "exclusiveMaximum"),
    (10, "exclusiveMinimum"),
    (11, "maxLength"),
    (12, "minLength"),
    (14, "maxItems"),
    (15, "minItems"),
    (17, "maxProperties"),
    (18, "minProperties"),
];

pub(super) fn encode(document: &Value) -> Vec<u8> {
    let mut out = Writer::default();
    strings(&mut out, document, &[(1, "swagger")]);
    out.message(2, |out| {
        strings(out, &document["info"], &[(1, "title"), (2, "version")]);
    });
    out.message(8, |out| named(out, 2, members(&document["paths"]), path));
    out.message(9, |out| named(out, 1, members(&document["definitions"]), schema));
    out.0
}

fn path(out: &mut Writer, path: &Value) {
    for (number, method) in [(2, "get"), (3, "put"), (4, "post"), (5, "delete"), (8, "patch")] {
        nested(out, &[number], &path[method], operation);
    }
}

fn operation(out: &mut Writer, operation: &Value) {
    strings(out, operation, &[(7, "consumes")]);
    for one in items(&operation["parameters"]) {
        nested(out, &[8, 1], one, parameter);
    }
    out.message(9, |out| named(out, 1, members(&operation["responses"]), response));
    extensions(out, 13, operation);
}

fn parameter(out: &mut Writer, parameter: &Value) {
    match text(&parameter["in"]) {
        "body" => out.message(1, |out| {
            strings(out, parameter, &[(2, "name"), (3, "in")]);
            out.integer(4, 1);
            nested(out, &[5], &parameter["schema"], schema);
        }),
        "query" => nested(out, &[2, 3], parameter, |out, query| {
            strings(out, query, &[(2, "in"), (4, "name"), (6, "type")]);
        }),
        _ => nested(out, &[2, 4], parameter, |out, variable| {
            out.integer(1, 1);
            strings(out, variable, &[(2, "in"), (4, "name"), (5, "type")]);
        }),
    }
}

fn response(out: &mut Writer, response: &Value) {
    out.message(1, |out| {
        strings(out, response, &[(1, "description")]);
        nested(out, &[2, 1], &response["schema"], schema);
    });
}

fn schema(out: &mut Writer, value: &Value) {
    strings(
        out,
        value,
        &[
            (1, "$ref"),
            (2, "format"),
            (3, "title"),
            (4, "description"),
            (13, "pattern"),
            (19, "required"),
        ],
    );
    for (number, keyword) in [(6, "multipleOf"), (7, "maximum"), (9, "minimum")] {
        if let Some(bound) = value[keyword].as_f64() {
            out.double(number, bound);
        }
    }
    for (number, keyword) in COUNTS {
        if let Some(count) = value[keyword]
            .as_i64()
            .or(value[keyword].as_bool().map(i64::from))
        {
            out.integer(number, count);
        }
    }
    items(&value["enum"]).for_each(|choice| nested(out, &[20], choice, any));
    nested(out, &[21, 1], &value["additionalProperties"], schema);
    nested(out, &[22], &value["type"], |out, name| out.bytes(1, text(name)));
    nested(out, &[23, 1], &value["items"], schema);
    nested(out, &[25], &value["properties"], |out, all| {
        named(out, 1, members(all), schema);
    });
    extensions(out, 31, value);
}

fn extensions(out: &mut Writer, number: u32, value: &Value) {
    named(
        out,
        number,
        members(value).filter(|(key, _)| key.starts_with("x-")),
        any,
    );
}

/// Any value is carried as YAML, of which JSON is a subset.
fn any(out: &mut Writer, value: &Value) {
    out.bytes(2, value.to_string());
}

/// Members that are a string or a list of strings.
fn strings(out: &mut Writer, value: &Value, fields: &[(u32, &str)]) {
    for &(number, key) in fields {
        let all = value[key]
            .as_str()
            .into_iter()
            .chain(items(&value[key]).map(text));
        all.for_each(|one| out.bytes(number, one));
    }
}

/// A mapping is a list of pairs of name and value.
fn named<'a>(
    out: &mut Writer,
    number: u32,
    pairs: impl Iterator<Item = (&'a String, &'a Value)>,
    encode: Encode,
) {
    for (name, value) in pairs {
        out.message(number, |out| {
            out.bytes(1, name);
            out.message(2, |out| encode(out, value));
        });
    }
}

/// A value within messages of these numbers, the outermost first; nothing for `null`.
fn nested(out: &mut Writer, numbers: &[u32], value: &Value, encode: Encode) {
    match numbers {
        _ if value.is_null() => {}
        [] => encode(out, value),
        [outer, inner @ ..] => out.message(*outer, |out| nested(out, inner, value, encode)),
    }
}
