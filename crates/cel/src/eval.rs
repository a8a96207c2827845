//! [`Scope`]: evaluates programs with its variables, and charges each step to its budget.

use std::{mem, rc::Rc};

use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedEntryExpr, IdedExpr, ListExpr, LiteralValue, operators,
};
use serde_json::Value;

use crate::{
    Program, Result,
    authorizer::{Access, Authorizer},
    library,
    program::{TYPES, qualified_type},
    value::{self, Val},
};

/// Kubernetes' budgets: for one expression, and for all of a request. A step costs 1, as do ten bytes of text.
const EXPRESSION_COST_MAX: usize = 1_000_000;
const TOTAL_COST_MAX: usize = 10_000_000;

pub(crate) const OVER_BUDGET: &str = "operation cancelled: actual cost limit exceeded";

/// The accumulator of the parser's macros.
const ACCUMULATOR: &str = "@result";

/// Variables and a budget.
#[derive(Default)]
pub struct Scope<'a> {
    variables: Vec<(&'a str, Val<'a>)>,
    /// The members of `variables`, in order; a member that failed makes its users fail.
    named: Vec<(&'a str, Result<Val<'a>>)>,
    /// The authorizer, and the request itself as a question to it.
    pub(crate) authorizer: Option<(&'a Authorizer<'a>, Rc<Access>)>,
    spent: usize,
    limit: usize,
}

impl<'a> Scope<'a> {
    /// Adds a variable.
    pub fn set(&mut self, name: &'a str, value: &'a Value) {
        self.bind(name, Val::of(value, &Value::Null));
    }

    /// Adds `authorizer`.
    pub fn authorize_by(&mut self, authorizer: &'a Authorizer<'a>, request: Access) {
        self.authorizer = Some((authorizer, Rc::new(request)));
        self.bind("authorizer", Val::Access(Rc::default()));
    }

    /// Adds `variables.NAME`.
    pub fn define(&mut self, name: &'a str, program: &'a Program) {
        if self.named.is_empty() {
            self.bind("variables", Val::Variables);
        }
        let value = self.run(program);
        self.named.push((name, value));
    }

    /// Evaluates a condition.
    ///
    /// # Errors
    /// If it fails, is no boolean, or exceeds the budget.
    pub fn holds(&mut self, program: &'a Program) -> Result<bool> {
        self.run(program)?.as_bool()
    }

    /// Evaluates a text; `None` for null.
    ///
    /// # Errors
    /// If it fails, is no string, or exceeds the budget.
    pub fn text(&mut self, program: &'a Program) -> Result<Option<String>> {
        match self.run(program)? {
            Val::Text(text) => Ok(Some(text.into_owned())),
            Val::Null => Ok(None),
            other => Err(format!("it yields {}, not a string", other.type_name())),
        }
    }

    /// True once no further expression can be evaluated.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.spent > TOTAL_COST_MAX
    }

    pub(crate) fn bind(&mut self, name: &'a str, value: Val<'a>) {
        self.variables.push((name, value));
    }

    /// Runs `body` with further variables.
    pub(crate) fn with<T>(
        &mut self,
        variables: impl IntoIterator<Item = (&'a str, Val<'a>)>,
        body: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let outer = self.variables.len();
        self.variables.extend(variables);
        let result = body(self);
        self.variables.truncate(outer);
        result
    }

    pub(crate) fn charge(&mut self, cost: usize) -> Result<()> {
        self.spent = self.spent.saturating_add(cost);
        if self.spent > self.limit {
            // Work that was refused has not been done.
            self.spent = self.limit + 1;
            return Err(OVER_BUDGET.to_owned());
        }
        Ok(())
    }

    pub(crate) fn run(&mut self, program: &'a Program) -> Result<Val<'a>> {
        self.limit = (self.spent + EXPRESSION_COST_MAX).min(TOTAL_COST_MAX);
        let value = self.eval(&program.root);
        // `||` and `&&` may have swallowed the failure.
        self.charge(0).and(value)
    }

    pub(crate) fn eval(&mut self, node: &'a IdedExpr) -> Result<Val<'a>> {
        self.charge(1)?;
        match &node.expr {
            Expr::Literal(literal) => Ok(literal_value(literal)),
            Expr::Ident(name) => self.variable(name),
            Expr::Select(select) => {
                if let Some(name) = qualified_type(select) {
                    return Ok(Val::Type(name));
                }
                let operand = self.eval(&select.operand)?;
                let key = Val::Text(select.field.as_str().into());
                if select.test {
                    return Ok(Val::Bool(self.member(&operand, &key)?.is_some()));
                }
                self.select(&operand, &key, false)
            }
            Expr::List(list) => self.list(list),
            Expr::Map(map) => self.map(&map.entries),
            Expr::Struct(object) => self.map(&object.entries),
            Expr::Comprehension(all) => self.comprehension(all),
            Expr::Call(call) => self.call(call),
            Expr::Unspecified => Err("it is incomplete".to_owned()),
        }
    }

    fn variable(&mut self, name: &str) -> Result<Val<'a>> {
        let found = self
            .variables
            .iter()
            .rfind(|(own, _)| *own == name)
            .map(|(_, value)| value.clone());
        let value = found.or_else(|| TYPES.into_iter().find(|own| *own == name).map(Val::Type));
        let value = value.ok_or_else(|| format!("no such attribute: {name}"))?;
        if matches!(value, Val::Text(_)) {
            self.charge(value.weight())?;
        }
        Ok(value)
    }

    fn select(&mut self, operand: &Val<'a>, key: &Val<'a>, is_optional: bool) -> Result<Val<'a>> {
        match self.member(operand, key)? {
            found if is_optional || matches!(operand, Val::Optional(_)) => Ok(Val::optional(found)),
            Some(value) => Ok(value),
            None if matches!(operand, Val::List(..)) => Err("index out of bounds".to_owned()),
            None => Err(format!(
                "no such key: {}",
                library::shown(key).unwrap_or_default()
            )),
        }
    }

    /// A field, an entry or an item.
    pub(crate) fn member(&mut self, operand: &Val<'a>, key: &Val<'a>) -> Result<Option<Val<'a>>> {
        let found = match (operand, key) {
            (Val::Object(fields, schema), Val::Text(name)) => value::field(fields, schema, name),
            (Val::Map(entries), _) => self
                .position(entries.iter().map(|(own, _)| own), key)?
                .map(|at| entries[at].1.clone()),
            (Val::List(items, _), Val::Int(index)) => {
                usize::try_from(*index).ok().and_then(|at| items.get(at)).cloned()
            }
            (Val::List(items, _), Val::Uint(index)) => {
                usize::try_from(*index).ok().and_then(|at| items.get(at)).cloned()
            }
            (Val::Optional(Some(inner)), _) => return self.member(inner, key),
            (Val::Optional(None), _) => None,
            (Val::Variables, Val::Text(name)) => self
                .named
                .iter()
                .rfind(|(own, _)| own == name)
                .map(|(_, value)| value.clone())
                .transpose()?,
            (Val::Access(_), Val::Text(name)) if name == "requestResource" => {
                self.authorizer.as_ref().map(|(_, own)| Val::Access(own.clone()))
            }
            _ => {
                return Err(format!(
                    "no such key: {} in {}",
                    library::shown(key).unwrap_or_default(),
                    operand.type_name()
                ));
            }
        };
        self.charge(found.as_ref().map_or(0, Val::weight))?;
        Ok(found)
    }

    fn list(&mut self, list: &'a ListExpr) -> Result<Val<'a>> {
        let mut items = Vec::with_capacity(list.elements.len());
        for (index, element) in list.elements.iter().enumerate() {
            items.extend(self.element(element, list.optional_indices.contains(&index))?);
        }
        Ok(Val::list(items))
    }

    /// `Object{}` and `JSONPatch{}` are maps too.
    fn map(&mut self, nodes: &'a [IdedEntryExpr]) -> Result<Val<'a>> {
        let mut entries = Vec::with_capacity(nodes.len());
        for node in nodes {
            let (key, value) = match &node.expr {
                EntryExpr::MapEntry(entry) => (
                    self.eval(&entry.key)?,
                    self.element(&entry.value, entry.optional)?,
                ),
                EntryExpr::StructField(entry) => {
                    let name = value::unescaped(&entry.field).unwrap_or_else(|| entry.field.clone());
                    (Val::text(name), self.element(&entry.value, entry.optional)?)
                }
            };
            entries.extend(value.map(|value| (key, value)));
        }
        Ok(Val::Map(Rc::new(entries)))
    }

    fn element(&mut self, node: &'a IdedExpr, is_optional: bool) -> Result<Option<Val<'a>>> {
        Ok(match self.eval(node)? {
            Val::Optional(inner) if is_optional => inner.as_deref().cloned(),
            value => Some(value),
        })
    }

    /// The indexes and items of a list, or the keys and values of a map.
    pub(crate) fn pairs(&mut self, range: &Val<'a>) -> Result<Rc<Vec<(Val<'a>, Val<'a>)>>> {
        let pairs = match range {
            Val::List(items, _) => Rc::new((0..).map(Val::Int).zip(items.iter().cloned()).collect()),
            other => other
                .entries()
                .ok_or_else(|| format!("no such overload: {} cannot be iterated", other.type_name()))?,
        };
        self.charge(pairs.iter().map(|(_, value)| 1 + value.weight()).sum())?;
        Ok(pairs)
    }

    fn comprehension(&mut self, all: &'a ComprehensionExpr) -> Result<Val<'a>> {
        let range = self.eval(&all.iter_range)?;
        let pairs = self.pairs(&range)?;
        let initial = self.eval(&all.accu_init)?;
        // In `all` and `exists`, an item that decides the result outweighs the failures of others.
        let undecided = initial.as_bool().ok();
        self.with([(all.accu_var.as_str(), initial)], |scope| {
            let accumulator = scope.variables.len() - 1;
            let mut failure = None;
            for (key, item) in pairs.iter() {
                let item = if matches!(range, Val::List(..)) { item } else { key };
                if !scope.eval(&all.loop_cond)?.as_bool()? {
                    break;
                }
                match scope.with([(all.iter_var.as_str(), item.clone())], |scope| {
                    scope.eval(&all.loop_step)
                }) {
                    Ok(next) => scope.variables[accumulator].1 = next,
                    Err(why) if undecided.is_some() => failure = failure.or(Some(why)),
                    Err(why) => return Err(why),
                }
            }
            let result = scope.eval(&all.result)?;
            failure
                .filter(|_| result.as_bool().ok() == undecided)
                .map_or(Ok(result), Err)
        })
    }

    fn call(&mut self, call: &'a CallExpr) -> Result<Val<'a>> {
        match (call.func_name.as_str(), call.args.as_slice()) {
            (operators::CONDITIONAL, [condition, yes, no]) => {
                let chosen = if self.eval(condition)?.as_bool()? { yes } else { no };
                self.eval(chosen)
            }
            (operators::LOGICAL_OR, [left, right]) => self.either(left, right, true),
            (operators::LOGICAL_AND, [left, right]) => self.either(left, right, false),
            (operators::NOT_STRICTLY_FALSE, [operand]) => self.eval(operand),
            (name @ (operators::INDEX | operators::OPT_INDEX | operators::OPT_SELECT), [operand, key]) => {
                let operand = self.eval(operand)?;
                let key = self.eval(key)?;
                self.select(&operand, &key, name != operators::INDEX)
            }
            (operators::ADD, [left, right]) if matches!(&left.expr, Expr::Ident(name) if name == ACCUMULATOR) =>
            {
                // Taken rather than copied, so that `map` and `filter` take linear time.
                let right = self.eval(right)?;
                let own = self.variables.iter_mut().rfind(|(name, _)| *name == ACCUMULATOR);
                let left = own.map_or(Val::Null, |(_, value)| mem::replace(value, Val::Null));
                self.add(left, right)
            }
            _ => library::call(self, call),
        }
    }

    /// One side that is `decisive` outweighs a failure of the other.
    fn either(&mut self, left: &'a IdedExpr, right: &'a IdedExpr, decisive: bool) -> Result<Val<'a>> {
        let left = self.eval(left).and_then(|value| value.as_bool());
        if left == Ok(decisive) {
            return Ok(Val::Bool(decisive));
        }
        let right = self.eval(right).and_then(|value| value.as_bool());
        if right == Ok(decisive) {
            right
        } else {
            left.and(right)
        }
        .map(Val::Bool)
    }
}

fn literal_value(literal: &LiteralValue) -> Val<'_> {
    match literal {
        LiteralValue::Null => Val::Null,
        LiteralValue::Boolean(flag) => Val::Bool(*flag.inner()),
        LiteralValue::Int(number) => Val::Int(*number.inner()),
        LiteralValue::UInt(number) => Val::Uint(*number.inner()),
        LiteralValue::Double(number) => Val::Double(*number.inner()),
        LiteralValue::String(text) => Val::Text(text.inner().into()),
        LiteralValue::Bytes(bytes) => Val::Bytes(bytes.inner().into()),
    }
}
