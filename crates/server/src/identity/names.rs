//! The names in a server's certificate.

/// Names for every server on its own machine.
const LOCAL_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The names in a server's certificate, for clients that verify them: its own, that of its address, and the local ones.
/// Names that are invalid in a certificate are omitted.
pub(crate) fn server_names(name: &str, address: &str) -> Vec<String> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let mut names = Vec::new();
    for name in [host, name].into_iter().chain(LOCAL_NAMES) {
        let fits = name.parse::<std::net::IpAddr>().is_ok() || skep_api::names::dns_subdomain(name).is_none();
        if fits && !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    names
}
