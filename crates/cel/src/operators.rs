//! Equality, order and arithmetic.

use std::{cmp::Ordering, rc::Rc};

use cel::common::ast::operators as op;

use crate::{Result, Scope, value::Val};

impl<'a> Scope<'a> {
    /// `None` if there is no such operator for these operands.
    pub(crate) fn operate(&mut self, name: &str, operands: &[Val<'a>]) -> Result<Option<Val<'a>>> {
        Ok(Some(match (name, operands) {
            (op::LOGICAL_NOT, [Val::Bool(flag)]) => Val::Bool(!flag),
            (op::NEGATE, [Val::Int(number)]) => Val::Int(number.checked_neg().ok_or(OVERFLOW)?),
            (op::NEGATE, [Val::Double(number)]) => Val::Double(-number),
            (op::EQUALS, [left, right]) => Val::Bool(self.equal(left, right)?),
            (op::NOT_EQUALS, [left, right]) => Val::Bool(!self.equal(left, right)?),
            (op::LESS, [left, right]) => Val::Bool(order(left, right)?.is_lt()),
            (op::LESS_EQUALS, [left, right]) => Val::Bool(order(left, right)?.is_le()),
            (op::GREATER, [left, right]) => Val::Bool(order(left, right)?.is_gt()),
            (op::GREATER_EQUALS, [left, right]) => Val::Bool(order(left, right)?.is_ge()),
            (op::IN, [item, Val::List(items, _)]) => Val::Bool(self.position(items.iter(), item)?.is_some()),
            (op::IN, [key, map]) => Val::Bool(self.member(map, key)?.is_some()),
            (op::ADD, [left, right]) => self.add(left.clone(), right.clone())?,
            (op::SUBSTRACT | op::MULTIPLY | op::DIVIDE | op::MODULO, [left, right]) => {
                arithmetic(name, left, right)?
            }
            _ => return Ok(None),
        }))
    }

    pub(crate) fn add(&mut self, left: Val<'a>, right: Val<'a>) -> Result<Val<'a>> {
        self.charge(right.weight())?;
        match (left, right) {
            (Val::Text(left), Val::Text(right)) => Ok(Val::text(left.into_owned() + &right)),
            (Val::Bytes(left), Val::Bytes(right)) => Ok(Val::Bytes([left, right].concat().into())),
            (Val::List(mut left, is_unordered), Val::List(right, _)) => {
                Rc::make_mut(&mut left).extend(right.iter().cloned());
                Ok(Val::List(left, is_unordered))
            }
            (left, right) => arithmetic(op::ADD, &left, &right),
        }
    }

    pub(crate) fn position<'v>(
        &mut self,
        items: impl Iterator<Item = &'v Val<'a>>,
        wanted: &Val<'a>,
    ) -> Result<Option<usize>>
    where
        'a: 'v,
    {
        for (index, item) in items.enumerate() {
            if self.equal(item, wanted)? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    pub(crate) fn contains_all(&mut self, items: &[Val<'a>], wanted: &[Val<'a>]) -> Result<bool> {
        for one in wanted {
            if self.position(items.iter(), one)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(crate) fn equal(&mut self, left: &Val<'a>, right: &Val<'a>) -> Result<bool> {
        self.charge(1 + left.weight().min(right.weight()))?;
        Ok(match (left, right) {
            (Val::Null, Val::Null) | (Val::Optional(None), Val::Optional(None)) => true,
            (Val::Optional(Some(left)), Val::Optional(Some(right))) => self.equal(left, right)?,
            (Val::Type(left), Val::Type(right)) => left == right,
            (Val::Ip(left), Val::Ip(right)) => left == right,
            (Val::Cidr(left), Val::Cidr(right)) => left == right,
            (Val::Format(left), Val::Format(right)) => left == right,
            (Val::Url(left), Val::Url(right)) => left == right,
            (Val::List(left, one), Val::List(right, other)) => {
                left.len() == right.len()
                    && (self.same_items(left, right)?
                        || ((*one || *other) && self.contains_all(left, right)?))
            }
            (Val::Map(_) | Val::Object(..), Val::Map(_) | Val::Object(..)) => {
                self.same_entries(left, right)?
            }
            _ => order(left, right) == Ok(Ordering::Equal),
        })
    }

    fn same_items(&mut self, left: &[Val<'a>], right: &[Val<'a>]) -> Result<bool> {
        for (left, right) in left.iter().zip(right) {
            if !self.equal(left, right)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn same_entries(&mut self, left: &Val<'a>, right: &Val<'a>) -> Result<bool> {
        let entries = self.pairs(left)?;
        if entries.len() != self.pairs(right)?.len() {
            return Ok(false);
        }
        for (key, value) in entries.iter() {
            let other = self.member(right, key)?.unwrap_or(Val::Null);
            if !self.equal(value, &other)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

pub(crate) const OVERFLOW: &str = "integer overflow";

pub(crate) fn order(left: &Val<'_>, right: &Val<'_>) -> Result<Ordering> {
    let order = match (left, right) {
        (Val::Bool(left), Val::Bool(right)) => Some(left.cmp(right)),
        (Val::Text(left), Val::Text(right)) => Some(left.cmp(right)),
        (Val::Bytes(left), Val::Bytes(right)) => Some(left.cmp(right)),
        (Val::Time(left), Val::Time(right)) => Some(left.cmp(right)),
        (Val::Duration(left), Val::Duration(right)) => Some(left.cmp(right)),
        (Val::Semver(left), Val::Semver(right)) => Some(left.cmp(right)),
        (Val::Quantity(left), Val::Quantity(right)) => Some(left.cmp(right)),
        _ => match (whole(left), whole(right)) {
            (Some(left), Some(right)) => Some(left.cmp(&right)),
            _ => double(left)
                .zip(double(right))
                .and_then(|(left, right)| left.partial_cmp(&right)),
        },
    };
    order.ok_or_else(|| {
        format!(
            "no such overload: {} and {} have no order",
            left.type_name(),
            right.type_name()
        )
    })
}

fn whole(value: &Val<'_>) -> Option<i128> {
    match value {
        Val::Int(number) => Some((*number).into()),
        Val::Uint(number) => Some((*number).into()),
        _ => None,
    }
}

pub(crate) fn double(value: &Val<'_>) -> Option<f64> {
    match value {
        Val::Double(number) => Some(*number),
        other => whole(other).map(|number| number as f64),
    }
}

fn arithmetic<'a>(name: &str, left: &Val<'a>, right: &Val<'a>) -> Result<Val<'a>> {
    let exact = |left: i128, right: i128| match name {
        op::ADD => left.checked_add(right).ok_or(OVERFLOW),
        op::SUBSTRACT => left.checked_sub(right).ok_or(OVERFLOW),
        op::MULTIPLY => left.checked_mul(right).ok_or(OVERFLOW),
        op::DIVIDE => left.checked_div(right).ok_or("division by zero"),
        _ => left.checked_rem(right).ok_or("modulus by zero"),
    };
    let result = match (name, left, right) {
        (_, Val::Int(left), Val::Int(right)) => i64::try_from(exact((*left).into(), (*right).into())?)
            .ok()
            .map(Val::Int),
        (_, Val::Uint(left), Val::Uint(right)) => u64::try_from(exact((*left).into(), (*right).into())?)
            .ok()
            .map(Val::Uint),
        (op::ADD, Val::Double(left), Val::Double(right)) => Some(Val::Double(left + right)),
        (op::SUBSTRACT, Val::Double(left), Val::Double(right)) => Some(Val::Double(left - right)),
        (op::MULTIPLY, Val::Double(left), Val::Double(right)) => Some(Val::Double(left * right)),
        (op::DIVIDE, Val::Double(left), Val::Double(right)) => Some(Val::Double(left / right)),
        (op::ADD, Val::Duration(left), Val::Duration(right)) => left.checked_add(*right).map(Val::Duration),
        (op::SUBSTRACT, Val::Duration(left), Val::Duration(right)) => {
            left.checked_sub(*right).map(Val::Duration)
        }
        (op::ADD, Val::Time(time), Val::Duration(span)) | (op::ADD, Val::Duration(span), Val::Time(time)) => {
            time.checked_add(*span).ok().map(Val::Time)
        }
        (op::SUBSTRACT, Val::Time(time), Val::Duration(span)) => time.checked_sub(*span).ok().map(Val::Time),
        (op::SUBSTRACT, Val::Time(left), Val::Time(right)) => {
            Some(Val::Duration(left.duration_since(*right)))
        }
        _ => {
            return Err(format!(
                "no such overload: {} {} {}",
                left.type_name(),
                name.trim_matches('_'),
                right.type_name()
            ));
        }
    };
    result.ok_or_else(|| OVERFLOW.to_owned())
}
