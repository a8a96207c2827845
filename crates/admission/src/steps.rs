//! The order of admission.

use crate::{
    load_balancer::cloud,
    plugins::{
        add_ons, attachments, claim, cluster_network_policy, counterparts, default_tolerations, dns_config,
        host_devices, image_volumes, ingress, label_keys, limit_ranger, memory_pressure, missing_owners,
        mutual_tls, own_certificates, pod_defaults, pod_security, priority, rollout_format, run_once,
        runtime_class, selector, service_account, stack_images, storage_protection, template_warnings, tier,
        token,
    },
    review::Step,
    server_step::ServerStep,
};

/// Every step of admission, in the order in which a write passes them.
///
/// A step has the name of kube-apiserver's plugin, if there is one. `Plugin/part` is a part that runs at another position.
pub static STEPS: &[Step] = &[
    Step::Server(ServerStep::Marks),
    Step::Server(ServerStep::MutatingAdmissionWebhook),
    Step::Server(ServerStep::ManagedFields),
    Step::Server(ServerStep::MutualTls),
    Step::Server(ServerStep::NetworkAssignment),
    Step::Server(ServerStep::ImagePins),
    Step::Server(ServerStep::PodSecurityUpdate),
    Step::Server(ServerStep::PrivilegeEscalation),
    Step::Server(ServerStep::ObjectValidation),
    Step::Create("LimitRanger/raised", pod_defaults::find_raised_limits),
    Step::Pod("PodDefaults", pod_defaults::spec),
    Step::Pod("MatchLabelKeys", label_keys::admit),
    Step::Pod("WorkloadTier/placement", tier::admit_placement),
    Step::Pod("LimitRanger/limits", limit_ranger::default_limits),
    Step::Pod("WorkloadTier/requests", tier::admit_requests),
    Step::Pod("LimitRanger/requests", limit_ranger::default_requests),
    Step::Pod("PodDefaults/requests", pod_defaults::requests),
    Step::Pod("PodSecurity/strict", pod_security::add_strict_defaults),
    Step::Pod("MemoryPressure", |_, pod| memory_pressure::tolerate(pod)),
    Step::Pod("ServiceAccount", service_account::admit),
    Step::Pod("Priority", priority::admit),
    Step::Pod("RuntimeClass", runtime_class::admit),
    Step::Pod("ServiceAccount/token", token::admit),
    Step::Pod("PodDefaults/qosClass", pod_defaults::qos_class),
    Step::Pod("ImageVolumes", image_volumes::mount_claims),
    Step::Pod("StackImages", stack_images::inherit),
    Step::Pod("RunOnce", run_once::hold_back),
    Step::Pod("NetworkAttachments/hold", attachments::hold_back),
    Step::Pod("LimitRanger", limit_ranger::admit),
    Step::Pod("HostDevices", host_devices::admit),
    Step::Pod("MutualTls/pod", mutual_tls::admit_pod),
    Step::Pod("PodSecurity", pod_security::enforce),
    Step::Pod("DefaultTolerationSeconds", default_tolerations::add),
    Step::Create("PodWarnings", pod_defaults::warn),
    Step::Create("DefaultStorageClass", claim::default_class),
    Step::Create("StorageObjectInUseProtection", storage_protection::protect),
    Step::Create("DefaultIngressClass", ingress::default_class),
    Step::Create("Counterparts/class", counterparts::await_program),
    Step::Create("OwnBalancer", cloud::own_class),
    Step::Check("RolloutFormat", rollout_format::check),
    Step::Check("ClusterNetworkPolicy", cluster_network_policy::check),
    Step::Check("Counterparts", counterparts::check),
    Step::Check("AddOns", add_ons::check),
    Step::Check("PersistentVolumeClaimResize", claim::check),
    Step::Check("TemplateWarnings", template_warnings::check),
    Step::Check("MissingOwners", missing_owners::check),
    Step::Check("NetworkAttachments", attachments::check),
    Step::Check("DnsConfig", dns_config::check),
    Step::Check("OwnCertificates", own_certificates::check),
    Step::Create("SelectorOverlap", selector::warn),
    Step::Server(ServerStep::ObjectIdentity),
    Step::Server(ServerStep::PodSecurityAudit),
    Step::Server(ServerStep::ValidationRules),
    Step::Server(ServerStep::NamespacePrivileges),
    Step::Server(ServerStep::ImagePolicy),
    Step::Server(ServerStep::ValidatingAdmissionPolicy),
    Step::Server(ServerStep::ValidatingAdmissionWebhook),
    Step::Commit("NamespaceLifecycle"),
    Step::Commit("ResourceQuota"),
];

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    /// The order decides which refusal a client gets, and how its warnings are sorted.
    #[test]
    fn steps_keep_their_order() {
        let names: Vec<String> = STEPS.iter().map(ToString::to_string).collect();
        expect![[r#"
            Marks
            MutatingAdmissionWebhook
            ManagedFields
            MutualTls
            NetworkAssignment
            ImagePins
            PodSecurityUpdate
            PrivilegeEscalation
            ObjectValidation
            LimitRanger/raised
            PodDefaults
            MatchLabelKeys
            WorkloadTier/placement
            LimitRanger/limits
            WorkloadTier/requests
            LimitRanger/requests
            PodDefaults/requests
            PodSecurity/strict
            MemoryPressure
            ServiceAccount
            Priority
            RuntimeClass
            ServiceAccount/token
            PodDefaults/qosClass
            ImageVolumes
            StackImages
            RunOnce
            NetworkAttachments/hold
            LimitRanger
            HostDevices
            MutualTls/pod
            PodSecurity
            DefaultTolerationSeconds
            PodWarnings
            DefaultStorageClass
            StorageObjectInUseProtection
            DefaultIngressClass
            Counterparts/class
            OwnBalancer
            RolloutFormat
            ClusterNetworkPolicy
            Counterparts
            AddOns
            PersistentVolumeClaimResize
            TemplateWarnings
            MissingOwners
            NetworkAttachments
            DnsConfig
            OwnCertificates
            SelectorOverlap
            ObjectIdentity
            PodSecurityAudit
            ValidationRules
            NamespacePrivileges
            ImagePolicy
            ValidatingAdmissionPolicy
            ValidatingAdmissionWebhook
            NamespaceLifecycle
            ResourceQuota"#]]
        .assert_eq(&names.join("\n"));
    }

    /// A pod's errors are reported together, by the step that follows.
    #[test]
    fn pod_steps_are_adjacent_and_not_last() {
        let is_end = |pair: &&[Step]| matches!(pair[0], Step::Pod(..)) && !matches!(pair[1], Step::Pod(..));
        assert_eq!(STEPS.windows(2).filter(is_end).count(), 1);
        assert!(matches!(STEPS.last(), Some(Step::Commit(_))));
    }
}
