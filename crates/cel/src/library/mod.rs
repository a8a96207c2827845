//! The functions of CEL and of Kubernetes' libraries. A method is a function whose first argument is its receiver.

mod binding;
mod kubernetes;
mod lists;
mod scalars;
mod text;

use std::borrow::Cow;

use cel::common::ast::{CallExpr, Expr, IdedExpr};

pub(crate) use self::{binding::binders, scalars::shown};
use crate::{Result, Scope, value::Val};

/// `None` if the library has no such function for these arguments.
type Library = for<'a> fn(&mut Scope<'a>, &str, &[Val<'a>]) -> Result<Option<Val<'a>>>;

/// Each library with the names of its functions.
const LIBRARIES: [(Library, &str); 4] = [
    (text::call, text::NAMES),
    (lists::call, lists::NAMES),
    (scalars::call, scalars::NAMES),
    (kubernetes::call, kubernetes::NAMES),
];

/// Prefixes of functions that look like receivers.
const NAMESPACES: [&str; 9] = [
    "base64", "cel", "format", "ip", "lists", "math", "optional", "sets", "strings",
];

/// The function's whole name, and its receiver.
pub(crate) fn resolve(call: &CallExpr) -> (Cow<'_, str>, Option<&IdedExpr>) {
    let target = call.target.as_deref();
    if let Some(Expr::Ident(prefix)) = target.map(|target| &target.expr)
        && NAMESPACES.contains(&prefix.as_str())
    {
        let name = format!("{prefix}.{}", call.func_name);
        // Otherwise it is a variable with that name.
        if has(&name) || !has(&call.func_name) {
            return (name.into(), None);
        }
    }
    (call.func_name.as_str().into(), target)
}

pub(crate) fn has(name: &str) -> bool {
    let is_operator = !name.starts_with(char::is_alphabetic);
    let mut names = LIBRARIES
        .iter()
        .map(|(_, names)| *names)
        .chain([binding::NAMES])
        .flat_map(str::split_whitespace);
    is_operator || names.any(|known| known == name)
}

pub(crate) fn call<'a>(scope: &mut Scope<'a>, call: &'a CallExpr) -> Result<Val<'a>> {
    let (name, target) = resolve(call);
    if let Some(value) = binding::call(scope, &name, target, call)? {
        return Ok(value);
    }
    let arguments = target
        .into_iter()
        .chain(&call.args)
        .map(|argument| scope.eval(argument));
    let arguments: Vec<Val<'a>> = arguments.collect::<Result<_>>()?;
    if name != "size" {
        scope.charge(arguments.iter().map(Val::weight).sum())?;
    }
    let mut value = scope.operate(&name, &arguments)?;
    for (library, _) in LIBRARIES {
        if value.is_none() {
            value = library(scope, &name, &arguments)?;
        }
    }
    value.ok_or_else(|| {
        let types: Vec<_> = arguments.iter().map(Val::type_name).collect();
        format!("no such overload: {name}({})", types.join(", "))
    })
}
