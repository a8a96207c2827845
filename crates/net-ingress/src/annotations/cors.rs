//! CORS: cross-origin resource sharing.

use http::{
    HeaderMap, HeaderValue,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
        ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ORIGIN, VARY,
    },
};

use super::{AnnotationError, values};

/// Allows each origin by its name, so that unlike with `*` browsers send credentials.
const ANY_ORIGIN: &str = "$http_origin";

/// CORS settings.
#[derive(Debug)]
pub(crate) struct Cors {
    pub(crate) enabled: bool,
    /// Empty: all.
    origins: Vec<String>,
    methods: HeaderValue,
    headers: HeaderValue,
    exposed: Option<HeaderValue>,
    credentials: bool,
    max_age: u32,
}

impl Default for Cors {
    fn default() -> Self {
        Self {
            enabled: false,
            origins: Vec::new(),
            methods: HeaderValue::from_static("GET, PUT, POST, DELETE, PATCH, OPTIONS"),
            headers: HeaderValue::from_static(
                "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization",
            ),
            exposed: None,
            credentials: true,
            max_age: 1_728_000,
        }
    }
}

impl Cors {
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), AnnotationError> {
        match name {
            "enable-cors" => self.enabled = values::flag(value)?,
            "cors-allow-origin" => {
                values::header(value)?;
                let origins = value.split(',').map(|origin| origin.trim().to_owned());
                self.origins = origins.filter(|origin| !origin.is_empty()).collect();
                if self
                    .origins
                    .iter()
                    .any(|origin| origin.contains('$') && origin != ANY_ORIGIN)
                {
                    return Err(AnnotationError::Value(format!(
                        "write origins, * or {ANY_ORIGIN}"
                    )));
                }
                if self.origins.iter().any(|origin| origin == "*") {
                    self.origins.clear();
                }
            }
            "cors-allow-methods" => self.methods = values::header(value)?,
            "cors-allow-headers" => self.headers = values::header(value)?,
            "cors-expose-headers" => self.exposed = Some(values::header(value)?),
            "cors-allow-credentials" => self.credentials = values::flag(value)?,
            "cors-max-age" => self.max_age = values::number(value)?,
            _ => return Err(AnnotationError::Name),
        }
        Ok(())
    }

    /// Adds the CORS headers to a response; `is_preflight` for responses to preflight requests.
    pub(crate) fn apply(&self, origin: Option<&HeaderValue>, is_preflight: bool, answer: &mut HeaderMap) {
        if !self.enabled {
            return;
        }
        if self.origins.is_empty() {
            // Browsers send no credentials where every origin is allowed.
            answer.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
        } else {
            answer.append(VARY, HeaderValue::from_name(ORIGIN));
            let Some(origin) = origin.filter(|origin| self.allows(origin)) else {
                return;
            };
            answer.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            if self.credentials {
                answer.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
            }
        }
        if let Some(exposed) = &self.exposed {
            answer.insert(ACCESS_CONTROL_EXPOSE_HEADERS, exposed.clone());
        }
        if is_preflight {
            answer.insert(ACCESS_CONTROL_ALLOW_METHODS, self.methods.clone());
            answer.insert(ACCESS_CONTROL_ALLOW_HEADERS, self.headers.clone());
            answer.insert(ACCESS_CONTROL_MAX_AGE, self.max_age.into());
        }
    }

    fn allows(&self, origin: &HeaderValue) -> bool {
        let Ok(origin) = origin.to_str() else {
            return false;
        };
        self.origins.iter().any(|allowed| match allowed.split_once('*') {
            None => allowed == origin || allowed == ANY_ORIGIN,
            // `https://*.example.com` matches one label.
            Some((start, end)) => origin
                .strip_prefix(start)
                .and_then(|rest| rest.strip_suffix(end))
                .is_some_and(|label| !label.is_empty() && !label.contains(['.', '/', ':'])),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_origins_may_read_answers() {
        let mut cors = Cors::default();
        assert!(cors.set("enable-cors", "true").is_ok());
        let allowed = |cors: &Cors, origin: &str| {
            let mut answer = HeaderMap::new();
            cors.apply(Some(&origin.parse().unwrap()), false, &mut answer);
            let value = answer
                .get(ACCESS_CONTROL_ALLOW_ORIGIN)?
                .to_str()
                .unwrap()
                .to_owned();
            Some((value, answer.contains_key(ACCESS_CONTROL_ALLOW_CREDENTIALS)))
        };
        assert_eq!(allowed(&cors, "https://x.org"), Some(("*".into(), false)));
        assert!(
            cors.set("cors-allow-origin", "https://a.com, https://*.b.com")
                .is_ok()
        );
        assert_eq!(
            allowed(&cors, "https://a.com"),
            Some(("https://a.com".into(), true))
        );
        assert_eq!(
            allowed(&cors, "https://x.b.com"),
            Some(("https://x.b.com".into(), true))
        );
        for other in [
            "https://x.org",
            "http://a.com",
            "https://b.com",
            "https://x.y.b.com",
            "https://x.org/.b.com",
        ] {
            assert_eq!(allowed(&cors, other), None, "{other}");
        }
    }
}
