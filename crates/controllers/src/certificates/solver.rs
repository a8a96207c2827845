//! Chooses the solver of an ACME issuer for each name of a certificate, by cert-manager's precedence.

use std::{cmp::Reverse, net::IpAddr};

use skep_api::{AcmeDns01, AcmeIssuer, AcmeSolver, AcmeSolverSelector, Certificate};

/// The challenge by which control of a name is proven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Challenge<'a> {
    /// http-01, which the Ingress proxy answers.
    Http01,
    /// dns-01, with these settings.
    Dns01(&'a AcmeDns01),
}

/// How closely a selector matches; the fields are in the order of their precedence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Specificity {
    /// True if the name is in only one of two stated lists. cert-manager takes no such solver; skep does, as the last resort.
    is_partial: Reverse<bool>,
    is_named: bool,
    zone_labels: usize,
    match_labels: usize,
}

/// The challenge of the most specific solver that can prove `name`, the first among equals. An issuer without solvers uses http-01.
///
/// # Errors
/// A message that names the solver to add.
pub fn challenge<'a>(
    acme: &'a AcmeIssuer,
    certificate: &Certificate,
    name: &str,
) -> Result<Challenge<'a>, String> {
    let is_wildcard = name.starts_with('*');
    let is_address = name.parse::<IpAddr>().is_ok();
    if acme.solvers.is_empty() && !is_wildcard {
        return Ok(Challenge::Http01);
    }
    let candidate = |solver: &'a AcmeSolver| {
        let challenge = match &solver.dns01 {
            Some(dns01) if !is_address => Challenge::Dns01(dns01),
            None if !is_wildcard => Challenge::Http01,
            _ => return None,
        };
        let specificity = match &solver.selector {
            Some(selector) => specificity(selector, certificate, name)?,
            None => Specificity::default(),
        };
        Some((challenge, specificity))
    };
    let candidates = acme.solvers.iter().filter_map(candidate);
    match candidates.min_by_key(|(_, specificity)| Reverse(*specificity)) {
        Some((Challenge::Dns01(dns01), _))
            if dns01.rfc2136.is_none() && dns01.cloudflare.is_none() && dns01.hook.is_none() =>
        {
            Err(format!(
                "only cert-manager has the provider of the solver for {name}: install it, use rfc2136, cloudflare or a hook"
            ))
        }
        Some((challenge, _)) => Ok(challenge),
        None if is_wildcard => Err(format!(
            "the wildcard {name} needs a dns01 solver, and the issuer has none for it: add one"
        )),
        None if is_address => Err(format!(
            "the address {name} needs an http01 solver, and the issuer has none for it: add one"
        )),
        None => Err(format!(
            "no solver of the issuer is for {name}: add one whose selector matches"
        )),
    }
}

/// `None` unless the labels match, and one of the stated lists has the name.
fn specificity(selector: &AcmeSolverSelector, certificate: &Certificate, name: &str) -> Option<Specificity> {
    let labels = &certificate.metadata.labels;
    let mut wanted = selector.match_labels.iter();
    let is_labelled = wanted.all(|(key, value)| labels.get(key) == Some(value));
    let is_named = selector.dns_names.iter().any(|one| one == name);
    let zones = selector.dns_zones.iter();
    let zone_labels = zones.filter_map(|zone| labels_of_zone(zone, name)).max();
    let is_whole = (is_named || selector.dns_names.is_empty())
        && (zone_labels.is_some() || selector.dns_zones.is_empty());
    (is_labelled && (is_whole || is_named || zone_labels.is_some())).then(|| Specificity {
        is_partial: Reverse(!is_whole),
        is_named,
        zone_labels: zone_labels.unwrap_or_default(),
        match_labels: selector.match_labels.len(),
    })
}

/// The number of the zone's labels, if the name is in it.
fn labels_of_zone(zone: &str, name: &str) -> Option<usize> {
    let zone = zone.trim_end_matches('.').to_ascii_lowercase();
    let rest = name.strip_suffix(&zone)?;
    (rest.is_empty() || rest.ends_with('.')).then(|| zone.split('.').count())
}
