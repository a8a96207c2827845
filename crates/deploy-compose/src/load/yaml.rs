//! Parses YAML into [`Node`]s, resolving aliases and `<<`. Scalars keep their spelling, beside Compose's reading of them.

use std::{borrow::Cow, collections::BTreeMap};

use serde_saphyr::granit_parser::{self as granit, Event, Marker, Parser, ScalarStyle, StrInput};
use skep_api::yaml;

use super::scalars;
use crate::{
    FILE_BYTES_MAX, Location, Report,
    node::{Node, Tag, Value},
};

const DEPTH_MAX: usize = 32;
const KEY_BYTES_MAX: usize = 512;

/// The text of a file in UTF-8 or UTF-16, without byte order marks and with Unix line ends.
pub(super) fn decode(bytes: &[u8]) -> Result<String, String> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err("is larger than the limit of 1 MiB: split it".to_owned());
    }
    let text = yaml::decode(bytes)?.replace("\r\n", "\n").replace('\r', "\n");
    Ok(yaml::without_marks(text.trim_end_matches('\u{1a}')).into_owned())
}

/// The documents of a file.
pub(super) fn parse(file: &Location, bytes: &[u8], report: &mut Report) -> Option<Vec<Node>> {
    let text = report.keep(file, decode(bytes))?;
    let mut reader = Reader {
        parser: Parser::new_from_str(&text),
        text: &text,
        file,
        anchors: BTreeMap::new(),
        report,
    };
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            (Event::StreamEnd, _) => return Some(documents),
            (event, at) => documents.push(reader.node(event, &at, 0)?),
        }
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    text: &'a str,
    file: &'a Location,
    anchors: BTreeMap<usize, Node>,
    report: &'a mut Report,
}

impl<'a> Reader<'a> {
    /// The next event that begins or ends a value, or ends the file.
    fn next(&mut self) -> Option<(Event<'a>, Location)> {
        loop {
            match self.parser.next_event()? {
                Ok((event, span)) => {
                    if event.is_node()
                        || matches!(event, Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd)
                    {
                        return Some((event, self.locate(&span.start)));
                    }
                }
                Err(error) => {
                    let at = self.locate(error.marker());
                    let message = self.hint(&at).unwrap_or_else(|| error.info());
                    return self.fail(&at, &format!("invalid YAML: {message}"));
                }
            }
        }
    }

    fn locate(&self, marker: &Marker) -> Location {
        Location {
            line: marker.line(),
            column: marker.col() + 1,
            ..self.file.clone()
        }
    }

    fn hint(&self, at: &Location) -> Option<String> {
        let line = |back| {
            self.text
                .lines()
                .nth(at.line.saturating_sub(back))
                .unwrap_or_default()
        };
        if line(1).trim_start_matches(' ').starts_with('\t') {
            return Some("the line is indented with a tab: use spaces".to_owned());
        }
        if line(1).contains("{{") {
            return Some("put a value with `{{` in quotes".to_owned());
        }
        yaml::hint(line(1), line(2))
    }

    fn fail<T>(&mut self, at: &Location, message: &str) -> Option<T> {
        self.report.error(at, message);
        None
    }

    fn node(&mut self, event: Event<'a>, at: &Location, depth: usize) -> Option<Node> {
        self.check_depth(at, depth)?;
        self.report.spend(at, size_of::<Node>())?;
        let anchor = event.anchor_id();
        let tag = self.report.keep(at, tag(event.tag()))?;
        let is_quoted = event.tag().is_some_and(|tag| tag.suffix() == "str");
        let mut reading = None;
        let value = match event {
            Event::Alias(anchor) => return self.alias(anchor, at, depth),
            Event::Scalar(text, ScalarStyle::Plain, ..) if !is_quoted => {
                let value = plain(text);
                if let Value::Text(text) = &value {
                    reading = scalars::read(text).map(Box::new);
                }
                value
            }
            Event::Scalar(text, ..) => Value::Text(text.into_owned()),
            Event::SequenceStart(..) => self.list(depth + 1)?,
            Event::MappingStart(..) => self.map(depth + 1)?,
            _ => return self.fail(at, "invalid YAML: a value is missing"),
        };
        let node = Node {
            tag,
            reading,
            ..Node::new(at, value)
        };
        if let Some(anchor) = anchor {
            self.report.spend(at, node.weight())?;
            self.anchors.insert(anchor, node.clone());
        }
        Some(node)
    }

    fn check_depth(&mut self, at: &Location, depth: usize) -> Option<()> {
        if depth > DEPTH_MAX {
            return self.fail(
                at,
                &format!("is nested deeper than the limit of {DEPTH_MAX} levels"),
            );
        }
        Some(())
    }

    fn alias(&mut self, anchor: usize, at: &Location, depth: usize) -> Option<Node> {
        let Some(node) = self.anchors.get(&anchor) else {
            return self.fail(at, "the alias is inside its own anchor: move it out");
        };
        self.report.spend(at, node.weight())?;
        let node = node.clone();
        self.check_depth(at, depth + node.height())?;
        Some(node)
    }

    fn list(&mut self, depth: usize) -> Option<Value> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                (Event::SequenceEnd, _) => return Some(Value::List(items)),
                (event, at) => items.push(self.node(event, &at, depth)?),
            }
        }
    }

    fn map(&mut self, depth: usize) -> Option<Value> {
        let mut own = BTreeMap::<String, Node>::new();
        let mut inherited = BTreeMap::new();
        loop {
            let (event, at) = self.next()?;
            if matches!(event, Event::MappingEnd) {
                inherited.extend(own);
                return Some(Value::Map(inherited));
            }
            let key = self.key(event, &at, depth)?;
            let (event, _) = self.next()?;
            let node = self.node(event, &at, depth)?;
            if key == "<<" {
                self.report.keep(&at, inherit(&mut inherited, node))?;
            } else if let Some(first) = own.get(&key) {
                self.report.error(
                    &at,
                    format!(
                        "`{key}` is already set in line {}: keep one of them",
                        first.at.line
                    ),
                );
            } else {
                own.insert(key, Node { at, ..node });
            }
        }
    }

    fn key(&mut self, event: Event<'a>, at: &Location, depth: usize) -> Option<String> {
        let key = self.node(event, at, depth)?.scalar();
        let is_name = |key: &String| key.len() <= KEY_BYTES_MAX && !key.starts_with(char::is_whitespace);
        key.filter(is_name).or_else(|| {
            let general = || format!("a key has to be a name of at most {KEY_BYTES_MAX} bytes");
            self.fail(at, &self.hint(at).unwrap_or_else(general))
        })
    }
}

fn plain(text: Cow<'_, str>) -> Value {
    match (&*text, text.parse::<u32>()) {
        ("" | "~" | "null" | "Null" | "NULL", _) => Value::Null,
        (digits, Ok(number)) if number.to_string() == digits => Value::Number(number),
        _ => Value::Text(text.into_owned()),
    }
}

fn tag(tag: Option<&granit::Tag>) -> Result<Option<Tag>, String> {
    match tag
        .filter(|tag| !tag.is_yaml_core_schema())
        .map(granit::Tag::suffix)
    {
        // yq writes `!!merge <<`.
        None | Some("merge") => Ok(None),
        Some("reset") => Ok(Some(Tag::Reset)),
        Some("override") => Ok(Some(Tag::Override)),
        Some(_) => Err(
            "unknown tag: write !reset or !override, or put a value that begins with `!` in quotes"
                .to_owned(),
        ),
    }
}

/// Adds the mappings of a `<<`; earlier ones win.
fn inherit(inherited: &mut BTreeMap<String, Node>, node: Node) -> Result<(), String> {
    match node.value {
        Value::List(items) => items.into_iter().try_for_each(|item| inherit(inherited, item)),
        Value::Map(map) => {
            for (key, node) in map {
                inherited.entry(key).or_insert(node);
            }
            Ok(())
        }
        _ => Err("`<<` merges mappings: write `<<: *anchor` or `<<: [*one, *other]`".to_owned()),
    }
}
