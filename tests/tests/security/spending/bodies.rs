//! Bodies that cost much more than their size, in JSON, YAML and protobuf.

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_types::{DescriptorProto, field_descriptor_proto::Type};
use serde_json::json;

use super::{
    client::{JSON, YAML},
    routes::descriptors,
};

/// The deepest nesting that all decoders take.
const DEPTH: usize = 60;

/// The costly shapes of a document.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    /// As many mappings as fit.
    Dense,
    /// As many values as fit, at the greatest depth.
    Deep,
    /// One key of half the size, above many fields. With the value 0, each of them appears twice.
    LongKey,
    /// A text, and as many aliases of it as the parser takes.
    Aliased,
    /// A list with a long `apiVersion`, and many items that lack their own.
    Listed,
}

impl Shape {
    pub(super) const ALL: [Self; 5] = [
        Self::Dense,
        Self::Deep,
        Self::LongKey,
        Self::Aliased,
        Self::Listed,
    ];

    pub(super) fn media_type(self) -> &'static str {
        match self {
            Self::Aliased | Self::Listed => YAML,
            Self::Dense | Self::Deep | Self::LongKey => JSON,
        }
    }

    /// An object of a little less than this size, with the shape in its field `extra`. `digit` is the value of its fields.
    pub(super) fn document(self, bytes: usize, digit: u8) -> String {
        let bytes = bytes - 1000;
        let extra = match self {
            Self::Dense => format!("[{}0]", format!(r#"{{"":{digit}}},"#).repeat(bytes / 7)),
            Self::Deep => format!(
                "{}[{}0]{}",
                r#"{"a":"#.repeat(DEPTH),
                format!("{digit},").repeat(bytes / 2),
                "}".repeat(DEPTH)
            ),
            Self::LongKey => {
                let fields = (0..bytes / 28)
                    .map(|number| format!(r#""f{}":{digit},"#, number >> u8::from(digit == 0)));
                format!(
                    r#"{{"{}":{{{}"":0}}}}"#,
                    "k".repeat(bytes / 2),
                    String::from_iter(fields)
                )
            }
            Self::Listed => {
                let items = vec![json!({ "": digit }); bytes / 14];
                return json!({ "apiVersion": "v".repeat(bytes / 2), "kind": "PodList", "items": items })
                    .to_string();
            }
            Self::Aliased => {
                let text = digit.to_string().repeat(bytes);
                return format!(
                    "metadata: {{name: a}}\nextra: [&a '{text}', {}]",
                    "*a,".repeat(90)
                );
            }
        };
        format!(r#"{{"metadata":{{"name":"a"}},"extra":{extra}}}"#)
    }

    /// A request of the dashboard's editor, in which every field is a conflict.
    pub(super) fn draft(self, bytes: usize) -> String {
        // Its quotes are escaped.
        let version = |digit| self.document(bytes / 4, digit);
        let live = match self {
            Self::Aliased => json!({ "metadata": {} }).to_string(),
            _ => version(1),
        };
        json!({ "live": live, "draft": { "base": version(2), "text": version(3) } }).to_string()
    }

    /// A gRPC message of this type, with its prefix. Its texts and documents share the size.
    pub(super) fn message(self, type_name: &str, bytes: usize) -> Vec<u8> {
        let message = self.fill(type_name, bytes - 1000, 0);
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        [&[0][..], &length, &message].concat()
    }

    fn fill(self, type_name: &str, bytes: usize, depth: usize) -> Vec<u8> {
        match type_name {
            ".google.protobuf.Struct" => return self.structure(bytes),
            ".google.protobuf.Value" => return field(5, &self.structure(bytes)),
            _ => {}
        }
        let fields = message_type(type_name).map_or(&[][..], |message| &message.field);
        let is_document = |name: &str| name.starts_with(".google.protobuf.");
        let has_document = fields.iter().any(|field| is_document(field.type_name()));
        let filled = Vec::from_iter(fields.iter().filter(|field| match field.r#type() {
            _ if has_document => is_document(field.type_name()),
            Type::Message => depth < 2,
            other => matches!(other, Type::String | Type::Bytes),
        }));
        if filled.is_empty() {
            return field(1000, &vec![b'a'; bytes]);
        }
        let each = (bytes / filled.len()).saturating_sub(8);
        let encoded = filled.into_iter().map(|one| {
            let content = match one.r#type() {
                Type::Message => self.fill(one.type_name(), each, depth + 1),
                _ => vec![b'a'; each],
            };
            field(one.number().unsigned_abs(), &content)
        });
        Vec::from_iter(encoded).concat()
    }

    /// A ConfigMap in `team`, as a `google.protobuf.Struct`.
    fn structure(self, bytes: usize) -> Vec<u8> {
        let entry = |key: &str, value: &[u8]| field(1, &[field(1, key.as_bytes()), field(2, value)].concat());
        let text = |key, value: &str| entry(key, &field(3, value.as_bytes()));
        let list = |item: &[u8]| {
            field(
                6,
                &field(1, item).repeat(bytes.saturating_sub(1000) / (item.len() + 2)),
            )
        };
        let extra = match self {
            Self::Dense | Self::Aliased | Self::Listed => list(&field(5, &field(1, &[]))),
            Self::Deep => (0..DEPTH).fold(list(&[]), |inner, _| field(5, &entry("a", &inner))),
            Self::LongKey => field(5, &entry(&"k".repeat(bytes / 2), &[])),
        };
        let metadata = [text("name", "a"), text("namespace", "team")].concat();
        [
            text("apiVersion", "v1"),
            text("kind", "ConfigMap"),
            entry("metadata", &field(5, &metadata)),
            entry("extra", &extra),
        ]
        .concat()
    }
}

/// A Pod of this size in Kubernetes' protobuf, with as many containers as fit.
pub(super) fn dense_pod(bytes: usize) -> Vec<u8> {
    let containers = field(2, &field(1, b"a")).repeat((bytes - 100) / 5);
    let type_meta = [field(1, b"v1"), field(2, b"Pod")].concat();
    [
        b"k8s\0".to_vec(),
        field(1, &type_meta),
        field(2, &field(2, &containers)),
    ]
    .concat()
}

fn field(number: u32, content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_key(number, WireType::LengthDelimited, &mut bytes);
    encode_varint(content.len() as u64, &mut bytes);
    bytes.extend_from_slice(content);
    bytes
}

fn message_type(type_name: &str) -> Option<&'static DescriptorProto> {
    let name = type_name.strip_prefix(".skep.v1.")?;
    let mut messages = descriptors().file.iter().flat_map(|file| &file.message_type);
    messages.find(|message| message.name() == name)
}
