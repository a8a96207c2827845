//! The macros that bind variables and that the parser leaves as calls.

use std::rc::Rc;

use cel::common::ast::{CallExpr, Expr, IdedExpr};

use crate::{Result, Scope, value::Val};

pub(super) const NAMES: &str =
    "all exists existsOne exists_one transformList transformMap optMap optFlatMap cel.bind";

/// The variables that the call binds, and its other arguments.
pub(crate) fn binders(call: &CallExpr) -> (Vec<&str>, &[IdedExpr]) {
    let count = match call.func_name.as_str() {
        "all" | "exists" | "existsOne" | "exists_one" | "transformList" | "transformMap" => 2,
        "optMap" | "optFlatMap" | "bind" => 1,
        _ => 0,
    };
    let names: Vec<&str> = call
        .args
        .iter()
        .take(count)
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
            folded(name, results)?
        }
        _ => return Ok(None),
    }))
}

fn folded<'a>(name: &str, results: Vec<(Val<'a>, Val<'a>)>) -> Result<Val<'a>> {
    let count = || {
        results.iter().try_fold(0, |count, (_, result)| {
            result.as_bool().map(|holds| count + usize::from(holds))
        })
    };
    Ok(match name {
        "all" => Val::Bool(count()? == results.len()),
        "exists" => Val::Bool(count()? > 0),
        "transformList" => Val::list(results.into_iter().map(|(_, result)| result)),
        "transformMap" => Val::Map(Rc::new(results)),
        _ => Val::Bool(count()? == 1),
    })
}
