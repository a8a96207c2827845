//! [`Place`]: the field of Kubernetes that a value is written to, which decides on the keys and times within it.

use std::sync::LazyLock;

use crate::protobuf::table::{Field, Label, Message, Type};

/// The length of `2026-01-31T12:00:00`.
const WHOLE_SECONDS_BYTES: usize = 19;

/// A ControllerRevision has one within JSON that the table does not describe.
static POD_TEMPLATE: LazyLock<&Message> = LazyLock::new(|| Message::named("core.v1.PodTemplateSpec"));

#[derive(Clone, Copy)]
pub(super) enum Place {
    /// Within JSON that Kubernetes passes on as it is.
    Unknown,
    /// A field of a struct. Most values are scalars, for which it is never looked up.
    Named(Option<&'static Message>, &'static str),
    Typed(Label, Type),
}

impl Place {
    pub(super) fn of_kind(api_version: &str, kind: &str) -> Self {
        Message::of_kind(api_version, kind)
            .map_or(Self::Unknown, |message| Self::Typed(Label::Plain, message.r#type))
    }

    pub(super) fn of_field(field: Option<&Field>) -> Self {
        field.map_or(Self::Unknown, |field| Self::Typed(field.label, field.r#type))
    }

    pub(super) fn resolved(self) -> Self {
        match self {
            Self::Named(message, name) => Self::of_field(message.and_then(|message| message.field(name))),
            _ => self,
        }
    }

    /// The place of a list's items, or of a map's values.
    pub(super) fn of_items(self) -> Self {
        match self.resolved() {
            Self::Typed(Label::List | Label::Map, r#type) => Self::Typed(Label::Plain, r#type),
            _ => Self::Unknown,
        }
    }

    /// The message of a mapping here, whose Rust type has this name.
    pub(super) fn message(self, type_name: &str) -> Option<&'static Message> {
        match self.resolved() {
            Self::Typed(Label::Plain | Label::Pointer, r#type) => {
                r#type.message().filter(|message| !message.is_union())
            }
            _ => (type_name == "PodTemplateSpec").then(|| *POD_TEMPLATE),
        }
    }

    /// True for a `metav1.Time`, and for the times that skep adds.
    pub(super) fn has_whole_seconds(self) -> bool {
        match (self.resolved(), self) {
            (Self::Typed(_, r#type), _) => r#type == Type::Time,
            (_, Self::Named(_, name)) => name.ends_with("Time") || name.ends_with("Timestamp"),
            _ => false,
        }
    }
}

/// A time up to its fraction; `None` if the text has none there.
pub(super) fn before_fraction(text: &str) -> Option<&str> {
    let (seconds, rest) = text.split_at_checked(WHOLE_SECONDS_BYTES)?;
    (rest.starts_with('.') && rest.ends_with('Z')).then_some(seconds)
}
