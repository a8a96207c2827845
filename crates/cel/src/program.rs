//! [`Program`]: a parsed expression whose names are all known.

use std::{panic::resume_unwind, thread};

use cel::{
    common::ast::{EntryExpr, Expr, IdedExpr, SelectExpr},
    parser::PrattParser,
};

use crate::library;

/// Evaluation recurses along the expression.
const DEPTH_MAX: usize = 128;
const NODES_MAX: usize = 4096;

/// The parser limits the nesting of brackets, but recurses along any chain of operators. An expression with more than a few
/// is parsed on a stack of its own, which has room for [`NODES_MAX`] of them.
const OPERATORS_IN_PLACE_MAX: usize = 48;
const PARSER_STACK_BYTES: usize = 64 << 20;

/// The names of types, which are values too.
pub(crate) const TYPES: [&str; 11] = [
    "bool",
    "bytes",
    "double",
    "int",
    "list",
    "map",
    "null_type",
    "optional_type",
    "string",
    "type",
    "uint",
];

/// A parsed expression.
#[derive(Debug)]
pub struct Program {
    pub(crate) root: IdedExpr,
    used: Vec<String>,
}

/// Why an expression cannot be evaluated.
#[derive(Debug, PartialEq, Eq)]
pub enum CompileError {
    /// A syntax error, or an exceeded limit of size.
    Syntax(String),
    /// An unknown name, or a wrong type.
    Invalid(String),
}

impl Program {
    /// Parses an expression that may use these variables.
    ///
    /// # Errors
    /// For wrong syntax, and for unknown variables and functions.
    pub fn compile(source: &str, variables: &[&str]) -> Result<Self, CompileError> {
        // Never too few: those within strings count too.
        let operators =
            source.bytes().filter(u8::is_ascii_punctuation).count() + source.matches("in").count();
        if operators <= OPERATORS_IN_PLACE_MAX {
            return Self::parse(source, variables);
        }
        if operators > NODES_MAX {
            return Err(CompileError::Syntax(format!(
                "it has more than {NODES_MAX} operators and marks of punctuation: split it"
            )));
        }
        thread::scope(|scope| {
            let builder = thread::Builder::new().stack_size(PARSER_STACK_BYTES);
            let parser = builder.spawn_scoped(scope, || Self::parse(source, variables));
            let parser =
                parser.map_err(|error| CompileError::Syntax(format!("no thread to parse it: {error}")))?;
            parser.join().unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    fn parse(source: &str, variables: &[&str]) -> Result<Self, CompileError> {
        let parser = PrattParser::new()
            .enable_optional_syntax(true)
            .enable_ident_escape_syntax(true);
        let root = parser
            .max_expression_node_count(NODES_MAX)
            .parse(source)
            .map_err(|all| {
                let first = all.errors.first();
                CompileError::Syntax(first.map_or_else(String::new, |error| {
                    let problem = error.msg.trim_start_matches("Syntax error: ");
                    format!("{}:{}: Syntax error: {problem}", error.pos.0, error.pos.1)
                }))
            })?;
        let mut names = Names {
            variables,
            bound: Vec::new(),
            used: Vec::new(),
        };
        names.check(&root, 0)?;
        let used = names.used;
        Ok(Self { root, used })
    }

    /// True if the expression refers to the variable.
    pub fn uses(&self, variable: &str) -> bool {
        self.used.iter().any(|used| used == variable)
    }
}

impl std::fmt::Display for CompileError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Self::Syntax(why) | Self::Invalid(why)) = self;
        write!(f, "compilation failed: {why}")
    }
}

/// The type that a selection such as `google.protobuf.Duration` names.
pub(crate) fn qualified_type(select: &SelectExpr) -> Option<&'static str> {
    let name = match select.field.as_str() {
        "Duration" => "duration",
        "Timestamp" => "timestamp",
        _ => return None,
    };
    let Expr::Select(package) = &select.operand.expr else {
        return None;
    };
    let is_googles = matches!(&package.operand.expr, Expr::Ident(root) if root == "google");
    (is_googles && package.field == "protobuf").then_some(name)
}

struct Names<'a> {
    variables: &'a [&'a str],
    bound: Vec<&'a str>,
    used: Vec<String>,
}

impl<'a> Names<'a> {
    fn check(&mut self, node: &'a IdedExpr, depth: usize) -> Result<(), CompileError> {
        if depth > DEPTH_MAX {
            return Err(CompileError::Syntax(format!(
                "it is nested more than {DEPTH_MAX} levels deep"
            )));
        }
        let outer = self.bound.len();
        let mut inner: Vec<&IdedExpr> = Vec::new();
        match &node.expr {
            Expr::Literal(_) => {}
            Expr::Ident(name) => self.identifier(name)?,
            Expr::Select(select) if qualified_type(select).is_some() => {}
            Expr::Select(select) => inner.push(&select.operand),
            Expr::List(list) => inner.extend(&list.elements),
            Expr::Map(map) => {
                for entry in &map.entries {
                    if let EntryExpr::MapEntry(entry) = &entry.expr {
                        inner.extend([&entry.key, &entry.value]);
                    }
                }
            }
            Expr::Comprehension(all) => {
                self.check(&all.iter_range, depth + 1)?;
                self.bound.extend([all.iter_var.as_str(), &all.accu_var]);
                inner.extend([&all.accu_init, &all.loop_cond, &all.loop_step, &all.result]);
            }
            Expr::Call(call) => {
                let (name, target) = library::resolve(call);
                if !library::has(&name) {
                    return Err(CompileError::Invalid(format!(
                        "undeclared reference to '{name}': there is no such function"
                    )));
                }
                target.map_or(Ok(()), |target| self.check(target, depth + 1))?;
                let (names, rest) = library::binders(call);
                self.bound.extend(names);
                inner.extend(rest);
            }
            Expr::Struct(object) => {
                self.identifier(object.type_name.split('.').next().unwrap_or_default())?;
                for entry in &object.entries {
                    if let EntryExpr::StructField(entry) = &entry.expr {
                        inner.push(&entry.value);
                    }
                }
            }
            Expr::Unspecified => return Err(CompileError::Syntax("it is incomplete".to_owned())),
        }
        inner
            .into_iter()
            .try_for_each(|node| self.check(node, depth + 1))?;
        self.bound.truncate(outer);
        Ok(())
    }

    fn identifier(&mut self, name: &str) -> Result<(), CompileError> {
        if self.bound.contains(&name) || TYPES.contains(&name) {
            return Ok(());
        }
        if !self.variables.contains(&name) {
            let known = self.variables.join(", ");
            return Err(CompileError::Invalid(format!(
                "undeclared reference to '{name}'; the variables are {known}"
            )));
        }
        self.used.push(name.to_owned());
        Ok(())
    }
}
