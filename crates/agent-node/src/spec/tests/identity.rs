//! Users and groups.

use serde_json::{Value, json};
use skep_agent_runtime::{ContainerSpec, ImageInfo};

use super::{inputs, pod};
use crate::spec::{Account, Dns, SpecError, container};

fn with(of_pod: Value, own: Value, image_user: &str) -> Result<ContainerSpec, SpecError> {
    let pod = pod(json!({
        "securityContext": of_pod,
        "containers": [{ "name": "web", "image": "web:v1", "securityContext": own }],
    }));
    let image = ImageInfo {
        user: image_user.to_owned(),
        ..ImageInfo::default()
    };
    container(&pod, &pod.spec.containers[0], &inputs(&image, &Dns::default()))
}

#[test]
fn the_containers_own_user_wins_over_the_pods() {
    let user = |of_pod, own, image| with(of_pod, own, image).expect("a spec").user;
    assert_eq!(
        user(json!({}), json!({}), "9"),
        "",
        "the image's is left to the engine"
    );
    assert_eq!(user(json!({ "runAsUser": 1 }), json!({}), ""), "1");
    assert_eq!(
        user(
            json!({ "runAsUser": 1, "runAsGroup": 2 }),
            json!({ "runAsUser": 3 }),
            ""
        ),
        "3:2"
    );
    assert_eq!(user(json!({ "runAsGroup": 2 }), json!({}), "www:www"), "www:2");
    assert_eq!(user(json!({ "runAsGroup": 2 }), json!({}), ""), "0:2");
    assert_eq!(
        user(json!({ "runAsUser": 1 }), json!({ "runAsUser": 0 }), ""),
        "0"
    );
}

#[test]
fn processes_are_in_the_supplemental_groups_and_the_volumes() {
    let spec = with(
        json!({ "supplementalGroups": [30, 10], "fsGroup": 20 }),
        json!({}),
        "",
    )
    .expect("a spec");
    assert_eq!(spec.groups, ["10", "20", "30"]);
}

#[test]
fn a_container_that_must_not_be_root_is_not() {
    let refusal = |of_pod, own, image| with(of_pod, own, image).expect_err("it is refused").to_string();
    let pod = "(pod: \"web_shop(0f3b8c1e-0000-4000-8000-000000000001)\", container: web)";
    let must_not = json!({ "runAsNonRoot": true });
    let as_root = format!("container has runAsNonRoot and image will run as root {pod}");
    for image in ["", "0", "0:0", ":5"] {
        assert_eq!(
            refusal(json!({}), must_not.clone(), image),
            as_root,
            "image user {image:?}"
        );
    }
    assert_eq!(
        refusal(must_not.clone(), json!({}), ""),
        as_root,
        "the pod says so for all"
    );
    assert_eq!(
        refusal(json!({}), must_not.clone(), "www"),
        format!(
            "container has runAsNonRoot and image has non-numeric user (www), cannot verify user is non-root {pod}"
        )
    );
    assert_eq!(
        refusal(json!({}), json!({ "runAsNonRoot": true, "runAsUser": 0 }), "5"),
        format!("container's runAsUser breaks non-root policy {pod}")
    );
}

#[test]
fn a_container_that_is_another_user_may_start() {
    let must_not = json!({ "runAsNonRoot": true });
    with(json!({}), must_not.clone(), "1000").expect("the image names one");
    with(json!({ "runAsUser": 5 }), must_not.clone(), "").expect("the pod names one");
    with(must_not, json!({ "runAsNonRoot": false }), "").expect("its own word counts");
}

#[test]
fn the_images_groups_count_unless_the_policy_is_strict() {
    let passwd = "# users\nbroken\nroot:x:0:0::/root:/bin/sh\r\napp:x:1000:1001::/:\nagain:x:1000:7::/:\n";
    let group =
        "wheel:x:10:root\napp:x:1001:app\nstaff:x:50:other,app\r\nodd:x:none:app\nlate:x:60:again,apps\n";
    let identity = |of_pod: Value, image_user: &str, is_readable: bool| {
        let mut spec = with(of_pod.clone(), json!({}), image_user).expect("a spec");
        let pod = pod(json!({ "securityContext": of_pod, "containers": [] }));
        let image = ImageInfo {
            user: image_user.to_owned(),
            ..ImageInfo::default()
        };
        let user = Account::needed(&pod, &spec, &image)?.to_owned();
        let account = is_readable.then(|| Account::find(&user, passwd, group));
        Some(match Account::apply(account.as_ref(), &user, &pod, &mut spec) {
            Ok(()) => format!("{} +{}", spec.user, spec.groups.join(",")),
            Err(_) => "refused".to_owned(),
        })
    };
    let strict = |user: Value| json!({ "supplementalGroupsPolicy": "Strict", "runAsUser": user });
    for (of_pod, image_user, is_readable, expected) in [
        (json!({ "runAsUser": 1000 }), "", true, None),
        (
            json!({ "runAsUser": 1000, "runAsGroup": 5, "fsGroup": 9 }),
            "",
            true,
            Some("1000:5 +9,50"),
        ),
        (
            json!({ "runAsUser": 1000, "runAsGroup": 5 }),
            "",
            false,
            Some("1000:5 +"),
        ),
        (json!({ "runAsGroup": 5 }), "", true, Some("0:5 +10")),
        (json!({ "fsGroup": 50 }), "app:app", true, Some(" +50")),
        (strict(json!(1000)), "", true, Some("1000:1001 +")),
        (strict(json!(1234)), "", true, Some("1234:0 +")),
        (strict(Value::Null), "app", true, Some("app:1001 +")),
        (strict(Value::Null), "app:app", true, None),
        (strict(json!(1000)), "", false, Some("refused")),
    ] {
        assert_eq!(
            identity(of_pod.clone(), image_user, is_readable).as_deref(),
            expected,
            "{of_pod}"
        );
    }
}
