//! The daemons' flags for authentication and the audit log, named as those of kube-apiserver.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, value_parser};
use skep_client::text::read_text;
use skep_pki::Bundle;
use skep_server::{AccessConfig, AuditConfig, AuditPolicy, DashboardConfig, OidcConfig, ServerConfig};

use crate::args::{dns01::Dns01Args, secret::SecretSourceArgs};

const HEADING: &str = "Access";

#[derive(Args, Clone, Debug)]
pub(crate) struct AccessArgs {
    /// File of bearer tokens, with lines TOKEN,USER,UID,"GROUP1,GROUP2"; changes apply at once
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    token_auth_file: Option<PathBuf>,
    /// Accept the ID tokens of this OpenID Connect provider
    #[arg(long, value_name = "URL", value_parser = https_url, requires = "oidc_client_id", help_heading = HEADING)]
    oidc_issuer_url: Option<String>,
    /// The audience that ID tokens must have
    #[arg(long, value_name = "ID", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_client_id: Option<String>,
    /// The provider's CAs in PEM [default: those of the system]
    #[arg(long, value_name = "FILE", value_parser = ca_file, requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_ca_file: Option<String>,
    /// The claim with the user's name
    #[arg(long, value_name = "CLAIM", default_value = "sub", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_username_claim: String,
    /// Prefix of user names, - for none [default: ISSUER#, and none for the claim email]
    #[arg(long, value_name = "PREFIX", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_username_prefix: Option<String>,
    /// The claim with the user's groups
    #[arg(long, value_name = "CLAIM", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_groups_claim: Option<String>,
    /// Prefix of group names
    #[arg(long, value_name = "PREFIX", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_groups_prefix: Option<String>,
    /// A claim that ID tokens must have; may be repeated
    #[arg(long, value_name = "CLAIM=VALUE", value_parser = claim, requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_required_claim: Vec<(String, String)>,
    /// File with the client's secret, if the provider demands one for the dashboard's sign-in
    #[arg(long, value_name = "FILE", value_parser = readable_file, requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_client_secret_file: Option<PathBuf>,
    /// The scopes that the dashboard's sign-in asks for, besides openid
    #[arg(long, value_name = "SCOPES", value_delimiter = ',', default_value = "email,profile", requires = "oidc_issuer_url", help_heading = HEADING)]
    oidc_scopes: Vec<String>,
    /// Also serve the dashboard and its API here, over HTTPS with the certificate in the Secret kube-system/dashboard-tls
    #[arg(long, value_name = "IP:PORT", help_heading = HEADING)]
    dashboard_listen: Option<SocketAddr>,
    /// How long a sign-in with a password or OpenID Connect lasts, from 1m to 8760h [default: 720h]
    #[arg(long, value_name = "DURATION", value_parser = session_lifetime, help_heading = HEADING)]
    dashboard_session_lifetime: Option<Duration>,
    /// Show the sites of this channel in the dashboard; may be repeated
    #[arg(long, value_name = "DIR", help_heading = HEADING)]
    dashboard_channel: Vec<PathBuf>,
    /// Write an audit log to this file, a line of JSON for each event
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    audit_log_path: Option<PathBuf>,
    /// A Policy of audit.k8s.io/v1 [default: the metadata of all requests but health checks and discovery]
    #[arg(long, value_name = "FILE", value_parser = policy_file, requires = "audit_log_path", help_heading = HEADING)]
    audit_policy_file: Option<AuditPolicy>,
    /// Rotate the audit log at this size
    #[arg(long, value_name = "MIB", default_value_t = 100, value_parser = value_parser!(u32).range(1..), requires = "audit_log_path", help_heading = HEADING)]
    audit_log_maxsize: u32,
    /// Keep this many rotated audit logs
    #[arg(long, value_name = "COUNT", default_value_t = 5, value_parser = value_parser!(u32).range(1..=1000), requires = "audit_log_path", help_heading = HEADING)]
    audit_log_maxbackup: u32,
    #[command(flatten)]
    secrets: SecretSourceArgs,
    #[command(flatten)]
    dns01: Dns01Args,
}

impl AccessArgs {
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        let oidc = self.oidc_issuer_url.clone().map(|issuer| OidcConfig {
            issuer,
            client_id: self.oidc_client_id.clone().unwrap_or_default(),
            ca_bundle: self.oidc_ca_file.clone().unwrap_or_default().into_bytes(),
            username_claim: self.oidc_username_claim.clone(),
            username_prefix: self.oidc_username_prefix.clone(),
            groups_claim: self.oidc_groups_claim.clone(),
            groups_prefix: self.oidc_groups_prefix.clone().unwrap_or_default(),
            required_claims: self.oidc_required_claim.clone(),
        });
        let audit = self.audit_log_path.clone().map(|path| AuditConfig {
            path,
            policy: self.audit_policy_file.clone().unwrap_or_default(),
            bytes_max: u64::from(self.audit_log_maxsize) << 20,
            backups: self.audit_log_maxbackup,
        });
        config.secret_sources = self.secrets.sources();
        self.dns01.apply(config);
        config.access = AccessConfig {
            token_file: self.token_auth_file.clone(),
            oidc,
            audit,
            dashboard: DashboardConfig {
                manual: crate::MANUAL,
                listen: self.dashboard_listen,
                session_lifetime: self
                    .dashboard_session_lifetime
                    .unwrap_or(config.access.dashboard.session_lifetime),
                oidc_secret_file: self.oidc_client_secret_file.clone(),
                oidc_scopes: self.oidc_scopes.clone(),
                channels: self
                    .dashboard_channel
                    .iter()
                    .flat_map(std::path::absolute)
                    .collect(),
            },
        };
    }
}

fn https_url(text: &str) -> Result<String, &'static str> {
    text.starts_with("https://")
        .then(|| text.to_owned())
        .ok_or("must begin with https://")
}

fn session_lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = skep_api::duration::parse(text)?;
    let allowed = Duration::from_secs(60)..=Duration::from_hours(8760);
    allowed
        .contains(&lifetime)
        .then_some(lifetime)
        .ok_or_else(|| "must be from 1m to 8760h".to_owned())
}

fn readable_file(path: &str) -> Result<PathBuf, String> {
    read(path).map(|_| path.into())
}

fn claim(text: &str) -> Result<(String, String), &'static str> {
    let (claim, value) = text.split_once('=').ok_or("write CLAIM=VALUE")?;
    Ok((claim.to_owned(), value.to_owned()))
}

fn ca_file(path: &str) -> Result<String, String> {
    let pem = read(path)?;
    Bundle::from_pem(&pem)
        .map(|_| pem)
        .map_err(|error| error.to_string())
}

fn policy_file(path: &str) -> Result<AuditPolicy, String> {
    read(path)?.parse()
}

fn read(path: &str) -> Result<String, String> {
    read_text(Path::new(path)).map_err(|error| format!("{error:#}"))
}
