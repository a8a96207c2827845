//! Options of routes: the annotations of ingress-nginx, with the prefix `nginx.ingress.kubernetes.io/`. If an annotation that
//! restricts access is invalid, unknown or another controller's, the routes are not served, instead of being served without the restriction.

mod affinity;
mod auth;
mod canary;
mod cors;
mod headers;
mod limits;
mod protocol;
mod retries;
mod template;
#[cfg(test)]
mod tests;
mod values;
mod warning;

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use http::StatusCode;
pub(crate) use skep_api::marks::ACCESS_LOG;
use skep_api::{Cidr, Ingress, names};
use skep_net_gateway::nginx::{self, OptionSupport};

use crate::{
    block,
    routes::Rewrite,
    upstream::{Endpoints, VerifiedTls},
};
pub(crate) use affinity::{Affinity, cookie};
pub(crate) use auth::{Auth, ClientCertificates, External, Requirement};
pub(crate) use canary::Canary;
pub(crate) use cors::Cors;
pub(crate) use headers::HeaderRule;
pub(crate) use limits::Limiter;
pub(crate) use protocol::Protocol;
pub(crate) use retries::Retries;
pub(crate) use template::{Template, Variable};
use warning::AnnotationError;
pub(crate) use warning::Warning;

/// Options of all routes of an Ingress.
#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) rewrite: Option<Rewrite>,
    /// Paths are regular expressions.
    pub(crate) regex: bool,
    /// Redirect from HTTP to HTTPS if the host has a certificate.
    pub(crate) https_redirect: bool,
    /// Redirect also without a certificate, because a proxy in front terminates TLS.
    pub(crate) force_https_redirect: bool,
    /// The maximum length of a request body.
    pub(crate) body_max: Option<u64>,
    /// True if a body is read to its end before the request goes to an endpoint.
    pub(crate) buffers_requests: bool,
    pub(crate) retries: Retries,
    /// Requests with the same value of this go to the same endpoint.
    pub(crate) hash_by: Option<Template>,
    /// The service for error pages, and for all requests while the route's has no endpoints.
    pub(crate) error_service: Option<String>,
    /// The statuses that get its pages.
    pub(crate) error_pages: Vec<StatusCode>,
    /// True if responses of endpoints get them too, and not only the proxy's own.
    pub(crate) intercepts_errors: bool,
    pub(crate) auth: Auth,
    /// True if TLS connections go to an endpoint as they are.
    pub(crate) passes_through: bool,
    pub(crate) headers: Vec<HeaderRule>,
    /// Clients to which no rate limit applies.
    pub(crate) unlimited: Vec<Cidr>,
    /// The connect timeout for endpoints.
    pub(crate) connect_timeout: Duration,
    /// The timeout between two reads from the client's body.
    pub(crate) send_timeout: Duration,
    /// The timeout between two reads from the endpoint's response.
    pub(crate) read_timeout: Duration,
    /// The protocol of the endpoints; defaults to the `appProtocol` of the service's port.
    pub(crate) protocol: Option<Protocol>,
    /// The check of the endpoints' certificates, which also asks for TLS.
    pub(crate) backend_tls: Option<VerifiedTls>,
    /// Allowed clients; all if empty.
    pub(crate) allowed: Vec<Cidr>,
    /// Denied clients.
    pub(crate) denied: Vec<Cidr>,
    /// The redirect for `/`.
    pub(crate) app_root: Option<Template>,
    /// The redirect for all requests, and its status.
    pub(crate) redirect: Option<(StatusCode, Template)>,
    /// The `Host` header sent to endpoints.
    pub(crate) upstream_host: Option<Template>,
    /// The `X-Forwarded-Prefix` header sent to endpoints.
    pub(crate) forwarded_prefix: Option<Template>,
    pub(crate) cors: Cors,
    pub(crate) affinity: Affinity,
    pub(crate) canary: Canary,
    pub(crate) limits: Vec<Limiter>,
    /// True if requests are written to the access log.
    pub(crate) access_log: bool,
    /// The reason why the routes are not served.
    pub(crate) refused: Option<String>,
    /// The burst of [`Self::limits`], as a multiple of their rate.
    burst: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            rewrite: None,
            regex: false,
            https_redirect: true,
            force_https_redirect: false,
            body_max: Some(1 << 20),
            buffers_requests: true,
            retries: Retries::default(),
            hash_by: None,
            error_service: None,
            error_pages: Vec::new(),
            intercepts_errors: true,
            auth: Auth::default(),
            passes_through: false,
            headers: Vec::new(),
            unlimited: Vec::new(),
            connect_timeout: Duration::from_secs(5),
            send_timeout: Duration::from_secs(60),
            read_timeout: Duration::from_secs(60),
            protocol: None,
            backend_tls: None,
            allowed: Vec::new(),
            denied: Vec::new(),
            app_root: None,
            redirect: None,
            upstream_host: None,
            forwarded_prefix: None,
            cors: Cors::default(),
            affinity: Affinity::default(),
            canary: Canary::default(),
            limits: Vec::new(),
            access_log: false,
            refused: None,
            burst: 5,
        }
    }
}

impl Options {
    /// Parses the annotations of an Ingress, and returns those that have no effect.
    pub(crate) fn read(ingress: &Ingress) -> (Self, Vec<Warning>) {
        let annotations = &ingress.metadata.annotations;
        let unknown_guards: BTreeSet<&str> = nginx::unknown_guards(ingress).collect();
        let mut options = Self::default();
        let mut warnings = Vec::new();
        options.access_log = annotations.get(ACCESS_LOG).is_some_and(|value| value == "true");
        let mut of_auth = Auth::read(ingress).map(|auth| options.auth = auth).err();
        for (key, value) in annotations {
            let name = key.strip_prefix(Ingress::OPTION);
            let error = match name {
                Some(name) if of_auth.as_ref().is_some_and(|(wrong, _)| *wrong == name) => {
                    of_auth.take().map(|(_, error)| error)
                }
                Some(name) => options.set(name, value.trim(), ingress).err(),
                None => None,
            };
            let is_missing_guard = unknown_guards.contains(key.as_str());
            let error = error.or(is_missing_guard.then_some(AnnotationError::Name));
            let support = name.and_then(nginx::support);
            warnings
                .extend(error.and_then(|error| Warning::of(key, value, error, support, is_missing_guard)));
        }
        let refusal = warnings.iter().find(|warning| warning.reason == "Refused");
        options.refused = refusal.map(|warning| warning.message.clone());
        (options, warnings)
    }

    /// The options of a route that is not served, for this reason.
    pub(crate) fn closed(why: &str) -> Self {
        Self {
            refused: Some(why.to_owned()),
            ..Self::default()
        }
    }

    /// [`Self::closed`] in place of these options: its requests are still logged if these ask for it.
    pub(crate) fn to_closed(&self, why: &str) -> Self {
        Self {
            access_log: self.access_log,
            ..Self::closed(why)
        }
    }

    /// The options of a route that only redirects.
    pub(crate) fn redirecting(status: StatusCode, target: Template) -> Self {
        Self {
            redirect: Some((status, target)),
            ..Self::default()
        }
    }

    /// The options of a route of the Gateway API: bodies of any length are passed on as they come.
    pub(crate) fn streaming(read_timeout: Duration) -> Self {
        Self {
            body_max: None,
            buffers_requests: false,
            send_timeout: read_timeout.max(Self::default().send_timeout),
            read_timeout,
            ..Self::default()
        }
    }

    /// The protocol to speak to these endpoints.
    pub(crate) fn protocol_for(&self, endpoints: &Endpoints) -> Protocol {
        match self.protocol.or(endpoints.protocol).unwrap_or(Protocol::Http) {
            Protocol::Http if self.backend_tls.is_some() => Protocol::Https,
            Protocol::Http2 if self.backend_tls.is_some() => Protocol::Http2Tls,
            protocol => protocol,
        }
    }

    /// True if the routes do not admit every request.
    pub(crate) fn is_guarded(&self) -> bool {
        !self.allowed.is_empty() || !self.denied.is_empty() || self.guards_requests()
    }

    /// True if it has a guard that needs more than the client's address.
    pub(crate) fn guards_requests(&self) -> bool {
        self.refused.is_some()
            || !self.limits.is_empty()
            || self.auth.is_required()
            || self.auth.certificates.is_some()
    }

    /// True if the lists of addresses let this one in.
    pub(crate) fn admits(&self, client: IpAddr) -> bool {
        (self.allowed.is_empty() || block::is_listed(&self.allowed, client))
            && !block::is_listed(&self.denied, client)
    }

    /// Applies an annotation. They are sorted by name, so `limit-burst-multiplier` precedes the limits, and a redirect its code.
    fn set(&mut self, name: &str, value: &str, ingress: &Ingress) -> Result<(), AnnotationError> {
        match name {
            "rewrite-target" if value.is_empty() => {}
            "rewrite-target" => {
                let (rewrite, problem) = Rewrite::read(value);
                self.rewrite = Some(rewrite);
                problem.map_or(Ok(()), |problem| Err(AnnotationError::Partly(problem)))?;
            }
            "ssl-passthrough" => {
                self.passes_through = values::flag(value)?;
                self.protocol = self.protocol.or(self.passes_through.then_some(Protocol::Https));
            }
            "use-regex" => self.regex = values::flag(value)?,
            "ssl-redirect" => self.https_redirect = values::flag(value)?,
            "force-ssl-redirect" => self.force_https_redirect = values::flag(value)?,
            "proxy-body-size" => self.body_max = values::size(value)?,
            "proxy-connect-timeout" => self.connect_timeout = values::seconds(value)?,
            "proxy-send-timeout" => self.send_timeout = values::seconds(value)?,
            "proxy-read-timeout" => self.read_timeout = values::seconds(value)?,
            "backend-protocol" => self.protocol = Some(Protocol::read(value)?),
            "whitelist-source-range" | "allowlist-source-range" => {
                self.allowed = block::list(value).map_err(AnnotationError::Value)?;
            }
            "denylist-source-range" => self.denied = block::list(value).map_err(AnnotationError::Value)?,
            "limit-allowlist" | "limit-whitelist" => {
                self.unlimited = block::list(value).map_err(AnnotationError::Value)?;
            }
            "app-root" => self.app_root = Some(values::template(value)?),
            "permanent-redirect" => {
                self.redirect = Some((StatusCode::MOVED_PERMANENTLY, values::template(value)?));
            }
            "temporal-redirect" => self.redirect = Some((StatusCode::FOUND, values::template(value)?)),
            "permanent-redirect-code" | "temporal-redirect-code" => {
                let status = values::redirect(value)?;
                let is_stated = ingress.option(name.trim_end_matches("-code")).is_some();
                if let Some(redirect) = self.redirect.as_mut().filter(|_| is_stated) {
                    redirect.0 = status;
                }
            }
            "upstream-vhost" => self.upstream_host = Some(values::template(value)?),
            "x-forwarded-prefix" => self.forwarded_prefix = Some(values::template(value)?),
            "upstream-hash-by" => self.hash_by = Some(values::template(value)?),
            "proxy-request-buffering" => self.buffers_requests = values::flag(value)?,
            "configuration-snippet" if ["false", "off"].contains(&value) => {}
            "configuration-snippet" => self.headers = HeaderRule::read_all(value)?,
            "default-backend" => self.error_service = Some(value.to_owned()),
            "custom-http-errors" if ingress.option("default-backend").is_none() => {
                return Err(AnnotationError::Value(
                    "name the Service with the pages in default-backend".to_owned(),
                ));
            }
            "custom-http-errors" => self.error_pages = values::error_statuses(value)?,
            "disable-proxy-intercept-errors" => self.intercepts_errors = !values::flag(value)?,
            "enable-access-log" => self.access_log |= values::flag(value)?,
            // The hosts of both are those of `Ingress::aliases`.
            "from-to-www-redirect" => values::either(value, "true", "false").map(drop)?,
            "server-alias" => {
                let problem = |alias: &str| {
                    Some(format!(
                        "`{alias}` {}",
                        names::host_pattern(&alias.to_ascii_lowercase())?
                    ))
                };
                values::items(value)
                    .find_map(problem)
                    .map_or(Ok(()), |problem| Err(AnnotationError::Partly(problem)))?;
            }
            _ if Auth::reads(name) && nginx::support(name) == Some(OptionSupport::Guard) => {}
            _ if name.starts_with("proxy-next-upstream") => self.retries.set(name, value)?,
            "limit-burst-multiplier" => self.burst = values::number(value)?,
            "limit-rps" => self.limit(values::number(value)?, Duration::from_secs(1)),
            "limit-rpm" => self.limit(values::number(value)?, Duration::from_secs(60)),
            _ if name == "enable-cors" || name.starts_with("cors-") => self.cors.set(name, value)?,
            _ if name == "affinity" || name.starts_with("session-cookie-") => {
                self.affinity.set(name, value)?;
            }
            _ if name.starts_with("canary") => self.canary.set(name, value)?,
            _ => return Err(AnnotationError::Name),
        }
        Ok(())
    }

    fn limit(&mut self, requests: u32, period: Duration) {
        if requests > 0 {
            self.limits.push(Limiter::new(
                period / requests,
                requests.saturating_mul(self.burst),
            ));
        }
    }
}
