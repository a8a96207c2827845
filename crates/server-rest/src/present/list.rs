//! Encodes lists. JSON and YAML are produced as the client reads them, so that a list of any length takes the memory of one chunk.

use std::{sync::Arc, vec};

use bytes::Bytes;
use http::StatusCode;
use serde_json::{Value, json};
use skep_api::{Object, yaml};
use skep_state::State;

use super::{Item, PARTIAL, Presenter, table};
use crate::{
    Page, Response, Result,
    media::{Encoding, Form},
    protobuf,
    response::{self, CHUNK_BYTES},
    shape,
};

/// Objects that are encoded as protobuf before other tasks get their turn.
const OBJECTS_PER_BATCH: usize = 256;

impl Presenter {
    /// Answers with a page of a list.
    pub(crate) async fn list(self, state: Arc<State>, page: Page) -> Result<Response> {
        let mut metadata = json!({"resourceVersion": page.revision.to_string()});
        if !page.next.is_empty() {
            metadata["continue"] = page.next.into();
            metadata["remainingItemCount"] = page.remaining.into();
        }
        if self.encoding == Encoding::Protobuf {
            return self.protobuf_list(&state, &metadata, &page.objects).await;
        }
        let media_type = self.encoding.media_type();
        let gzip = self.gzip;
        let mut chunks = Chunks::new(self, state, &metadata, page.objects);
        let first = chunks.next().unwrap_or_default();
        Ok(match chunks.buffer {
            None => response::whole(response::typed(media_type, first), gzip),
            Some(_) => response::chunked(
                response::typed(media_type, std::iter::once(first).chain(chunks)),
                gzip,
            ),
        })
    }

    async fn protobuf_list(
        &self,
        state: &State,
        metadata: &Value,
        objects: &[Arc<Object>],
    ) -> Result<Response> {
        let mut list = protobuf::List::new(&self.api_version, self.kind, metadata)?;
        for batch in objects.chunks(OBJECTS_PER_BATCH) {
            batch
                .iter()
                .try_for_each(|object| list.push(&self.single(state, object)))?;
            tokio::task::yield_now().await;
        }
        Ok(self.respond(StatusCode::OK, list.finish()))
    }
}

/// A list in JSON or YAML.
struct Chunks {
    presenter: Presenter,
    state: Arc<State>,
    objects: vec::IntoIter<Arc<Object>>,
    /// The beginning of the next chunk; `None` after the last.
    buffer: Option<Vec<u8>>,
}

impl Chunks {
    fn new(presenter: Presenter, state: Arc<State>, metadata: &Value, objects: Vec<Arc<Object>>) -> Self {
        let list =
            |kind: String| json!({"apiVersion": *presenter.api_version, "kind": kind, "metadata": metadata});
        let (head, field) = match (&presenter.table, presenter.form) {
            (Some(table), _) => (
                table::head(&presenter.api_version, &table.columns, metadata),
                "rows",
            ),
            (None, Form::Metadata(_)) => (list(format!("{PARTIAL}List")), "items"),
            (None, _) => (list(presenter.resource.list_kind(&state)), "items"),
        };
        let opening = match presenter.encoding {
            Encoding::Yaml if objects.is_empty() => format!("{}{field}: []\n", yaml::to_string(&head)),
            Encoding::Yaml => format!("{}{field}:\n", yaml::to_string(&head)),
            _ => {
                let head = head.to_string();
                format!(
                    "{},\"{field}\":[",
                    head.strip_suffix('}').expect("the head is a mapping")
                )
            }
        };
        Self {
            presenter,
            state,
            objects: objects.into_iter(),
            buffer: Some(opening.into_bytes()),
        }
    }

    fn item<'a>(&'a self, object: &'a Object) -> Item<'a> {
        match &self.presenter.table {
            Some(table) => self.presenter.row(&self.state, table, object),
            None => self.presenter.single(&self.state, object),
        }
    }
}

impl Iterator for Chunks {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let mut chunk = self.buffer.take()?;
        let is_json = self.presenter.encoding == Encoding::Json;
        while let Some(object) = self.objects.next() {
            let more = !self.objects.as_slice().is_empty();
            if is_json {
                self.item(&object).write_json(&mut chunk);
                chunk.extend(more.then_some(b','));
            } else {
                chunk.extend(shape::to_yaml_item(self.item(&object).to_value()).bytes());
            }
            if more && chunk.len() >= CHUNK_BYTES {
                self.buffer = Some(Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 4));
                return Some(chunk.into());
            }
        }
        if is_json {
            chunk.extend_from_slice(b"]}\n");
        }
        Some(chunk.into())
    }
}
