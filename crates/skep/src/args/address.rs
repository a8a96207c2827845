//! Parses the address of a server.

pub(crate) const PORT: u16 = 7443;

/// Adds the default port if only the host is given; an IPv6 address gets brackets.
pub(crate) fn with_port(address: &str, port: u16) -> String {
    if address.parse::<std::net::Ipv6Addr>().is_ok() {
        return format!("[{address}]:{port}");
    }
    let after_host = address.rsplit(']').next().unwrap_or(address);
    if after_host.contains(':') {
        address.to_owned()
    } else {
        format!("{address}:{port}")
    }
}

/// Parses the address of a server, and adds the default port.
///
/// # Errors
/// If it is invalid; the message shows the syntax.
pub(crate) fn server_address(text: &str) -> Result<String, String> {
    let address = with_port(text.trim(), PORT);
    let is_address = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok_and(|port| port > 0));
    if is_address && skep_pki::endpoint(&address).is_ok() {
        Ok(address)
    } else {
        Err("write HOST or HOST:PORT, such as 10.0.0.1:7443".to_owned())
    }
}

/// A host name, or an IP address; IPv6 in brackets.
fn is_host(text: &str) -> bool {
    let in_brackets = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    match in_brackets {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !text.is_empty() && !text.contains([':', '/']),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_address_is_refused_before_connecting() {
        assert_eq!(server_address("10.0.0.1").as_deref(), Ok("10.0.0.1:7443"));
        for wrong in ["bad addr", "", "a:x", "a:0", ":7443", "https://a:7443"] {
            assert!(server_address(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_port_is_added_where_there_is_none() {
        for (given, whole) in [
            ("a.example", "a.example:7443"),
            ("10.0.0.1", "10.0.0.1:7443"),
            ("10.0.0.1:9", "10.0.0.1:9"),
            ("fd00::1", "[fd00::1]:7443"),
            ("[fd00::1]", "[fd00::1]:7443"),
            ("[fd00::1]:9", "[fd00::1]:9"),
        ] {
            assert_eq!(with_port(given, PORT), whole);
        }
    }
}
