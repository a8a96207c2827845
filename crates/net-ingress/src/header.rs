//! Header values that the server and the proxy both build.

use std::net::IpAddr;

use http::HeaderValue;

/// An address as the value of a header.
pub(crate) fn value_of(address: IpAddr) -> HeaderValue {
    HeaderValue::try_from(address.to_string()).expect("an address is made of digits, letters and signs")
}
