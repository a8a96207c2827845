//! Admission for the programs that skep has counterparts of: standby, settings, and fields that only the program implements.

use skep_api::{
    Counterpart, FieldError, Kind, Namespace, Object, Reason, Unimplemented,
    format::COUNTERPARTS_SINCE,
    marks::{AWAITS_PROGRAM, SERVED_BY},
};
use skep_state::{Handover, State};

use crate::review::{Outcome, Review};

/// skep goes on serving the class of ingress-nginx until that runs.
pub(crate) fn await_program(review: &mut Review<'_>, object: &mut Object) {
    let state = review.state;
    if let Object::IngressClass(class) = object
        && class.is_of_ingress_nginx()
        && state.handover_record().is_some()
        && !state.is_handed_over(Counterpart::IngressNginx)
    {
        let annotations = &mut class.metadata.annotations;
        annotations.insert(AWAITS_PROGRAM.to_owned(), "true".to_owned());
    }
}

/// # Errors
/// For the Lease of a program on standby, and for a setting that means nothing.
pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    let state = review.state;
    match object {
        Object::Namespace(namespace) => check_setting(namespace),
        _ if object.kind() == Kind::Lease => check_lease(state, &object.meta().name),
        _ if state.is_handed_over(Counterpart::CertManager) => Ok(Vec::new()),
        _ => Ok(Vec::from_iter(
            Unimplemented::of(object).iter().map(ToString::to_string),
        )),
    }
}

/// Why skep does nothing for an object with this field.
pub fn needs_cert_manager(field: &str) -> String {
    format!("{field} is not implemented by skep: install cert-manager, or remove it")
}

/// Such a program acts only while it holds its Lease, and logs why it cannot have it.
fn check_lease(state: &State, name: &str) -> Outcome {
    let mut programs = Counterpart::ALL.into_iter();
    let Some(program) =
        programs.find(|one| one.lease() == Some(name) && state.handover(*one) == Handover::Never)
    else {
        return Ok(Vec::new());
    };
    let remedy = if state.format() < COUNTERPARTS_SINCE {
        format!("it can take over once all servers are at format {COUNTERPARTS_SINCE}")
    } else {
        format!("to let it take over, remove it from the annotation {SERVED_BY} of namespace kube-system")
    };
    let message = format!(
        "skep serves {}, so {} stays on standby: {remedy}",
        program.work(),
        program.name()
    );
    Err(vec![FieldError::new("metadata.name", Reason::Forbidden, message)])
}

fn check_setting(namespace: &Namespace) -> Outcome {
    let Some(text) = namespace.metadata.annotations.get(SERVED_BY) else {
        return Ok(Vec::new());
    };
    let field = format!("metadata.annotations[{SERVED_BY}]");
    let is_wrong = |(name, value): &(&str, &str)| {
        Counterpart::named(name).is_none() || ![Handover::BUILT_IN, Handover::PROGRAM].contains(value)
    };
    if let Some((name, value)) = Handover::entries(text).find(is_wrong) {
        let names = Counterpart::ALL.map(Counterpart::name).join(", ");
        let message = format!(
            "{:?} means nothing: write PROGRAM=built-in or PROGRAM=program, for one of {names}",
            format!("{name:.60}={value:.60}")
        );
        return Err(vec![FieldError::new(field, Reason::Invalid, message)]);
    }
    let is_repeated = |program: &Counterpart| {
        Handover::entries(text)
            .filter(|(name, _)| *name == program.name())
            .count()
            > 1
    };
    if let Some(program) = Counterpart::ALL.into_iter().find(is_repeated) {
        let message = format!("names {} twice: keep one entry", program.name());
        return Err(vec![FieldError::new(field, Reason::Invalid, message)]);
    }
    let is_misplaced = namespace.metadata.name != "kube-system";
    Ok(Vec::from_iter(
        is_misplaced.then(|| format!("{field}: has an effect only on kube-system")),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_names_each_program_once_with_a_known_value() {
        for (text, fault) in [
            ("metallb=program, cert-manager=built-in", None),
            ("metallb=yes", Some("means nothing")),
            ("metal=program", Some("means nothing")),
            ("metallb=program,metallb=built-in", Some("names metallb twice")),
        ] {
            let mut system = Namespace::default();
            system.metadata.name = "kube-system".to_owned();
            system
                .metadata
                .annotations
                .insert(SERVED_BY.to_owned(), text.to_owned());
            match (check_setting(&system), fault) {
                (Ok(warnings), None) => assert_eq!(warnings, [""; 0]),
                (Err(errors), Some(fault)) => assert!(errors[0].to_string().contains(fault), "{errors:?}"),
                (outcome, _) => panic!("{text}: {outcome:?}"),
            }
        }
    }
}
