//! Creates many objects through the API.

use futures::{StreamExt, stream};
use serde_json::Value;
use skep_api::convert;
use skep_proto::CreateRequest;
use tokio::runtime::Runtime;

use crate::scale::Cluster;

/// Concurrent writes.
const AT_ONCE: usize = 128;
const PROGRESS_EVERY: usize = 10_000;

/// Returns the uids, in the order of the documents.
pub(crate) fn create(
    runtime: &Runtime,
    client: &Cluster,
    documents: impl Iterator<Item = Value>,
) -> Vec<String> {
    let creates = (1_usize..).zip(documents).map(|(count, document)| async move {
        let request = CreateRequest {
            object: convert::struct_from_value(document),
            options: None,
            ..CreateRequest::default()
        };
        let created = client.clone().create(request).await.expect("the object is valid");
        let object = convert::value_from_struct(created.into_inner().object.unwrap_or_default());
        if count.is_multiple_of(PROGRESS_EVERY) {
            eprintln!("created {count} objects of the kind {}", object["kind"]);
        }
        object["metadata"]["uid"].as_str().expect("a uid").to_owned()
    });
    runtime.block_on(stream::iter(creates).buffered(AT_ONCE).collect())
}
