//! Logins: passwords (`auth-type: basic`), a service that is called for each request (`auth-url`), and client certificates.

use std::sync::Arc;

use http::{HeaderName, HeaderValue, Method};
use regex_lite::{Regex, RegexBuilder};
use skep_api::{AuthUrl, Ingress, ObjectKey};

use super::{AnnotationError, HeaderRule, Template, values};

/// The most memory of the pattern for subjects.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// The logins of an Ingress.
#[derive(Debug, Default)]
pub(crate) struct Auth {
    pub(crate) basic: Option<Basic>,
    pub(crate) external: Option<Box<External>>,
    pub(crate) certificates: Option<Arc<ClientCertificates>>,
    /// `satisfy: any`: a listed address or one login is enough.
    pub(crate) takes_any: bool,
}

/// Basic authentication.
#[derive(Debug)]
pub(crate) struct Basic {
    pub(crate) secret: ObjectKey,
    /// True if the secret has a key for each user, false if it has a file of `htpasswd`.
    pub(crate) is_map: bool,
    /// The value of `WWW-Authenticate`.
    pub(crate) challenge: HeaderValue,
}

/// The service that decides about requests.
#[derive(Debug)]
pub(crate) struct External {
    pub(crate) is_tls: bool,
    /// `None` for the host of the request.
    pub(crate) host: Option<String>,
    pub(crate) port: u16,
    pub(crate) target: Template,
    /// `None` for GET.
    pub(crate) method: Option<Method>,
    /// The value of `X-Auth-Request-Redirect`.
    pub(crate) redirect: Template,
    /// Further headers of the request to it.
    pub(crate) headers: Vec<HeaderRule>,
    /// The headers of its response that go to the backend.
    pub(crate) response_headers: Vec<HeaderName>,
    /// The URL of the login page, which replaces a 401.
    pub(crate) sign_in: Option<Template>,
    /// True if its cookies also go with error responses.
    pub(crate) always_sets_cookie: bool,
}

/// The certificates that clients need, for all paths of the host.
#[derive(Debug)]
pub(crate) struct ClientCertificates {
    /// That of the authorities.
    pub(crate) secret: ObjectKey,
    pub(crate) requirement: Requirement,
    /// The most intermediate certificates.
    pub(crate) depth: usize,
    pub(crate) subject: Option<Regex>,
    /// The redirect for clients without a valid certificate.
    pub(crate) error_page: Option<Template>,
    /// True if services get the whole certificate.
    pub(crate) is_passed_on: bool,
}

/// The values of `auth-tls-verify-client`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requirement {
    Always,
    /// A client may have none, but not an invalid one.
    Optional,
    /// The same, and the service judges those of unknown authorities.
    OfAnyAuthority,
}

/// An option and what is wrong with it.
pub(super) type Problem = (&'static str, AnnotationError);

/// The options of an Ingress that are set.
struct Reader<'a>(&'a Ingress);

impl Auth {
    /// Reads the options for logins, which depend on each other.
    ///
    /// # Errors
    /// If one is invalid, or asks for a login without the option that turns it on.
    pub(super) fn read(ingress: &Ingress) -> Result<Self, Problem> {
        let reader = Reader(ingress);
        let takes_any = reader.read("satisfy", |value| values::either(value, "any", "all"))?;
        Ok(Self {
            basic: reader.basic()?,
            external: reader.external()?.map(Box::new),
            certificates: reader.certificates()?.map(Arc::new),
            takes_any: takes_any.unwrap_or(false),
        })
    }

    /// True for the options that [`Self::read`] reads.
    pub(super) fn reads(name: &str) -> bool {
        name == "satisfy" || name.starts_with("auth-")
    }

    /// True if a request needs a password, or the consent of a service.
    pub(crate) fn is_required(&self) -> bool {
        self.basic.is_some() || self.external.is_some()
    }
}

impl ClientCertificates {
    /// True if both let the same clients in.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (&self.secret, self.requirement, self.depth) == (&other.secret, other.requirement, other.depth)
            && self.subject.as_ref().map(Regex::as_str) == other.subject.as_ref().map(Regex::as_str)
    }
}

impl Reader<'_> {
    fn text(&self, name: &str) -> Option<&str> {
        let value = self.0.option(name).map(str::trim);
        value.filter(|value| !["", "false", "off"].contains(value))
    }

    fn read<T>(
        &self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Result<T, AnnotationError>,
    ) -> Result<Option<T>, Problem> {
        self.text(name)
            .map(parse)
            .transpose()
            .map_err(|error| (name, error))
    }

    /// Fails if the option is set.
    fn needs(&self, name: &'static str, other: &str) -> Result<(), Problem> {
        let missing = |_: &str| Err::<(), _>(AnnotationError::Value(format!("add {other}")));
        self.read(name, missing).map(drop)
    }

    fn basic(&self) -> Result<Option<Basic>, Problem> {
        let wrong = |name, remedy: &str| (name, AnnotationError::Value(remedy.to_owned()));
        match self.text("auth-type") {
            None => return self.needs("auth-secret", "auth-type: basic").map(|()| None),
            Some("basic") => {}
            Some(_) => return Err(wrong("auth-type", "write basic")),
        }
        let is_map = self.read("auth-secret-type", |value| {
            values::either(value, "auth-map", "auth-file")
        })?;
        let realm = self
            .text("auth-realm")
            .unwrap_or_default()
            .replace('\\', r"\\")
            .replace('"', r#"\""#);
        let challenge = values::header(&format!(r#"Basic realm="{realm}""#));
        let secret = self.0.secret("auth-secret");
        Ok(Some(Basic {
            secret: secret
                .ok_or_else(|| wrong("auth-type", "name a secret of this namespace in auth-secret"))?,
            is_map: is_map.unwrap_or(false),
            challenge: challenge.map_err(|error| ("auth-realm", error))?,
        }))
    }

    fn certificates(&self) -> Result<Option<ClientCertificates>, Problem> {
        let wrong = |remedy: &str| AnnotationError::Value(remedy.to_owned());
        let requirement = match self.0.option("auth-tls-verify-client").map(str::trim) {
            Some("off") => return Ok(None),
            None | Some("on") => Requirement::Always,
            Some("optional") => Requirement::Optional,
            Some("optional_no_ca") => Requirement::OfAnyAuthority,
            Some(_) => {
                return Err((
                    "auth-tls-verify-client",
                    wrong("write on, off, optional or optional_no_ca"),
                ));
            }
        };
        let own = |_: &str| {
            self.0
                .secret("auth-tls-secret")
                .ok_or_else(|| wrong("name a secret of this namespace"))
        };
        let Some(secret) = self.read("auth-tls-secret", own)? else {
            self.needs("auth-tls-match-cn", "auth-tls-secret")?;
            return self
                .needs("auth-tls-verify-client", "auth-tls-secret")
                .map(|()| None);
        };
        let pattern = |text: &str| {
            let pattern = RegexBuilder::new(text).size_limit(PATTERN_BYTES_MAX).build();
            pattern.map_err(|error| wrong(&format!("write a pattern such as CN=ann: {error}")))
        };
        Ok(Some(ClientCertificates {
            secret,
            requirement,
            depth: self
                .read("auth-tls-verify-depth", values::number)?
                .map_or(1, |depth| depth as usize),
            subject: self.read("auth-tls-match-cn", pattern)?,
            error_page: self.read("auth-tls-error-page", values::template)?,
            is_passed_on: self
                .read("auth-tls-pass-certificate-to-upstream", values::flag)?
                .unwrap_or(false),
        }))
    }

    fn external(&self) -> Result<Option<External>, Problem> {
        let Some(url) = self.text("auth-url") else {
            return self.needs("auth-signin", "auth-url").map(|()| None);
        };
        let of_url = |problem| ("auth-url", AnnotationError::Value(problem));
        let url = AuthUrl::parse(url).map_err(of_url)?;
        let slash = if url.target.starts_with('/') { "" } else { "/" };
        let method = |value: &str| {
            let method = value.to_ascii_uppercase().parse();
            method.map_err(|_| AnnotationError::Value("write a method such as POST".to_owned()))
        };
        let parameter = self.text("auth-signin-redirect-param").unwrap_or("rd");
        let redirect = self.text("auth-request-redirect").unwrap_or("$request_uri");
        Ok(Some(External {
            is_tls: url.is_tls,
            host: url.host.map(str::to_ascii_lowercase),
            port: url.port,
            target: Template::parse(&format!("{slash}{}", url.target)).map_err(of_url)?,
            method: self.read("auth-method", method)?,
            redirect: values::template(redirect).map_err(|error| ("auth-request-redirect", error))?,
            headers: self
                .read("auth-snippet", HeaderRule::read_all)?
                .unwrap_or_default(),
            response_headers: self
                .read("auth-response-headers", values::header_names)?
                .unwrap_or_default(),
            sign_in: self.read("auth-signin", |url| values::template(&sign_in(url, parameter)))?,
            always_sets_cookie: self
                .read("auth-always-set-cookie", values::flag)?
                .unwrap_or(false),
        }))
    }
}

/// The URL of the login page, with the way back unless it has that.
fn sign_in(url: &str, parameter: &str) -> String {
    let query = url.split_once('?').map(|(_, query)| query);
    let mut pairs = query
        .unwrap_or_default()
        .split('&')
        .filter_map(|pair| pair.split_once('='));
    if pairs.any(|(name, value)| name == parameter && !value.is_empty()) {
        return url.to_owned();
    }
    let joint = if query.is_some() { '&' } else { '?' };
    format!("{url}{joint}{parameter}=$scheme://$http_host$escaped_request_uri")
}
