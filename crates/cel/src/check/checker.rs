//! [`Checker`]: derives the type and the cost of an expression from those of its variables.

use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, ListExpr, LiteralValue, MapExpr, StructExpr,
    operators as op,
};
use serde_json::Value;

use super::{
    cost::{self, Estimate},
    overloads,
    types::{Type, property},
};
use crate::{CompileError, Program, Result, duration::duration, library, program::qualified_type};

/// The prices of making an empty list and an empty map.
const LIST_COST: u64 = 10;
const MAP_COST: u64 = 30;

/// The mistakes in a regular expression that Go refuses too, by the words of `regex-lite`.
const REGEX_MISTAKES: [&str; 3] = ["look-around", "open group", "closing ')'"];

/// The variables that expressions may use.
#[derive(Default)]
pub(super) struct Checker<'a> {
    variables: Vec<(String, Estimate<'a>)>,
    /// The members of a policy's `variables`.
    named: Vec<(&'a str, Type<'a>)>,
}

impl<'a> Checker<'a> {
    pub(super) fn declare(&mut self, name: &str, value: Estimate<'a>) {
        self.variables.push((name.to_owned(), value));
    }

    /// Adds `variables.NAME`.
    pub(super) fn define(&mut self, name: &'a str, ty: &Type<'a>) {
        self.named.push((name, ty.erased()));
    }

    /// Parses and checks an expression, whose value has to have one of the `expected` types.
    pub(super) fn compile(
        &mut self,
        source: &str,
        expected: &[Type<'a>],
    ) -> std::result::Result<(Program, Estimate<'a>), CompileError> {
        let names = Vec::from_iter(self.variables.iter().map(|(name, _)| name.as_str()));
        let program = Program::compile(source, &names)?;
        let estimate = self.check(&program.root).map_err(CompileError::Invalid)?;
        require(&estimate.ty, expected).map_err(CompileError::Invalid)?;
        Ok((program, estimate))
    }

    fn check(&mut self, node: &IdedExpr) -> Result<Estimate<'a>> {
        match &node.expr {
            Expr::Literal(value) => Ok(literal(value)),
            Expr::Ident(name) => Ok(self.variable(name)),
            Expr::Select(select) if qualified_type(select).is_some() => {
                Ok(Estimate::new(Type::Named("type")))
            }
            Expr::Select(select) => {
                let operand = self.check(&select.operand)?;
                let ty = self.field(&operand.ty, &select.field)?;
                let schema = property(operand.schema, &select.field).unwrap_or(&Value::Null);
                let own = match operand.ty {
                    _ if select.test => Estimate::new(Type::BOOL),
                    Type::Object(_) | Type::Resource(_) | Type::Map(..) => {
                        Estimate::declared(ty, schema).plus(1)
                    }
                    _ => Estimate::new(ty),
                };
                Ok(own.plus(operand.cost))
            }
            Expr::List(list) => self.list(list),
            Expr::Map(map) => self.map(map),
            Expr::Struct(object) => self.object(object),
            Expr::Comprehension(all) => self.scoped(|checker| checker.comprehension(all)),
            Expr::Call(call) => self.scoped(|checker| checker.call(call)),
            Expr::Unspecified => Ok(Estimate::new(Type::Dyn)),
        }
    }

    /// Forgets the variables that `body` declares.
    fn scoped<T>(&mut self, body: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.variables.len();
        let result = body(self);
        self.variables.truncate(outer);
        result
    }

    /// A program's identifiers are variables, or else names of types.
    fn variable(&self, name: &str) -> Estimate<'a> {
        let found = self.variables.iter().rfind(|(own, _)| own == name);
        found
            .map_or_else(|| Estimate::new(Type::Named("type")), |(_, value)| value.clone())
            .plus(1)
    }

    fn field(&self, operand: &Type<'a>, name: &str) -> Result<Type<'a>> {
        if !operand.is("variables") {
            return operand.field(name);
        }
        let found = self.named.iter().rfind(|(own, _)| *own == name);
        let found = found.map(|(_, ty)| ty.clone());
        found.ok_or_else(|| format!("undefined field '{name}': no earlier variable has this name"))
    }

    fn list(&mut self, list: &ListExpr) -> Result<Estimate<'a>> {
        let elements = list.elements.iter().enumerate();
        let item =
            self.elements(elements.map(|(index, node)| (node, list.optional_indices.contains(&index))))?;
        Ok(Estimate {
            ty: Type::list(item.ty),
            ..item
        }
        .plus(LIST_COST))
    }

    fn map(&mut self, map: &MapExpr) -> Result<Estimate<'a>> {
        let entries = map.entries.iter().filter_map(|entry| match &entry.expr {
            EntryExpr::MapEntry(entry) => Some(entry),
            EntryExpr::StructField(_) => None,
        });
        let key = self.elements(entries.clone().map(|entry| (&entry.key, false)))?;
        let value = self.elements(entries.map(|entry| (&entry.value, entry.optional)))?;
        Ok(Estimate {
            ty: Type::map(key.ty, value.ty),
            ..key
        }
        .plus(value.cost)
        .plus(MAP_COST))
    }

    /// The common type, the number and the cost of a literal's elements, each of which may be marked as optional.
    fn elements<'n>(&mut self, nodes: impl Iterator<Item = (&'n IdedExpr, bool)>) -> Result<Estimate<'a>> {
        let mut all = Estimate::new(Type::Open);
        for (node, is_optional) in nodes {
            let one = self.check(node)?;
            let ty = if is_optional { content(&one.ty)? } else { one.ty };
            all.ty = all.ty.join(&ty);
            all.size += 1;
            all = all.plus(one.cost);
        }
        Ok(all)
    }

    /// The fields of `Object{}` are checked when it is merged.
    fn object(&mut self, object: &StructExpr) -> Result<Estimate<'a>> {
        let ty = match object.type_name.as_str() {
            "JSONPatch" => Type::Named("JSONPatch"),
            "Object" => Type::Named("Object"),
            _ => Type::Dyn,
        };
        for entry in &object.entries {
            if let EntryExpr::StructField(entry) = &entry.expr {
                let value = self.elements([(&entry.value, entry.optional)].into_iter())?;
                match (ty.is("JSONPatch"), entry.field.as_str()) {
                    (false, _) | (_, "value") => {}
                    (_, name @ ("op" | "path" | "from")) => {
                        require(&value.ty, &[Type::STRING]).map_err(|why| format!("'{name}' {why}"))?;
                    }
                    (_, name) => {
                        return Err(format!("undefined field '{name}': write op, path, from or value"));
                    }
                }
            }
        }
        Ok(Estimate::new(ty))
    }

    fn comprehension(&mut self, all: &ComprehensionExpr) -> Result<Estimate<'a>> {
        let range = self.check(&all.iter_range)?;
        let initial = self.check(&all.accu_init)?;
        let [key, value] = iterated(&range)?;
        self.declare(&all.accu_var, Estimate::new(initial.ty));
        self.declare(
            &all.iter_var,
            if matches!(range.ty, Type::List(_)) {
                value
            } else {
                key
            },
        );
        let condition = self.check(&all.loop_cond)?;
        let step = self.check(&all.loop_step)?.plus(condition.cost);
        let size = if matches!(step.ty, Type::List(_)) {
            range.size
        } else {
            0
        };
        self.declare(&all.accu_var, Estimate::new(step.ty).sized(size));
        let result = self.check(&all.result)?.plus(range.cost).plus(initial.cost);
        Ok(result.plus(range.size.saturating_mul(step.cost)))
    }

    fn call(&mut self, call: &CallExpr) -> Result<Estimate<'a>> {
        let (name, target) = library::resolve(call);
        let (bound, rest) = library::binders(call);
        let nodes = Vec::from_iter(target.into_iter().chain(rest));
        if !bound.is_empty() {
            return self.binding_macro(&name, &bound, &nodes);
        }
        let arguments: Vec<_> = nodes.iter().map(|node| self.check(node)).collect::<Result<_>>()?;
        match (&*name, nodes.last().copied().and_then(text_of), arguments.first()) {
            (op::OPT_SELECT, Some(field), Some(operand)) => {
                let owner = content(&operand.ty).unwrap_or_else(|_| operand.ty.clone());
                return Ok(Estimate::new(Type::optional(self.field(&owner, field)?)).plus(operand.cost));
            }
            (_, Some(text), _) => check_literal(&name, text)?,
            _ => {}
        }
        let types = Vec::from_iter(arguments.iter().map(|one| &one.ty));
        let ty = overloads::resolve(&name, target.is_some(), &types)?;
        // Kubernetes prices only the method.
        let priced = if name == "matches" && target.is_none() {
            ""
        } else {
            &*name
        };
        Ok(cost::of_call(priced, &arguments, ty))
    }

    /// `nodes` are the value from which the variables are taken, and the expressions that see them.
    fn binding_macro(&mut self, name: &str, bound: &[&str], nodes: &[&IdedExpr]) -> Result<Estimate<'a>> {
        let misused = || format!("found no matching overload for '{name}': its arguments do not fit");
        let [source, filters @ .., body] = nodes else {
            return Err(misused());
        };
        let source = self.check(source)?;
        let (values, repeats) = match name {
            "cel.bind" => (vec![Estimate::new(source.ty.clone())], 1),
            "optMap" | "optFlatMap" => (vec![Estimate::new(content(&source.ty)?)], 1),
            "sortBy" => (iterated(&source)?[1..].to_vec(), 0),
            _ => (iterated(&source)?.to_vec(), source.size),
        };
        if values.len() != bound.len() || filters.len() > usize::from(name.starts_with("transform")) {
            return Err(misused());
        }
        for (name, value) in bound.iter().zip(&values) {
            self.declare(name, value.clone());
        }
        for filter in filters {
            require(&self.check(filter)?.ty, &[Type::BOOL])?;
        }
        let body = self.check(body)?;
        let ty = match name {
            "cel.bind" | "optFlatMap" | "transformMapEntry" => body.ty,
            "optMap" => Type::optional(body.ty),
            "sortBy" => source.ty,
            "transformList" => Type::list(body.ty),
            "transformMap" => Type::map(values[0].ty.clone(), body.ty),
            _ => require(&body.ty, &[Type::BOOL]).map(|()| Type::BOOL)?,
        };
        Ok(Estimate::new(ty)
            .plus(source.cost)
            .plus(body.cost.saturating_mul(repeats)))
    }
}

fn require<'a>(ty: &Type<'a>, expected: &[Type<'a>]) -> Result<()> {
    match expected.first() {
        Some(first) if expected.iter().all(|one| one.unify(ty).is_none()) => {
            Err(format!("must evaluate to {first} but got {ty}"))
        }
        _ => Ok(()),
    }
}

/// The type within an optional value.
fn content<'a>(ty: &Type<'a>) -> Result<Type<'a>> {
    match ty {
        Type::Optional(inner) => Ok(Type::clone(inner)),
        _ if ty.is_unknown() => Ok(Type::Dyn),
        _ => Err(format!("expected an optional value but found '{ty}'")),
    }
}

/// The index and the item of a list, or the key and the value of a map.
fn iterated<'a>(range: &Estimate<'a>) -> Result<[Estimate<'a>; 2]> {
    let (key, value) = match &range.ty {
        Type::List(item) => (Type::INT, Type::clone(item)),
        Type::Map(key, value) => (Type::clone(key), Type::clone(value)),
        Type::Dyn | Type::Open => (Type::Dyn, Type::Dyn),
        other => {
            return Err(format!(
                "type '{other}' cannot be range of a comprehension: it is no list or map"
            ));
        }
    };
    Ok([
        Estimate::new(key),
        Estimate::declared(value, range.element_schema()),
    ])
}

fn literal<'a>(value: &LiteralValue) -> Estimate<'a> {
    let (name, size) = match value {
        LiteralValue::Null => ("null", 1),
        LiteralValue::Boolean(_) => ("bool", 1),
        LiteralValue::Int(_) => ("int", 1),
        LiteralValue::UInt(_) => ("uint", 1),
        LiteralValue::Double(_) => ("double", 1),
        LiteralValue::String(text) => ("string", text.inner().chars().count()),
        LiteralValue::Bytes(bytes) => ("bytes", bytes.inner().len()),
    };
    Estimate::new(Type::Named(name)).sized(size as u64)
}

fn text_of(node: &IdedExpr) -> Option<&str> {
    match &node.expr {
        Expr::Literal(LiteralValue::String(text)) => Some(text.inner()),
        _ => None,
    }
}

/// Refuses a constant last argument with which the function always fails.
fn check_literal(function: &str, text: &str) -> Result<()> {
    let problem = match function {
        "duration" => duration(text).err(),
        "timestamp" if !text.contains('T') => {
            Some(format!("`{text:.80}` is no time such as 2026-01-31T12:00:00Z"))
        }
        "matches" | "find" | "findAll" => {
            let problem = library::compiled_regex(text)
                .err()
                .filter(|_| !text.contains(r"\Q"));
            problem.filter(|why| REGEX_MISTAKES.iter().any(|words| why.contains(words)))
        }
        _ => None,
    };
    problem.map_or(Ok(()), |why| Err(format!("invalid {function} argument: {why}")))
}
