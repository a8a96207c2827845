//! Kubernetes' own types: quantities, addresses, URLs, syntaxes of names, and the authorizer.

use std::{net::IpAddr, rc::Rc};

use http::Uri;
use skep_api::names;

use crate::{
    Access, Result, Scope,
    value::Val::{self, Bool, Cidr, Decision, Int, Ip, Quantity, Text, Url},
};

pub(super) const NAMES: &str = "add asApproximateFloat asInteger compareTo isGreaterThan isInteger isLessThan isQuantity quantity sign sub \
    cidr containsCIDR containsIP family ip ip.isCanonical isCIDR isIP isLoopback isUnspecified prefixLength \
    getEscapedPath getHost getHostname getPort getScheme isURL url \
    format.dns1035Label format.dns1123Label format.dns1123Subdomain format.labelValue format.qualifiedName validate \
    allowed check error errored group name namespace path reason resource serviceAccount subresource";

/// Kubernetes' price, which allows two questions in an expression.
const CHECK_COST: usize = 350_000;

pub(super) fn call<'a>(scope: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let found = [quantity, address, url, format]
        .into_iter()
        .map(|library| library(name, arguments))
        .find_map(Result::transpose);
    found.map_or_else(|| authorizer(scope, name, arguments), |found| found.map(Some))
}

fn parsed<T: std::str::FromStr>(text: &str, what: &str) -> Result<T> {
    text.parse().map_err(|_| format!("{text:.80?} is not {what}"))
}

fn quantity<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let amount = |value: &Val<'_>| match value {
        Quantity(amount) => Ok(*amount),
        Int(number) => Ok(skep_api::Quantity::from_units(*number)),
        other => Err(format!("no such overload: {name} of {}", other.type_name())),
    };
    Ok(Some(match (name, arguments) {
        ("quantity", [Text(text)]) => Quantity(parsed(text, "a quantity")?),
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
        ("isGreaterThan", [Quantity(own), Quantity(other)]) => Bool(own > other),
        ("isLessThan", [Quantity(own), Quantity(other)]) => Bool(own < other),
        ("compareTo", [Quantity(own), Quantity(other)]) => Int(own.cmp(other) as i64),
        _ => return Ok(None),
    }))
}

fn address<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let range =
        |text: &str| parsed::<skep_api::Cidr>(if text.contains('/') { text } else { "" }, "a network");
    Ok(Some(match (name, arguments) {
        ("ip", [Text(text)]) => Ip(parsed(text, "an IP address")?),
        ("isIP", [Text(text)]) => Bool(text.parse::<IpAddr>().is_ok()),
        ("ip.isCanonical", [Text(text)]) => {
            Bool(parsed::<IpAddr>(text, "an IP address")?.to_string() == *text)
        }
        ("family", [Ip(address)]) => Int(if address.is_ipv4() { 4 } else { 6 }),
        ("isLoopback", [Ip(address)]) => Bool(address.is_loopback()),
        ("isUnspecified", [Ip(address)]) => Bool(address.is_unspecified()),
        ("cidr", [Text(text)]) => Cidr(range(text)?),
        ("isCIDR", [Text(text)]) => Bool(range(text).is_ok()),
        ("ip", [Cidr(own)]) => Ip(own.address),
        ("prefixLength", [Cidr(own)]) => Int(own.prefix.into()),
        ("containsIP", [Cidr(own), Ip(address)]) => Bool(own.contains(*address)),
        ("containsIP", [Cidr(own), Text(text)]) => {
            Bool(own.contains(parsed::<IpAddr>(text, "an IP address")?))
        }
        ("containsCIDR", [Cidr(own), Cidr(other)]) => Bool(own.covers(*other)),
        ("containsCIDR", [Cidr(own), Text(text)]) => Bool(own.covers(range(text)?)),
        _ => return Ok(None),
    }))
}

fn url<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let absolute = |text: &str| {
        text.parse::<Uri>()
            .ok()
            .filter(|url| url.scheme().is_some() || text.starts_with('/'))
    };
    Ok(Some(match (name, arguments) {
        ("url", [Text(text)]) => Url(Rc::new(absolute(text).ok_or("URL parse error")?)),
        ("isURL", [Text(text)]) => Bool(absolute(text).is_some()),
        ("getScheme", [Url(url)]) => Val::text(url.scheme_str().unwrap_or_default()),
        ("getHost", [Url(url)]) => Val::text(
            url.authority()
                .and_then(|all| all.as_str().rsplit('@').next())
                .unwrap_or_default(),
        ),
        ("getHostname", [Url(url)]) => Val::text(url.host().unwrap_or_default().trim_matches(['[', ']'])),
        ("getPort", [Url(url)]) => Val::text(url.port().map(|port| port.to_string()).unwrap_or_default()),
        ("getEscapedPath", [Url(url)]) => Val::text(url.path()),
        _ => return Ok(None),
    }))
}

fn format<'a>(name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let ("validate", [Val::Format(syntax), Text(text)]) = (name, arguments) else {
        return Ok(name
            .strip_prefix("format.")
            .map(|syntax| Val::Format(syntax.into())));
    };
    let problem = match &**syntax {
        "dns1035Label" => names::service_name(text),
        "dns1123Label" => names::dns_label(text),
        "dns1123Subdomain" => names::dns_subdomain(text),
        "labelValue" => names::label_value(text),
        _ => names::qualified_name(text),
    };
    Ok(Some(Val::optional(
        problem.map(|problem| Val::list([Val::text(problem)])),
    )))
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
