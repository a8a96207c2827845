//! The functions of CEL and of Kubernetes' libraries. A method is a function whose first argument is its receiver.

mod binding;
mod formats;
mod kubernetes;
mod lists;
mod network;
mod optionals;
mod scalars;
mod text;

use std::borrow::Cow;

use cel::common::ast::{CallExpr, Expr, IdedExpr};

pub(crate) use self::{binding::binders, scalars::shown, text::compiled_regex};
use crate::{Result, Scope, signatures, value::Val};

/// `None` if the library has no such function for these arguments.
type Library = for<'a> fn(&mut Scope<'a>, &str, &[Val<'a>]) -> Result<Option<Val<'a>>>;

const LIBRARIES: [Library; 7] = [
    text::call,
    lists::call,
    optionals::call,
    scalars::call,
    network::call,
    formats::call,
    kubernetes::call,
];

/// Prefixes of functions that look like receivers.
const NAMESPACES: [&str; 10] = [
    "base64",
    "cel",
    "format",
    "ip",
    "jsonpatch",
    "lists",
    "math",
    "optional",
    "sets",
    "strings",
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
    is_operator || !signatures::overloads(name).is_empty() || binding::is_macro(name)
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
    for library in LIBRARIES {
        if value.is_none() {
            value = library(scope, &name, &arguments)?;
        }
    }
    value.ok_or_else(|| {
        let types: Vec<_> = arguments.iter().map(Val::type_name).collect();
        format!("no such overload: {name}({})", types.join(", "))
    })
}
