//! The port arguments of `skep port-forward`.

use std::str::FromStr;

use skep_api::{IntOrString, names};

/// A local port and the port that it leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mapping {
    /// `None`: the remote port's number; 0: any free port.
    pub(super) local: Option<u16>,
    pub(super) remote: IntOrString,
}

impl FromStr for Mapping {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (local, remote) = match text.split_once(':') {
            None => (None, text),
            Some(("", remote)) => (Some(0), remote),
            Some((local, remote)) => {
                let local = local
                    .parse()
                    .map_err(|_| format!("`{local}` is not a port from 0 to 65535"))?;
                (Some(local), remote)
            }
        };
        let is_name = remote.contains(char::is_alphabetic) && names::dns_label(remote).is_none();
        let remote = match remote.parse() {
            Ok(number @ 1..=65535) => IntOrString::Int(number),
            _ if is_name => IntOrString::String(remote.to_owned()),
            _ => {
                return Err(format!(
                    "`{remote}` is neither a port from 1 to 65535 nor a port's name"
                ));
            }
        };
        Ok(Self { local, remote })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_local_port_is_given_free_or_the_same() {
        let local = |text: &str| text.parse::<Mapping>().unwrap().local;
        assert_eq!(["8080:http", ":80", "80"].map(local), [Some(8080), Some(0), None]);
    }

    #[test]
    fn malformed_ports_are_refused() {
        for text in ["", "0", "80:", "70000", "70000:80", "http:80", "1:2:3", "53/udp"] {
            assert!(text.parse::<Mapping>().is_err(), "{text}");
        }
    }
}
