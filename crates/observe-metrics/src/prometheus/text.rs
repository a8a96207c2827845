//! Prometheus' text format, written family by family in chunks: the text of a large cluster is never in memory as a whole.

use std::{fmt::Write as _, io};

use skep_api::{Quantity, Time};

/// The media type of the text format.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

const CHUNK_BYTES: usize = 64 << 10;

/// One scrape being written. After an error of the sink, the remaining families are skipped.
pub struct Exposition<'w> {
    sink: &'w mut dyn io::Write,
    chunk: String,
    result: io::Result<()>,
}

/// The labels that identify an item, escaped, and the timestamp of its samples.
#[derive(Clone, Debug, Default)]
pub struct Labels {
    text: String,
    time: Option<Time>,
}

/// Metric families with a common prefix about the same items.
pub struct Group<'a, 'w, T> {
    out: &'a mut Exposition<'w>,
    prefix: &'static str,
    items: Vec<(Labels, T)>,
}

/// Takes the samples of one item in one family.
pub struct Samples<'a> {
    chunk: &'a mut String,
    /// Written before the family's first sample, and empty afterwards.
    header: &'a mut String,
    name: &'a str,
    item: &'a Labels,
}

/// The value of a sample.
pub trait Number {
    /// `None` leaves the sample out.
    fn number(self) -> Option<f64>;
}

impl<'w> Exposition<'w> {
    /// Starts a scrape.
    pub fn new(sink: &'w mut dyn io::Write) -> Self {
        Self {
            sink,
            chunk: String::new(),
            result: Ok(()),
        }
    }

    /// Starts the families whose names begin with `prefix` and an underscore.
    pub fn group<T>(
        &mut self,
        prefix: &'static str,
        items: impl IntoIterator<Item = (Labels, T)>,
    ) -> Group<'_, 'w, T> {
        Group {
            out: self,
            prefix,
            items: items.into_iter().collect(),
        }
    }

    /// Writes the last chunk.
    ///
    /// # Errors
    /// The first error of the sink.
    pub fn finish(self) -> io::Result<()> {
        self.result?;
        self.sink.write_all(self.chunk.as_bytes())
    }
}

impl Labels {
    /// From names and values.
    pub fn new(pairs: &[(&str, &str)]) -> Self {
        Self::default().and(pairs)
    }

    pub(super) fn and(mut self, pairs: &[(&str, &str)]) -> Self {
        push_labels(&mut self.text, pairs);
        self
    }

    pub(super) fn at(self, time: Time) -> Self {
        Self {
            time: Some(time),
            ..self
        }
    }
}

impl<T: Copy> Group<'_, '_, T> {
    /// A family with one sample for each item.
    pub fn value<N: Number>(&mut self, name: &str, help: &str, value: impl Fn(T) -> N) -> &mut Self {
        self.samples(name, help, |item, samples| samples.put(&[], value(item)))
    }

    /// A family with any samples for each item: a counter if its name ends in `total`, else a gauge.
    pub fn samples(&mut self, name: &str, help: &str, write: impl Fn(T, &mut Samples<'_>)) -> &mut Self {
        let r#type = if name.ends_with("total") {
            "counter"
        } else {
            "gauge"
        };
        self.family(name, r#type, help, &write)
    }

    pub(super) fn family(
        &mut self,
        name: &str,
        r#type: &str,
        help: &str,
        write: &dyn Fn(T, &mut Samples<'_>),
    ) -> &mut Self {
        let Exposition { sink, chunk, result } = &mut *self.out;
        let name = format!("{}_{name}", self.prefix);
        let name = name.trim_end_matches('_');
        let header = &mut format!("# HELP {name} {help}\n# TYPE {name} {type}\n");
        for (item, value) in &self.items {
            if result.is_err() {
                break;
            }
            write(
                *value,
                &mut Samples {
                    chunk,
                    header,
                    name,
                    item,
                },
            );
            if chunk.len() >= CHUNK_BYTES {
                *result = sink.write_all(chunk.as_bytes());
                chunk.clear();
            }
        }
        self
    }
}

impl Samples<'_> {
    /// A sample with labels besides those of the item.
    pub fn put(&mut self, labels: &[(&str, &str)], value: impl Number) {
        if let Some(value) = value.number() {
            self.put_suffixed("", labels, value);
        }
    }

    /// A sample for each state: 1 for the current one, 0 for the others.
    pub(super) fn one_of(&mut self, label: &str, states: &[&str], current: &str) {
        for state in states {
            self.put(&[(label, state)], state.eq_ignore_ascii_case(current));
        }
    }

    pub(super) fn put_suffixed(&mut self, suffix: &str, labels: &[(&str, &str)], value: f64) {
        let chunk = &mut *self.chunk;
        chunk.extend([self.header.as_str(), self.name, suffix, "{", &self.item.text]);
        self.header.clear();
        push_labels(chunk, labels);
        // The last character is a comma, or the brace if there is no label.
        if chunk.pop() == Some(',') {
            chunk.push('}');
        }
        let written = match self.item.time {
            Some(time) => writeln!(chunk, " {value} {}", time.as_millis()),
            None => writeln!(chunk, " {value}"),
        };
        written.expect("writing to a string cannot fail");
    }
}

/// Appends `name="value",` for each label with a value: to Prometheus, an empty one is the same as none.
fn push_labels(text: &mut String, pairs: &[(&str, &str)]) {
    for (name, value) in pairs.iter().filter(|(_, value)| !value.is_empty()) {
        text.extend([name, "=\""]);
        for character in value.chars() {
            match character {
                '\n' => text.push_str("\\n"),
                '"' | '\\' => text.extend(['\\', character]),
                _ => text.push(character),
            }
        }
        text.push_str("\",");
    }
}

/// Replaces the characters that the name of a label cannot have.
pub(super) fn sanitize(name: &str) -> String {
    name.replace(|character: char| !character.is_ascii_alphanumeric(), "_")
}

pub(crate) fn float(quantity: &Quantity) -> f64 {
    quantity.ratio(&Quantity::from_units(1))
}

macro_rules! numbers {
    ($($type:ty => $convert:expr,)*) => {$(
        impl Number for $type {
            fn number(self) -> Option<f64> {
                Some(self).map($convert)
            }
        }
    )*};
}

numbers! {
    bool => f64::from,
    i32 => f64::from,
    u32 => f64::from,
    i64 => |value| value as f64,
    u64 => |value| value as f64,
    usize => |value| value as f64,
    &Quantity => float,
    Time => |time| (time.as_millis() / 1000) as f64,
}

impl Number for f64 {
    fn number(self) -> Option<f64> {
        Some(self)
    }
}

impl<N: Number> Number for Option<N> {
    fn number(self) -> Option<f64> {
        self?.number()
    }
}
