//! `backend-protocol`, and the `appProtocol` of a port.

use super::AnnotationError;

/// The protocol of endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Protocol {
    Http,
    /// TLS; the endpoint's certificate is not checked.
    Https,
    /// HTTP/2 without TLS, as gRPC uses it.
    Http2,
    /// HTTP/2 with TLS.
    Http2Tls,
}

impl Protocol {
    pub(super) fn read(text: &str) -> Result<Self, AnnotationError> {
        match text.to_ascii_uppercase().as_str() {
            "HTTP" | "AUTO_HTTP" => Ok(Self::Http),
            "HTTPS" => Ok(Self::Https),
            "GRPC" => Ok(Self::Http2),
            "GRPCS" => Ok(Self::Http2Tls),
            _ => Err(AnnotationError::Value(
                "write HTTP, HTTPS, GRPC or GRPCS".to_owned(),
            )),
        }
    }

    /// The protocol for the `appProtocol` of a service's port.
    pub(crate) fn of_port(app_protocol: &str) -> Option<Self> {
        match app_protocol {
            "https" | "HTTPS" => Some(Self::Https),
            "kubernetes.io/h2c" | "h2c" | "grpc" => Some(Self::Http2),
            _ => None,
        }
    }

    /// As `backend-protocol` has it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Https => "HTTPS",
            Self::Http2 => "GRPC",
            Self::Http2Tls => "GRPCS",
        }
    }

    pub(crate) fn is_tls(self) -> bool {
        matches!(self, Self::Https | Self::Http2Tls)
    }

    pub(crate) fn is_http2(self) -> bool {
        matches!(self, Self::Http2 | Self::Http2Tls)
    }
}
