//! The key files of each daemon. The server's TLS key and the CA are not among them: `seal.key` encrypts those.

const AGENT_FILES: [&str; 5] = [
    "checkpoint.key",
    "identity/identity.pem",
    "identity/joining.pem",
    "wireguard.a",
    "wireguard.b",
];

/// The daemon of a data directory. A server's seal leaves out `agent/`, which belongs to another service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// `skep up`.
    Up,
    /// `skep server`.
    Server,
    /// `skep agent`.
    Agent,
}

impl Scope {
    pub(super) const ALL: [Self; 3] = [Self::Up, Self::Server, Self::Agent];

    /// The stem of the daemon's record, all of whose files `skep reset` removes.
    pub(super) fn stem(self) -> &'static str {
        match self {
            Self::Up => "machine",
            Self::Server => "member",
            Self::Agent => "node",
        }
    }

    /// The paths of the key files, relative to the data directory.
    pub(super) fn files(self) -> Vec<String> {
        let mut files = match self {
            Self::Agent => AGENT_FILES.map(str::to_owned).to_vec(),
            Self::Up | Self::Server => vec!["server/seal.key".to_owned(), "token".to_owned()],
        };
        if self == Self::Up {
            files.push("joining/joining.pem".to_owned());
            files.extend(AGENT_FILES.map(|file| format!("agent/{file}")));
        }
        files.push(format!("{}.token", self.stem()));
        files
    }

    /// True for [`Scope::files`], and for the keys of servers that have left their cluster.
    pub(super) fn covers(self, relative: &str) -> bool {
        let has_left = relative.starts_with("server.left") && relative.ends_with("/seal.key");
        (has_left && self != Self::Agent) || self.files().iter().any(|file| file == relative)
    }
}
