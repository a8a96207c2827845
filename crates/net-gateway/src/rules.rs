//! Turns the rules of all kinds of routes into one form, and checks what schemas cannot: patterns, headers and references.

use std::time::Duration;

use http::{HeaderName, HeaderValue};
use skep_api::{CustomObject, duration};

use crate::{
    CONTROLLER, Fault, GatewayKind,
    plan::{Backend, Filter, Match, PathMatch, Retry, Rule, Target, ValueMatch},
    references::Referrer,
    spec::{
        self, FilterSpec, HeaderModifier, MatchSpec, MethodSpec, MirrorSpec, Reference, RetrySpec,
        RouteRules, RuleSpec, ValueSpec,
    },
    table,
};

/// The reason for a route whose rules are refused.
pub(crate) const UNSUPPORTED: &str = "UnsupportedValue";

/// The most regular expressions of a route.
const PATTERNS_MAX: usize = 128;
const RETRIES_MAX: i64 = 10;
const DEFAULT_BACKOFF: Duration = Duration::from_millis(25);

/// Changing these would make client and backend disagree about where a message ends.
const FRAMING_HEADERS: [&str; 5] = [
    "connection",
    "content-length",
    "te",
    "transfer-encoding",
    "upgrade",
];

/// The rules of a route.
#[derive(Debug, Default)]
pub(crate) struct Rules {
    pub(crate) list: Vec<Rule>,
    pub(crate) unresolved: Option<Fault>,
    pub(crate) ignored: Vec<String>,
}

struct Resolver<'a> {
    referrer: Referrer<'a>,
    rules: Rules,
    patterns: usize,
    /// False if backends of other namespaces need no ReferenceGrant.
    needs_grants: bool,
}

/// # Errors
/// Names the rule and the value that cannot be served.
pub(crate) fn resolve(
    referrer: Referrer<'_>,
    route: &CustomObject,
    needs_grants: bool,
) -> Result<Rules, String> {
    let specs = spec::of::<RouteRules>(route)
        .map_err(|error| format!("spec.rules: {error}"))?
        .rules;
    let mut resolver = Resolver {
        referrer,
        rules: Rules::default(),
        patterns: 0,
        needs_grants,
    };
    for (index, spec) in specs.into_iter().enumerate() {
        let ignored = spec.others.keys().filter(|field| *field != "name");
        resolver
            .rules
            .ignored
            .extend(ignored.map(|field| format!("spec.rules[{index}].{field}")));
        let rule = resolver
            .rule(spec)
            .map_err(|why| format!("spec.rules[{index}]: {why}"))?;
        resolver.rules.list.push(rule);
    }
    Ok(resolver.rules)
}

/// True if the status of a route reports that its rules are refused.
pub(crate) fn is_marked_unsupported(route: &CustomObject) -> bool {
    let parents = route
        .field("status.parents")
        .and_then(|parents| parents.as_array());
    let own = parents
        .into_iter()
        .flatten()
        .filter(|parent| parent["controllerName"] == CONTROLLER);
    let mut conditions = own.filter_map(|parent| parent["conditions"].as_array()).flatten();
    conditions.any(|condition| condition["reason"] == UNSUPPORTED)
}

impl Resolver<'_> {
    fn rule(&mut self, mut spec: RuleSpec) -> Result<Rule, String> {
        if spec.matches.is_empty() {
            spec.matches.push(MatchSpec::default());
        }
        let matches = spec
            .matches
            .into_iter()
            .map(|one| self.one_match(one))
            .collect::<Result<_, _>>()?;
        let filters = self.filters(spec.filters)?;
        let mut backends = Vec::new();
        for backend in spec.backend_refs {
            backends.push(Backend {
                weight: backend.weight.unwrap_or(1),
                target: self.target(&backend.reference),
                filters: self.filters(backend.filters)?,
            });
        }
        backends.retain(|backend| backend.weight > 0);
        if backends.is_empty() {
            let target = Err("the rule has no backend with a weight above 0".to_owned());
            backends.push(Backend {
                weight: 1,
                filters: Vec::new(),
                target,
            });
        }
        Ok(Rule {
            matches,
            filters,
            backends,
            request_timeout: timeout(spec.timeouts.request.as_deref())?,
            backend_timeout: timeout(spec.timeouts.backend_request.as_deref())?,
            retry: spec.retry.map(|retry| self.retry(retry)).transpose()?,
        })
    }

    fn retry(&mut self, spec: RetrySpec) -> Result<Retry, String> {
        let attempts = spec.attempts.unwrap_or(1);
        if attempts > RETRIES_MAX {
            let index = self.rules.list.len();
            self.rules
                .ignored
                .push(format!("spec.rules[{index}].retry.attempts beyond {RETRIES_MAX}"));
        }
        Ok(Retry {
            codes: spec.codes,
            attempts: attempts.clamp(0, RETRIES_MAX) as u32,
            backoff: spec
                .backoff
                .as_deref()
                .map(duration::parse)
                .transpose()?
                .unwrap_or(DEFAULT_BACKOFF),
        })
    }

    fn one_match(&mut self, spec: MatchSpec) -> Result<Match, String> {
        let mut path = PathMatch::Prefix(String::new());
        let mut method = None;
        if let Some(ValueSpec { r#type, value, .. }) = spec.path {
            path = match r#type.as_deref().unwrap_or("PathPrefix") {
                "PathPrefix" => PathMatch::Prefix(value.trim_end_matches('/').to_owned()),
                "Exact" => PathMatch::Exact(value),
                "RegularExpression" => PathMatch::Pattern(self.pattern(value)?),
                other => return Err(format!("no path has the type {other}")),
            };
        }
        match spec.method {
            Some(MethodSpec::Http(name)) => method = Some(name),
            Some(MethodSpec::Grpc {
                r#type,
                service,
                method,
            }) => path = self.grpc_path(r#type.as_deref(), service, method)?,
            None => {}
        }
        let lower = |header: ValueSpec| ValueSpec {
            name: header.name.to_ascii_lowercase(),
            ..header
        };
        Ok(Match {
            path,
            method,
            headers: self.values(spec.headers.into_iter().map(lower))?,
            query: self.values(spec.query_params.into_iter())?,
        })
    }

    /// A call is a request for `/SERVICE/METHOD`.
    fn grpc_path(
        &mut self,
        r#type: Option<&str>,
        service: Option<String>,
        method: Option<String>,
    ) -> Result<PathMatch, String> {
        const ANY: &str = "[^/]+";
        let pattern = match (service, method) {
            (service, method) if r#type == Some("RegularExpression") => {
                let [service, method] = [service, method].map(|part| part.unwrap_or_else(|| ANY.to_owned()));
                format!("/(?:{service})/(?:{method})")
            }
            (Some(service), Some(method)) => return Ok(PathMatch::Exact(format!("/{service}/{method}"))),
            (Some(service), None) => return Ok(PathMatch::Prefix(format!("/{service}"))),
            (None, Some(method)) => format!("/{ANY}/{}", regex_lite::escape(&method)),
            (None, None) => return Ok(PathMatch::Prefix(String::new())),
        };
        self.pattern(pattern).map(PathMatch::Pattern)
    }

    /// Of several with one name, the first counts.
    fn values(
        &mut self,
        specs: impl Iterator<Item = ValueSpec>,
    ) -> Result<Vec<(String, ValueMatch)>, String> {
        let mut values: Vec<(String, ValueMatch)> = Vec::new();
        for ValueSpec { r#type, name, value } in specs {
            let value = match r#type.as_deref().unwrap_or("Exact") {
                "Exact" => ValueMatch::Exact(value),
                "RegularExpression" => ValueMatch::Pattern(self.pattern(value)?),
                other => return Err(format!("no match has the type {other}")),
            };
            if values.iter().all(|(known, _)| *known != name) {
                values.push((name, value));
            }
        }
        Ok(values)
    }

    fn pattern(&mut self, text: String) -> Result<String, String> {
        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err(format!(
                "a route may have {PATTERNS_MAX} regular expressions: divide it"
            ));
        }
        match table::compile(&text) {
            Ok(_) => Ok(text),
            Err(error) => Err(format!(
                "`{text}` is no regular expression that skep knows: {error}"
            )),
        }
    }

    fn filters(&mut self, specs: Vec<FilterSpec>) -> Result<Vec<Filter>, String> {
        let mut filters = Vec::new();
        for spec in specs {
            filters.extend(match spec.r#type.as_str() {
                "RequestHeaderModifier" => {
                    Some(Filter::RequestHeaders(checked(spec.request_header_modifier)?))
                }
                "ResponseHeaderModifier" => {
                    Some(Filter::ResponseHeaders(checked(spec.response_header_modifier)?))
                }
                "RequestRedirect" => Some(Filter::Redirect(spec.request_redirect)),
                "URLRewrite" => Some(Filter::Rewrite(spec.url_rewrite)),
                "CORS" => Some(Filter::Cors(spec.cors)),
                "RequestMirror" => self.mirror(&spec.request_mirror)?,
                "ExtensionRef" => Some(self.unknown_filter(&spec.extension_ref.kind_name())),
                other => Some(self.unknown_filter(other)),
            });
        }
        Ok(filters)
    }

    fn mirror(&mut self, spec: &MirrorSpec) -> Result<Option<Filter>, String> {
        if self.referrer.kind == GatewayKind::GrpcRoute {
            return Err(
                "calls are streams, and are not mirrored: remove the filter RequestMirror".to_owned(),
            );
        }
        let share = match &spec.fraction {
            Some(fraction) => (fraction.numerator, fraction.denominator.unwrap_or(100).max(1)),
            None => (spec.percent.unwrap_or(100), 100),
        };
        Ok(self
            .target(&spec.backend_ref)
            .ok()
            .map(|target| Filter::Mirror(target, share)))
    }

    fn unknown_filter(&mut self, name: &str) -> Filter {
        let message = if name == "NotConverted.skep.io" {
            "the filter NotConverted stands for a guard of the converted Ingress, so its requests get 500: keep the Ingress, \
             or remove the filter to serve everybody"
                .to_owned()
        } else {
            format!(
                "skep has no filter {name}, so its requests get 500: remove it, unless it guards the route"
            )
        };
        self.rules
            .unresolved
            .get_or_insert(Fault::new("InvalidKind", &message));
        Filter::Fail(message)
    }

    fn target(&mut self, reference: &Reference) -> Result<Target, String> {
        let namespace = reference.namespace.as_deref().filter(|_| !self.needs_grants);
        let referrer = Referrer {
            namespace: namespace.unwrap_or(self.referrer.namespace),
            ..self.referrer
        };
        referrer.backend(reference).map_err(|fault| {
            self.rules.unresolved.get_or_insert(fault.clone());
            fault.message
        })
    }
}

fn checked(modifier: HeaderModifier) -> Result<HeaderModifier, String> {
    let written = modifier
        .set
        .iter()
        .chain(&modifier.add)
        .map(|header| (&header.name, header.value.as_str()));
    for (name, value) in written.chain(modifier.remove.iter().map(|name| (name, ""))) {
        let shown = name.escape_debug();
        let name = HeaderName::try_from(name).map_err(|_| format!("`{shown}` is no name of a header"))?;
        if FRAMING_HEADERS.contains(&name.as_str()) {
            return Err(format!(
                "the header {name} belongs to the connection: remove it from the filter"
            ));
        }
        HeaderValue::from_bytes(value.as_bytes()).map_err(|_| {
            format!("the value of the header {name} has a line break or another control character")
        })?;
    }
    Ok(modifier)
}

/// `0s` is no limit.
fn timeout(text: Option<&str>) -> Result<Option<Duration>, String> {
    let limit = text.map(duration::parse).transpose()?;
    Ok(limit.filter(|limit| !limit.is_zero()))
}
