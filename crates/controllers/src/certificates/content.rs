//! The content of the certificate in a secret, and whether it matches the Certificate's spec.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use skep_api::{CertificateSpec, PrivateKeyAlgorithm, Time, duration};

/// An ACME certificate with a shorter life is renewed halfway, as Let's Encrypt asks.
const SHORT_LIFE: Duration = Duration::from_hours(10 * 24);

/// The certificate in a secret, as far as Certificates ask for something.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    /// The common name of its subject.
    pub common_name: String,
    /// Its DNS names, IP addresses, URIs and e-mail addresses.
    pub names: BTreeSet<String>,
    /// True if it signs others.
    pub is_ca: bool,
    /// The algorithm and the bits of its key, as [`key_of`] has them.
    pub key: (PrivateKeyAlgorithm, i32),
    /// From when it is valid.
    pub not_before: Time,
    /// When it expires.
    pub not_after: Time,
    /// False if its issuer signs with another CA by now.
    pub is_of_issuer: bool,
    /// True if its issuer is an ACME server.
    pub is_acme: bool,
    /// When that server wants it renewed.
    pub suggested_renewal: Option<Time>,
}

impl Content {
    /// When it is renewed: by its dates, or earlier if its CA suggests that.
    pub fn renew_at(&self, spec: &CertificateSpec) -> Time {
        let life = self.not_after.since(self.not_before);
        let stated = spec.renew_before.as_deref();
        let stated = stated.and_then(|text| duration::parse(text).ok());
        let before = match (stated, spec.renew_before_percentage) {
            // Where the issuer has given it a shorter life than requested, the default counts.
            (Some(before), _) if before < life => before,
            (None, Some(percent)) => life / 100 * u32::try_from(percent).unwrap_or_default(),
            _ if self.is_acme && life < SHORT_LIFE => life / 2,
            _ => life / 3,
        };
        let by_dates = self.not_before.plus(life.saturating_sub(before));
        self.suggested_renewal.map_or(by_dates, |time| time.min(by_dates))
    }

    /// How the certificate differs from the spec.
    pub(super) fn difference(&self, spec: &CertificateSpec) -> Option<String> {
        let mut wanted = names(spec);
        let common_name = &spec.common_name;
        if self.names.contains(common_name) {
            // An ACME server lists the common name as well.
            wanted.insert(common_name.clone());
        }
        if let Some(missing) = wanted.difference(&self.names).next() {
            return Some(format!("it is not for {missing}"));
        }
        if let Some(other) = self.names.difference(&wanted).next() {
            return Some(format!("it is for {other} as well"));
        }
        let is_named = self.common_name == *common_name || self.names.contains(common_name);
        if !common_name.is_empty() && !is_named {
            return Some(format!("its common name is not {common_name}"));
        }
        if self.is_ca != spec.is_ca {
            let not = if self.is_ca { "" } else { "not " };
            return Some(format!("it is {not}the certificate of a CA"));
        }
        self.key_difference(spec)
    }

    /// The fields of `spec.privateKey` without which cert-manager, whose default is RSA, would replace the key.
    pub fn key_to_state(&self, spec: &CertificateSpec) -> Option<(PrivateKeyAlgorithm, i32)> {
        let is_stated = spec
            .private_key
            .iter()
            .any(|key| key.algorithm.is_some() || key.size != 0);
        let (algorithm, bits) = self.key;
        let size = match (algorithm, bits) {
            (PrivateKeyAlgorithm::Ed25519, _) | (PrivateKeyAlgorithm::ECDSA, 256) => 0,
            _ => bits,
        };
        (!is_stated && self.key != (PrivateKeyAlgorithm::RSA, 2048)).then_some((algorithm, size))
    }

    /// How the key differs from one that the spec states.
    pub(super) fn key_difference(&self, spec: &CertificateSpec) -> Option<String> {
        let requested = spec.private_key.as_ref();
        let is_stated = requested.is_some_and(|key| key.algorithm.is_some() || key.size != 0);
        let (algorithm, bits) = self.key;
        (is_stated && self.key != key_of(spec)).then(|| format!("its key is {algorithm:?} of {bits} bits"))
    }
}

/// The algorithm and the bits of the key that a Certificate asks for. ECDSA is the default, as RSA takes a small board seconds.
pub fn key_of(spec: &CertificateSpec) -> (PrivateKeyAlgorithm, i32) {
    let key = spec.private_key.clone().unwrap_or_default();
    let algorithm = match key.algorithm {
        Some(algorithm) => algorithm,
        None if key.size == 0 => PrivateKeyAlgorithm::ECDSA,
        None => PrivateKeyAlgorithm::RSA,
    };
    let bits = match algorithm {
        _ if key.size != 0 => key.size,
        PrivateKeyAlgorithm::RSA => 2048,
        PrivateKeyAlgorithm::ECDSA | PrivateKeyAlgorithm::Ed25519 => 256,
    };
    (algorithm, bits)
}

/// The names that a Certificate is for, except for its common name; addresses in their usual form.
pub fn names(spec: &CertificateSpec) -> BTreeSet<String> {
    let address = |text: &String| match text.parse::<IpAddr>() {
        Ok(address) => address.to_string(),
        Err(_) => text.clone(),
    };
    let lists = [&spec.dns_names, &spec.uris, &spec.email_addresses];
    let texts = lists.into_iter().flatten().cloned();
    texts.chain(spec.ip_addresses.iter().map(address)).collect()
}

#[cfg(test)]
mod tests {
    use skep_api::CertificatePrivateKey;
    use skep_test_kit::at;

    use super::*;

    const HOUR: u64 = 3600;

    fn content() -> Content {
        Content {
            names: BTreeSet::from(["a.com".to_owned(), "10.0.0.1".to_owned()]),
            not_before: at(0),
            not_after: at(90 * 24 * HOUR),
            ..Content::default()
        }
    }

    fn spec() -> CertificateSpec {
        CertificateSpec {
            dns_names: vec!["a.com".to_owned()],
            ip_addresses: vec!["10.0.0.1".to_owned()],
            ..CertificateSpec::default()
        }
    }

    #[test]
    fn it_is_renewed_as_long_before_its_end_as_is_stated() {
        let renewed = |before: Option<&str>, percent: Option<i32>| {
            let spec = CertificateSpec {
                renew_before: before.map(str::to_owned),
                renew_before_percentage: percent,
                ..spec()
            };
            content().renew_at(&spec).since(at(0)).as_secs() / HOUR
        };
        assert_eq!(renewed(None, None), 60 * 24);
        assert_eq!(renewed(Some("240h"), None), 80 * 24);
        assert_eq!(renewed(None, Some(10)), 81 * 24);
        assert_eq!(renewed(Some("9000h"), None), 60 * 24, "longer than its life");
    }

    #[test]
    fn an_acme_certificate_is_renewed_halfway_if_short_lived_and_early_on_request() {
        // Whether it is of an ACME server; in hours, its life, the suggestion and the renewal.
        for (is_acme, life, suggested, expected) in [
            (true, 160, None, 80),
            (false, 150, None, 100),
            (true, 240, None, 160),
            (true, 240, Some(7), 7),
            (true, 240, Some(239), 160),
        ] {
            let content = Content {
                is_acme,
                not_after: at(life * HOUR),
                suggested_renewal: suggested.map(|hours: u64| at(hours * HOUR)),
                ..content()
            };
            assert_eq!(content.renew_at(&spec()), at(expected * HOUR), "{content:?}");
        }
    }

    #[test]
    fn a_difference_is_named() {
        let describe = |change: &dyn Fn(&mut CertificateSpec)| {
            let mut spec = spec();
            change(&mut spec);
            content().difference(&spec).unwrap_or_default()
        };
        assert_eq!(describe(&|_| {}), "");
        assert_eq!(describe(&|spec| spec.common_name = "a.com".to_owned()), "");
        assert_eq!(
            describe(&|spec| spec.dns_names.push("b.com".to_owned())),
            "it is not for b.com"
        );
        assert_eq!(
            describe(&|spec| spec.dns_names.clear()),
            "it is for a.com as well"
        );
        assert_eq!(
            describe(&|spec| spec.common_name = "web".to_owned()),
            "its common name is not web"
        );
        assert_eq!(
            describe(&|spec| spec.is_ca = true),
            "it is not the certificate of a CA"
        );
        let requested = |size: i32| {
            describe(&move |spec: &mut CertificateSpec| {
                spec.private_key = Some(CertificatePrivateKey {
                    size,
                    ..CertificatePrivateKey::default()
                });
            })
        };
        assert_eq!(requested(0), "", "any key will do");
        assert_eq!(requested(4096), "its key is RSA of 0 bits");
    }

    #[test]
    fn an_ecdsa_key_is_made_unless_rsa_is_meant() {
        let requested = |algorithm, size| {
            let private_key = Some(CertificatePrivateKey {
                algorithm,
                size,
                ..CertificatePrivateKey::default()
            });
            key_of(&CertificateSpec {
                private_key,
                ..CertificateSpec::default()
            })
        };
        assert_eq!(
            key_of(&CertificateSpec::default()),
            (PrivateKeyAlgorithm::ECDSA, 256)
        );
        assert_eq!(requested(None, 4096), (PrivateKeyAlgorithm::RSA, 4096));
        assert_eq!(
            requested(Some(PrivateKeyAlgorithm::RSA), 0),
            (PrivateKeyAlgorithm::RSA, 2048)
        );
        assert_eq!(
            requested(Some(PrivateKeyAlgorithm::ECDSA), 384),
            (PrivateKeyAlgorithm::ECDSA, 384)
        );
    }
}
