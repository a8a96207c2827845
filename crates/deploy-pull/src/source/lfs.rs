//! Files in Git LFS are checked out as pointers. They do no harm unless an object is made of one.

use anyhow::ensure;
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use skep_deploy_render::object_name;

/// Its length is a multiple of three, so its Base64 is a prefix too.
const POINTER: &str = "version https://git-lfs.github.com/spec/v1";

pub(crate) fn refuse_pointers(objects: &[Value]) -> anyhow::Result<()> {
    let encoded = BASE64_STANDARD.encode(POINTER);
    for object in objects {
        let fields = ["data", "binaryData", "stringData"].map(|field| object[field].as_object());
        for (key, value) in fields.into_iter().flatten().flatten() {
            let text = value.as_str().unwrap_or_default();
            ensure!(
                !text.starts_with(POINTER) && !text.starts_with(&encoded),
                "{key} of {} is a file in Git LFS, and those are not fetched: commit the file itself",
                object_name(object)
            );
        }
    }
    Ok(())
}
