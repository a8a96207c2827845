//! AppArmor profiles in annotations, which Kubernetes used before it had a field for them.

use skep_api::{APPARMOR_ANNOTATION, AppArmorProfile, FieldError, Pod, PodSpec, Reason};
use skep_state::State;

/// The first format with `appArmorProfile`.
const SINCE: u32 = 6;

/// Copies each annotation into the field of its container, which alone has an effect.
pub(crate) fn adopt_annotations(state: &State, pod: &mut Pod) -> Vec<FieldError> {
    let Pod { metadata, spec, .. } = pod;
    let is_inherited = spec
        .security_context
        .iter()
        .any(|pod| pod.app_armor_profile.is_some());
    let errors = metadata.annotations.iter().filter_map(|(name, value)| {
        let container = name.strip_prefix(APPARMOR_ANNOTATION)?;
        let message = match value.parse::<AppArmorProfile>() {
            Ok(profile) if profile == AppArmorProfile::default() && !is_inherited => return None,
            Ok(_) if state.format() < SINCE => format!("needs all servers at format {SINCE}"),
            profile => profile
                .and_then(|profile| adopt(spec, container, &profile))
                .err()?,
        };
        Some(FieldError::new(
            format!("metadata.annotations[{name}]"),
            Reason::Invalid,
            message,
        ))
    });
    errors.collect()
}

fn adopt(spec: &mut PodSpec, name: &str, profile: &AppArmorProfile) -> Result<(), String> {
    let mut containers = spec.init_containers.iter_mut().chain(&mut spec.containers);
    let container = containers
        .find(|one| one.name == name)
        .ok_or_else(|| format!("the pod has no container `{name}`"))?;
    let field = &mut container
        .security_context
        .get_or_insert_default()
        .app_armor_profile;
    if field.get_or_insert_with(|| profile.clone()) != profile {
        return Err(
            "differs from the container's securityContext.appArmorProfile: remove the annotation".to_owned(),
        );
    }
    Ok(())
}
