//! [`External`]: an ExternalSecret of the operator, and when its values are read or generated again.

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::{CustomObject, ObjectKey, Time, duration, secret_operators::OperatorKind};
use skep_state::{Change, State};

use super::{
    Plan,
    content::Template,
    entry::{Entry, Origin},
    field::Field,
    password::Password,
    reads::{Reads, check_size},
    referenced,
    target::{Content, Policy, Record, Target},
};
use crate::{
    Data, Sources, hex,
    target::check_not_emptied,
    template::{MissingKey, Renderer},
};

const INTERVAL: Duration = Duration::from_hours(1);
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const KEYS_MAX: usize = 2048;

/// The annotations whose new value asks for a refresh.
const REQUESTS: [&str; 2] = ["force-sync", "external-secrets.io/force-sync"];

pub(super) struct External<'a> {
    entries: Vec<Entry<'a>>,
    template: Template<'a>,
    target: Target<'a>,
    /// `None` unless the refresh is periodic.
    interval: Option<Duration>,
    /// True if not even a change of the ExternalSecret leads to a refresh.
    is_created_once: bool,
}

impl<'a> External<'a> {
    pub(super) fn parse(state: &'a State, object: &'a CustomObject) -> Result<Self, String> {
        let spec =
            Field::spec(object).only("secretStoreRef target refreshPolicy refreshInterval data dataFrom")?;
        let target = spec
            .get("target")
            .only("name creationPolicy deletionPolicy template immutable")?;
        let policy =
            match target
                .get("creationPolicy")
                .choice(&["Owner", "Orphan", "Merge", "CreateOrMerge"])?
            {
                "Owner" => Policy::Owner,
                "Orphan" => Policy::Orphan,
                "Merge" => Policy::Merge,
                _ => Policy::CreateOrMerge,
            };
        let is_immutable = target.get("immutable").flag()?;
        let refresh = spec
            .get("refreshPolicy")
            .choice(&["Periodic", "OnChange", "CreatedOnce"])?;
        let interval = interval(&spec.get("refreshInterval"))?;
        let is_created_once =
            is_immutable || refresh == "CreatedOnce" || (refresh == "Periodic" && interval.is_zero());
        Ok(Self {
            entries: Entry::all(&spec)?,
            template: Template::parse(target.get("template"))?,
            target: Target {
                state,
                writer: object,
                policy,
                is_immutable,
            },
            interval: (refresh == "Periodic" && !is_created_once).then_some(interval.max(INTERVAL_MIN)),
            is_created_once,
        })
    }

    pub(super) async fn plan(&self, sources: &Sources, now: Time) -> Plan {
        let wanted = self.new_record(now);
        // A definition that is installed later may add defaults, so a record names the spec without them.
        let stated = self.spec_hash(|_| {});
        let current = |record: Record| Record {
            spec: if record.spec == stated {
                wanted.spec.clone()
            } else {
                record.spec
            },
            ..record
        };
        if let Some(record) = self
            .target
            .record()
            .map(current)
            .filter(|record| !self.is_due(record, &wanted, now))
            && let Some(data) = self.target.values(&record.keys)
        {
            return Plan {
                again_in: self.rotation_at(&record, now).map(|due| due.since(now)),
                change: self.target.change(
                    Content {
                        data,
                        ..Content::default()
                    },
                    record,
                ),
            };
        }
        // An adopted password is some way into its interval, which the next turn finds out.
        let is_adopted = wanted.generated_at.is_some() && self.target.is_being_adopted();
        Plan {
            change: self.refresh(sources, wanted).await,
            again_in: self
                .interval
                .map(|interval| if is_adopted { INTERVAL_MIN } else { interval }),
        }
    }

    async fn refresh(&self, sources: &Sources, mut wanted: Record) -> Result<Option<Change>, String> {
        let mut content = self.content(sources).await?;
        // The password in a Secret that is taken over is in use.
        if wanted.generated_at.is_some() && self.target.is_being_adopted() {
            content.data = self.target.values(content.data.keys()).unwrap_or(content.data);
            let refreshed = self.target.writer.text("status.refreshTime").parse().ok();
            wanted.generated_at = refreshed.or(wanted.generated_at);
        }
        if let Some(live) = self.target.live() {
            check_not_emptied(live, &content.data).map_err(|error| error.to_string())?;
        }
        self.target.change(content, wanted)
    }

    fn spec_hash(&self, normalize: fn(&mut Value)) -> String {
        let object = self.target.writer;
        let mut fields = json!(
            [
                "spec.data",
                "spec.dataFrom",
                "spec.secretStoreRef",
                "spec.target.template"
            ]
            .map(|path| object.field(path))
        );
        normalize(&mut fields);
        fields.sort_all_objects();
        format!("{:.16}", hex::sha256(fields.to_string().as_bytes()))
    }

    fn new_record(&self, now: Time) -> Record {
        let object = self.target.writer;
        let generates = self
            .entries
            .iter()
            .any(|entry| matches!(entry.origin, Origin::Generator(_)));
        Record {
            spec: self.spec_hash(drop_defaults),
            request: REQUESTS
                .iter()
                .filter_map(|name| object.metadata.annotations.get(name).cloned())
                .collect(),
            generated_at: generates.then(|| now.whole_secs()),
            ..Record::default()
        }
    }

    /// To read a store again does no harm, so only generated values wait for their time.
    fn is_due(&self, last: &Record, wanted: &Record, now: Time) -> bool {
        let is_requested = !wanted.request.is_empty() && wanted.request != last.request;
        let has_elapsed = self.interval.is_some() && self.rotation_at(last, now).is_none_or(|due| due <= now);
        !self.is_created_once && (last.spec != wanted.spec || is_requested || has_elapsed)
    }

    /// A restore creates the Secret anew, which starts a new interval: the restored data knows only the restored password.
    /// A time that is more than an interval ahead is from a wrong clock, and does not count.
    fn rotation_at(&self, record: &Record, now: Time) -> Option<Time> {
        let created = self
            .target
            .live()?
            .metadata
            .creation_timestamp
            .unwrap_or_default();
        let interval = self.interval?;
        let times = [record.generated_at?, created].into_iter();
        let began = times.filter(|time| time.since(now) <= interval).max()?;
        Some(began.plus(interval))
    }

    async fn content(&self, sources: &Sources) -> Result<Content, String> {
        let Target { state, writer, .. } = self.target;
        let mut reads = Reads::new(sources, state, &writer.metadata.namespace);
        let mut renderer = Renderer::new(MissingKey::Error);
        let mut values = Data::new();
        for entry in &self.entries {
            let selected = match &entry.origin {
                Origin::Generator(name) => self
                    .generate(name)
                    .map_err(|problem| format!("Password {name}: {problem}")),
                Origin::Remote(remote) => reads
                    .content(remote.location)
                    .await
                    .and_then(|content| remote.select(content))
                    .map_err(|problem| format!("{}: {problem}", remote.location.key)),
            };
            let renamed = selected.and_then(|selected| entry.renamed(selected, &mut renderer));
            values.extend(renamed.map_err(|problem| entry.field.error(problem))?);
            check_size(values.values())?;
            if values.len() > KEYS_MAX {
                return Err(entry.field.error(format_args!(
                    "the secrets have more than {KEYS_MAX} keys in total"
                )));
            }
        }
        self.template
            .render(state, &writer.metadata, &values, &mut renderer)
    }

    fn generate(&self, name: &str) -> Result<Data, String> {
        let key = ObjectKey::new(&self.target.writer.metadata.namespace, name);
        let generator = referenced(self.target.state, OperatorKind::Password.kind(), &key)?;
        Ok(Password::parse(generator)?.generate())
    }
}

/// Removes the fields that have the defaults of the operator's definition.
fn drop_defaults(value: &mut Value) {
    const DEFAULTS: [(&str, &str); 9] = [
        ("apiVersion", "generators.external-secrets.io/v1alpha1"),
        ("conversionStrategy", "Default"),
        ("decodingStrategy", "None"),
        ("engineVersion", "v2"),
        ("mergePolicy", "Replace"),
        ("metadataPolicy", "None"),
        ("nullBytePolicy", "Ignore"),
        ("target", "Data"),
        ("templateAs", "Values"),
    ];
    match value {
        Value::Object(fields) => {
            fields.retain(|name, value| {
                !DEFAULTS.contains(&(name.as_str(), value.as_str().unwrap_or_default()))
            });
            fields.values_mut().for_each(drop_defaults);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_defaults),
        _ => {}
    }
}

/// A bare `90` would count seconds, where its author may mean days.
fn interval(field: &Field<'_>) -> Result<Duration, String> {
    match field.text()? {
        "" => Ok(INTERVAL),
        "0" => Ok(Duration::ZERO),
        text => {
            duration::parse_age(text).ok_or_else(|| field.error("is not a duration such as 15m or 2160h"))
        }
    }
}
