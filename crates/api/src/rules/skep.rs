//! The rules of the kinds of `skep.io`.

use crate::{
    AddressPool, AlertPolicy, Application, ApplicationRelease, BackupSchedule, EgressPolicy, ExternalSecret,
    HostDevice, Image, ImagePolicy, NodePool, PodSecurityConfiguration, ScanReport, SealedSecret,
    SecretSource, TelemetryExport, Upgrade, WorkloadTier, default, errors::Errors, kind::Rules, names,
    path::Path, validate,
};

impl Rules for AddressPool {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::address_pool::check(self, &root.field("spec"), errors);
    }
}

impl Rules for AlertPolicy {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::alert_policy::check(self, &root.field("spec"), errors);
    }
}

impl Rules for Application {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        let objects = &mut self.spec.objects;
        objects.sort_by(|one, other| one.identity().cmp(&other.identity()));
        objects.dedup_by(|one, other| one.identity() == other.identity());
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        let spec = &self.spec;
        let path = root.field("spec");
        if let Some(problem) = names::too_long(&self.metadata.name, 63) {
            errors.invalid(&root.field("metadata").field("name"), problem);
        }
        if let Some(source) = &spec.source {
            validate::application_source::check(source, &path.field("source"), errors);
            validate::application_rendering::check(source, &path.field("source"), errors);
        }
        if !(1..=50).contains(&spec.history_limit) {
            errors.invalid(&path.field("historyLimit"), "must be from 1 to 50");
        }
        let list = path.field("releases");
        let mut last = 0;
        for (index, release) in spec.releases.iter().enumerate() {
            let path = list.index(index);
            if release.number <= last {
                errors.invalid(&path.field("number"), format!("must be greater than {last}"));
            }
            if !(0..=ApplicationRelease::PARTS_MAX).contains(&release.parts) {
                let most = ApplicationRelease::PARTS_MAX;
                errors.invalid(&path.field("parts"), format!("must be from 0 to {most}"));
            }
            last = release.number;
        }
        let list = path.field("objects");
        for (index, object) in spec.objects.iter().enumerate() {
            if object.kind.is_empty() || object.name.is_empty() {
                errors.required(&list.index(index), "must state kind and name");
            }
        }
        let list = path.field("charts");
        for (index, chart) in spec.charts.iter().enumerate() {
            let problem = match chart.split_once('/') {
                Some((namespace, name)) => names::dns_label(namespace).or_else(|| names::dns_subdomain(name)),
                None => Some("must be NAMESPACE/NAME".to_owned()),
            };
            errors.about(&list.index(index), chart, problem);
        }
    }
}

impl Rules for BackupSchedule {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::backup_schedule::check(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for HostDevice {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::host_device::check(self, root, errors);
    }
}

impl Rules for EgressPolicy {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::network_policy::egress(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::network_policy::egress(self, &root.field("spec"), errors);
    }
}

impl Rules for ExternalSecret {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::secret_sync::external(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for Image {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::image::check(self, &root.field("spec"), errors);
    }
}

impl Rules for ImagePolicy {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::image_policy::check(self, root, errors);
    }
}

impl Rules for NodePool {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::policy::pool(self, &root.field("spec"), errors);
    }
}

impl Rules for PodSecurityConfiguration {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::pod_security_configuration::check(self, &root.field("spec"), errors);
    }
}

impl Rules for ScanReport {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::scan_report::check(self, root, errors);
    }
}

impl Rules for SealedSecret {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::secret_sync::sealed(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for SecretSource {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::secret_sync::source(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for TelemetryExport {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::telemetry_export::check(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for Upgrade {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::upgrade::check(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::upgrade::update(old, self, root, errors);
    }
}

impl Rules for WorkloadTier {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::policy::tier(self, &root.field("spec"), errors);
    }
}
