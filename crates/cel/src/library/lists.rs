//! Lists and sets.

use std::cmp::Ordering;

use crate::{
    Result, Scope,
    operators::order,
    value::Val::{self, Bool, Int, List},
};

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
        ("flatten", [List(items, _)]) => flattened(scope, items, 1)?,
        ("flatten", [List(items, _), Int(depth @ 0..)]) => flattened(scope, items, *depth)?,
        ("reverse", [List(items, _)]) => {
            scope.charge(items.iter().map(Val::weight).sum())?;
            Val::list(items.iter().rev().cloned())
        }
        ("sort", [List(items, _)]) => sorted(
            scope,
            items.iter().map(|item| (item.clone(), item.clone())).collect(),
        )?,
        ("lists.range", [Int(end)]) => {
            scope.charge(usize::try_from(*end.max(&0)).unwrap_or(usize::MAX))?;
            Val::list((0..*end).map(Int))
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
        _ => return Ok(None),
    }))
}

pub(super) fn size<'a>(scope: &mut Scope<'a>, value: &Val<'a>) -> Result<Option<Val<'a>>> {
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

fn flattened<'a>(scope: &mut Scope<'a>, items: &[Val<'a>], depth: i64) -> Result<Val<'a>> {
    let mut flat = Vec::new();
    let mut pending = Vec::from_iter(items.iter().rev().map(|item| (item, depth)));
    while let Some((item, depth)) = pending.pop() {
        scope.charge(item.weight())?;
        match item {
            List(inner, _) if depth > 0 => pending.extend(inner.iter().rev().map(|item| (item, depth - 1))),
            other => flat.push(other.clone()),
        }
    }
    Ok(Val::list(flat))
}

/// The second value of each pair, in the order of the first.
pub(super) fn sorted<'a>(scope: &mut Scope<'a>, mut keyed: Vec<(Val<'a>, Val<'a>)>) -> Result<Val<'a>> {
    let rounds = 1 + keyed.len().max(1).ilog2() as usize;
    // Sorting may panic unless the order is total, which it is not across types or with NaN.
    for (key, _) in &keyed {
        scope.charge(rounds * (1 + key.weight()))?;
        order(key, key)?;
        if key.type_name() != keyed[0].0.type_name() {
            return Err("list elements must have the same type".to_owned());
        }
    }
    keyed.sort_by(|(one, _), (other, _)| order(one, other).unwrap_or(Ordering::Equal));
    Ok(Val::list(keyed.into_iter().map(|(_, item)| item)))
}
