//! [`LabelReader`]: the programs that take orders from the labels of all containers on their node.

/// A program with Docker's socket: a proxy that routes any host where a label says, or one that runs commands or stops containers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LabelReader {
    /// As a namespace's grant lists it.
    pub name: &'static str,
    /// Its keys in lower case. One that ends in `.` or `_` stands for all that begin with it.
    keys: &'static [&'static str],
    /// The label with which it leaves a container alone, if it has one.
    pub off_switch: Option<(&'static str, &'static str)>,
}

impl LabelReader {
    /// Those that skep knows.
    pub const ALL: &[Self] = &[
        Self::new("traefik", &["traefik."]).off("traefik.enable"),
        Self::new("caddy", &["caddy", "caddy.", "caddy_"]),
        Self::new("nginx-proxy", &["com.github.nginx-proxy.", "com.github.jrcs."]),
        Self::new("swag", &["swag", "swag_"]),
        Self::new("easyhaproxy", &["easyhaproxy."]),
        Self::new("bunkerweb", &["bunkerweb."]),
        Self::new("tsdproxy", &["tsdproxy."]),
        Self::new("dockflare", &["dockflare.", "cloudflare.tunnel."]),
        Self::new("sablier", &["sablier."]),
        Self::new("ofelia", &["ofelia."]).off("ofelia.enabled"),
        Self::new("chadburn", &["chadburn."]),
        Self::new("deck-chores", &["deck-chores."]),
        Self::new(
            "watchtower",
            &[
                "com.centurylinklabs.watchtower.lifecycle.",
                "com.centurylinklabs.watchtower.depends-on",
            ],
        ),
        Self::new("docker-volume-backup", &["docker-volume-backup."]),
        Self::new("homepage", &["homepage."]),
    ];

    /// The program that reads a label. Traefik ignores the case of keys.
    pub fn of(key: &str) -> Option<Self> {
        let key = key.to_lowercase();
        let is_it = |own: &&str| *own == key || own.ends_with(['.', '_']) && key.starts_with(own);
        let is_read = |reader: &Self| reader.keys.iter().any(is_it);
        Self::ALL.iter().copied().find(is_read)
    }

    /// The program that a label instructs; none for a label that only tells it to leave the container alone.
    pub fn instructed_by(key: &str, value: &str) -> Option<Self> {
        Self::of(key).filter(|reader| reader.off_switch != Some((key, value)))
    }

    const fn new(name: &'static str, keys: &'static [&'static str]) -> Self {
        Self {
            name,
            keys,
            off_switch: None,
        }
    }

    const fn off(self, key: &'static str) -> Self {
        Self {
            off_switch: Some((key, "false")),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_instructs_its_program_in_any_case_unless_it_switches_it_off() {
        for (key, value, program) in [
            ("traefik.http.routers.x.rule", "Host(`a`)", Some("traefik")),
            ("TraefiK.enable", "true", Some("traefik")),
            ("traefik.enable", "false", None),
            ("caddy_1.reverse_proxy", "a", Some("caddy")),
            ("ofelia.job-run.x.volume", "/:/host", Some("ofelia")),
            ("com.centurylinklabs.watchtower.enable", "false", None),
            ("swagger.url", "/docs", None),
            ("org.opencontainers.image.title", "traefik", None),
        ] {
            assert_eq!(
                LabelReader::instructed_by(key, value).map(|reader| reader.name),
                program,
                "{key}"
            );
        }
    }
}
