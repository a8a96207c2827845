//! The settings of ACME's dns-01 challenge in an issuer: cert-manager's `rfc2136` and `cloudflare`, and skep's `hook`.

use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{SecretKeySelector, is_default, names};

/// Proves control of a name with the TXT record `_acme-challenge.NAME`: exactly one of rfc2136, cloudflare and hook writes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeDns01 {
    /// Where the record is written if its name is a CNAME; None where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub cname_strategy: Option<CnameStrategy>,
    /// By dynamic updates of a name server.
    #[serde(skip_serializing_if = "is_default")]
    pub rfc2136: Option<AcmeRfc2136>,
    /// Through Cloudflare's API.
    #[serde(skip_serializing_if = "is_default")]
    pub cloudflare: Option<AcmeCloudflare>,
    /// By a program on the servers; only in a ClusterIssuer, and with dnsZones or dnsNames in the solver's selector.
    #[serde(skip_serializing_if = "is_default")]
    pub hook: Option<AcmeDnsHook>,
    /// Through acme-dns. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default", rename = "acmeDNS")]
    pub acme_dns: Option<Value>,
    /// Through Akamai. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub akamai: Option<Value>,
    /// Through Azure. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default", rename = "azureDNS")]
    pub azure_dns: Option<Value>,
    /// Through Google Cloud. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default", rename = "cloudDNS")]
    pub cloud_dns: Option<Value>,
    /// Through DigitalOcean. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub digitalocean: Option<Value>,
    /// Through AWS. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub route53: Option<Value>,
    /// Through an extension server. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub webhook: Option<Value>,
    /// The resolvers that check the record. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub nameservers: Vec<String>,
}

/// Where a challenge's record is written if its name is a CNAME.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum CnameStrategy {
    /// At the name itself.
    #[default]
    None,
    /// At the end of the chain of CNAMEs.
    Follow,
}

/// A name server that takes dynamic updates (RFC 2136), and the TSIG key that signs them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeRfc2136 {
    /// `HOST` or `HOST:PORT`, an IPv6 address in brackets; port 53 where not stated.
    pub nameserver: String,
    /// The name of the key; updates are not signed where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub tsig_key_name: String,
    /// HMACMD5, HMACSHA1, HMACSHA256 or HMACSHA512, in either case; HMACMD5 where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub tsig_algorithm: String,
    /// The secret's entry with the key in base64, as the name server's configuration has it.
    #[serde(skip_serializing_if = "is_default")]
    pub tsig_secret_secret_ref: SecretKeySelector,
    /// How messages reach the name server; UDP where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub protocol: Option<DnsUpdateProtocol>,
}

/// How messages reach a name server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum DnsUpdateProtocol {
    /// UDP, and TCP for answers that are too long.
    #[default]
    UDP,
    /// TCP alone.
    TCP,
}

/// A login at Cloudflare: an API token, or the account's global key with its e-mail address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeCloudflare {
    /// The secret's entry with a token that may read the zone and edit its DNS records.
    #[serde(skip_serializing_if = "is_default")]
    pub api_token_secret_ref: Option<SecretKeySelector>,
    /// The secret's entry with the global API key.
    #[serde(skip_serializing_if = "is_default")]
    pub api_key_secret_ref: Option<SecretKeySelector>,
    /// The account of the global API key.
    #[serde(skip_serializing_if = "is_default")]
    pub email: String,
}

/// A program that adds and removes TXT records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeDnsHook {
    /// A program on every server that `--dns01-program` allows. Its arguments are `present` or `cleanup`, the record's name, and its text.
    pub program: String,
}

/// The algorithm of a TSIG key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TsigAlgorithm {
    /// HMAC-MD5.
    Md5,
    /// HMAC-SHA1.
    Sha1,
    /// HMAC-SHA256.
    Sha256,
    /// HMAC-SHA512.
    Sha512,
}

impl AcmeDns01 {
    /// The entry of a secret with which the solver logs in.
    pub fn credential(&self) -> Option<&SecretKeySelector> {
        match &self.cloudflare {
            Some(login) => login
                .api_token_secret_ref
                .as_ref()
                .or(login.api_key_secret_ref.as_ref()),
            None => Some(&self.rfc2136.as_ref()?.tsig_secret_secret_ref),
        }
    }
}

impl AcmeRfc2136 {
    /// The name server's host, without brackets, and port; `None` if `nameserver` is invalid.
    pub fn address(&self) -> Option<(&str, u16)> {
        let text = self.nameserver.as_str();
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, "")) => (host, 53),
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port != 0)?),
            None => (text, 53),
        };
        if let Some(inner) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            return inner.parse::<Ipv6Addr>().is_ok().then_some((inner, port));
        }
        let name = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
        let is_valid = host.parse::<Ipv4Addr>().is_ok() || names::dns_subdomain(&name).is_none();
        is_valid.then_some((host, port))
    }

    /// `None` if `tsig_algorithm` is invalid.
    pub fn algorithm(&self) -> Option<TsigAlgorithm> {
        match self.tsig_algorithm.to_ascii_uppercase().as_str() {
            "" | "HMACMD5" => Some(TsigAlgorithm::Md5),
            "HMACSHA1" => Some(TsigAlgorithm::Sha1),
            "HMACSHA256" => Some(TsigAlgorithm::Sha256),
            "HMACSHA512" => Some(TsigAlgorithm::Sha512),
            _ => None,
        }
    }
}
