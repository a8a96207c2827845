//! The annotations of an Ingress as filters, and the notes about those that have no counterpart.

use serde_json::{Map, Value, json};
use skep_api::Ingress;
pub(super) use skep_api::marks::ACCESS_LOG;

use super::Notes;
use crate::nginx::{self, HeaderDirective, HeaderEffect, OptionSupport};

/// The options that carry over, unless their value is noted.
const CONVERTED: &str = "rewrite-target use-regex x-forwarded-prefix upstream-vhost app-root permanent-redirect permanent-redirect-code \
temporal-redirect temporal-redirect-code ssl-redirect force-ssl-redirect server-alias from-to-www-redirect ssl-passthrough \
configuration-snippet enable-access-log enable-cors cors-allow-origin cors-allow-credentials cors-allow-methods cors-allow-headers \
cors-expose-headers cors-max-age canary";

/// Annotations that do not affect traffic.
const BOOKKEEPING: [&str; 4] = [
    Ingress::CLASS,
    ACCESS_LOG,
    "kubectl.kubernetes.io/",
    "meta.helm.sh/",
];

/// The settings that the annotations of an Ingress add to each of its rules.
pub(super) struct Options<'a> {
    pub(super) ingress: &'a Ingress,
    /// The filters for headers and CORS.
    pub(super) filters: Vec<Value>,
    /// Replaces the backends.
    pub(super) redirect: Option<Value>,
    /// The annotations that restrict access, and do not carry over.
    pub(super) lost_guards: Vec<&'a str>,
}

impl<'a> Options<'a> {
    pub(super) fn read(ingress: &'a Ingress, notes: &mut Notes) -> Self {
        let mut options = Self {
            ingress,
            filters: Vec::new(),
            redirect: None,
            lost_guards: nginx::unknown_guards(ingress).collect(),
        };
        for (key, value) in &ingress.metadata.annotations {
            options.check(key, value.trim(), notes);
        }
        let aliases = ingress
            .option("server-alias")
            .unwrap_or_default()
            .split(',')
            .map(str::trim);
        for alias in aliases.filter(|alias| {
            !alias.is_empty() && skep_api::names::host_pattern(&alias.to_ascii_lowercase()).is_some()
        }) {
            notes.add(
                ingress,
                format!("the alias {alias} is left out: it is no host name"),
            );
        }
        options.add_headers(notes);
        options.filters.extend(cors(ingress));
        options.redirect = fixed_redirect(ingress, notes);
        let has_own_path = options
            .redirect
            .as_ref()
            .is_some_and(|filter| !filter["requestRedirect"]["path"].is_null());
        if has_own_path || ingress.option("app-root").is_some() {
            notes.add(ingress, "its redirect keeps the query of the request");
        }
        options.lost_guards.sort_unstable();
        options.lost_guards.dedup();
        options
    }

    /// The filters of a rule that only redirects: its response has the headers of the others.
    pub(super) fn around(&self, redirect: Value) -> Vec<Value> {
        let headers = self
            .filters
            .iter()
            .filter(|filter| filter["type"] == "ResponseHeaderModifier");
        headers.cloned().chain([redirect]).collect()
    }

    /// For a host with a certificate.
    pub(super) fn redirects_to_https(&self) -> bool {
        is_on(self.ingress, "force-ssl-redirect")
            || self.ingress.option("ssl-redirect").map(str::trim) != Some("false")
    }

    fn check(&mut self, key: &'a str, value: &str, notes: &mut Notes) {
        let name = key.strip_prefix(Ingress::OPTION).unwrap_or_default();
        let is_handled = CONVERTED.split(' ').any(|known| known == name)
            || is_for_issuer(key)
            || BOOKKEEPING.iter().any(|start| key.starts_with(start));
        if is_handled || self.lost_guards.contains(&key) || ["", "false", "off"].contains(&value) {
            return;
        }
        let remedy = match (name, nginx::support(name)) {
            (_, Some(OptionSupport::Needless)) => return,
            (_, Some(OptionSupport::Guard | OptionSupport::MissingGuard)) => {
                return self.lost_guards.push(key);
            }
            ("backend-protocol", _) if value.eq_ignore_ascii_case("http") => return,
            ("backend-protocol", _) => {
                ": state `appProtocol` at the Service's port, and for TLS a BackendTLSPolicy"
            }
            ("proxy-read-timeout" | "proxy-send-timeout", _) => {
                ": a backend may pause for an hour, unless the rule has `timeouts`"
            }
            ("proxy-body-size", _) => ": bodies have no limit",
            ("affinity", _) => ": the Service's `sessionAffinity: ClientIP` comes closest",
            _ => "",
        };
        notes.add(self.ingress, format!("{key} does not carry over{remedy}"));
    }

    fn add_headers(&mut self, notes: &mut Notes) {
        let snippet = self.ingress.option("configuration-snippet").unwrap_or_default();
        let prefix = self
            .ingress
            .option("x-forwarded-prefix")
            .map(|value| HeaderDirective {
                effect: HeaderEffect::SetRequest,
                name: "x-forwarded-prefix".to_owned(),
                value: value.trim().to_owned(),
            });
        let mut request = Map::new();
        let mut response = Map::new();
        for HeaderDirective { effect, name, value } in HeaderDirective::parse_all(snippet)
            .unwrap_or_default()
            .into_iter()
            .chain(prefix)
        {
            let (modifier, list) = match effect {
                HeaderEffect::SetRequest => (&mut request, "set"),
                HeaderEffect::SetResponse => (&mut response, "set"),
                _ if value.is_empty() => continue,
                _ => (&mut response, "add"),
            };
            // Without its value, the header of a client must not reach the backend either.
            let is_lost = value.contains('$');
            if is_lost {
                notes.add(
                    self.ingress,
                    format!("the header {name} is removed instead of set: filters have no variables"),
                );
            }
            let (list, item) = match is_lost || value.is_empty() {
                true => ("remove", json!(name)),
                false => (list, json!({ "name": name, "value": value })),
            };
            let items = modifier
                .entry(list)
                .or_insert_with(|| json!([]))
                .as_array_mut()
                .expect("it was made a list");
            items.retain(|other| other["name"] != name && *other != name);
            items.push(item);
        }
        if !request.is_empty() {
            self.filters
                .push(json!({ "type": "RequestHeaderModifier", "requestHeaderModifier": request }));
        }
        if !response.is_empty() {
            self.filters
                .push(json!({ "type": "ResponseHeaderModifier", "responseHeaderModifier": response }));
        }
    }
}

pub(super) fn is_on(ingress: &Ingress, option: &str) -> bool {
    ingress.option(option).map(str::trim) == Some("true")
}

pub(super) fn is_for_issuer(key: &str) -> bool {
    key.starts_with("cert-manager.io/")
}

pub(super) fn wants_log(ingress: &Ingress) -> bool {
    is_on(ingress, "enable-access-log")
        || ingress
            .metadata
            .annotations
            .get(ACCESS_LOG)
            .is_some_and(|value| value == "true")
}

pub(super) fn redirect(fields: Value) -> Value {
    let mut filter = json!({ "type": "RequestRedirect" });
    filter["requestRedirect"] = fields;
    filter
}

/// The redirect to a URL or path; `None` if it has a query, or variables other than a final `$request_uri`.
pub(super) fn redirect_to(url: &str, status: u16) -> Option<Value> {
    let (url, keeps_path) = url
        .trim()
        .strip_suffix("$request_uri")
        .map_or((url.trim(), false), |start| (start, true));
    let uri: http::Uri = url.parse().ok().filter(|_| !url.contains(['$', '?', '#']))?;
    let mut fields = json!({ "statusCode": status });
    match (uri.scheme_str(), uri.host()) {
        (Some(scheme @ ("http" | "https")), Some(host)) => {
            (fields["scheme"], fields["hostname"]) = (scheme.into(), host.to_ascii_lowercase().into());
        }
        (None, None) => {}
        _ => return None,
    }
    if let Some(port) = uri.port_u16() {
        fields["port"] = port.into();
    }
    match (keeps_path, uri.path()) {
        (true, "/") => {}
        (true, _) => return None,
        (false, path) => fields["path"] = json!({ "type": "ReplaceFullPath", "replaceFullPath": path }),
    }
    Some(redirect(fields))
}

fn fixed_redirect(ingress: &Ingress, notes: &mut Notes) -> Option<Value> {
    let stated = [("temporal-redirect", 302), ("permanent-redirect", 301)].into_iter();
    let (name, url, usual) = stated
        .filter_map(|(name, usual)| Some((name, ingress.option(name)?, usual)))
        .next()?;
    let code = ingress
        .option(&format!("{name}-code"))
        .and_then(|code| code.trim().parse().ok());
    let filter = redirect_to(
        url,
        code.filter(|code| [301, 302, 303, 307, 308].contains(code))
            .unwrap_or(usual),
    );
    if filter.is_none() {
        notes.add(ingress, format!("{name} does not carry over, and requests go to the backend: a redirect has no variables, query or fragment"));
    }
    filter
}

/// With the defaults of ingress-nginx. Its `*` never lets a browser send credentials; that of a Gateway would.
fn cors(ingress: &Ingress) -> Option<Value> {
    const HEADERS: &str = "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
    let list = |name: &str, usual: &'static str| {
        let words = ingress.option(name).unwrap_or(usual).split(',').map(str::trim);
        let mut words = Vec::from_iter(words.filter(|word| !word.is_empty()));
        words.sort_unstable();
        words.dedup();
        words
    };
    let mut origins = list("cors-allow-origin", "*");
    let is_anonymous = origins.is_empty() || origins.contains(&"*");
    if is_anonymous || origins.contains(&"$http_origin") {
        origins = vec!["*"];
    }
    let max_age = ingress
        .option("cors-max-age")
        .and_then(|text| text.trim().parse::<i32>().ok());
    let cors = json!({
        "allowOrigins": origins,
        "allowCredentials": !is_anonymous && ingress.option("cors-allow-credentials").map(str::trim) != Some("false"),
        "allowMethods": list("cors-allow-methods", "GET,PUT,POST,DELETE,PATCH,OPTIONS"),
        "allowHeaders": list("cors-allow-headers", HEADERS),
        "exposeHeaders": list("cors-expose-headers", ""),
        "maxAge": max_age.unwrap_or(1_728_000).max(1),
    });
    is_on(ingress, "enable-cors").then(|| json!({ "type": "CORS", "cors": cors }))
}
