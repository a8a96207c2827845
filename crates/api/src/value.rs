//! The size, type and numbers of untyped JSON values.

use std::io;

use serde_json::{Number, Value};

/// The largest integer that a double represents exactly.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// The largest document that is accepted, in bytes of JSON: 1.5 MiB.
pub const OBJECT_BYTES_MAX: usize = 3 << 19;

/// The size of the value's JSON.
pub(crate) fn json_bytes(value: &Value) -> usize {
    let mut counter = Counter(0);
    serde_json::to_writer(&mut counter, value).expect("counting does not fail");
    counter.0
}

/// Counts bytes.
struct Counter(usize);

impl io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The type of a value as messages name it.
pub(crate) fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "empty",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a mapping",
    }
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the number is whole and within 2^53"
)]
pub(crate) fn number_value(number: f64) -> Value {
    if number.fract() == 0.0 && number.abs() <= EXACT {
        return Value::from(number as i64);
    }
    Number::from_f64(number).map_or(Value::Null, Value::Number)
}
