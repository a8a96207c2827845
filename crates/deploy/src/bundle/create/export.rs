//! Takes images from the engine: from its directory where that can be read, and else by exports in parallel batches, as the engine uses
//! one core for each request.

use std::{cmp::Reverse, collections::BTreeMap, num::NonZero, thread};

use futures::future::try_join_all;
use skep_image_registry::{Archive, Engine, EngineFiles, EngineImage, Error, Reference};

/// Bounds the temporary space for layers that several batches repeat.
const BATCHES_MAX: usize = 4;

/// Each batch repeats the layers that it shares with another. The lowest layer is usually a small distribution; images
/// that also share the next one have a runtime in common, and stay together.
const FAMILY_LAYERS: usize = 2;

#[derive(Clone, Default)]
struct Batch {
    names: Vec<Reference>,
    /// Shared layers count for each image.
    size_bytes: u64,
}

/// Each image is in the files, or in one of the archives.
pub(super) async fn export(
    engine: &Engine,
    images: Vec<(Reference, EngineImage)>,
) -> Result<(Option<EngineFiles>, Vec<Archive>), Error> {
    // A proxy in front of the engine's socket may refuse the question.
    let mut files = engine.files().await.ok().flatten();
    let mut others = Vec::new();
    for (name, image) in images {
        if let Some(files) = &mut files {
            let Err(error) = files.add(&name, &image).await else {
                continue;
            };
            tracing::debug!(%name, %error, "cannot read an image in the engine's directory");
        }
        others.push((name, image));
    }
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let batches = batches(&others, cores.min(BATCHES_MAX));
    let exports = try_join_all(batches.iter().map(|batch| engine.save(&batch.names)));
    Ok((files, exports.await?))
}

/// At most `count` batches of similar size, none of them empty.
fn batches(images: &[(Reference, EngineImage)], count: usize) -> Vec<Batch> {
    let mut families = BTreeMap::<_, Batch>::new();
    for (name, image) in images {
        let lowest = Vec::from_iter(image.layers.iter().take(FAMILY_LAYERS));
        let family = families.entry(lowest).or_default();
        family.names.push(name.clone());
        family.size_bytes += image.size_bytes;
    }
    let mut batches = Vec::from_iter(families.into_values());
    batches.sort_by_key(|family| Reverse(family.size_bytes));
    for family in batches.split_off(count.min(batches.len())) {
        let smallest = batches.iter_mut().min_by_key(|batch| batch.size_bytes);
        let smallest = smallest.expect("the count is not zero");
        smallest.names.extend(family.names);
        smallest.size_bytes += family.size_bytes;
    }
    batches
}

#[cfg(test)]
mod tests {
    use skep_image_registry::digest_of;

    use super::*;

    /// Images are a name, a letter for each layer, and a size.
    fn split(images: &[(&str, &str, u64)], count: usize) -> Vec<String> {
        let image = |&(name, layers, size_bytes): &(&str, &str, u64)| {
            let image = EngineImage {
                id: digest_of(layers.as_bytes()),
                layers: layers.bytes().map(|layer| digest_of(&[layer])).collect(),
                size_bytes,
            };
            (name.parse().unwrap(), image)
        };
        let names = |batch: &Batch| Vec::from_iter(batch.names.iter().map(Reference::familiar)).join(" ");
        let images = Vec::from_iter(images.iter().map(image));
        batches(&images, count).iter().map(names).collect()
    }

    #[test]
    fn images_that_share_only_a_distribution_are_balanced_by_size() {
        let images = [
            ("a:1", "da", 10),
            ("b:1", "db", 50),
            ("c:1", "dc", 30),
            ("e:1", "de", 15),
        ];
        assert_eq!(split(&images, 2), ["b:1", "c:1 e:1 a:1"]);
        assert_eq!(split(&images, 1), ["b:1 c:1 e:1 a:1"]);
    }

    #[test]
    fn images_that_share_a_runtime_are_exported_together() {
        let images = [("a:1", "dja", 500), ("b:1", "d", 70), ("c:1", "djc", 500)];
        assert_eq!(split(&images, 4), ["a:1 c:1", "b:1"]);
    }
}
