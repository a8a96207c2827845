//! `skep config renew`: renews the user's certificate.

use anyhow::{Context as _, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_client::{
    Context,
    config::{Config, ContextEntry},
    target::credentials,
};
use skep_grpc::trust_client::TrustClient;
use skep_pki::{Bundle, Certificate, Identity, KeyPairFile};
use skep_proto::{IssueUserRequest, RenewResponse};

use crate::{duration, output};

/// Requests a certificate with a new key for the context's user, and updates certificate and CAs in the config.
///
/// # Errors
/// If the context has no certificate, the server cannot be reached or refuses, or the config cannot be written.
pub(super) async fn run(ctx: &Context) -> anyhow::Result<()> {
    let message = renew(ctx).await?.context(
        "the context shows no certificate that could be renewed: `skep up` on a server writes one",
    )?;
    output::write(&message)
}

/// As [`run`]; returns a message, or `None` if the context has no certificate.
///
/// # Errors
/// If the server cannot be reached or refuses, or the config cannot be written.
pub(crate) async fn renew(ctx: &Context) -> anyhow::Result<Option<String>> {
    let mut config = ctx.config();
    let Some(context) = chosen(&config, ctx) else {
        return Ok(None);
    };
    let cluster = config.cluster(&context.cluster);
    let user = config.user(&context.user);
    let (Some(cluster), Some(user)) = (cluster, user) else {
        return Ok(None);
    };
    if user.client_certificate_data.is_empty() {
        return Ok(None);
    }
    let present = credentials(cluster, user)?;
    let Identity::User { name, groups } = present.identity().clone() else {
        bail!("the certificate in the config is a machine's, which renews it by itself");
    };
    let key = KeyPairFile::generate();
    let request = IssueUserRequest {
        csr_pem: key.csr(),
        name: name.clone(),
        groups,
        lifetime_seconds: 0,
    };
    let issued = TrustClient::new(ctx.connection().await?)
        .issue_user(request)
        .await?
        .into_inner();
    // Without --server, the answer came from the config's own cluster.
    if ctx.options().server.is_some() && !descends(&issued, present.bundle())? {
        bail!("the server that was asked is of another cluster than the context: choose one with --context");
    }
    let mut cluster = cluster.clone();
    let mut user = user.clone();
    cluster.certificate_authority_data = STANDARD.encode(&issued.ca_bundle_pem);
    user.client_certificate_data = STANDARD.encode(&issued.certificate_pem);
    user.client_key_data = STANDARD.encode(key.kubeconfig_pem().as_bytes());
    let certificate = credentials(&cluster, &user)?.certificate().validity;
    config.replace_cluster(&context.cluster, cluster);
    config.replace_user(&context.user, user);
    config.save(ctx.config_path())?;
    let now = skep_api::Time::from(jiff::Timestamp::now());
    Ok(Some(format!(
        "The certificate of {name} in {} is renewed: it is valid for {}.\n",
        ctx.config_path().display(),
        duration::human(certificate.not_after.since(now))
    )))
}

/// True if the certificate was signed by a trusted CA or one of its successors.
fn descends(issued: &RenewResponse, trusted: &Bundle) -> anyhow::Result<bool> {
    for der in Bundle::from_pem(&issued.certificate_pem)?.certificates() {
        let certificate = Certificate::from_der(der.clone())?;
        if trusted
            .certificates()
            .iter()
            .any(|ca| certificate.is_signed_by(ca))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn chosen(config: &Config, ctx: &Context) -> Option<ContextEntry> {
    let name = ctx.options().context.as_ref().unwrap_or(&config.current_context);
    config.context(name).cloned()
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use skep_pki::{Ca, Validity};

    use super::*;

    #[test]
    fn a_certificate_of_another_cluster_is_not_taken() {
        let now = Time::from(jiff::Timestamp::now());
        let first = Ca::create(now);
        let other = Ca::create(now);
        let second = first.successor(now).unwrap();
        let issued = |ca: &Ca| {
            let validity = Validity::from(now, std::time::Duration::from_secs(3600));
            let csr = KeyPairFile::generate().csr();
            RenewResponse {
                certificate_pem: ca.issue(&csr, &Identity::admin("a"), &[], validity).unwrap(),
                ..RenewResponse::default()
            }
        };
        assert!(descends(&issued(&first), &first.bundle()).unwrap());
        assert!(
            descends(&issued(&second), &first.bundle()).unwrap(),
            "the old CA signed the new one"
        );
        assert!(!descends(&issued(&other), &first.bundle()).unwrap());
    }
}
