//! Optional values.

use super::lists::size;
use crate::{
    Result, Scope,
    value::Val::{self, Bool, Int, List, Optional},
};

pub(super) fn call<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    Ok(Some(match (name, arguments) {
        ("optional.none", []) => Optional(None),
        ("optional.of", [value]) => Val::optional(Some(value.clone())),
        ("optional.ofNonZeroValue", [value]) => {
            let is_zero = matches!(
                size(scope, value)?.as_ref().unwrap_or(value),
                Val::Null | Bool(false) | Int(0) | Val::Uint(0) | Val::Double(0.0)
            );
            Val::optional((!is_zero).then(|| value.clone()))
        }
        ("hasValue", [Optional(inner)]) => Bool(inner.is_some()),
        ("value", [Optional(inner)]) => inner.as_deref().ok_or("optional.none() dereference")?.clone(),
        ("first", [List(items, _)]) => Val::optional(items.first().cloned()),
        ("last", [List(items, _)]) => Val::optional(items.last().cloned()),
        ("optional.unwrap" | "unwrapOpt", [List(items, _)]) => {
            let mut present = Vec::new();
            for item in items.iter() {
                let Optional(inner) = item else { return Ok(None) };
                scope.charge(inner.as_deref().map_or(0, Val::weight))?;
                present.extend(inner.as_deref().cloned());
            }
            Val::list(present)
        }
        _ => return Ok(None),
    }))
}
