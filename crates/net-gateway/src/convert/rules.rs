//! The rules for the paths of an Ingress: matches, rewrites, backends and canaries.

use serde_json::{Map, Value, json};
use skep_api::{HttpIngressPath, Ingress, IngressBackend, ObjectKey, PathType};

use super::{
    Writer,
    options::{self, Options},
};
use crate::table;

/// The ends of a pattern that stand for "this prefix", each with the group that has the rest of the path after the slash.
const PREFIX_IDIOMS: [(&str, &str); 3] = [("(/|$)(.*)", "$2"), ("/?(.*)", "$1"), ("/(.*)", "$1")];

/// The paths of an Ingress at one host.
pub(super) struct VirtualHost<'a> {
    pub(super) options: &'a Options<'a>,
    pub(super) host: String,
    pub(super) paths: Vec<HttpIngressPath>,
}

pub(super) fn paths<'a>(ingress: &'a Ingress, host: &'a str) -> impl Iterator<Item = &'a HttpIngressPath> {
    let rules = ingress
        .spec
        .rules
        .iter()
        .filter(move |rule| rule.host.eq_ignore_ascii_case(host));
    rules.flat_map(|rule| &rule.http).flat_map(|http| &http.paths)
}

impl Writer<'_> {
    pub(super) fn rules(&mut self, virtual_host: &VirtualHost<'_>) -> Vec<Value> {
        let ingress = virtual_host.options.ingress;
        let mut rules = Vec::new();
        if let Some(root) = ingress.option("app-root") {
            match options::redirect_to(root, 302) {
                Some(filter) => rules.push(json!({ "matches": [{ "path": { "type": "Exact", "value": "/" } }], "filters": virtual_host.options.around(filter) })),
                None => self.notes.add(ingress, "app-root does not carry over: a redirect has no variables, query or fragment"),
            }
        }
        let guard = self.guard(virtual_host);
        for path in &virtual_host.paths {
            let Some((matched, rewrite)) = self.path(ingress, path) else {
                continue;
            };
            let mut filters = Vec::from_iter(guard.iter().chain(&virtual_host.options.filters).cloned());
            let mut rule = json!({ "matches": [{ "path": matched }] });
            filters.extend(
                virtual_host
                    .options
                    .redirect
                    .clone()
                    .or_else(|| self.rewrite(ingress, rewrite)),
            );
            if !filters.is_empty() {
                rule["filters"] = filters.into();
            }
            match virtual_host
                .options
                .redirect
                .is_none()
                .then(|| self.backend(ingress, &path.backend))
                .flatten()
            {
                Some(backend) => rules.extend(self.with_canary(virtual_host, path, rule, backend)),
                None => rules.push(rule),
            }
        }
        rules
    }

    /// The filter that closes the rules of a virtual host that has lost a guard. Every implementation has to refuse their requests.
    fn guard(&mut self, virtual_host: &VirtualHost<'_>) -> Option<Value> {
        let ingress = virtual_host.options.ingress;
        let mut lost = virtual_host.options.lost_guards.clone();
        if lost.is_empty() && self.hosts.requests_client_certificates(&virtual_host.host) {
            lost.push("auth-tls-secret of its host");
        }
        if lost.is_empty() && self.closed.contains(&virtual_host.host) {
            lost.push("those of another Ingress of its host, whose paths could fall to these rules");
        }
        if options::is_on(ingress, "force-ssl-redirect") && !self.hosts.has_certificate(&virtual_host.host) {
            lost.push("force-ssl-redirect without a certificate");
        }
        let name = lost.first()?.rsplit('/').next()?.split(' ').next()?;
        self.notes.add(ingress, format!("its rules answer 500, as these guards do not carry over: {}. Keep the Ingress, or remove the filter NotConverted to serve everybody", lost.join(", ")));
        Some(
            json!({ "type": "ExtensionRef", "extensionRef": { "group": "skep.io", "kind": "NotConverted", "name": name } }),
        )
    }

    /// The match, and the new path if it is rewritten.
    fn path(&mut self, ingress: &Ingress, path: &HttpIngressPath) -> Option<(Value, Option<Value>)> {
        let text = if path.path.is_empty() { "/" } else { &path.path };
        let is_plain = |text: &str| {
            !ingress.has_regex_paths() || !text.contains(['(', '[', '*', '+', '?', '|', '$', '^', '\\', '{'])
        };
        let idiom = PREFIX_IDIOMS
            .iter()
            .filter(|_| !is_plain(text))
            .find_map(|(end, group)| Some((text.strip_suffix(end).filter(|start| is_plain(start))?, *group)));
        let (r#type, value) = match (idiom, path.path_type) {
            (Some(("", _)), _) => ("PathPrefix", "/".to_owned()),
            (Some((prefix, _)), _) => ("PathPrefix", encoded(prefix)),
            _ if !is_plain(text) => ("RegularExpression", format!("(?i)(?:{text}).*")),
            (_, PathType::Exact) => ("Exact", encoded(text)),
            _ => ("PathPrefix", encoded(text)),
        };
        if r#type == "RegularExpression" {
            if let Err(error) = table::compile(&value) {
                self.notes
                    .add(ingress, format!("the path {text} is left out: {error}"));
                return None;
            }
            self.notes.add(
                ingress,
                format!("the pattern {text} comes before all prefixes of its host, also longer ones"),
            );
        } else if value != "/"
            && (ingress.has_regex_paths() || path.path_type == PathType::ImplementationSpecific)
        {
            let case = if ingress.has_regex_paths() {
                "becomes case-sensitive, and "
            } else {
                ""
            };
            self.notes.add(
                ingress,
                format!("the path {value} {case}matches whole segments only"),
            );
        }
        let rewrite = ingress.option("rewrite-target").and_then(|target| {
            let modifier = modifier(target.trim(), idiom.map(|(_, group)| group));
            if modifier.is_none() {
                self.notes.add(ingress, format!("rewrite-target does not carry over for {text}: a route can replace a prefix or the whole path by fixed text, without groups or query"));
            }
            modifier
        });
        Some((json!({ "type": r#type, "value": value }), rewrite))
    }

    fn rewrite(&mut self, ingress: &Ingress, path: Option<Value>) -> Option<Value> {
        let mut fields = Map::from_iter(path.map(|path| ("path".to_owned(), path)));
        match ingress.option("upstream-vhost").map(str::trim) {
            Some(host) if skep_api::names::host_pattern(host).is_none() && !host.contains('*') => {
                fields.insert("hostname".to_owned(), host.into());
            }
            Some(_) => self.notes.add(
                ingress,
                "upstream-vhost does not carry over: a route can set a name, without port or variables",
            ),
            None => {}
        }
        (!fields.is_empty()).then(|| json!({ "type": "URLRewrite", "urlRewrite": fields }))
    }

    pub(super) fn backend(&mut self, ingress: &Ingress, backend: &IngressBackend) -> Option<Value> {
        let Some(wanted) = &backend.service else {
            self.notes
                .add(ingress, "a backend that is no Service is left out");
            return None;
        };
        let name = &wanted.name;
        let port = &wanted.port;
        let service = self
            .services
            .get(&ObjectKey::new(&ingress.metadata.namespace, name));
        if service.is_some_and(|service| service.external_name().is_some()) {
            self.notes.add(
                ingress,
                format!("Service {name} is an ExternalName, which routes refuse"),
            );
        }
        let named = || {
            service?
                .spec
                .ports
                .iter()
                .find(|one| one.name == port.name)
                .map(|one| one.port)
        };
        let number = Some(port.number).filter(|number| *number != 0).or_else(named);
        if number.is_none() {
            self.notes.add(ingress, format!("Service {name} is left out, as a route needs the number of its port `{}`: add the Service to the files", port.name));
        }
        Some(json!({ "name": name, "port": number? }))
    }

    /// The rule with its backend; with a canary, also the rules for its header.
    fn with_canary(
        &mut self,
        virtual_host: &VirtualHost<'_>,
        path: &HttpIngressPath,
        mut rule: Value,
        mut main: Value,
    ) -> Vec<Value> {
        rule["backendRefs"] = json!([main]);
        let own = self
            .canaries
            .iter()
            .filter(|canary| canary.metadata.namespace == virtual_host.options.ingress.metadata.namespace);
        let is_same =
            |other: &&HttpIngressPath| (&other.path, other.path_type) == (&path.path, path.path_type);
        let found = own
            .filter_map(|canary| Some((*canary, paths(canary, &virtual_host.host).find(is_same)?)))
            .next();
        let Some((canary, mut other)) =
            found.and_then(|(canary, path)| Some((canary, self.backend(canary, &path.backend)?)))
        else {
            return vec![rule];
        };
        self.merged.insert((
            canary.metadata.key(),
            virtual_host.host.clone(),
            path.path.clone(),
        ));
        for name in ["canary-by-cookie", "canary-by-header-pattern"]
            .into_iter()
            .filter(|name| canary.option(name).is_some())
        {
            self.notes.add(canary, format!("{name} does not carry over"));
        }
        let choices = match (
            canary.option("canary-by-header"),
            canary.option("canary-by-header-value"),
        ) {
            (Some(name), Some(value)) => vec![(name, value, &other)],
            (Some(name), None) => vec![(name, "always", &other), (name, "never", &main)],
            (None, _) => Vec::new(),
        };
        let mut rules = Vec::from_iter(choices.into_iter().map(|(name, value, backend)| {
            let mut rule = rule.clone();
            rule["matches"][0]["headers"] = json!([{ "name": name.trim(), "value": value.trim() }]);
            rule["backendRefs"] = json!([backend]);
            rule
        }));
        let mut number = |name| {
            let parsed = canary.option(name)?.trim().parse::<u32>();
            parsed
                .inspect_err(|_| {
                    self.notes
                        .add(canary, format!("{name} is no number, and is ignored"));
                })
                .ok()
        };
        let weight = number("canary-weight").unwrap_or(0);
        let total = number("canary-weight-total").unwrap_or(100);
        (main["weight"], other["weight"]) = (total.saturating_sub(weight).into(), weight.into());
        rule["backendRefs"] = json!([main, other]);
        rules.push(rule);
        rules
    }
}

/// `group` has the path after the prefix that the rule matches.
fn modifier(target: &str, group: Option<&str>) -> Option<Value> {
    let is_fixed = |text: &str| text.starts_with('/') && !text.contains(['$', '?']);
    if is_fixed(target) {
        return Some(json!({ "type": "ReplaceFullPath", "replaceFullPath": target }));
    }
    let prefix = target
        .strip_suffix(group?)
        .filter(|prefix| is_fixed(prefix) && prefix.ends_with('/'))?;
    Some(json!({ "type": "ReplacePrefixMatch", "replacePrefixMatch": prefix }))
}

/// An Ingress states a path decoded, a route as it is sent.
fn encoded(path: &str) -> String {
    let sign = |byte: u8| match byte.is_ascii_alphanumeric() || b"/._~!$&'()*+,;=:@-".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    path.bytes().map(sign).collect()
}
