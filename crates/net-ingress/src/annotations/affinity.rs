//! Session affinity by cookie.

use std::fmt::Write;

use http::{HeaderMap, HeaderValue, header::COOKIE};

use super::{AnnotationError, values};

/// The cookie that names a client's endpoint.
#[derive(Debug)]
pub(crate) struct Affinity {
    pub(crate) enabled: bool,
    name: String,
    path: String,
    domain: Option<String>,
    max_age: Option<u32>,
    same_site: Option<String>,
    secure: bool,
}

impl Default for Affinity {
    fn default() -> Self {
        Self {
            enabled: false,
            name: "INGRESSCOOKIE".to_owned(),
            path: "/".to_owned(),
            domain: None,
            max_age: None,
            same_site: None,
            secure: false,
        }
    }
}

impl Affinity {
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), AnnotationError> {
        match name {
            "affinity" if value == "cookie" => self.enabled = true,
            "affinity" => return Err(AnnotationError::Value("write cookie".to_owned())),
            "session-cookie-name" => self.name = text(value)?,
            "session-cookie-path" => self.path = text(value)?,
            "session-cookie-domain" => self.domain = Some(text(value)?),
            "session-cookie-max-age" | "session-cookie-expires" => {
                self.max_age = Some(values::number(value)?);
            }
            "session-cookie-samesite" => self.same_site = Some(text(value)?),
            "session-cookie-secure" => self.secure = values::flag(value)?,
            _ => return Err(AnnotationError::Name),
        }
        Ok(())
    }

    /// The endpoint that the client's cookie names.
    pub(crate) fn endpoint(&self, headers: &HeaderMap) -> Option<u64> {
        u64::from_str_radix(cookie(headers, &self.name)?, 16).ok()
    }

    /// The cookie that names this endpoint.
    pub(crate) fn cookie(&self, endpoint: u64, is_https: bool) -> Option<HeaderValue> {
        let mut text = format!("{}={endpoint:016x}; Path={}; HttpOnly", self.name, self.path);
        if let Some(domain) = &self.domain {
            write!(text, "; Domain={domain}").ok()?;
        }
        if let Some(seconds) = self.max_age {
            write!(text, "; Max-Age={seconds}").ok()?;
        }
        if let Some(same_site) = &self.same_site {
            write!(text, "; SameSite={same_site}").ok()?;
        }
        if self.secure || is_https {
            text.push_str("; Secure");
        }
        HeaderValue::from_bytes(text.as_bytes()).ok()
    }
}

/// A word within a cookie.
fn text(value: &str) -> Result<String, AnnotationError> {
    if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_graphic() && byte != b';') {
        return Ok(value.to_owned());
    }
    Err(AnnotationError::Value(
        "write one word without a semicolon".to_owned(),
    ))
}

/// The value of a cookie of a request.
pub(crate) fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers
        .get_all(COOKIE)
        .iter()
        .filter_map(|line| line.to_str().ok())
        .flat_map(|line| line.split(';'))
        .filter_map(|pair| pair.trim().split_once('='))
        .find_map(|(found, value)| (found == name).then_some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cookie_that_was_set_names_the_endpoint() {
        let mut affinity = Affinity::default();
        assert!(affinity.set("session-cookie-name", "route").is_ok());
        assert!(affinity.set("session-cookie-name", "a; b").is_err());
        assert!(affinity.set("session-cookie-domain", ".a.com").is_ok());
        let set = affinity.cookie(0xab, true).unwrap();
        assert_eq!(
            set,
            "route=00000000000000ab; Path=/; HttpOnly; Domain=.a.com; Secure"
        );
        let mut headers = HeaderMap::new();
        headers.append(COOKIE, HeaderValue::from_static("theme=dark"));
        headers.append(COOKIE, HeaderValue::from_static("a=b; route=00000000000000ab"));
        assert_eq!(affinity.endpoint(&headers), Some(0xab));
        assert_eq!(Affinity::default().endpoint(&headers), None);
    }
}
