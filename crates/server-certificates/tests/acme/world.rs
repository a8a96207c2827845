//! [`World`]: name servers, an ACME server and an account, and orders from manifests as the leader makes them.

use std::{fs, os::unix::fs::PermissionsExt, sync::Arc, time::Duration};

use async_trait::async_trait;
use base64::{Engine, prelude::BASE64_STANDARD};
use skep_api::{Object, PrivateKeyAlgorithm, PrivateKeyEncoding, admit, yaml};
use skep_controllers::certificates::{acme_names, filled};
use skep_server_certificates::{
    Issued, PrivateKey,
    acme::{
        self, Account, ChallengeResponse, Http01Solver, Login, Proofs,
        dns01::{Dns01, Settings},
    },
    csr, read,
};
use tempfile::TempDir;

use crate::{
    bind::{Bind, SECRET},
    pebble::Pebble,
    process::free_port,
};

pub(crate) struct World {
    pub(crate) primary: Bind,
    pub(crate) public: Bind,
    pub(crate) pebble: Pebble,
    pub(crate) account: Account,
    pub(crate) directory: TempDir,
    dns01: Arc<Dns01>,
}

/// No node answers over HTTP.
struct NoNodes;

#[async_trait]
impl Http01Solver for NoNodes {
    async fn publish(&self, answers: &[ChallengeResponse]) -> Result<(), String> {
        Err(format!("{} over HTTP", answers.len()))
    }
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::start(true, |_| {}).await
    }

    /// `notifies` is false for a secondary that stays behind.
    pub(crate) async fn start(notifies: bool, change: impl FnOnce(&mut Settings)) -> Self {
        let (primary, public) = Bind::pair(notifies).await;
        let pebble = Pebble::start(free_port(), public.port, false).await;
        let key = account_key(PrivateKeyAlgorithm::ECDSA, 256);
        let directory = tempfile::tempdir().unwrap();
        let mut settings = Settings {
            programs: vec![directory.path().join("hook")],
            resolvers: vec![([127, 0, 0, 1], public.port).into()],
            authoritative_port: public.port,
            propagation_timeout: Duration::from_secs(30),
            ..Settings::default()
        };
        change(&mut settings);
        Self {
            account: acme::login(&pebble.server, login(&key)).await.unwrap(),
            primary,
            public,
            pebble,
            directory,
            dns01: Dns01::new(settings),
        }
    }

    /// The field `rfc2136` for the primary, with this key and further fields.
    pub(crate) fn rfc2136(&self, key: &str, more: &str) -> String {
        format!(
            "rfc2136: {{nameserver: '127.0.0.1:{}', tsigKeyName: {key}, tsigSecretSecretRef: {{name: tsig, key: right}}, {more}}}",
            self.primary.port
        )
    }

    /// Writes a shell script as the allowed hook, and returns the field `hook`.
    pub(crate) fn hook(&self, script: &str) -> String {
        let path = self.directory.path().join("hook");
        fs::write(
            &path,
            format!("#!/bin/sh\ncd {:?}\n{script}\n", self.directory.path()),
        )
        .unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        format!("hook: {{program: {}}}", path.display())
    }

    /// Orders with one dns01 solver of these fields. Returns the names in the certificate, or the message for the status.
    pub(crate) async fn order(&self, dns01: &str, names: &str) -> String {
        let solver = format!("{{selector: {{dnsZones: [test]}}, dns01: {{{dns01}}}}}");
        self.order_with(&solver, names).await
    }

    pub(crate) async fn order_with(&self, solvers: &str, names: &str) -> String {
        let outcome = self.try_order(solvers, names).await;
        let text = outcome.unwrap_or_else(|error| error.to_string());
        let text = text.replace(&format!("127.0.0.1:{}", self.primary.port), "PRIMARY");
        let text = text.replace(&format!("127.0.0.1:{}", self.public.port), "PUBLIC");
        text.replace(self.directory.path().to_str().unwrap(), "")
    }

    async fn try_order(&self, solvers: &str, names: &str) -> Result<String, acme::AcmeError> {
        let issuer = format!(
            "{{acme: {{server: 'https://a', privateKeySecretRef: {{name: a}}, solvers: [{solvers}]}}}}"
        );
        let certificate = format!("{{secretName: a, issuerRef: {{name: a}}, dnsNames: [{names}]}}");
        let (Object::ClusterIssuer(issuer), Object::Certificate(certificate)) = (
            object("ClusterIssuer", &issuer),
            object("Certificate", &certificate),
        ) else {
            unreachable!("they have these kinds")
        };
        let secret = skep_test_kit::secret("tsig")
            .data("right", &BASE64_STANDARD.encode(format!("{SECRET}\n")))
            .data("wrong", &BASE64_STANDARD.encode("d3Jvbmc="))
            .data("raw", &BASE64_STANDARD.encode("not base64!"))
            .build();
        let secrets = |name: &str| (name == "tsig").then_some(&secret);
        let proofs = Proofs::new(
            &self.dns01,
            issuer.spec.acme.as_ref().unwrap(),
            &certificate,
            secrets,
        )?;
        let key = PrivateKey::generate(PrivateKeyAlgorithm::ECDSA, 256).unwrap();
        let request = csr(&Vec::from_iter(acme_names(&certificate.spec)), "", &key).unwrap();
        let mut signing = acme::order(
            &self.pebble.server,
            &self.account,
            &proofs,
            &request,
            None,
            &NoNodes,
        )
        .await?;
        assert_eq!(
            signing.collect(Duration::ZERO).await?,
            None,
            "an order outlasts a wait that is too short"
        );
        let chain = signing.collect(Duration::from_secs(60)).await?.unwrap();
        let entries = Issued { chain, ca: None }.entries(&key.pem(PrivateKeyEncoding::PKCS8));
        let secret = filled(&certificate, None, entries);
        let id = acme::CertificateId::of(&secret).unwrap();
        let renewal = acme::suggested_renewal(&self.pebble.server, &id).await?;
        let content = read(&secret, None).unwrap();
        assert!(
            renewal < Some(content.not_after),
            "an older Pebble suggests nothing"
        );
        Ok(Vec::from_iter(content.names).join(" "))
    }
}

/// In the form of its algorithm, as cert-manager writes it.
pub(crate) fn account_key(algorithm: PrivateKeyAlgorithm, bits: i32) -> String {
    PrivateKey::generate(algorithm, bits)
        .unwrap()
        .pem(PrivateKeyEncoding::PKCS1)
}

pub(crate) fn login(key: &str) -> Login<'_> {
    Login {
        key,
        email: "admin@shop.test",
        is_email_new: true,
        binding: Ok(None),
    }
}

fn object(kind: &str, spec: &str) -> Object {
    let text =
        format!("{{apiVersion: cert-manager.io/v1, kind: {kind}, metadata: {{name: a}}, spec: {spec}}}");
    let document = yaml::manifests(&text).unwrap().remove(0);
    admit::decode(document, admit::Validation::Strict).unwrap().object
}
