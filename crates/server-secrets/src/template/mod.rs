//! Go templates, as External Secrets Operator and Sealed Secrets use them. Their authors are any users, so all templates of one
//! object share a budget. An error quotes names from the template, never a value.

mod functions;
mod parse;
mod value;

use self::{
    parse::{Action, Block, Expression, Node},
    value::{BASE_COST, Value},
};
use crate::Data;

/// The deepest nesting of syntax and of values.
const DEPTH_MAX: usize = 24;

/// The bytes that the templates of one object may read, copy and write.
const BUDGET_BYTES: usize = 16 << 20;

/// The result of `.name` for a name that the data lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissingKey {
    Error,
    /// A value that conditions and `default` can test, but that cannot be printed.
    Nil,
}

/// Renders the templates of one object.
pub(crate) struct Renderer {
    missing_key: MissingKey,
    bytes_left: usize,
}

/// The state of a template's evaluation.
struct Run<'a> {
    renderer: &'a mut Renderer,
    /// The innermost last; `$` has the empty name.
    variables: Vec<(&'a str, Value)>,
    output: Vec<u8>,
}

/// Checks the syntax and the names of functions.
pub(crate) fn check(template: &str) -> Result<(), String> {
    parse::parse(template).map(drop)
}

impl Renderer {
    pub(crate) fn new(missing_key: MissingKey) -> Self {
        Self {
            missing_key,
            bytes_left: BUDGET_BYTES,
        }
    }

    pub(crate) fn render(&mut self, template: &str, data: &Data) -> Result<Vec<u8>, String> {
        self.spend(template.len())?;
        let nodes = parse::parse(template)?;
        let root = Value::Map(
            data.iter()
                .map(|(key, value)| (key.clone(), Value::Text(value.clone())))
                .collect(),
        );
        let mut run = Run {
            renderer: self,
            variables: vec![("", root.clone())],
            output: Vec::new(),
        };
        run.nodes(&nodes, &root)?;
        Ok(run.output)
    }

    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), String> {
        let left = self.bytes_left.checked_sub(bytes);
        self.bytes_left = left.ok_or_else(|| {
            format!(
                "the templates process more than {} MiB: simplify them",
                BUDGET_BYTES >> 20
            )
        })?;
        Ok(())
    }
}

impl<'a> Run<'a> {
    fn nodes(&mut self, nodes: &[Node<'a>], dot: &Value) -> Result<(), String> {
        for node in nodes {
            match node {
                Node::Text(text) => self.write(text.as_bytes())?,
                Node::Block(block) => self.block(block, dot)?,
                Node::Action(action) => {
                    let value = self.evaluate(&action.pipeline, dot)?;
                    if action.variables.is_empty() {
                        self.write(&value.printed().ok_or(
                            "prints a missing value, a list or a map: check the keys, or use toJson",
                        )?)?;
                    }
                    self.bind(action, &[&value])?;
                }
            }
        }
        Ok(())
    }

    fn block(&mut self, block: &Block<'a>, dot: &Value) -> Result<(), String> {
        let scope = self.variables.len();
        let value = self.evaluate(&block.head.pipeline, dot)?;
        self.bind(&block.head, &[&value])?;
        match block.keyword {
            _ if !value.is_true() => self.nodes(&block.otherwise, dot)?,
            "if" => self.nodes(&block.body, dot)?,
            "with" => self.nodes(&block.body, &value)?,
            _ => {
                for (key, item) in entries(value)? {
                    self.variables.truncate(scope);
                    self.bind(&block.head, &[&key, &item])?;
                    self.nodes(&block.body, &item)?;
                }
            }
        }
        self.variables.truncate(scope);
        Ok(())
    }

    /// Gives the last variable the last value.
    fn bind(&mut self, action: &Action<'a>, values: &[&Value]) -> Result<(), String> {
        for (&name, &value) in action.variables.iter().rev().zip(values.iter().rev()) {
            if action.is_assignment {
                value.clone_into(self.variable(name)?);
            } else {
                self.variables.push((name, value.clone()));
            }
        }
        Ok(())
    }

    fn variable(&mut self, name: &str) -> Result<&mut Value, String> {
        self.renderer.spend(self.variables.len() * (name.len() + 1))?;
        let found = self.variables.iter_mut().rfind(|(known, _)| *known == name);
        found
            .map(|(_, value)| value)
            .ok_or_else(|| format!("the variable ${name:.40} is not defined"))
    }

    fn evaluate(&mut self, expression: &Expression<'_>, dot: &Value) -> Result<Value, String> {
        let value = match expression {
            Expression::Literal(value) => value.clone(),
            Expression::Dot => dot.clone(),
            Expression::Variable(name) => self.variable(name)?.clone(),
            // Without a copy of all the data.
            Expression::Fields(base, names) if matches!(**base, Expression::Dot) => {
                self.select(dot, names)?
            }
            Expression::Fields(base, names) => {
                let base = self.evaluate(base, dot)?;
                self.select(&base, names)?
            }
            Expression::Call(name, arguments) => self.call(name, arguments, dot)?,
        };
        self.renderer
            .spend(value.cost(DEPTH_MAX).ok_or("a value is nested too deeply")?)?;
        Ok(value)
    }

    fn select(&self, mut value: &Value, names: &[&str]) -> Result<Value, String> {
        for &name in names {
            value = match value {
                Value::Map(entries) if entries.contains_key(name) => &entries[name],
                Value::Map(_) if self.renderer.missing_key == MissingKey::Nil => return Ok(Value::Nil),
                _ => return Err(format!("there is no key `{name:.40}`")),
            };
        }
        Ok(value.clone())
    }

    fn call(&mut self, name: &str, arguments: &[Expression<'_>], dot: &Value) -> Result<Value, String> {
        let is_lazy = matches!(name, "and" | "or");
        let mut values = Vec::new();
        for argument in arguments {
            let value = self.evaluate(argument, dot)?;
            if is_lazy && value.is_true() == (name == "or") {
                return Ok(value);
            }
            values.push(value);
        }
        let result = if is_lazy {
            values.pop()
        } else {
            functions::call(name, &values)
        };
        result.ok_or_else(|| {
            format!("`{name}` cannot take these arguments: check their number, types and content")
        })
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.renderer.spend(BASE_COST + bytes.len())?;
        self.output.extend_from_slice(bytes);
        Ok(())
    }
}

/// The items of a list or a map, with their indexes or keys.
fn entries(value: Value) -> Result<Vec<(Value, Value)>, &'static str> {
    match value {
        Value::List(items) => Ok((0_u64..)
            .map(|index| Value::Number(index.into()))
            .zip(items)
            .collect()),
        Value::Map(entries) => Ok(entries
            .into_iter()
            .map(|(key, item)| (Value::text(key), item))
            .collect()),
        _ => Err("`range` needs a list or a map"),
    }
}
