//! HTTPS to an ACME server.

use std::{pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt, Full};
use instant_acme::{BodyWrapper, BytesResponse, HttpClient};
use skep_http::{Options, Trust};

use super::{AcmeError, Server, signer::Signer};
use crate::x509::chain;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The client of one account with an ACME server.
#[derive(Clone)]
pub(super) struct Http {
    options: Options,
    signer: Arc<Signer>,
}

impl Http {
    /// # Errors
    /// If the server's CA cannot be read, or this machine trusts none.
    pub(super) fn new(server: &Server, signer: Arc<Signer>) -> Result<Self, AcmeError> {
        let options = options(server)?;
        Ok(Self { options, signer })
    }
}

/// The HTTP options for an ACME server: its trusted roots, and the timeout.
pub(super) fn options(server: &Server) -> Result<Options, AcmeError> {
    let trust = match &server.roots {
        _ if server.skip_tls_verify => Trust::Any,
        Some(text) => {
            chain(text).map_err(|error| AcmeError::Roots(error.to_string()))?;
            Trust::Bundle(text.clone().into())
        }
        None => Trust::Machine,
    };
    trust
        .client_config()
        .map_err(|error| AcmeError::Roots(error.to_string()))?;
    Ok(Options {
        trust,
        timeout: TIMEOUT,
        ..Options::default()
    })
}

impl HttpClient for Http {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let Self { options, signer } = self.clone();
        Box::pin(async move {
            let (mut head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let mut body = body.to_bytes();
            if head.method == http::Method::POST {
                body = signer.sign(&body).ok_or(instant_acme::Error::Crypto)?.into();
            }
            let mut url = std::mem::take(&mut head.uri).into_parts();
            // ACME has no plain HTTP (RFC 8555, 6.1), whatever a directory says.
            url.scheme = Some(http::uri::Scheme::HTTPS);
            head.uri = url
                .try_into()
                .map_err(|error| instant_acme::Error::Other(Box::new(error)))?;
            let server = head.uri.authority().map_or_default(ToString::to_string);
            let response = skep_http::fetch(Request::from_parts(head, body), &options).await;
            let response =
                response.map_err(|error| instant_acme::Error::Other(format!("{server}: {error}").into()))?;
            Ok(response.map(Full::new).into())
        })
    }
}
