//! Checks passwords, and asks the service of `auth-url`.

use std::sync::OnceLock;

use http::{
    HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri,
    header::{AUTHORIZATION, HOST, SET_COOKIE, WWW_AUTHENTICATE},
};
use skep_net_gateway::nginx::HeaderEffect;

use super::{
    attempts::Proxied,
    context::RequestContext,
    direct::Direct,
    edits::{self, Edits},
    gate, hop,
};
use crate::{
    annotations::{External, Protocol, Variable},
    routes::path,
    upstream::Upload,
};

/// Headers for the backend; an empty value removes one.
type Identity = Vec<(HeaderName, HeaderValue)>;

impl RequestContext<'_> {
    /// Admits a request, with the headers that identify its sender.
    pub(super) async fn log_in(self, headers: &HeaderMap, edits: &mut Edits) -> Result<Identity, Direct> {
        let auth = &self.route.options.auth;
        // However a request gets in, these headers never come from the client.
        let names = auth
            .external
            .iter()
            .flat_map(|external| &external.response_headers);
        let nobody = names
            .map(|name| (name.clone(), HeaderValue::from_static("")))
            .collect();
        if auth.takes_any && gate::is_listed(&self.route.options, self.origin) {
            return Ok(nobody);
        }
        let has_password = match &self.route.passwords {
            Some(passwords) => passwords.admit(headers.get(AUTHORIZATION)).await,
            None => false,
        };
        let challenge = auth
            .basic
            .as_ref()
            .filter(|_| !has_password)
            .map(|basic| &basic.challenge);
        let is_decided = if auth.takes_any {
            has_password
        } else {
            challenge.is_some()
        };
        let refusal = match auth.external.as_ref().filter(|_| !is_decided) {
            Some(external) => match self.query_auth_service(external, headers, edits).await {
                Err(Direct::Refused(..)) if challenge.is_some() => None,
                Err(refusal) => Some(refusal),
                identity => return identity,
            },
            None if challenge.is_none() => return Ok(nobody),
            None => None,
        };
        let why = if headers.contains_key(AUTHORIZATION) {
            "The user or the password is wrong."
        } else {
            "This address needs a password."
        };
        let refusal = refusal.unwrap_or(Direct::refuse(StatusCode::UNAUTHORIZED, why));
        if refusal.status() != StatusCode::UNAUTHORIZED {
            return Err(refusal);
        }
        if let Some(challenge) = challenge {
            edits.push(HeaderEffect::AddAlways, WWW_AUTHENTICATE, challenge.clone());
        }
        match auth
            .external
            .as_ref()
            .and_then(|external| external.sign_in.as_ref())
        {
            Some(url) => Err(Direct::Redirect(StatusCode::FOUND, self.header(url, headers)?)),
            None => Err(refusal),
        }
    }

    async fn query_auth_service(
        self,
        external: &External,
        headers: &HeaderMap,
        edits: &mut Edits,
    ) -> Result<Identity, Direct> {
        let request = self.question(external, headers)?;
        let protocol = if external.is_tls {
            Protocol::Https
        } else {
            Protocol::Http
        };
        let answer = match &self.route.login_upstream {
            Some(upstream) => self.subrequest(upstream, protocol, request).await,
            None => self.subrequest_to_own_host(request).await,
        };
        let (status, answer) = answer.map_err(|answer| unusable(&answer))?.into_head(self.worker);
        let effect = if external.always_sets_cookie {
            HeaderEffect::AddAlways
        } else {
            HeaderEffect::AddOnSuccess
        };
        for cookie in answer.get_all(SET_COOKIE) {
            edits.push(effect, SET_COOKIE, cookie.clone());
        }
        match status {
            _ if status.is_success() => {
                let header = |name: &HeaderName| (name.clone(), hop::joined(&answer, name, b", "));
                Ok(external.response_headers.iter().map(header).collect())
            }
            StatusCode::UNAUTHORIZED => {
                for challenge in answer.get_all(WWW_AUTHENTICATE) {
                    edits.push(HeaderEffect::AddAlways, WWW_AUTHENTICATE, challenge.clone());
                }
                Err(Direct::refuse(status, "This address needs a login."))
            }
            StatusCode::FORBIDDEN => Err(Direct::refuse(
                status,
                "The login service has refused the request.",
            )),
            _ => Err(failure(&format!(
                "it has answered {status}, where 2xx, 401 or 403 is expected"
            ))),
        }
    }

    /// The request to the service: the client's headers without a body, and those that describe the original request.
    fn question(self, external: &External, headers: &HeaderMap) -> Result<Request<Upload>, Direct> {
        let method = external.method.clone();
        let mut request = self.own_request(method.clone().unwrap_or(Method::GET), headers.clone());
        let target = self
            .expand(&external.target, headers)
            .and_then(|target| Uri::try_from(target).ok());
        *request.uri_mut() = target.ok_or_else(|| failure("the request does not fit into it"))?;
        let own = request.headers_mut();
        let mut variables = vec![
            ("x-original-method", Variable::Method),
            ("x-real-ip", Variable::Client),
        ];
        if method.is_some() {
            variables.extend([
                ("x-original-uri", Variable::Target),
                ("x-scheme", Variable::Scheme),
            ]);
        }
        self.set_variables(own, &variables);
        let url =
            [Variable::Scheme, Variable::Authority, Variable::Target].map(|part| self.value(&part, headers));
        let texts = [
            (HOST, external.host.as_deref().unwrap_or(self.host).to_owned()),
            (
                HeaderName::from_static("x-original-url"),
                format!("{}://{}{}", url[0], url[1], url[2]),
            ),
            (
                HeaderName::from_static("x-sent-from"),
                "nginx-ingress-controller".to_owned(),
            ),
        ];
        let value =
            |text: String| HeaderValue::try_from(text.into_bytes()).unwrap_or(HeaderValue::from_static(""));
        edits::replace(own, texts.map(|(name, text)| (name, value(text))));
        let redirect = (
            HeaderName::from_static("x-auth-request-redirect"),
            self.header(&external.redirect, headers)?,
        );
        edits::replace(own, self.certificate_headers().into_iter().chain([redirect]));
        edits::replace(own, self.request_changes(&external.headers, headers));
        Ok(request)
    }

    /// Passes the question to the route of its path on the request's host. nginx would find its own address by that name.
    async fn subrequest_to_own_host(self, request: Request<Upload>) -> Result<Proxied, Direct> {
        let method = request.method().clone();
        let uri = request.uri().clone();
        let path = path::normal(uri.path()).unwrap_or_default();
        let route = self.worker.proxy.router.find(self.host, &path);
        let route = route.filter(|route| route.options.auth.external.is_none() && route.passwords.is_none());
        let route = route
            .ok_or_else(|| failure("no Ingress of this host serves its path without a login: add one"))?;
        let context = RequestContext {
            route: &route,
            method: &method,
            uri: &uri,
            path: &path,
            groups: &OnceLock::new(),
            ..self
        };
        if let Some(refusal) = gate::refusal(context) {
            return Err(refusal);
        }
        let changes = context.request_changes(&route.options.headers, request.headers());
        Box::pin(context.forward(request, changes, &mut Edits::default(), None)).await
    }
}

/// The response if the service gives no verdict; nginx's is a 500 too.
fn failure(details: &str) -> Direct {
    Direct::Failed(
        StatusCode::INTERNAL_SERVER_ERROR,
        "The login cannot be checked.",
        details.to_owned(),
    )
    .at("auth-url")
}

fn unusable(answer: &Direct) -> Direct {
    match answer {
        Direct::Failed(_, _, details) => failure(details.trim_start_matches("auth-url: ")),
        Direct::Refused(_, why) => failure(why),
        _ => failure("it gives no answer"),
    }
}
