//! Fields that are stated with the value that they have anyway. They are stored, so that a document comes back as it was written,
//! but they make no new revision, and do not count as a change of an immutable field.

use crate::{
    CompletionMode, Container, FsGroupChangePolicy, JobSpec, NodeInclusionPolicy, Object,
    PersistentVolumeClaimSpec, PodSecurityContext, PodSpec, PodTemplateSpec, default, is_default,
};

impl Object {
    /// Leaves what a server before format 8 makes of the same document.
    pub(crate) fn drop_implied(&mut self) {
        for owner in &mut self.meta_mut().owner_references {
            unset(&mut owner.controller);
            unset(&mut owner.block_owner_deletion);
        }
        // Borrowing the spec mutably would end its sharing.
        if let Some((stated, _)) = self.pod_spec() {
            let mut spec = stated.clone();
            spec.drop_implied();
            if spec != *stated
                && let Some(stated) = self.pod_spec_mut()
            {
                *stated = spec;
            }
        }
        match self {
            Self::ConfigMap(map) => unset(&mut map.immutable),
            Self::Secret(secret) => unset(&mut secret.immutable),
            Self::StorageClass(class) => unset(&mut class.allow_volume_expansion),
            Self::Job(job) => job.spec.drop_implied(),
            Self::CronJob(cron_job) => cron_job.spec.job_template.spec.drop_implied(),
            Self::PersistentVolumeClaim(claim) => claim.spec.drop_implied(),
            Self::PersistentVolume(volume) => volume
                .spec
                .local
                .iter_mut()
                .for_each(|local| local.fs_type = None),
            Self::StatefulSet(set) => set
                .spec
                .volume_claim_templates
                .iter_mut()
                .for_each(|claim| claim.spec.drop_implied()),
            Self::ControllerRevision(revision) if revision.data.stated().is_none() => {
                revision.data.spec.template.spec.drop_implied();
            }
            _ => {}
        }
    }
}

impl PodTemplateSpec {
    /// True if both templates make the same pods.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.metadata == other.metadata && self.has_equivalent_spec(other)
    }

    /// As [`Self::is_equivalent`], whatever their labels and annotations.
    pub fn has_equivalent_spec(&self, other: &Self) -> bool {
        let images = |spec: &PodSpec| Vec::from_iter(spec.all_containers().map(|one| one.image.clone()));
        let canonical = |template: &Self| {
            let mut spec = template.spec.canonical();
            default::of_pod(&template.metadata, &mut spec);
            spec
        };
        self.spec == other.spec
            || (images(&self.spec) == images(&other.spec) && canonical(self) == canonical(other))
    }
}

impl PodSpec {
    /// One form for all spellings of this spec.
    pub(crate) fn canonical(&self) -> Self {
        let mut spec = self.clone();
        spec.drop_implied();
        spec.drop_default_confinement();
        spec.security_context.take_if(|context| is_default(&**context));
        spec.enable_service_links.take_if(|enabled| *enabled);
        default::pod::account(&mut spec);
        spec
    }

    fn containers_mut(&mut self) -> impl Iterator<Item = &mut Container> {
        [
            &mut *self.init_containers,
            &mut *self.containers,
            &mut self.ephemeral_containers,
        ]
        .into_iter()
        .flatten()
    }

    fn drop_implied(&mut self) {
        unset(&mut self.share_process_namespace);
        unset(&mut self.set_hostname_as_fqdn);
        unset(&mut self.os);
        self.host_users.take_if(|shared| *shared);
        self.tolerations
            .iter_mut()
            .for_each(|one| unset(&mut one.operator));
        self.security_context
            .iter_mut()
            .for_each(|context| context.drop_implied());
        self.containers_mut().for_each(Container::drop_implied);
        for constraint in &mut self.topology_spread_constraints {
            constraint
                .node_affinity_policy
                .take_if(|policy| *policy == NodeInclusionPolicy::Honor);
            constraint
                .node_taints_policy
                .take_if(|policy| *policy == NodeInclusionPolicy::Ignore);
        }
        for volume in &mut self.volumes {
            volume
                .config_map
                .iter_mut()
                .for_each(|one| unset(&mut one.optional));
            volume.secret.iter_mut().for_each(|one| unset(&mut one.optional));
            volume
                .ephemeral
                .iter_mut()
                .for_each(|one| one.volume_claim_template.spec.drop_implied());
            for source in volume
                .projected
                .iter_mut()
                .flat_map(|projected| &mut projected.sources)
            {
                source
                    .config_map
                    .iter_mut()
                    .for_each(|one| unset(&mut one.optional));
                source.secret.iter_mut().for_each(|one| unset(&mut one.optional));
            }
        }
    }

    /// Drops the AppArmor profiles and SELinux options that change nothing; a container's may override the pod's.
    pub(crate) fn drop_default_confinement(&mut self) {
        let mut inherits_profile = false;
        let mut inherits_label = false;
        if let Some(pod) = &mut self.security_context {
            unset(&mut pod.app_armor_profile);
            unset(&mut pod.se_linux_options);
            (inherits_profile, inherits_label) =
                (pod.app_armor_profile.is_some(), pod.se_linux_options.is_some());
        }
        for context in self
            .containers_mut()
            .filter_map(|one| one.security_context.as_mut())
        {
            context
                .app_armor_profile
                .take_if(|one| !inherits_profile && is_default(&*one));
            context
                .se_linux_options
                .take_if(|one| !inherits_label && is_default(&*one));
        }
    }
}

impl PodSecurityContext {
    fn drop_implied(&mut self) {
        self.fs_group_change_policy
            .take_if(|policy| *policy == FsGroupChangePolicy::Always);
        unset(&mut self.supplemental_groups_policy);
        self.windows_options.take_if(|options| is_default(&**options));
    }
}

impl Container {
    /// Leaves what an agent before format 8 makes of the same document.
    pub fn drop_implied(&mut self) {
        if let Some(context) = &mut self.security_context {
            unset(&mut context.privileged);
            unset(&mut context.read_only_root_filesystem);
            unset(&mut context.proc_mount);
            context.windows_options.take_if(|options| is_default(&**options));
        }
        for mount in &mut self.volume_mounts {
            unset(&mut mount.mount_propagation);
            unset(&mut mount.recursive_read_only);
        }
        for source in &mut self.env_from {
            let references = source.config_map_ref.iter_mut().chain(&mut source.secret_ref);
            references.for_each(|one| unset(&mut one.optional));
        }
        for source in self
            .env
            .iter_mut()
            .filter_map(|variable| variable.value_from.as_deref_mut())
        {
            let keys = source
                .config_map_key_ref
                .iter_mut()
                .chain(&mut source.secret_key_ref);
            keys.for_each(|one| unset(&mut one.optional));
        }
    }
}

impl JobSpec {
    /// The fields that every Job is sent with, whether they are stored or not.
    pub(crate) fn drop_implied_flags(&mut self) {
        unset(&mut self.suspend);
        unset(&mut self.manual_selector);
        self.completion_mode
            .take_if(|mode| *mode == CompletionMode::NonIndexed);
    }

    fn drop_implied(&mut self) {
        self.drop_implied_flags();
        if !self.is_managed_elsewhere() {
            self.managed_by.clear();
        }
    }
}

impl PersistentVolumeClaimSpec {
    fn drop_implied(&mut self) {
        self.resources.limits.clear();
    }
}

fn unset<T: Default + PartialEq>(field: &mut Option<T>) {
    field.take_if(|value| is_default(&*value));
}
