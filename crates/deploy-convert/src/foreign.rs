//! [`Foreign`]: the kinds of the other programs, and where their fields go.

use serde_json::Value;

pub(crate) use skep_api::marks::CONVERTED_FROM as FORMER_KIND;

use crate::json::text;

pub(crate) const API_VERSION: &str = "skep.io/v1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Foreign {
    Kustomization,
    HelmRelease,
    Application,
    ApplicationSet,
    HelmChart,
    /// Becomes a part of the applications that name it.
    Source,
    /// Serves only the other program.
    Accessory,
}

/// Group and kind; an empty kind stands for the rest of its group.
const KINDS: [(&str, &str, Foreign); 15] = [
    (
        "kustomize.toolkit.fluxcd.io",
        "Kustomization",
        Foreign::Kustomization,
    ),
    ("helm.toolkit.fluxcd.io", "HelmRelease", Foreign::HelmRelease),
    ("argoproj.io", "Application", Foreign::Application),
    ("argoproj.io", "ApplicationSet", Foreign::ApplicationSet),
    ("argoproj.io", "AppProject", Foreign::Accessory),
    ("helm.cattle.io", "HelmChart", Foreign::HelmChart),
    ("helm.cattle.io", "HelmChartConfig", Foreign::Source),
    ("source.toolkit.fluxcd.io", "GitRepository", Foreign::Source),
    ("source.toolkit.fluxcd.io", "HelmRepository", Foreign::Source),
    ("source.toolkit.fluxcd.io", "OCIRepository", Foreign::Source),
    ("source.toolkit.fluxcd.io", "", Foreign::Source),
    ("source.extensions.fluxcd.io", "", Foreign::Source),
    ("notification.toolkit.fluxcd.io", "", Foreign::Accessory),
    ("image.toolkit.fluxcd.io", "", Foreign::Accessory),
    ("fluxcd.controlplane.io", "FluxInstance", Foreign::Accessory),
];

impl Foreign {
    pub(crate) fn of(object: &Value) -> Option<Self> {
        // The controllers and definitions that `flux bootstrap` has committed.
        let label = |name: &str| &object["metadata"]["labels"][format!("app.kubernetes.io/{name}")];
        let is_flux =
            label("part-of") == "flux" && label("instance").is_string() && label("version").is_string();
        let group = text(&object["apiVersion"]).split('/').next();
        let found = KINDS
            .iter()
            .find(|(known, kind, _)| group == Some(known) && (kind.is_empty() || object["kind"] == *kind));
        found.map(|row| row.2).or(is_flux.then_some(Self::Accessory))
    }

    /// For a selector of kustomize, which may state only one of `group` and `kind`.
    pub(crate) fn selected_by(selector: &Value) -> Option<Self> {
        let found = KINDS
            .iter()
            .find(|row| match (text(&selector["group"]), text(&selector["kind"])) {
                ("" | "argoproj.io", "") => false,
                ("", kind) => kind == row.1,
                (group, kind) => group == row.0 && (kind == row.1 || kind.is_empty() || row.1.is_empty()),
            });
        found.map(|row| row.2)
    }

    /// True if the text of a file may have such an object.
    pub(crate) fn is_mentioned_in(text: &str) -> bool {
        KINDS.iter().any(|(group, kind, _)| {
            text.contains(&format!("{group}/v")) && text.contains(&format!("kind: {kind}"))
        })
    }

    pub(crate) fn is_dropped(self) -> bool {
        matches!(self, Self::Source | Self::Accessory)
    }

    /// The value of [`FORMER_KIND`].
    pub(crate) fn label(self) -> Option<&'static str> {
        match self {
            Self::Kustomization => Some("Kustomization"),
            Self::HelmRelease => Some("HelmRelease"),
            _ => None,
        }
    }

    /// The fields that keep their values: from below `spec` to below `spec.source`.
    pub(crate) fn moves(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Kustomization => &[
                ("components", "kustomize.components"),
                ("decryption.secretRef.name", "decryptionSecretName"),
                ("dependsOn", "dependsOn"),
                ("images", "kustomize.images"),
                ("namePrefix", "kustomize.namePrefix"),
                ("nameSuffix", "kustomize.nameSuffix"),
                ("patches", "kustomize.patches"),
                ("path", "path"),
                ("postBuild.substitute", "substitute"),
                ("postBuild.substituteFrom", "substituteFrom"),
                ("serviceAccountName", "serviceAccountName"),
                ("suspend", "suspend"),
                ("targetNamespace", "kustomize.namespace"),
                ("timeout", "timeout"),
            ],
            Self::HelmRelease => &[
                ("chart.spec.chart", "chart.name"),
                ("chart.spec.interval", "interval"),
                ("chart.spec.version", "chart.version"),
                ("dependsOn", "dependsOn"),
                ("releaseName", "helm.releaseName"),
                ("serviceAccountName", "serviceAccountName"),
                ("suspend", "suspend"),
                ("targetNamespace", "targetNamespace"),
                ("timeout", "timeout"),
                ("values", "helm.values"),
                ("valuesFrom", "helm.valuesFrom"),
            ],
            Self::Application => &[
                ("destination.namespace", "targetNamespace"),
                ("source.directory.exclude", "directory.exclude"),
                ("source.directory.include", "directory.include"),
                ("source.directory.recurse", "directory.recurse"),
                ("source.helm.releaseName", "helm.releaseName"),
                ("source.helm.skipCrds", "helm.skipCrds"),
                ("source.helm.valuesObject", "helm.values"),
                (
                    "source.kustomize.commonAnnotations",
                    "kustomize.commonAnnotations",
                ),
                ("source.kustomize.commonLabels", "kustomize.commonLabels"),
                ("source.kustomize.components", "kustomize.components"),
                ("source.kustomize.namePrefix", "kustomize.namePrefix"),
                ("source.kustomize.nameSuffix", "kustomize.nameSuffix"),
                ("source.kustomize.namespace", "kustomize.namespace"),
                ("source.kustomize.patches", "kustomize.patches"),
                ("source.kustomize.replicas", "kustomize.replicas"),
                ("source.path", "path"),
                ("syncPolicy.automated.selfHeal", "mendDrift"),
            ],
            Self::HelmChart => &[
                ("authSecret.name", "chart.secretName"),
                ("targetNamespace", "targetNamespace"),
                ("timeout", "timeout"),
                ("version", "chart.version"),
            ],
            Self::ApplicationSet | Self::Source | Self::Accessory => &[],
        }
    }

    /// The new path of a field, for a patch or a replacement; `None` if its value changes or is dropped.
    pub(crate) fn moved(self, path: &str, separator: &str) -> Option<String> {
        let rest = path.trim_start_matches(separator);
        let lead = &path[..path.len() - rest.len()];
        if rest.starts_with("metadata") {
            return Some(path.to_owned());
        }
        self.moves().iter().find_map(|(from, to)| {
            let below = rest.strip_prefix(&format!("spec.{from}").replace('.', separator))?;
            let to = format!("spec.source.{to}").replace('.', separator);
            (below.is_empty() || below.starts_with(separator) || below.starts_with('['))
                .then(|| format!("{lead}{to}{below}"))
        })
    }
}

pub(crate) fn is_application(object: &Value) -> bool {
    object["apiVersion"] == API_VERSION && object["kind"] == "Application"
}
