//! Kubernetes' quantities, semantic versions, and the authorizer.

use std::rc::Rc;

use semver::{BuildMetadata, Version};

use crate::{
    Access, Result, Scope,
    operators::{OVERFLOW, order},
    value::Val::{self, Bool, Decision, Int, Quantity, Semver, Text},
};

/// Kubernetes' price, which allows two questions in an expression.
const CHECK_COST: usize = 350_000;

pub(super) fn call<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let found = [quantity, version]
        .into_iter()
        .map(|library| library(name, arguments))
        .find_map(Result::transpose);
    found.map_or_else(|| authorizer(scope, name, arguments), |found| found.map(Some))
}

fn quantity<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let amount = |value: &Val<'_>| match value {
        Quantity(amount) => Ok(*amount),
        Int(number) => Ok(skep_api::Quantity::from_units(*number)),
        other => Err(format!("no such overload: {name} of {}", other.type_name())),
    };
    Ok(Some(match (name, arguments) {
        ("quantity", [Text(text)]) => Quantity(
            text.parse()
                .map_err(|_| format!("`{text:.80}` is not a quantity"))?,
        ),
        ("isQuantity", [Text(text)]) => Bool(text.parse::<skep_api::Quantity>().is_ok()),
        ("isInteger", [Quantity(own)]) => Bool(own.is_whole()),
        ("asInteger", [Quantity(own)]) => Int(own
            .is_whole()
            .then(|| own.units())
            .ok_or("cannot convert value to integer")?),
        ("asApproximateFloat", [Quantity(own)]) => Val::Double(own.ratio(&skep_api::Quantity::from_units(1))),
        ("sign", [Quantity(own)]) => Int(own.millis().cmp(&0) as i64),
        ("add", [Quantity(own), other]) => Quantity(*own + amount(other)?),
        ("sub", [Quantity(own), other]) => Quantity(*own - amount(other)?),
        ("isGreaterThan", [own @ (Quantity(_) | Semver(_)), other]) => Bool(order(own, other)?.is_gt()),
        ("isLessThan", [own @ (Quantity(_) | Semver(_)), other]) => Bool(order(own, other)?.is_lt()),
        ("compareTo", [own @ (Quantity(_) | Semver(_)), other]) => Int(order(own, other)? as i64),
        _ => return Ok(None),
    }))
}

fn version<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let parse = |text: &str| match arguments {
        [_, Bool(true)] => Version::parse(&normalized(text)),
        _ => Version::parse(text),
    };
    let number = |part: u64| i64::try_from(part).map(Int).map_err(|_| OVERFLOW);
    Ok(Some(match (name, arguments) {
        ("isSemver", [Text(text), ..]) => Bool(parse(text).is_ok()),
        ("semver", [Text(text), ..]) => {
            let mut version = parse(text).map_err(|why| format!("`{text:.80}` is not a version: {why}"))?;
            version.build = BuildMetadata::EMPTY;
            Semver(Rc::new(version))
        }
        ("major", [Semver(own)]) => number(own.major)?,
        ("minor", [Semver(own)]) => number(own.minor)?,
        ("patch", [Semver(own)]) => number(own.patch)?,
        _ => return Ok(None),
    }))
}

/// `v01.2` becomes `1.2.0`.
fn normalized(version: &str) -> String {
    let mut parts = ["0"; 3];
    let stated = version.strip_prefix('v').unwrap_or(version).splitn(3, '.');
    for (slot, mut part) in parts.iter_mut().zip(stated) {
        while matches!(part.as_bytes(), [b'0', b'0'..=b'9', ..]) {
            part = &part[1..];
        }
        *slot = part;
    }
    parts.join(".")
}

fn authorizer<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let (mut access, text) = match (name, arguments) {
        ("allowed", [Decision(is_allowed, _)]) => return Ok(Some(Bool(*is_allowed))),
        ("reason", [Decision(_, reason)]) => return Ok(Some(Val::text(&**reason))),
        // Roles are in memory: asking them does not fail.
        ("errored", [Decision(..)]) => return Ok(Some(Bool(false))),
        ("error", [Decision(..)]) => return Ok(Some(Val::text(""))),
        ("serviceAccount", [Val::Access(_), Text(namespace), Text(name)]) => {
            let account = Some((namespace.to_string(), name.to_string()));
            return Ok(Some(Val::Access(Rc::new(Access {
                account,
                ..Access::default()
            }))));
        }
        (_, [Val::Access(access), Text(text)]) => (Access::clone(access), text.to_string()),
        _ => return Ok(None),
    };
    match name {
        "path" => access.path = text,
        "group" => access.group = text,
        "resource" => access.resource = text,
        "subresource" => access.subresource = text,
        "namespace" => access.namespace = text,
        "name" => access.name = text,
        // Roles grant the same with any selector.
        "fieldSelector" | "labelSelector" => {}
        "check" => {
            scope.charge(CHECK_COST)?;
            access.verb = text;
            let decision = scope.authorizer.as_ref().map(|(decide, _)| decide(&access));
            return Ok(decision.map(|(is_allowed, reason)| Decision(is_allowed, reason.into())));
        }
        _ => return Ok(None),
    }
    Ok(Some(Val::Access(Rc::new(access))))
}
