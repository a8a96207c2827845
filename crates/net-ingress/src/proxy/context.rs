//! A request on its route, and the values of nginx's variables.

use std::{
    borrow::Cow,
    sync::{Arc, OnceLock},
};

use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use skep_net_gateway::nginx::HeaderEffect;

use super::{Worker, direct::Direct, forwarded::Origin};
use crate::{
    annotations::{HeaderRule, Template, Variable, cookie},
    routes::{Route, path},
    server::Client,
};

/// The facts of a request that stay while its head is changed for an endpoint.
#[derive(Clone, Copy)]
pub(super) struct RequestContext<'a> {
    pub(super) worker: &'a Arc<Worker>,
    pub(super) client: &'a Client,
    pub(super) origin: Origin,
    pub(super) route: &'a Route,
    pub(super) method: &'a Method,
    pub(super) uri: &'a Uri,
    pub(super) authority: &'a HeaderValue,
    /// In lower case, without port.
    pub(super) host: &'a str,
    /// In its normal form.
    pub(super) path: &'a str,
    pub(super) id: &'a HeaderValue,
    /// The groups of the route's pattern, captured at their first use.
    pub(super) groups: &'a OnceLock<Vec<String>>,
}

impl<'a> RequestContext<'a> {
    /// The headers that these rules replace in a request; an empty value removes one.
    pub(super) fn request_changes(
        self,
        rules: &[HeaderRule],
        headers: &HeaderMap,
    ) -> Vec<(HeaderName, HeaderValue)> {
        let all = self.expand_rules(rules, headers);
        let of_request = all.filter(|(effect, ..)| *effect == HeaderEffect::SetRequest);
        of_request.map(|(_, name, value)| (name, value)).collect()
    }

    /// A value that a request makes invalid counts as empty.
    pub(super) fn expand_rules(
        self,
        rules: &[HeaderRule],
        headers: &HeaderMap,
    ) -> impl Iterator<Item = (HeaderEffect, HeaderName, HeaderValue)> {
        rules.iter().map(move |rule| {
            let value = self
                .header(&rule.value, headers)
                .unwrap_or(HeaderValue::from_static(""));
            (rule.effect, rule.name.clone(), value)
        })
    }

    /// A template as the value of a header.
    pub(super) fn header(self, template: &Template, headers: &HeaderMap) -> Result<HeaderValue, Direct> {
        let value = self
            .expand(template, headers)
            .and_then(|text| HeaderValue::from_bytes(text.as_bytes()).ok());
        value.ok_or_else(|| {
            Direct::refuse(
                StatusCode::BAD_REQUEST,
                "The request does not fit into a header of this Ingress.",
            )
        })
    }

    /// A template with the values of this request; `None` if it is too long.
    pub(super) fn expand(self, template: &Template, headers: &HeaderMap) -> Option<String> {
        template.expand(|variable| self.value(variable, headers))
    }

    /// Parts of the path are percent-encoded again: decoded, they could end a header or begin a query.
    pub(super) fn value<'b>(self, variable: &Variable, headers: &'b HeaderMap) -> Cow<'b, str>
    where
        'a: 'b,
    {
        let text = |value: &'b HeaderValue| String::from_utf8_lossy(value.as_bytes());
        let route = self.route;
        let query = self.uri.query().unwrap_or_default();
        match variable {
            Variable::Group(number) => self.groups().get(*number).map_or("", String::as_str).into(),
            Variable::Header(name) => headers.get(name).map_or_default(text),
            Variable::Cookie(name) => cookie(headers, name).unwrap_or_default().into(),
            Variable::Argument(name) => {
                let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
                let found = pairs.find(|(other, _)| other.eq_ignore_ascii_case(name));
                found.map_or("", |(_, value)| value).into()
            }
            Variable::Target => self.target().into(),
            Variable::EscapedTarget => path::escape_all(self.target()).into(),
            Variable::Path => path::encode(self.path).into(),
            Variable::Query => query.into(),
            Variable::QuerySign => if query.is_empty() { "" } else { "?" }.into(),
            Variable::Method => self.method.as_str().into(),
            Variable::Scheme => if self.origin.is_https { "https" } else { "http" }.into(),
            Variable::Host => self.host.into(),
            Variable::Authority => text(self.authority),
            Variable::Port => self.client.port.to_string().into(),
            Variable::Client => self.origin.client.to_string().into(),
            Variable::ForwardedFor => {
                let claimed = headers.get_all("x-forwarded-for").iter().map(text);
                Vec::from_iter(claimed.chain([self.client.address.to_string().into()]))
                    .join(", ")
                    .into()
            }
            Variable::RequestId => text(self.id),
            Variable::Namespace => route.ingress.namespace.as_str().into(),
            Variable::Ingress => route.ingress.name.as_str().into(),
            Variable::Service => route.service.name.as_str().into(),
            Variable::ServicePort => match route.service.port.name.as_str() {
                "" => route.service.port.number.to_string().into(),
                name => name.into(),
            },
            Variable::Location => (&*route.path).into(),
        }
    }

    fn groups(self) -> &'a [String] {
        self.groups.get_or_init(|| {
            let groups = self
                .route
                .pattern
                .as_ref()
                .and_then(|pattern| pattern.captures(self.path));
            let groups = groups.iter().flat_map(|groups| groups.iter().take(10));
            groups
                .map(|group| path::encode(group.map_or("", |group| group.as_str())))
                .collect()
        })
    }

    /// Path and query, as they were sent.
    pub(super) fn target(self) -> &'a str {
        self.uri.path_and_query().map_or("/", |target| target.as_str())
    }

    /// Sets headers to the values of variables.
    pub(super) fn set_variables(self, headers: &mut HeaderMap, variables: &[(&'static str, Variable)]) {
        for (name, variable) in variables {
            if let Ok(value) = HeaderValue::from_bytes(self.value(variable, headers).as_bytes()) {
                super::edits::replace(headers, [(HeaderName::from_static(name), value)]);
            }
        }
    }
}
