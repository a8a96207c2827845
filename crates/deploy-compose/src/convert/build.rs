//! The image that a service runs: its `image`, or the one that its `build` makes.

use super::{Converter, Service};

impl Converter<'_> {
    pub(super) fn image(&mut self, service: &Service<'_>) -> String {
        if let Some(image) = self.options.images.get(service.key) {
            return image.clone();
        }
        let node = service.node;
        let image = self.project.image(service.key);
        if node["build"].is_set() {
            let message = format!(
                "only `skep stack up` builds: build the image {image}, and copy it with `skep image push {image}`"
            );
            self.report.warn(&node["build"].at, message);
        }
        image
    }
}
