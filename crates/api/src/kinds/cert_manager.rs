//! The fields of Certificates and issuers that only cert-manager implements. skep stores them for it.

use std::fmt;

use serde_json::Value;

use crate::{AcmeDns01, CertificateSpec, IssuerReference, IssuerSpec, Object, X509Subject};

/// A stated field that skep does not implement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unimplemented {
    /// Its path in the object.
    pub field: String,
    /// True if skep issues nothing, because the result would be wrong; false if it only ignores the field.
    pub is_blocking: bool,
}

impl Unimplemented {
    /// Those that an object of any kind states.
    pub fn of(object: &Object) -> Vec<Self> {
        match object {
            Object::Certificate(one) => one.spec.unimplemented(),
            Object::Issuer(one) => one.spec.unimplemented(),
            Object::ClusterIssuer(one) => one.spec.unimplemented(),
            _ => Vec::new(),
        }
    }
}

impl fmt::Display for Unimplemented {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effect = if self.is_blocking {
            "nothing is issued"
        } else {
            "it has no effect"
        };
        write!(
            f,
            "{}: is not implemented by skep: {effect} until cert-manager runs",
            self.field
        )
    }
}

impl IssuerReference {
    /// True for an issuer of another project.
    pub fn is_external(&self) -> bool {
        !["", "cert-manager.io"].contains(&self.group.as_str())
    }
}

impl CertificateSpec {
    /// The stated fields that need cert-manager, the blocking ones first.
    pub fn unimplemented(&self) -> Vec<Unimplemented> {
        let subject = self.subject.iter().flat_map(X509Subject::with_several_values);
        let is_named = !self.common_name.is_empty()
            || [
                &self.dns_names,
                &self.ip_addresses,
                &self.uris,
                &self.email_addresses,
            ]
            .iter()
            .any(|list| !list.is_empty());
        let blocking = [
            ("issuerRef.group", self.issuer_ref.is_external()),
            ("nameConstraints", is_stated(self.name_constraints.as_ref())),
            ("literalSubject", !is_named && !self.literal_subject.is_empty()),
            ("otherNames", !is_named && is_stated(self.other_names.as_ref())),
        ];
        let ignored = [
            ("literalSubject", is_named && !self.literal_subject.is_empty()),
            ("otherNames", is_named && is_stated(self.other_names.as_ref())),
            ("keystores", is_stated(self.keystores.as_ref())),
            (
                "additionalOutputFormats",
                is_stated(self.additional_output_formats.as_ref()),
            ),
            (
                "encodeUsagesInRequest",
                self.encode_usages_in_request == Some(false),
            ),
            ("signatureAlgorithm", !self.signature_algorithm.is_empty()),
            ("renewal", is_stated(self.renewal.as_ref())),
        ];
        stated("spec", blocking, true)
            .chain(stated("spec.subject", subject.map(|name| (name, true)), true))
            .chain(stated("spec", ignored, false))
            .collect()
    }

    /// The spec without the fields that skep ignores.
    #[must_use]
    pub fn implemented(&self) -> Self {
        Self {
            literal_subject: String::new(),
            other_names: None,
            keystores: None,
            additional_output_formats: None,
            encode_usages_in_request: None,
            signature_algorithm: String::new(),
            name_constraints: None,
            renewal: None,
            ..self.clone()
        }
    }
}

impl X509Subject {
    fn with_several_values(&self) -> impl Iterator<Item = &'static str> {
        let lists = [
            ("organizations[1]", &self.organizations),
            ("organizationalUnits[1]", &self.organizational_units),
            ("countries[1]", &self.countries),
            ("provinces[1]", &self.provinces),
            ("localities[1]", &self.localities),
            ("streetAddresses[1]", &self.street_addresses),
            ("postalCodes[1]", &self.postal_codes),
        ];
        lists
            .into_iter()
            .filter(|(_, values)| values.len() > 1)
            .map(|(field, _)| field)
    }
}

impl IssuerSpec {
    /// The stated fields that need cert-manager.
    pub fn unimplemented(&self) -> Vec<Unimplemented> {
        let methods = [("vault", self.vault.is_some()), ("venafi", self.venafi.is_some())];
        let mut all = Vec::from_iter(stated("spec", methods, true));
        if let Some(ca) = &self.ca {
            let lists = [
                ("crlDistributionPoints", !ca.crl_distribution_points.is_empty()),
                ("ocspServers", !ca.ocsp_servers.is_empty()),
                ("issuingCertificateURLs", !ca.issuing_certificate_urls.is_empty()),
            ];
            all.extend(stated("spec.ca", lists, false));
        }
        let has_list = self
            .self_signed
            .iter()
            .any(|own| !own.crl_distribution_points.is_empty());
        all.extend(stated(
            "spec.selfSigned",
            [("crlDistributionPoints", has_list)],
            false,
        ));
        let Some(acme) = &self.acme else { return all };
        let options = [
            ("preferredChain", !acme.preferred_chain.is_empty()),
            ("disableAccountKeyGeneration", acme.disable_account_key_generation),
            ("enableDurationFeature", acme.enable_duration_feature),
            (
                "renewalInformationSource",
                acme.renewal_information_source == "None",
            ),
        ];
        all.extend(stated("spec.acme", options, false));
        for (index, solver) in acme.solvers.iter().enumerate() {
            let path = format!("spec.acme.solvers[{index}]");
            let has_resolvers = solver.dns01.iter().any(|dns01| !dns01.nameservers.is_empty());
            let options = [
                (
                    "waitInsteadOfSelfCheck",
                    !solver.wait_instead_of_self_check.is_empty(),
                ),
                ("dns01.nameservers", has_resolvers),
            ];
            all.extend(stated(&path, options, false));
            let providers = solver.dns01.iter().flat_map(AcmeDns01::providers_of_cert_manager);
            all.extend(stated(&format!("{path}.dns01"), providers, true));
        }
        all
    }
}

impl AcmeDns01 {
    /// Each with whether it is stated.
    pub(crate) fn providers_of_cert_manager(&self) -> [(&'static str, bool); 7] {
        [
            ("acmeDNS", &self.acme_dns),
            ("akamai", &self.akamai),
            ("azureDNS", &self.azure_dns),
            ("cloudDNS", &self.cloud_dns),
            ("digitalocean", &self.digitalocean),
            ("route53", &self.route53),
            ("webhook", &self.webhook),
        ]
        .map(|(name, provider)| (name, provider.is_some()))
    }
}

fn stated(
    path: &str,
    fields: impl IntoIterator<Item = (&'static str, bool)>,
    is_blocking: bool,
) -> impl Iterator<Item = Unimplemented> {
    let names = fields.into_iter().filter(|(_, is_stated)| *is_stated);
    names.map(move |(name, _)| Unimplemented {
        field: format!("{path}.{name}"),
        is_blocking,
    })
}

fn is_stated(value: Option<&Value>) -> bool {
    match value {
        Some(Value::Array(items)) => !items.is_empty(),
        Some(Value::Object(fields)) => !fields.is_empty(),
        other => other.is_some_and(|value| !value.is_null()),
    }
}
