//! Generated passwords. A database knows only the password that it had in the backup, and its generator makes another each time.

use serde_json::{Value, json};
use skep_api::{Kind, marks};
use skep_client::{Header, ResourceId, live, writes};
use skep_proto::{ExistingFiles, WriteOptions};
use skep_volume_backup::objects::own_kind;

use super::Restore;

/// True for a Secret whose generated values differ from the backup's.
pub(super) fn was_generated_again(saved: &Value, live: &Value) -> bool {
    let is_generated = |secret: &Value| {
        let records = Header::of(secret)
            .annotation(marks::SYNCED_BY)
            .unwrap_or_default();
        let records = serde_json::from_str::<serde_json::Map<String, Value>>(records).unwrap_or_default();
        records.values().any(|record| record.get("generatedAt").is_some())
    };
    own_kind(saved) == "Secret" && is_generated(saved) && is_generated(live) && saved["data"] != live["data"]
}

/// With `--replace`, the Secret gets the saved values. Its present ones go into a copy, for the data that is set aside.
pub(super) async fn restore(restore: Restore<'_>, saved: &Value, live: &Value) -> anyhow::Result<()> {
    let ctx = restore.ctx;
    let header = Header::of(live);
    let (namespace, name) = (header.namespace(), header.name());
    if restore.options.existing != ExistingFiles::SetAside || live["immutable"] == true {
        ctx.warn(format_args!(
            "Secret {namespace}/{name} has other generated values than the backup, whose data may not accept them: delete its ExternalSecret, repeat the command, and restart its pods"
        ));
        return Ok(());
    }
    let copy = json!({
        "apiVersion": "v1", "kind": "Secret", "data": live["data"],
        "metadata": {"namespace": namespace, "generateName": format!("{name:.40}-before-restore-")},
    });
    let copy = writes::create(ctx, copy, WriteOptions::default()).await?.object;
    live::merge(
        ctx,
        &ResourceId::new(Kind::Secret, namespace, name),
        "",
        json!({"data": saved["data"]}),
    )
    .await?;
    ctx.print(&format!(
        "Secret {namespace}/{name} has its generated values of the backup again; the others are kept in Secret {}. Restart the other pods that read it\n",
        Header::of(&copy).name()
    ))
}
