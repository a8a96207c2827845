//! [`DnsError`]: the failures of dns-01 challenges, each with its remedy, for a Certificate's status.

use std::{path::PathBuf, time::Duration};

use skep_api::duration::human;

/// Why a challenge's record is not at the name servers.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DnsError {
    /// The solver cannot be used as it is written.
    #[error("the issuer's dns01 solver is invalid: apply the issuer again to see why")]
    Invalid,
    /// The TSIG key is not available.
    #[error(
        "the TSIG key cannot be read: {why}; put the key, in base64 as the name server has it, under `{entry}` in the issuer's secret {secret}"
    )]
    Key {
        /// The secret's name.
        secret: String,
        /// The entry's name.
        entry: String,
        /// The reason why it is invalid.
        why: &'static str,
    },
    /// A name does not fit into a message, or has unusual characters.
    #[error("`{0}` cannot be the name of a record: it may have 253 letters, digits, `-`, `_` and `.`")]
    Name(String),
    /// No resolver answers.
    #[error(
        "cannot look up {name}: {why}; check the domain's delegation, or give the servers other resolvers with --dns01-recursive-nameservers"
    )]
    Lookup {
        /// The name in the query.
        name: String,
        /// The last failure.
        why: String,
    },
    /// No SOA record is at or above the name.
    #[error(
        "no zone has {0}: check the name, or give the servers resolvers that know it with --dns01-recursive-nameservers"
    )]
    NoZone(String),
    /// A TXT record cannot stand beside a CNAME.
    #[error(
        "{name} is a CNAME for {target}: set `cnameStrategy: Follow` in the issuer's solver, or delete the CNAME"
    )]
    Alias {
        /// The challenge's name.
        name: String,
        /// The end of the chain.
        target: String,
    },
    /// The chain of CNAMEs has no end.
    #[error("the CNAMEs from {0} form a loop or too long a chain: correct them")]
    AliasLoop(String),
    /// The name server of `rfc2136` does not respond.
    #[error(
        "cannot reach the name server {server}: {why}; check rfc2136.nameserver, and that the cluster's servers may reach it"
    )]
    Unreachable {
        /// As the issuer has it.
        server: String,
        /// The system's error.
        why: String,
    },
    /// The name server of `rfc2136` has not made the change.
    #[error("the name server {server} answers {code} to the update of {name} in zone {zone}: {remedy}")]
    Rejected {
        /// As the issuer has it.
        server: String,
        /// The response code, or the TSIG error.
        code: &'static str,
        /// The record's name.
        name: String,
        /// The zone in the update.
        zone: String,
        /// The change that fixes the error.
        remedy: &'static str,
    },
    /// The login for Cloudflare is not available.
    #[error(
        "the login for Cloudflare cannot be read: put it, as one line, under `{entry}` in the issuer's secret {secret}"
    )]
    CloudflareLogin {
        /// The secret's name.
        secret: String,
        /// The entry's name.
        entry: String,
    },
    /// Cloudflare's API cannot be reached, or has refused.
    #[error("Cloudflare's API: {0}")]
    Cloudflare(String),
    /// The server's flags do not list the hook.
    #[error("the hook is not allowed: start every server with --dns01-program {}", .0.display())]
    HookNotAllowed(PathBuf),
    /// The hook cannot be started, fails or hangs.
    #[error("`{} {action} {name}.` {why}; an administrator can try the hook on the leading server", .program.display())]
    Hook {
        /// The hook's path.
        program: PathBuf,
        /// `present` or `cleanup`.
        action: &'static str,
        /// The record's name.
        name: String,
        /// The exit status with the last line of standard error, or the timeout.
        why: String,
    },
    /// The record was written, and does not show.
    #[error(
        "the TXT record {name} was written, but {} later it is not at {servers}: check that the solver writes to the zone that they serve, and that \
         zone transfers work",
        human(*.waited)
    )]
    NotPropagated {
        /// The record's name.
        name: String,
        /// The name servers that lack it.
        servers: String,
        /// The timeout.
        waited: Duration,
    },
}
