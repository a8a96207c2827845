//! Domains with name servers of their own.

use std::{
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

const DNS_PORT: u16 = 53;

/// The name servers of a domain and all names below it, written `corp.example=10.0.0.1,10.0.0.2:5353`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DomainServers {
    /// The domain, in lower case, without a final dot.
    pub domain: String,
    /// Its name servers, the preferred one first.
    pub servers: Vec<SocketAddr>,
}

impl FromStr for DomainServers {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let usage = || format!("`{text}` should look like corp.example=10.0.0.1,10.0.0.2:5353");
        let (domain, servers) = text.split_once('=').ok_or_else(usage)?;
        let domain = domain.trim_matches('.').to_ascii_lowercase();
        if domain.is_empty() {
            return Err(usage());
        }
        let address = |server: &str| {
            let bare = server
                .parse::<IpAddr>()
                .map(|address| SocketAddr::new(address, DNS_PORT));
            bare.or_else(|_| server.parse()).map_err(|_| {
                format!("`{server}` is not the IP address of a name server, with or without a port")
            })
        };
        let servers = servers.split(',').map(address).collect::<Result<_, _>>()?;
        Ok(Self { domain, servers })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_names_its_servers() {
        let parsed: DomainServers = "Corp.Example.=10.0.0.1,10.0.0.2:5353,fd00::1".parse().unwrap();
        assert_eq!(parsed.domain, "corp.example");
        let servers: Vec<_> = parsed.servers.iter().map(ToString::to_string).collect();
        assert_eq!(servers, ["10.0.0.1:53", "10.0.0.2:5353", "[fd00::1]:53"]);
    }

    #[test]
    fn parse_errors_name_the_fault() {
        for (text, expected) in [
            (
                "corp.example",
                "`corp.example` should look like corp.example=10.0.0.1,10.0.0.2:5353",
            ),
            (
                "=10.0.0.1",
                "`=10.0.0.1` should look like corp.example=10.0.0.1,10.0.0.2:5353",
            ),
            (
                "a=b",
                "`b` is not the IP address of a name server, with or without a port",
            ),
        ] {
            assert_eq!(text.parse::<DomainServers>().unwrap_err(), expected);
        }
    }
}
