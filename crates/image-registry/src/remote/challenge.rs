//! Answers a registry's `WWW-Authenticate`: with the password, or with a token from the realm that it names.

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Uri};

use super::{
    Credentials,
    connect::{resolve, send_bytes},
    credentials::IDENTITY_TOKEN,
};
use crate::{
    Error, Result,
    http_client::{json, query, successful},
};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Challenge {
    Basic,
    Bearer { realm: String, service: String },
}

impl Challenge {
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        headers
            .get_all("www-authenticate")
            .iter()
            .find_map(|value| Self::parse(value.to_str().ok()?))
    }

    fn parse(text: &str) -> Option<Self> {
        let (scheme, parameters) = text.split_once(' ').unwrap_or((text, ""));
        match scheme.to_ascii_lowercase().as_str() {
            "basic" => Some(Self::Basic),
            "bearer" => Some(Self::Bearer {
                realm: parameter(parameters, "realm")?,
                service: parameter(parameters, "service").unwrap_or_default(),
            }),
            _ => None,
        }
    }

    /// The value for `Authorization`; `None` if that needs credentials and there are none.
    pub(super) async fn answer(
        &self,
        (registry, ca): (&Uri, &[u8]),
        scope: &str,
        credentials: Option<&Credentials>,
    ) -> Result<Option<String>> {
        let Self::Bearer { realm, service } = self else {
            return Ok(credentials.map(Credentials::basic));
        };
        let requested = query(&[("service", service), ("scope", scope)]);
        let with_query = format!(
            "{realm}{}{requested}",
            if realm.contains('?') { '&' } else { '?' }
        );
        let (url, request, body) = match credentials {
            Some(user) if user.username == IDENTITY_TOKEN => {
                let grant = query(&[
                    ("grant_type", "refresh_token"),
                    ("client_id", "skep"),
                    ("refresh_token", &user.password),
                ]);
                let request = Request::builder()
                    .method(Method::POST)
                    .header("content-type", "application/x-www-form-urlencoded");
                (realm, request, Bytes::from(format!("{requested}&{grant}")))
            }
            Some(user) => (
                &with_query,
                Request::builder().header("authorization", user.basic()),
                Bytes::new(),
            ),
            None => (&with_query, Request::builder(), Bytes::new()),
        };
        let subject = format!("cannot log in to {}", registry.host().unwrap_or_default());
        let response = send_bytes(&resolve(registry, url)?, ca, request, body).await?;
        let answer = json(successful(response, &subject).await?).await?;
        let token = answer["token"].as_str().or(answer["access_token"].as_str());
        let token = token.ok_or_else(|| Error::Denied(format!("{subject}: the answer has no token")))?;
        Ok(Some(format!("Bearer {token}")))
    }
}

fn parameter(parameters: &str, wanted: &str) -> Option<String> {
    let mut is_quoted = false;
    let pairs = parameters.split(|c| {
        is_quoted ^= c == '"';
        c == ',' && !is_quoted
    });
    let (_, value) = pairs
        .filter_map(|pair| pair.split_once('='))
        .find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
    Some(value.trim().trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_commas_do_not_separate_parameters() {
        let parsed = Challenge::parse(
            r#"bearer scope="repository:a:pull,realm=x", Realm="/token?a=b",service=registry"#,
        );
        assert_eq!(
            parsed,
            Some(Challenge::Bearer {
                realm: "/token?a=b".to_owned(),
                service: "registry".to_owned()
            })
        );
        assert_eq!(Challenge::parse("Bearer service=registry"), None);
    }
}
