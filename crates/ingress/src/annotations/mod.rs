//! Options of routes: the annotations of ingress-nginx, with the prefix `nginx.ingress.kubernetes.io/`. If an annotation that
//! restricts access is invalid, unknown or another controller's, the routes are not served, instead of being served without the restriction.

mod affinity;
mod canary;
mod cors;
mod known;
mod limits;
mod values;

use std::{collections::BTreeSet, time::Duration};

pub(crate) use affinity::Affinity;
pub(crate) use canary::Canary;
pub(crate) use cors::Cors;
use http::{HeaderValue, StatusCode};
pub(crate) use limits::Limiter;
use skep_api::{Cidr, Ingress};

use crate::block;

/// Asks for an access log, on an Ingress or on a class.
pub(crate) const ACCESS_LOG: &str = "skep.io/access-log";

/// Options of all routes of an Ingress.
#[derive(Debug)]
pub(crate) struct Options {
    /// The rewritten path; `$1` stands for the first capture group.
    pub(crate) rewrite: Option<String>,
    /// Paths are regular expressions.
    pub(crate) regex: bool,
    /// Redirect from HTTP to HTTPS if the host has a certificate.
    pub(crate) https_redirect: bool,
    /// Redirect also without a certificate, because a proxy in front terminates TLS.
    pub(crate) force_https_redirect: bool,
    /// The maximum length of a request body.
    pub(crate) body_max: Option<u64>,
    /// The connect timeout for endpoints.
    pub(crate) connect_timeout: Duration,
    /// The timeout between two reads from the client's body.
    pub(crate) send_timeout: Duration,
    /// The timeout between two reads from the endpoint's response.
    pub(crate) read_timeout: Duration,
    /// The protocol of the endpoints; defaults to the `appProtocol` of the service's port.
    pub(crate) protocol: Option<Protocol>,
    /// Allowed clients; all if empty.
    pub(crate) allowed: Vec<Cidr>,
    /// Denied clients.
    pub(crate) denied: Vec<Cidr>,
    /// The redirect for `/`.
    pub(crate) app_root: Option<HeaderValue>,
    /// The redirect for all requests, and its status.
    pub(crate) redirect: Option<HeaderValue>,
    pub(crate) redirect_status: StatusCode,
    /// The `Host` header sent to endpoints.
    pub(crate) upstream_host: Option<HeaderValue>,
    /// The `X-Forwarded-Prefix` header sent to endpoints.
    pub(crate) forwarded_prefix: Option<HeaderValue>,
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

/// The protocol of endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Protocol {
    Http,
    /// TLS; the endpoint's certificate is not checked.
    Https,
    /// HTTP/2 without TLS, as gRPC uses it.
    Http2,
    /// HTTP/2 with TLS.
    Http2Tls,
}

/// An annotation that has no effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Warning {
    /// See [`crate::Notice::reason`].
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

/// Why an annotation was rejected.
enum AnnotationError {
    /// Its value is invalid; describes valid ones.
    Value(String),
    /// It is unknown.
    Name,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            rewrite: None,
            regex: false,
            https_redirect: true,
            force_https_redirect: false,
            body_max: Some(1 << 20),
            connect_timeout: Duration::from_secs(5),
            send_timeout: Duration::from_secs(60),
            read_timeout: Duration::from_secs(60),
            protocol: None,
            allowed: Vec::new(),
            denied: Vec::new(),
            app_root: None,
            redirect: None,
            redirect_status: StatusCode::MOVED_PERMANENTLY,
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
        let unknown_guards: BTreeSet<&str> = ingress.unknown_guards().collect();
        let (mut options, mut warnings) = (Self::default(), Vec::new());
        options.access_log = annotations.get(ACCESS_LOG).is_some_and(|value| value == "true");
        for (full, value) in annotations {
            let unknown = || "skep does not know it".to_owned();
            let (is_guard, problem) = match full.strip_prefix(Ingress::OPTION) {
                _ if unknown_guards.contains(full.as_str()) => (true, unknown()),
                None => continue,
                Some(name) => match options.set(name, value.trim()) {
                    Ok(()) => continue,
                    Err(AnnotationError::Value(right)) => {
                        (known::is_guard(name), format!("`{value}`: {right}"))
                    }
                    Err(AnnotationError::Name) if known::is_harmless(name, value) => continue,
                    Err(AnnotationError::Name) => (false, unknown()),
                },
            };
            let (reason, effect) = if is_guard {
                ("Refused", "its routes are not served, as it guards them")
            } else {
                ("Ignored", "it has no effect")
            };
            let message = format!("annotation {full}: {problem}: {effect}");
            if is_guard {
                options.refused.get_or_insert_with(|| message.clone());
            }
            warnings.push(Warning { reason, message });
        }
        (options, warnings)
    }

    /// The options of a route that is not served, for this reason.
    pub(crate) fn closed(why: &str) -> Self {
        Self {
            refused: Some(why.to_owned()),
            ..Self::default()
        }
    }

    /// True if the routes do not admit every request.
    pub(crate) fn is_guarded(&self) -> bool {
        self.refused.is_some()
            || !self.allowed.is_empty()
            || !self.denied.is_empty()
            || !self.limits.is_empty()
    }

    /// Applies an annotation. They are sorted by name, so `limit-burst-multiplier` precedes the limits.
    fn set(&mut self, name: &str, value: &str) -> Result<(), AnnotationError> {
        match name {
            "rewrite-target" => self.rewrite = (!value.is_empty()).then(|| value.to_owned()),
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
            "app-root" => self.app_root = Some(values::header(value)?),
            "permanent-redirect" => self.redirect = Some(values::header(value)?),
            "permanent-redirect-code" => self.redirect_status = values::redirect(value)?,
            "temporal-redirect" => {
                self.redirect = Some(values::header(value)?);
                self.redirect_status = StatusCode::FOUND;
            }
            "upstream-vhost" => self.upstream_host = Some(values::header(value)?),
            "x-forwarded-prefix" => self.forwarded_prefix = Some(values::header(value)?),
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

impl Protocol {
    fn read(text: &str) -> Result<Self, AnnotationError> {
        match text.to_ascii_uppercase().as_str() {
            "HTTP" | "AUTO_HTTP" => Ok(Self::Http),
            "HTTPS" => Ok(Self::Https),
            "GRPC" => Ok(Self::Http2),
            "GRPCS" => Ok(Self::Http2Tls),
            _ => Err(AnnotationError::Value(
                "write HTTP, HTTPS, GRPC or GRPCS".to_owned(),
            )),
        }
    }

    /// The protocol for the `appProtocol` of a service's port.
    pub(crate) fn of_port(app_protocol: &str) -> Option<Self> {
        match app_protocol {
            "https" | "HTTPS" => Some(Self::Https),
            "kubernetes.io/h2c" | "h2c" | "grpc" => Some(Self::Http2),
            _ => None,
        }
    }

    pub(crate) fn is_tls(self) -> bool {
        matches!(self, Self::Https | Self::Http2Tls)
    }

    pub(crate) fn is_http2(self) -> bool {
        matches!(self, Self::Http2 | Self::Http2Tls)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PREFIX: &str = Ingress::OPTION;

    fn read(annotations: &[(&str, &str)]) -> (Options, Vec<String>) {
        let mut ingress = Ingress::default();
        ingress.metadata.annotations = annotations
            .iter()
            .map(|(name, value)| (format!("{PREFIX}{name}"), (*value).to_owned()))
            .collect();
        let (options, warnings) = Options::read(&ingress);
        let warnings = warnings
            .into_iter()
            .map(|warning| format!("{}: {}", warning.reason, warning.message.replace(PREFIX, "")))
            .collect();
        (options, warnings)
    }

    #[test]
    fn options_are_read_as_ingress_nginx_reads_them() {
        let (options, warnings) = read(&[
            ("backend-protocol", "grpc"),
            ("limit-burst-multiplier", "2"),
            ("limit-rps", "10"),
            ("permanent-redirect", "https://b.com"),
            ("permanent-redirect-code", "308"),
            ("proxy-body-size", "8m"),
            ("proxy-buffering", "on"),
            ("proxy-read-timeout", "3600"),
            ("ssl-redirect", "false"),
            ("whitelist-source-range", "10.0.0.0/8,192.168.0.0/16"),
        ]);
        assert_eq!(warnings, [""; 0]);
        assert_eq!(options.protocol, Some(Protocol::Http2));
        assert_eq!(options.redirect_status, 308);
        assert_eq!(options.body_max, Some(8 << 20));
        assert_eq!(options.read_timeout, Duration::from_secs(3600));
        assert_eq!((options.allowed.len(), options.limits.len()), (2, 1));
        assert!(!options.https_redirect && options.refused.is_none());
    }

    #[test]
    fn unknown_guards_close_the_routes_and_other_annotations_do_not() {
        let (options, warnings) = read(&[
            ("auth-url", "http://auth/check"),
            ("custom-http-errors", "404"),
            ("enable-modsecurity", "false"),
            ("proxy-body-size", "much"),
        ]);
        assert!(options.refused.unwrap().contains("auth-url"));
        assert_eq!(options.body_max, Some(1 << 20));
        assert_eq!(
            warnings,
            [
                "Refused: annotation auth-url: skep does not know it: its routes are not served, as it guards them",
                "Ignored: annotation custom-http-errors: skep does not know it: it has no effect",
                "Ignored: annotation proxy-body-size: `much`: write a size such as 8m: it has no effect",
            ]
        );
    }

    #[test]
    fn a_guard_with_a_wrong_value_closes_the_routes() {
        for (name, value) in [
            ("whitelist-source-range", "office"),
            ("limit-rps", "few"),
            ("force-ssl-redirect", "yes please"),
            ("cors-allow-origin", "a\nb"),
        ] {
            let (options, warnings) = read(&[(name, value)]);
            assert!(options.refused.is_some(), "{name}");
            assert_eq!(warnings.len(), 1, "{name}");
        }
    }
}
