//! Warns of the images of an adopted project that only the local engine has.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_client::Context;
use skep_deploy_compose::Project;

use super::docker;

/// A service without data may move to a node that cannot pull its image.
pub(super) async fn warn_of_local_images(ctx: &Context, project: &Project) {
    let builds = project.builds();
    let mut images: BTreeSet<&str> = project.images().collect();
    images.retain(|image| builds.iter().all(|build| build.image != *image));
    for image in images {
        let inspected = docker::run(&["image", "inspect", "--", image]).await.ok();
        let found = inspected.and_then(|text| serde_json::from_str::<Value>(&text).ok());
        if found.is_some_and(|found| is_from_no_registry(&found[0])) {
            ctx.warn(format_args!("the image {image} is from no registry: if other nodes lack it, run `skep image push {image}` first"));
        }
    }
}

/// The containerd store has a digest for every image. There, only a recent Docker 29 tells, and only of images that it has built.
fn is_from_no_registry(image: &Value) -> bool {
    let identity = &image["Identity"];
    image["RepoDigests"][0].is_null() || (identity.is_object() && identity["Pull"][0].is_null())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_digest_proves_a_registry_unless_the_engine_knows_better() {
        let with =
            |identity| is_from_no_registry(&json!({"RepoDigests": ["web@sha256:1"], "Identity": identity}));
        assert!(is_from_no_registry(&json!({"RepoDigests": []})));
        assert!(with(json!({"Build": [{}]})));
        assert!(!with(json!({"Build": [{}], "Pull": [{}]})));
        assert!(!with(Value::Null));
    }
}
