//! The messages of Kubernetes' kinds, parsed from `messages.txt` at first use.
//!
//! A line `= API_VERSION KIND MESSAGE` names a kind. Any other line is a message with its fields, each
//! `NUMBER:JSON_NAME:TYPE`. A type may begin with `*` (pointer), `[]` (list) or `{}` (map). An empty name marks an
//! inlined struct, and names that begin with `|` the variants of a union. A `!` after the type marks a field that
//! Go's JSON has even while it is not set.

use std::{
    collections::HashMap,
    sync::{LazyLock, OnceLock},
};

/// A protobuf message.
#[derive(Debug)]
pub(crate) struct Message {
    /// Group, version and Go type, such as `apps.v1.DeploymentSpec`.
    pub(crate) name: &'static str,
    /// The type of fields that hold this message.
    pub(crate) r#type: Type,
    pub(super) fields: Vec<Field>,
    always_written: OnceLock<Vec<&'static Field>>,
}

#[derive(Debug)]
pub(crate) struct Field {
    pub(super) number: u32,
    /// The name in JSON.
    pub(crate) name: &'static str,
    pub(crate) label: Label,
    pub(crate) r#type: Type,
    is_always_written: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Label {
    /// Go always writes the field; its zero value means that it is not set.
    Plain,
    /// Written only if set, also to zero.
    Pointer,
    List,
    /// With string keys.
    Map,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    String,
    /// Base64 in JSON.
    Bytes,
    Bool,
    Int32,
    Int64,
    Double,
    Time,
    MicroTime,
    Quantity,
    IntOrString,
    /// A message with JSON text in field 1.
    Json,
    /// An index into the table.
    Message(usize),
}

struct Table {
    messages: Vec<Message>,
    kinds: HashMap<(&'static str, &'static str), usize>,
}

static TABLE: LazyLock<Table> =
    LazyLock::new(|| Table::parse(include_str!("messages.txt")).expect("the table is generated"));

impl Message {
    pub(crate) fn of_kind(api_version: &str, kind: &str) -> Option<&'static Self> {
        // Every group has these two.
        let is_shared = matches!(kind, "Status" | "DeleteOptions")
            && TABLE.kinds.keys().any(|(known, _)| *known == api_version);
        let api_version = match (api_version, kind) {
            _ if is_shared => "meta.k8s.io/v1",
            // client-go's `Evict` still sends this version, which has the same fields.
            ("policy/v1beta1", "Eviction") => "policy/v1",
            _ => api_version,
        };
        let kinds: &HashMap<(&str, &str), usize> = &TABLE.kinds;
        kinds
            .get(&(api_version, kind))
            .map(|index| &TABLE.messages[*index])
    }

    /// A message that the code depends on, such as `meta.v1.ObjectMeta`.
    pub(crate) fn named(name: &str) -> &'static Self {
        TABLE
            .messages
            .iter()
            .find(|message| message.name == name)
            .expect("the table has the message")
    }

    /// The fields as JSON has them: with those of inlined structs in their place.
    pub(crate) fn json_fields(&'static self) -> impl Iterator<Item = &'static Field> {
        let expand = |field: &'static Field| {
            field
                .inlined()
                .map_or(std::slice::from_ref(field), |message| &message.fields)
        };
        self.fields.iter().flat_map(expand).flat_map(expand)
    }

    /// Those of [`Message::json_fields`] that Go's encoder never leaves out.
    pub(crate) fn always_written(&'static self) -> &'static [&'static Field] {
        self.always_written.get_or_init(|| {
            self.json_fields()
                .filter(|field| field.is_always_written)
                .collect()
        })
    }

    /// One of [`Message::json_fields`].
    pub(crate) fn field(&'static self, name: &str) -> Option<&'static Field> {
        self.locate(name).map(|(_, field)| field)
    }

    /// A field, after the numbers of the inlined structs around it, the outer one first. Kubernetes nests them two deep at most.
    pub(super) fn locate(&'static self, name: &str) -> Option<([Option<u32>; 2], &'static Field)> {
        self.fields.iter().find_map(|field| match field.inlined() {
            Some(message) => {
                let ([inner, _], found) = message.locate(name)?;
                Some(([Some(field.number), inner], found))
            }
            None => (field.name == name).then_some(([None; 2], field)),
        })
    }

    /// True if its JSON is the value of one of its fields, such as a schema or a boolean.
    pub(crate) fn is_union(&self) -> bool {
        self.fields
            .first()
            .is_some_and(|field| field.name.starts_with('|'))
    }
}

impl Field {
    pub(super) fn inlined(&self) -> Option<&'static Message> {
        self.name.is_empty().then(|| self.r#type.message())?
    }

    fn parse(text: &'static str, indexes: &HashMap<&str, usize>) -> Option<Self> {
        let (number, rest) = text.trim_end_matches('!').split_once(':')?;
        let (name, rest) = rest.split_once(':')?;
        let labels = [
            ("*", Label::Pointer),
            ("[]", Label::List),
            ("{}", Label::Map),
            ("", Label::Plain),
        ];
        let (rest, label) = labels
            .into_iter()
            .find_map(|(prefix, label)| Some((rest.strip_prefix(prefix)?, label)))?;
        let r#type = match rest {
            "string" => Type::String,
            "bytes" => Type::Bytes,
            "bool" => Type::Bool,
            "int32" => Type::Int32,
            "int64" => Type::Int64,
            "double" => Type::Double,
            "time" => Type::Time,
            "microtime" => Type::MicroTime,
            "quantity" => Type::Quantity,
            "intorstring" => Type::IntOrString,
            "json" => Type::Json,
            message => Type::Message(*indexes.get(message)?),
        };
        Some(Self {
            number: number.parse().ok()?,
            name,
            label,
            is_always_written: text.ends_with('!'),
            r#type,
        })
    }
}

impl Type {
    pub(crate) fn message(self) -> Option<&'static Message> {
        match self {
            Self::Message(index) => Some(&TABLE.messages[index]),
            _ => None,
        }
    }
}

impl Table {
    fn parse(text: &'static str) -> Option<Self> {
        let lines = text
            .lines()
            .filter(|line| !line.starts_with('#'))
            .map(|line| line.split(' ').collect::<Vec<_>>());
        let (kinds, messages): (Vec<_>, Vec<_>) = lines.partition(|words| words[0] == "=");
        let indexes: HashMap<&str, usize> = messages.iter().map(|words| words[0]).zip(0..).collect();
        let kinds = kinds
            .iter()
            .map(|words| Some(((words[1], words[2]), *indexes.get(words[3])?)));
        let messages = messages.iter().map(|words| {
            let fields = words[1..].iter().map(|field| Field::parse(field, &indexes));
            Some(Message {
                name: words[0],
                always_written: OnceLock::new(),
                r#type: Type::Message(indexes[words[0]]),
                fields: fields.collect::<Option<_>>()?,
            })
        });
        Some(Self {
            messages: messages.collect::<Option<_>>()?,
            kinds: kinds.collect::<Option<_>>()?,
        })
    }
}
