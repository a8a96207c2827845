//! Values of annotations with nginx's variables, such as `https://example.com$request_uri`.

use std::borrow::Cow;

use http::HeaderName;

/// The longest expansion: a text may repeat a variable any number of times.
const BYTES_MAX: usize = 16 << 10;

/// The most variables in a text: each request pays for them.
const VARIABLES_MAX: usize = 32;

/// A text with variables.
#[derive(Clone, Debug, Default)]
pub(crate) struct Template(Vec<Part>);

#[derive(Clone, Debug)]
enum Part {
    Text(String),
    Variable(Variable),
}

/// A fact of a request or of its route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Variable {
    /// A capture group of the route's pattern.
    Group(usize),
    Header(HeaderName),
    Cookie(String),
    /// A parameter of the query.
    Argument(String),
    /// Path and query, as they were sent.
    Target,
    /// The same, escaped for a query.
    EscapedTarget,
    /// The decoded path in its normal form.
    Path,
    Query,
    /// `?` if there is a query.
    QuerySign,
    Method,
    Scheme,
    /// In lower case, without port.
    Host,
    /// Host and port, as they were sent.
    Authority,
    Port,
    Client,
    /// The client's `X-Forwarded-For`, and then its address.
    ForwardedFor,
    RequestId,
    Namespace,
    Ingress,
    Service,
    ServicePort,
    /// The path of the rule.
    Location,
}

impl Variable {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "request_uri" => Self::Target,
            "escaped_request_uri" => Self::EscapedTarget,
            "uri" | "document_uri" => Self::Path,
            "args" | "query_string" => Self::Query,
            "is_args" => Self::QuerySign,
            "request_method" => Self::Method,
            "scheme" | "pass_access_scheme" => Self::Scheme,
            "host" => Self::Host,
            "http_host" | "best_http_host" => Self::Authority,
            "server_port" | "pass_port" => Self::Port,
            "remote_addr" | "binary_remote_addr" => Self::Client,
            "proxy_add_x_forwarded_for" => Self::ForwardedFor,
            "req_id" | "request_id" => Self::RequestId,
            "namespace" => Self::Namespace,
            "ingress_name" => Self::Ingress,
            "service_name" => Self::Service,
            "service_port" => Self::ServicePort,
            "location_path" => Self::Location,
            _ => match name.split_once('_') {
                Some(("http", header)) => Self::Header(header.replace('_', "-").parse().ok()?),
                Some(("cookie", cookie)) => Self::Cookie(cookie.to_owned()),
                Some(("arg", argument)) => Self::Argument(argument.to_owned()),
                _ => Self::Group(name.parse().ok().filter(|group| (1..=9).contains(group))?),
            },
        })
    }
}

impl Template {
    /// Reads a text.
    ///
    /// # Errors
    /// Names a variable that skep does not have.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        match Self::lenient(text) {
            (template, None) => Ok(template),
            (_, Some(problem)) => Err(problem),
        }
    }

    /// Reads a text, in which unknown variables stay literal. Also returns the problem with the first of these.
    pub(crate) fn lenient(text: &str) -> (Self, Option<String>) {
        let mut pieces = text.splitn(VARIABLES_MAX + 1, '$');
        let mut parts = vec![Part::Text(pieces.next().unwrap_or_default().to_owned())];
        let is_crowded = text.matches('$').count() > VARIABLES_MAX;
        let mut problem =
            is_crowded.then(|| format!("it has more than {VARIABLES_MAX} variables: write fewer"));
        for piece in pieces {
            let (name, rest) = split_name(piece);
            if let Some(variable) = Variable::named(name) {
                parts.extend([Part::Variable(variable), Part::Text(rest.to_owned())]);
                continue;
            }
            parts.push(Part::Text(format!("${piece}")));
            problem.get_or_insert_with(|| {
                format!(
                    "skep has no variable `${name}`: write one such as $request_uri, $host or $http_origin"
                )
            });
        }
        (Self(parts), problem)
    }

    /// The text with the values of its variables; `None` if it is too long.
    pub(crate) fn expand<'a>(&self, value: impl Fn(&Variable) -> Cow<'a, str>) -> Option<String> {
        let mut text = String::new();
        for part in &self.0 {
            match part {
                Part::Text(part) => text.push_str(part),
                Part::Variable(variable) => text.push_str(&value(variable)),
            }
            if text.len() > BYTES_MAX {
                return None;
            }
        }
        Some(text)
    }
}

/// The name at the start of what follows a dollar sign, and the rest. A group has one digit.
fn split_name(piece: &str) -> (&str, &str) {
    if let Some(braced) = piece.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        return braced;
    }
    if piece.starts_with(|sign: char| sign.is_ascii_digit()) {
        return piece.split_at(1);
    }
    let end = piece.find(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_');
    piece.split_at(end.unwrap_or(piece.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_ends_where_nginx_ends_it() {
        let (template, problem) = Template::lenient("$host.${scheme}s/$12$http_x_a$nope$");
        assert_eq!(
            template
                .expand(|variable| format!("<{variable:?}>").into())
                .unwrap(),
            r#"<Host>.<Scheme>s/<Group(1)>2<Header("x-a")>$nope$"#
        );
        assert!(problem.unwrap().contains("`$nope`"));
    }

    #[test]
    fn a_text_that_repeats_a_variable_has_a_limit() {
        assert!(Template::parse(&"$1".repeat(33)).is_err());
        let template = Template::parse(&"$1".repeat(32)).unwrap();
        assert_eq!(template.expand(|_| "a".repeat(1000).into()), None);
    }
}
