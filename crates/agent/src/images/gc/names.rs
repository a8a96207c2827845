//! Normalizes image names, which people and engines write in several ways.

use skep_agent_runtime::engine_name;

/// The engine's form: without the default registry, and with a tag, which for a digest is its alias.
pub(super) fn canonical(name: &str) -> String {
    name.parse()
        .map_or_else(|_| name.to_owned(), |image| engine_name(&image))
}

#[cfg(test)]
mod tests {
    use super::canonical;

    #[test]
    fn an_image_has_one_name_however_it_is_written() {
        for name in ["web", "web:latest", "library/web", "docker.io/library/web:latest"] {
            assert_eq!(canonical(name), "web:latest");
        }
        assert_eq!(canonical("localhost:5000/web"), "localhost:5000/web:latest");
        assert_eq!(canonical("web@sha256:1"), "web@sha256:1");
        let hex = "a".repeat(64);
        assert_eq!(
            canonical(&format!("web:1@sha256:{hex}")),
            format!("web:skep-sha256-{hex}")
        );
    }
}
