//! Lists, sets and optional values.

use std::cmp::Ordering;

use crate::{
    Result, Scope,
    operators::order,
    value::Val::{self, Bool, Int, List, Optional},
};

pub(super) const NAMES: &str = "distinct flatten hasValue isSorted max min optional.none optional.of optional.ofNonZeroValue or orValue \
    sets.contains sets.equivalent sets.intersects size slice sum value";

pub(super) fn call<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    Ok(Some(match (name, arguments) {
        ("size", [value]) => return size(scope, value),
        ("isSorted", [List(items, _)]) => {
            let orders: Vec<_> = items
                .windows(2)
                .map(|pair| order(&pair[0], &pair[1]))
                .collect::<Result<_>>()?;
            Bool(orders.iter().all(|order| order.is_le()))
        }
        ("sum", [List(items, _)]) => match items.split_first() {
            Some((first, rest)) => rest
                .iter()
                .try_fold(first.clone(), |sum, item| scope.add(sum, item.clone()))?,
            None => Int(0),
        },
        ("min", [List(items, _)]) => extreme(items, Ordering::Less)?,
        ("max", [List(items, _)]) => extreme(items, Ordering::Greater)?,
        ("indexOf", [List(items, _), item]) => {
            scope.position(items.iter(), item)?.map_or(Int(-1), Val::count)
        }
        ("lastIndexOf", [List(items, _), item]) => scope
            .position(items.iter().rev(), item)?
            .map_or(Int(-1), |at| Val::count(items.len() - 1 - at)),
        ("slice", [List(items, _), Int(from), Int(to)]) => {
            let range = usize::try_from(*from).ok().zip(usize::try_from(*to).ok());
            Val::list(
                range
                    .and_then(|(from, to)| items.get(from..to))
                    .ok_or("index out of bounds")?
                    .iter()
                    .cloned(),
            )
        }
        ("flatten", [List(items, _)]) => {
            scope.charge(items.iter().map(Val::weight).sum())?;
            Val::list(items.iter().flat_map(|item| match item {
                List(inner, _) => inner.to_vec(),
                other => vec![other.clone()],
            }))
        }
        ("distinct", [List(items, _)]) => {
            let mut distinct = Vec::new();
            for item in items.iter() {
                if scope.position(distinct.iter(), item)?.is_none() {
                    distinct.push(item.clone());
                }
            }
            Val::list(distinct)
        }
        ("sets.contains", [List(items, _), List(wanted, _)]) => Bool(scope.contains_all(items, wanted)?),
        ("sets.equivalent", [List(one, _), List(other, _)]) => {
            Bool(scope.contains_all(one, other)? && scope.contains_all(other, one)?)
        }
        ("sets.intersects", [List(one, _), List(other, _)]) => {
            let positions: Vec<_> = other
                .iter()
                .map(|item| scope.position(one.iter(), item))
                .collect::<Result<_>>()?;
            Bool(positions.iter().any(Option::is_some))
        }
        ("optional.none", []) => Optional(None),
        ("optional.of", [value]) => Val::optional(Some(value.clone())),
        ("optional.ofNonZeroValue", [value]) => {
            let is_zero = matches!(
                size(scope, value)?.as_ref().unwrap_or(value),
                Val::Null | Bool(false) | Int(0) | Val::Uint(0)
            );
            Val::optional((!is_zero).then(|| value.clone()))
        }
        ("hasValue", [Optional(inner)]) => Bool(inner.is_some()),
        ("value", [Optional(inner)]) => inner.as_deref().ok_or("optional.none() dereference")?.clone(),
        ("orValue", [Optional(inner), otherwise]) => inner.as_deref().unwrap_or(otherwise).clone(),
        ("or", [Optional(one), Optional(other)]) => Optional(one.clone().or_else(|| other.clone())),
        _ => return Ok(None),
    }))
}

fn size<'a>(scope: &mut Scope<'a>, value: &Val<'a>) -> Result<Option<Val<'a>>> {
    Ok(Some(Val::count(match value {
        Val::Text(text) => scope.charge(value.weight()).map(|()| text.chars().count())?,
        Val::Bytes(bytes) => bytes.len(),
        List(items, _) => items.len(),
        Val::Map(entries) => entries.len(),
        Val::Object(fields, _) => fields.len(),
        _ => return Ok(None),
    })))
}

fn extreme<'a>(items: &[Val<'a>], wanted: Ordering) -> Result<Val<'a>> {
    let mut best = items.first().ok_or("the list is empty")?;
    for item in items {
        if order(item, best)? == wanted {
            best = item;
        }
    }
    Ok(best.clone())
}
