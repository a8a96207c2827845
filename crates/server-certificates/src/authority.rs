//! Certificates that are signed here: by a CA in a secret, or with their own key.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyUsagePurpose,
    SerialNumber,
};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::pki_types::CertificateDer;
use skep_api::{CertificateSpec, PrivateKeyAlgorithm, PrivateKeyEncoding, Secret, Time, duration};
use skep_pki::pem;
use time::OffsetDateTime;
use x509_parser::certificate::X509Certificate;

use crate::{
    CA, CERTIFICATE, Error, Issued, KEY, PrivateKey, entry,
    request::params,
    x509::{chain, parse},
};

/// How long a certificate is valid if that is not stated.
const LIFE: Duration = Duration::from_secs(90 * 24 * 3600);

/// How long the CA of the cluster's services is valid.
const CA_LIFE: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// Certificates are backdated by this much, as clocks differ.
const CLOCKS_DIFFER: Duration = Duration::from_secs(300);

/// A CA whose certificate and key are in a secret.
#[derive(Debug)]
pub struct Authority {
    /// Its own certificate, followed by those of the CAs between it and the root.
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKey,
    /// The certificate of the root, in PEM.
    root: String,
    not_after: Time,
}

impl Authority {
    /// Makes a new CA with this name, valid for ten years: its certificate, and its key in PEM.
    ///
    /// # Errors
    /// If the system has no random bytes.
    pub fn create(name: &str, now: Time) -> Result<(Issued, String), Error> {
        let key = PrivateKey::generate(PrivateKeyAlgorithm::ECDSA, 256)?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let made = signed_by_itself(params, &key, now, now.plus(CA_LIFE))?;
        Ok((made, key.pem(PrivateKeyEncoding::PKCS8)))
    }

    /// Reads the CA in a secret.
    ///
    /// # Errors
    /// If the secret holds no CA that can sign.
    pub fn read(secret: &Secret, now: Time) -> Result<Self, Error> {
        let key = PrivateKey::from_pem(&entry(secret, KEY)?)?;
        let chain = chain(&entry(secret, CERTIFICATE)?)?;
        let not_after = {
            let own = parse(&chain[0])?;
            if !key.is_of(&own.public_key().subject_public_key.data) {
                return Err(Error::OtherKey);
            }
            let may_sign = own
                .key_usage()
                .ok()
                .flatten()
                .is_none_or(|usage| usage.value.key_cert_sign());
            if !own.is_ca() || !may_sign {
                return Err(Error::NoCa);
            }
            Time::from_secs(own.validity().not_after.timestamp())
        };
        if not_after <= now {
            return Err(Error::Expired(not_after));
        }
        let last = chain.last().expect("there is at least one");
        let root = entry(secret, CA).unwrap_or_else(|_| pem::certificate(last));
        Ok(Self {
            chain,
            key,
            root,
            not_after,
        })
    }

    /// When it expires.
    pub fn not_after(&self) -> Time {
        self.not_after
    }

    /// Signs a certificate for a key. It does not outlive the CA.
    ///
    /// # Errors
    /// If something of the spec cannot be written into a certificate.
    pub fn sign(&self, spec: &CertificateSpec, key: &PrivateKey, now: Time) -> Result<Issued, Error> {
        let mut params = params(spec)?;
        valid(&mut params, now, now.plus(life(spec)).min(self.not_after));
        let issuer = Issuer::from_ca_cert_der(&self.chain[0], self.key.pair())?;
        let made = params.signed_by(key.pair(), &issuer)?;
        let is_between =
            |one: &&CertificateDer<'_>| parse(one).is_ok_and(|one| one.subject() != one.issuer());
        let between = self.chain.iter().filter(is_between);
        let chain =
            pem::certificate(made.der()) + &between.map(|one| pem::certificate(one)).collect::<String>();
        Ok(Issued {
            chain,
            ca: Some(self.root.clone()),
        })
    }

    pub(crate) fn certificate(&self) -> X509Certificate<'_> {
        parse(&self.chain[0]).expect("it was read before")
    }
}

/// Signs a certificate with its own key.
///
/// # Errors
/// If something of the spec cannot be written into a certificate.
pub fn self_signed(spec: &CertificateSpec, key: &PrivateKey, now: Time) -> Result<Issued, Error> {
    signed_by_itself(params(spec)?, key, now, now.plus(life(spec)))
}

fn signed_by_itself(
    mut params: CertificateParams,
    key: &PrivateKey,
    now: Time,
    end: Time,
) -> Result<Issued, Error> {
    valid(&mut params, now, end);
    let made = pem::certificate(params.self_signed(key.pair())?.der());
    Ok(Issued {
        chain: made.clone(),
        ca: Some(made),
    })
}

fn life(spec: &CertificateSpec) -> Duration {
    let stated = spec.duration.as_deref();
    stated.and_then(|text| duration::parse(text).ok()).unwrap_or(LIFE)
}

fn valid(params: &mut CertificateParams, now: Time, end: Time) {
    let begin = Time::from_millis(now.as_millis() - i64::try_from(CLOCKS_DIFFER.as_millis()).unwrap_or(0));
    params.not_before = instant(begin);
    params.not_after = instant(end);
    let mut serial = [0; 16];
    SystemRandom::new()
        .fill(&mut serial)
        .expect("the system gives random bytes");
    // A positive number without leading zeros, as RFC 5280 asks for.
    serial[0] = (serial[0] & 0x7f) | 0x40;
    params.serial_number = Some(SerialNumber::from_slice(&serial));
}

fn instant(time: Time) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp(time.as_millis().div_euclid(1000))
        .expect("the times of documents are within those of certificates")
}
