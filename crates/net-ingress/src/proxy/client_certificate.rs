//! Admits requests by the certificate of their connection, and tells services of it.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use super::{direct::Direct, visit::Visit};
use crate::{
    annotations::Requirement,
    client_certificates::Verdict,
    routes::{ClientCheck, path},
};

impl Visit<'_> {
    /// The response if the host asks for a certificate, and the client has none that will do.
    pub(super) fn certificate_refusal(self, headers: &HeaderMap) -> Option<Direct> {
        let check = self.route.client_check.as_ref()?;
        let options = &check.options;
        let verdict = self.verdict(check);
        let is_asked = self.client.tls.as_ref().map(|tls| tls.is_asked_by(check));
        let why = match (&verdict, options.requirement) {
            // A browser reuses a connection for all hosts of its certificate; this status has it open another one.
            _ if is_asked == Some(false) => {
                let why =
                    "This connection was opened for another host, or before this one asked for certificates.";
                return Some(Direct::refuse(StatusCode::MISDIRECTED_REQUEST, why));
            }
            (None, Requirement::Always) => Some("This address needs a client certificate."),
            (Some(verdict), Requirement::OfAnyAuthority) if verdict.is_of_stranger() => None,
            (Some(verdict), _) if verdict.result.is_err() => {
                Some("The client certificate is expired, revoked, or of another authority.")
            }
            _ => None,
        };
        if let Some(why) = why {
            let page = options
                .error_page
                .as_ref()
                .and_then(|page| self.header(page, headers).ok());
            return Some(page.map_or(Direct::refuse(StatusCode::BAD_REQUEST, why), |page| {
                Direct::Redirect(StatusCode::FOUND, page)
            }));
        }
        let subject = verdict.as_ref().map_or("", |verdict| &verdict.subject);
        let is_other = options
            .subject
            .as_ref()
            .is_some_and(|pattern| !pattern.is_match(subject));
        is_other.then(|| {
            Direct::refuse(
                StatusCode::FORBIDDEN,
                "The subject of the client certificate is not let in.",
            )
        })
    }

    /// The headers about the certificate; an empty value removes one.
    pub(super) fn certificate_headers(self) -> Vec<(HeaderName, HeaderValue)> {
        let Some(check) = &self.route.client_check else {
            return Vec::new();
        };
        let texts = self
            .verdict(check)
            .map_or(["NONE", "", "", ""].map(str::to_owned), |verdict| {
                let result = verdict
                    .result
                    .as_ref()
                    .map_or_else(|error| format!("FAILED:{error}"), |()| "SUCCESS".to_owned());
                let pem = if check.options.is_passed_on {
                    &verdict.pem
                } else {
                    ""
                };
                [
                    result,
                    verdict.subject.clone(),
                    verdict.issuer.clone(),
                    path::escape_all(pem),
                ]
            });
        let names = [
            "ssl-client-verify",
            "ssl-client-subject-dn",
            "ssl-client-issuer-dn",
            "ssl-client-cert",
        ];
        let values = texts.map(|text| HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("")));
        names
            .map(HeaderName::from_static)
            .into_iter()
            .zip(values)
            .collect()
    }

    fn verdict(self, check: &ClientCheck) -> Option<Arc<Verdict>> {
        self.client.tls.as_ref()?.verdict(check)
    }
}
