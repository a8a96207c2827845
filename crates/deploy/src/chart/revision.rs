//! [`Revision`]: Helm's record of one revision of a release, read from its Secret.

use std::io::Read;

use anyhow::Context as _;
use base64::{Engine, prelude::BASE64_STANDARD};
use flate2::read::GzDecoder;
use serde_json::Value;
use skep_api::{Time, yaml};
use skep_client::{Context, Header, ResourceId, discovery, documents::Document};

use crate::authority::RecordRef;

/// Bounds what a damaged record unpacks to.
const UNPACKED_BYTES_MAX: u64 = 256 << 20;

/// The parts of the type `helm.sh/release.v1` that Helm 3 and 4 share.
pub(crate) struct Revision {
    pub number: i32,
    /// Such as `deployed` or `pending-upgrade`.
    pub status: String,
    /// Helm's account of it, such as the cause of a failure.
    pub description: String,
    /// As `shop-1.0.0`.
    pub chart: String,
    pub time: Option<Time>,
    pub objects: Vec<Value>,
    pub hooks: Vec<Hook>,
    /// False if Helm could find more in the record than this has.
    pub is_plain: bool,
    /// True if the values that its user has given have `{{`: many charts render values as templates.
    pub has_templates_in_values: bool,
    /// True if the chart's default values have `{{`.
    pub has_templates_in_defaults: bool,
    /// The Secret that stores the revision.
    pub record: RecordRef,
}

/// The objects that Helm creates at some events, such as `pre-rollback`.
pub(crate) struct Hook {
    pub events: Vec<String>,
    pub objects: Vec<Value>,
}

impl Revision {
    /// The last revisions, at most `count`, oldest first. A release that was uninstalled with its history kept has none.
    pub(crate) async fn all(
        ctx: &Context,
        namespace: &str,
        release: &str,
        count: usize,
    ) -> anyhow::Result<Vec<Self>> {
        let mut secrets = super::records(ctx, namespace, release).await?;
        secrets.sort_by_key(|secret| {
            Header::of(secret)
                .label("version")
                .and_then(|text| text.parse::<u32>().ok())
        });
        if secrets
            .last()
            .is_some_and(|last| Header::of(last).label("status") == Some("uninstalled"))
        {
            return Ok(Vec::new());
        }
        let damaged = |secret: &Value| {
            format!(
                "Helm's Secret {} in {namespace} is damaged",
                secret["metadata"]["name"]
            )
        };
        let last = secrets.iter().skip(secrets.len().saturating_sub(count));
        last.map(|secret| Self::of(secret).with_context(|| damaged(secret)))
            .collect()
    }

    pub(crate) async fn last(ctx: &Context, namespace: &str, release: &str) -> anyhow::Result<Option<Self>> {
        Ok(Self::all(ctx, namespace, release, 1).await?.pop())
    }

    pub(crate) fn of(secret: &Value) -> anyhow::Result<Self> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        // Helm encodes its data, and the API encodes the Secret's.
        let packed = BASE64_STANDARD.decode(BASE64_STANDARD.decode(text(&secret["data"]["release"]))?)?;
        let mut json = Vec::new();
        GzDecoder::new(&packed[..])
            .take(UNPACKED_BYTES_MAX)
            .read_to_end(&mut json)?;
        let record: Value = serde_json::from_slice(&json)?;
        let info = &record["info"];
        let chart = &record["chart"]["metadata"];
        let hooks = record["hooks"].as_array().into_iter().flatten();
        let manifests = Vec::from_iter(
            hooks
                .clone()
                .map(|hook| yaml::chart_documents(&text(&hook["manifest"])).ok()),
        );
        // Go matches the names of fields regardless of their case.
        let holders = hooks.clone().chain([&record]);
        let mut names = holders
            .filter_map(Value::as_object)
            .flat_map(|fields| fields.keys());
        let has_plain_names =
            names.all(|name| name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'));
        let hook = |(hook, objects): (&Value, Option<Vec<Value>>)| Hook {
            events: hook["events"]
                .as_array()
                .into_iter()
                .flatten()
                .map(text)
                .collect(),
            objects: objects.unwrap_or_default(),
        };
        Ok(Self {
            is_plain: has_plain_names && manifests.iter().all(Option::is_some),
            has_templates_in_values: record["config"].to_string().contains("{{"),
            has_templates_in_defaults: record["chart"]["values"].to_string().contains("{{"),
            record: RecordRef::of_secret(secret),
            number: serde_json::from_value(record["version"].clone())?,
            status: text(&info["status"]),
            description: text(&info["description"]),
            chart: format!("{}-{}", text(&chart["name"]), text(&chart["version"])),
            time: text(&info["last_deployed"])
                .parse::<jiff::Timestamp>()
                .ok()
                .map(|time| Time::from(time).whole_secs()),
            objects: yaml::chart_documents(&text(&record["manifest"]))?,
            hooks: hooks.zip(manifests).map(hook).collect(),
        })
    }
}

/// A release's objects in its namespace, unless they state another; without hooks, and without kinds that the cluster lacks.
pub(crate) async fn documents(
    ctx: &Context,
    namespace: &str,
    objects: Vec<Value>,
) -> anyhow::Result<Vec<Document>> {
    let kinds = discovery::kinds(ctx).await?;
    let document = |mut value: Value| {
        let named = ResourceId::of_document(&value)?;
        let kind = *kinds.iter().find(|kind| **kind == named.kind)?;
        let metadata = value.get_mut("metadata")?.as_object_mut()?;
        if metadata
            .get("annotations")
            .is_some_and(|annotations| !annotations["helm.sh/hook"].is_null())
            || named.name.is_empty()
        {
            return None;
        }
        let stated = metadata.remove("namespace");
        let stated = stated
            .as_ref()
            .and_then(Value::as_str)
            .filter(|stated| !stated.is_empty());
        let id = ResourceId::new(kind, stated.unwrap_or(namespace), named.name);
        metadata.extend(
            kind.namespaced()
                .then(|| ("namespace".to_owned(), id.namespace.clone().into())),
        );
        let origin = "the chart".to_owned();
        Some(Document { origin, id, value })
    };
    Ok(objects.into_iter().filter_map(document).collect())
}
