//! The macros that bind variables and that the parser leaves as calls, and the functions that may skip an argument.

use std::rc::Rc;

use cel::common::ast::{CallExpr, Expr, IdedExpr};

use super::lists;
use crate::{Result, Scope, value::Val};

pub(super) fn is_macro(name: &str) -> bool {
    name == "cel.bind" || (name != "bind" && variable_count(name) > 0)
}

fn variable_count(function: &str) -> usize {
    match function {
        "all" | "exists" | "existsOne" | "exists_one" => 2,
        "transformList" | "transformMap" | "transformMapEntry" => 2,
        "optMap" | "optFlatMap" | "sortBy" | "bind" => 1,
        _ => 0,
    }
}

/// The variables that the call binds, and its other arguments.
pub(crate) fn binders(call: &CallExpr) -> (Vec<&str>, &[IdedExpr]) {
    let names: Vec<&str> = call
        .args
        .iter()
        .take(variable_count(&call.func_name))
        .map_while(|argument| match &argument.expr {
            Expr::Ident(name) => Some(name.as_str()),
            _ => None,
        })
        .collect();
    let rest = &call.args[names.len()..];
    (names, rest)
}

pub(super) fn call<'a>(
    scope: &mut Scope<'a>,
    name: &str,
    target: Option<&'a IdedExpr>,
    call: &'a CallExpr,
) -> Result<Option<Val<'a>>> {
    let (names, rest) = binders(call);
    Ok(Some(match (name, target, names.as_slice(), rest) {
        ("cel.bind", None, [variable], [initial, body]) => {
            let value = scope.eval(initial)?;
            scope.with([(*variable, value)], |scope| scope.eval(body))?
        }
        ("optMap" | "optFlatMap", Some(target), [variable], [body]) => match scope.eval(target)? {
            Val::Optional(Some(inner)) => {
                let value = scope.with([(*variable, Val::clone(&inner))], |scope| scope.eval(body))?;
                if name == "optMap" {
                    Val::optional(Some(value))
                } else {
                    value
                }
            }
            _ => Val::Optional(None),
        },
        ("or" | "orValue", Some(target), [], [otherwise]) => match scope.eval(target)? {
            Val::Optional(None) => scope.eval(otherwise)?,
            Val::Optional(Some(inner)) if name == "orValue" => Rc::unwrap_or_clone(inner),
            present @ Val::Optional(_) => present,
            other => return Err(format!("no such overload: {name} of {}", other.type_name())),
        },
        ("sortBy", Some(target), [variable], [key]) => {
            let range = scope.eval(target)?;
            let mut keyed = Vec::new();
            for (_, item) in scope.pairs(&range)?.iter() {
                let key = scope.with([(*variable, item.clone())], |scope| scope.eval(key))?;
                keyed.push((key, item.clone()));
            }
            lists::sorted(scope, keyed)?
        }
        ("all" | "exists", Some(target), [first, second], [body]) => {
            quantified(scope, target, [*first, *second], body, name == "exists")?
        }
        (_, Some(target), [first, second], [filter @ .., body]) if filter.len() <= 1 => {
            let range = scope.eval(target)?;
            let mut results = Vec::new();
            for (key, value) in scope.pairs(&range)?.iter() {
                let result = scope.with([(*first, key.clone()), (*second, value.clone())], |scope| {
                    let is_kept = filter
                        .first()
                        .map_or(Ok(true), |filter| scope.eval(filter)?.as_bool())?;
                    is_kept.then(|| scope.eval(body)).transpose()
                })?;
                results.extend(result.map(|result| (key.clone(), result)));
            }
            folded(scope, name, results)?
        }
        _ => return Ok(None),
    }))
}

/// One result that is `decisive` outweighs the failures of others.
fn quantified<'a>(
    scope: &mut Scope<'a>,
    range: &'a IdedExpr,
    [first, second]: [&'a str; 2],
    body: &'a IdedExpr,
    decisive: bool,
) -> Result<Val<'a>> {
    let range = scope.eval(range)?;
    let mut verdict = Ok(!decisive);
    for (key, value) in scope.pairs(&range)?.iter() {
        let variables = [(first, key.clone()), (second, value.clone())];
        let result = scope.with(variables, |scope| scope.eval(body)?.as_bool());
        if result == Ok(decisive) {
            return Ok(Val::Bool(decisive));
        }
        verdict = verdict.and(result);
    }
    verdict.map(Val::Bool)
}

fn folded<'a>(scope: &mut Scope<'a>, name: &str, results: Vec<(Val<'a>, Val<'a>)>) -> Result<Val<'a>> {
    let values = results.iter().map(|(_, result)| result);
    Ok(match name {
        "transformList" => Val::list(values.cloned()),
        "transformMap" => Val::Map(Rc::new(results)),
        "transformMapEntry" => {
            let mut entries: Vec<(Val<'a>, Val<'a>)> = Vec::new();
            for map in values {
                for entry in scope.pairs(map)?.iter() {
                    if scope
                        .position(entries.iter().map(|(key, _)| key), &entry.0)?
                        .is_some()
                    {
                        return Err("insert failed: the key already exists".to_owned());
                    }
                    entries.push(entry.clone());
                }
            }
            Val::Map(Rc::new(entries))
        }
        _ => {
            let count = values
                .map(|result| result.as_bool().map(usize::from))
                .sum::<Result<usize>>()?;
            Val::Bool(count == 1)
        }
    })
}
