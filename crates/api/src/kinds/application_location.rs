//! The repositories that an application's source can name.

use semver::VersionReq;
use serde::{Deserialize, Serialize};

use crate::is_default;

/// A repository, and at most one of `branch`, `tag`, `version` and `commit`; its default branch without any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct GitSource {
    /// `https://`, `http://`, `ssh://` or `USER@HOST:PATH`.
    pub url: String,
    /// A branch.
    #[serde(skip_serializing_if = "is_default")]
    pub branch: String,
    /// A tag.
    #[serde(skip_serializing_if = "is_default")]
    pub tag: String,
    /// A range such as `1.x`, `~1.4` or `>=1.2, <2`: the highest tag in it, with or without a leading `v`.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// A commit, with all digits of its hash.
    #[serde(skip_serializing_if = "is_default")]
    pub commit: String,
}

/// A chart in a Helm repository or a registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ChartSource {
    /// The `https://` or `http://` URL below which `index.yaml` lies, or `oci://HOST/PATH` without the name of the chart.
    pub repository: String,
    /// The name of the chart.
    pub name: String,
    /// A version, or a range as Helm takes it; the highest release by default.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// `sha256:HEX` of the chart's archive, or in a registry of its manifest. Any other content is refused.
    #[serde(skip_serializing_if = "is_default")]
    pub digest: String,
    /// A Secret with `username` and `password` for the repository; with `ca.crt`.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_name: String,
}

impl GitSource {
    /// Parses `version`. As in Helm and npm, a version without an operator stands for itself, and spaces may separate comparisons.
    pub fn version_range(&self) -> Result<VersionReq, semver::Error> {
        let mut comparisons = Vec::new();
        let mut operator = "";
        for word in self.version.split([' ', ',']).filter(|word| !word.is_empty()) {
            let version = word.trim_start_matches(['<', '>', '=', '~', '^']);
            if version.len() < word.len() {
                operator = &word[..word.len() - version.len()];
            }
            if !version.is_empty() {
                let is_exact = operator.is_empty() && !version.contains(['x', 'X', '*']);
                comparisons.push(format!(
                    "{}{}",
                    if is_exact { "=" } else { operator },
                    version.trim_start_matches('v')
                ));
                operator = "";
            }
        }
        comparisons.extend((!operator.is_empty()).then(|| operator.to_owned()));
        VersionReq::parse(&comparisons.join(", "))
    }
}
