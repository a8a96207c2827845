//! Admits requests by the certificate of their connection, and passes it to services in headers.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use super::{context::RequestContext, direct::Direct};
use crate::{
    annotations::Requirement,
    client_certificates::Verification,
    routes::{ClientCheck, path},
};

impl RequestContext<'_> {
    /// The response if the host asks for a certificate, and the client has none that will do.
    pub(super) fn certificate_refusal(self, headers: &HeaderMap) -> Option<Direct> {
        let check = self.route.client_check.as_ref()?;
        let options = &check.options;
        let verification = self.verification(check);
        let is_requested = self
            .client
            .tls
            .as_ref()
            .map(|tls| tls.requested_certificate_for(check));
        let why = match (&verification, options.requirement) {
            // A browser reuses a connection for all hosts of its certificate; this status has it open another one.
            _ if is_requested == Some(false) => {
                let why =
                    "This connection was opened for another host, or before this one asked for certificates.";
                return Some(Direct::refuse(StatusCode::MISDIRECTED_REQUEST, why));
            }
            (None, Requirement::Always) => Some("This address needs a client certificate."),
            (Some(verification), Requirement::OfAnyAuthority) if verification.has_unknown_issuer() => None,
            (Some(verification), _) if verification.result.is_err() => {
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
        let subject = verification
            .as_ref()
            .map_or("", |verification| &verification.subject);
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
        let texts =
            self.verification(check)
                .map_or(["NONE", "", "", ""].map(str::to_owned), |verification| {
                    let result = verification
                        .result
                        .as_ref()
                        .map_or_else(|error| format!("FAILED:{error}"), |()| "SUCCESS".to_owned());
                    let pem = if check.options.is_passed_on {
                        &verification.pem
                    } else {
                        ""
                    };
                    [
                        result,
                        verification.subject.clone(),
                        verification.issuer.clone(),
                        path::escape_all(pem),
                    ]
                });
        let names = [
            "ssl-client-verify",
            "ssl-client-subject-dn",
            "ssl-client-issuer-dn",
            "ssl-client-cert",
        ];
        let values = texts
            .map(|text| HeaderValue::from_bytes(text.as_bytes()).unwrap_or(HeaderValue::from_static("")));
        names
            .map(HeaderName::from_static)
            .into_iter()
            .zip(values)
            .collect()
    }

    fn verification(self, check: &ClientCheck) -> Option<Arc<Verification>> {
        self.client.tls.as_ref()?.verification(check)
    }
}
