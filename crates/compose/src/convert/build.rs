//! `build`: the images that a project builds, and the image that each service runs.

use super::{Converter, Service};
use crate::node::Node;

impl Converter<'_> {
    pub(super) fn image(&mut self, service: &Service<'_>) -> String {
        if let Some(image) = self.options.images.get(service.key) {
            return image.clone();
        }
        let (node, image) = (service.node, name(&self.options.name, service.key, service.node));
        if node["build"].is_set() {
            let message = format!(
                "only `skep stack deploy` builds: build the image {image}, and copy it with `skep image push {image}`"
            );
            self.report.warn(&node["build"].at, message);
        } else if node["image"].filled().is_none() {
            self.report
                .error(&node.at, "`image` is missing: add it, or `build`");
        }
        image
    }
}

/// The service's `image`, or else Compose's name for what it builds.
fn name(stack: &str, key: &str, service: &Node) -> String {
    let default = || format!("{stack}-{}", key.to_ascii_lowercase());
    service["image"].filled().map_or_else(default, str::to_owned)
}
