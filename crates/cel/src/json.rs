//! Turns the value of an expression into a document, for mutations.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Map, Value};

use crate::{Program, Result, Scope, library::shown, value::Val};

/// No object is nested deeper.
const DEPTH_MAX: usize = 64;

impl<'a> Scope<'a> {
    /// Evaluates an expression to JSON.
    ///
    /// # Errors
    /// If it fails, yields a value that JSON does not have, or exceeds the budget.
    pub fn json(&mut self, program: &'a Program) -> Result<Value> {
        let value = self.run(program)?;
        self.encode(&value, 0)
    }

    /// Charges each part, as a value may share its parts many times over.
    fn encode(&mut self, value: &Val<'a>, depth: usize) -> Result<Value> {
        self.charge(1 + value.weight())?;
        Ok(match value {
            _ if depth > DEPTH_MAX => {
                return Err(format!("its value is nested more than {DEPTH_MAX} levels deep"));
            }
            Val::Null => Value::Null,
            Val::Bool(flag) => Value::from(*flag),
            Val::Int(number) => Value::from(*number),
            Val::Uint(number) => Value::from(*number),
            Val::Double(number) => Value::from(*number),
            Val::Bytes(bytes) => STANDARD.encode(bytes).into(),
            Val::Optional(Some(inner)) => self.encode(inner, depth + 1)?,
            Val::List(items, _) => items
                .iter()
                .map(|item| self.encode(item, depth + 1))
                .collect::<Result<Value>>()?,
            Val::Map(_) | Val::Object(..) => {
                let mut fields = Map::new();
                for (key, field) in self.pairs(value)?.iter() {
                    let Value::String(name) = self.encode(key, depth + 1)? else {
                        return Err(format!("a key is {}, not a string", key.type_name()));
                    };
                    fields.insert(name, self.encode(field, depth + 1)?);
                }
                Value::Object(fields)
            }
            other => shown(other)
                .ok_or_else(|| format!("{} cannot be written as JSON", other.type_name()))?
                .into(),
        })
    }
}
