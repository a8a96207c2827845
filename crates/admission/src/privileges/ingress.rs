//! The privileges of Ingresses: hosts of other namespaces, and those of the Certificates that they ask for. Also their guards.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::Ingress;
use skep_net_gateway::nginx::{self, OptionSupport};
use skep_state::State;

use super::{Hosts, NAMED_MAX, Privilege, backends, certificates};
use crate::{
    certificates::Applicant,
    grants::{ALL, Setting},
    plugins::ingress::serves,
};

pub(super) fn privileges(state: &State, hosts: &Hosts<'_>, ingress: &Ingress) -> Vec<Privilege> {
    let mut privileges = if serves(state, ingress) {
        [of_hosts(hosts, ingress), backends::of_ingress(state, ingress)].concat()
    } else {
        Vec::new()
    };
    for certificate in Applicant::of_ingress(ingress).wanted(&mut Vec::new()).values() {
        for mut privilege in certificates::of_certificate(state, hosts, certificate) {
            let name = &certificate.metadata.name;
            let field = &privilege.field;
            privilege.why = format!("{field} of its Certificate {name}: {}", privilege.why);
            "spec.tls".clone_into(&mut privilege.field);
            privileges.push(privilege);
        }
    }
    privileges
}

fn of_hosts(hosts: &Hosts<'_>, ingress: &Ingress) -> Vec<Privilege> {
    let namespace = &ingress.metadata.namespace;
    let spec = &ingress.spec;
    let mut privileges = Vec::new();
    for (host, (index, uses)) in uses_by_host(ingress) {
        let privilege = hosts.for_rule(namespace, host, &format!("spec.rules[{index}].host"));
        privileges.extend(privilege.map(|privilege| privilege.used_for(uses)));
    }
    for alias in ingress.aliases() {
        let option = if alias.redirects {
            "from-to-www-redirect"
        } else {
            "server-alias"
        };
        let field = format!("metadata.annotations[{}{option}]", Ingress::OPTION);
        let privilege = hosts.for_rule(namespace, &alias.name, &field);
        privileges.extend(
            privilege
                .map(|privilege| privilege.used_for(BTreeSet::from([format!("alias of {}", alias.host)]))),
        );
    }
    for (index, tls) in spec.tls.iter().enumerate() {
        for host in &tls.hosts {
            let privilege = hosts.for_certificate(namespace, host, &format!("spec.tls[{index}].hosts"));
            privileges.extend(privilege.map(|privilege| Privilege {
                why: format!("{}, and would get this certificate", privilege.why),
                ..privilege
            }));
        }
    }
    let has_hostless_rule = spec.rules.iter().any(|rule| rule.host.is_empty());
    if spec.default_backend.is_some() && (has_hostless_rule || spec.rules.is_empty()) {
        let why = "without a host, it gets the unmatched requests for the hosts of all namespaces";
        privileges.push(Privilege::new(
            Setting::Hosts,
            ALL,
            "spec.defaultBackend",
            why.to_owned(),
        ));
    }
    if has_hostless_rule
        && spec
            .tls
            .iter()
            .any(|tls| tls.hosts.is_empty() && !tls.secret_name.is_empty())
    {
        let why = "without a host, its certificate is served for the hosts of all namespaces";
        privileges.push(Privilege::new(Setting::Hosts, ALL, "spec.tls", why.to_owned()));
    }
    privileges
}

/// For each host its first rule, and all that decides which of its requests the Ingress gets.
fn uses_by_host(ingress: &Ingress) -> BTreeMap<&str, (usize, BTreeSet<String>)> {
    let spec = &ingress.spec;
    let is_set = |option: &str| ingress.option(option).is_some_and(|value| value != "false");
    let is_regex = is_set("use-regex") || is_set("rewrite-target");
    let traits = [
        (is_regex, "regex"),
        (ingress.option("canary") != Some("true"), "routes"),
        (nginx::unknown_guards(ingress).next().is_some(), "closed"),
        (is_set("auth-tls-secret"), "client certificates"),
        (is_set("ssl-passthrough"), "passthrough"),
        (spec.default_backend.is_some(), "default backend"),
        (spec.tls.iter().any(|tls| tls.hosts.is_empty()), "certificate"),
    ];
    let traits = traits
        .into_iter()
        .filter(|(has, _)| *has)
        .map(|(_, name)| name.to_owned());
    let traits: BTreeSet<String> = traits.collect();
    let mut by_host = BTreeMap::new();
    for (index, rule) in spec.rules.iter().enumerate() {
        let (_, uses) = by_host
            .entry(rule.host.as_str())
            .or_insert_with(|| (index, traits.clone()));
        let paths = rule.http.iter().flat_map(|http| &http.paths);
        uses.extend(paths.map(|path| format!("{:?} {}", path.path_type, path.path)));
    }
    by_host
}

/// Warns of the guards that close the routes of an Ingress that skep serves, and of its options that have no effect.
pub(super) fn annotation_warnings(state: &State, ingress: &Ingress) -> Vec<String> {
    if !serves(state, ingress) {
        return Vec::new();
    }
    let guards: BTreeSet<&str> = nginx::unknown_guards(ingress).collect();
    let ignored = ingress.metadata.annotations.iter().filter_map(|(key, value)| {
        let name = key
            .strip_prefix(Ingress::OPTION)
            .filter(|_| !guards.contains(key.as_str()))?;
        let is_off = ["", "false", "off"].contains(&value.trim());
        let is_ignored = !is_off && matches!(nginx::support(name), None | Some(OptionSupport::Missing));
        let remedy = || {
            nginx::meant_option(name)
                .map_or("remove it".to_owned(), |meant| format!("did you mean `{meant}`?"))
        };
        is_ignored.then(|| format!("metadata.annotations[{key}]: has no effect in skep: {}", remedy()))
    });
    guards
        .iter()
        .copied()
        .map(closed_by)
        .chain(ignored)
        .take(NAMED_MAX)
        .collect()
}

pub(super) fn closed_by(key: &str) -> String {
    if let Some(meant) = key.strip_prefix(Ingress::OPTION).and_then(nginx::meant_option) {
        return format!(
            "metadata.annotations[{key}]: is unknown and looks like a guard, so the routes answer 503: did you mean `{meant}`?"
        );
    }
    format!(
        "metadata.annotations[{key}]: skep does not implement this guard, so the routes answer 503: remove it, or name the class \
         of a controller that does in spec.ingressClassName"
    )
}
