//! `$(VAR)`.

use serde_json::json;
use skep_agent_runtime::ImageInfo;

use super::{Documents, facts, first, pod_of};
use crate::spec::{self, Dns, Inputs, SpecError, TooLarge, env, expand::expand, expand_sub_paths};

#[test]
fn known_variables_are_replaced_and_all_else_stays() {
    let cases = [
        ("$(A)", "1"),
        ("x$(A)y$(A)z", "x1y1z"),
        ("$(UNKNOWN)", "$(UNKNOWN)"),
        ("$$(A)", "$(A)"),
        ("$$$(A)", "$1"),
        ("$$", "$"),
        ("$A", "$A"),
        ("$", "$"),
        ("$(A", "$(A"),
        ("$()", "$()"),
        ("$(A)$($$", "1$($"),
        ("$(A)$(B)", "1$(A)"),
        ("costs 5$", "costs 5$"),
        ("", ""),
        ("$(\u{fc}ber) $(A)", "$(\u{fc}ber) 1"),
    ];
    for (text, expected) in cases {
        let lookup = |name: &str| match name {
            "A" => Some("1"),
            // Substituted values are not expanded again.
            "B" => Some("$(A)"),
            _ => None,
        };
        assert_eq!(expand(text, lookup).as_deref(), Some(expected), "of {text:?}");
    }
}

#[test]
fn variables_end_at_the_limits_of_the_kernel() {
    let map = Documents::default().config_map("large", json!({ "key": "x".repeat(100_000) }));
    let error = |fields| {
        let pod = pod_of(fields);
        let resolved = env::resolve(&pod, &pod.spec.containers[0], &map, &facts());
        resolved.map(drop).unwrap_err().to_string()
    };
    let doubled =
        (1..12).map(|n| json!({ "name": format!("V{n}"), "value": format!("$(V{})", n - 1).repeat(2) }));
    let all = Vec::from_iter(
        [json!({ "name": "V0", "value": "x".repeat(1024) })]
            .into_iter()
            .chain(doubled),
    );
    assert!(error(json!({ "env": all })).starts_with("the variable V7 is longer than"));
    let sources = (0..100).map(|n| json!({ "prefix": format!("P{n}"), "configMapRef": { "name": "large" } }));
    assert!(error(json!({ "envFrom": Vec::from_iter(sources) })).starts_with("with the variable P62key,"));
}

#[test]
fn commands_arguments_and_sub_paths_end_at_the_limits_of_the_kernel() {
    let env = [("V".to_owned(), "x".repeat(100_000))];
    let image = ImageInfo::default();
    let dns = Dns::default();
    let built = |fields| {
        let pod = pod_of(fields);
        let inputs = Inputs {
            env: &env,
            ..super::inputs(&image, &dns)
        };
        expand_sub_paths(&pod.spec.containers[0], &env)?;
        spec::container(&pod, &pod.spec.containers[0], &inputs).map(drop)
    };
    let one = |field: &str| Err(SpecError::TooLarge(TooLarge::One(field.to_owned())));
    assert_eq!(built(json!({ "command": ["$(V)"] })), Ok(()));
    assert_eq!(built(json!({ "command": ["sh", "$(V)$(V)"] })), one("command[1]"));
    let all = Err(SpecError::TooLarge(TooLarge::All("args[61]".to_owned())));
    assert_eq!(built(json!({ "args": vec!["$(V)"; 100] })), all);
    let mounts = json!([{ "name": "data", "mountPath": "/data", "subPathExpr": "$(V)$(V)" }]);
    assert_eq!(
        built(json!({ "volumeMounts": mounts })),
        one("the subPathExpr of volume data")
    );
    assert!(first(&pod_of(json!({ "args": ["$(".repeat(500_000)] }))).is_err());
}
