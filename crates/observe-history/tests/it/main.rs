//! The history on real files, fed by a real state.

mod changes;
mod journal;

use std::{fs, path::PathBuf, sync::Arc, time::Duration};

use skep_api::{Author, ConfigMap, Kind, Object, ObjectKey};
use skep_observe_history::{Archive, Continuity, HistoryError, Journal, Retention};
use skep_pki::Sealer;
use skep_state::{Change, DeleteOptions, Entry, State, Verb};
use skep_store::{Vault, VaultError};
use skep_test_kit::{at, config_map, namespace};
use tempfile::TempDir;

const DAY: u64 = 86_400;
const RETENTION: Retention = Retention {
    bytes: 256 * 1024,
    age: Duration::from_secs(DAY),
};

/// The first key encrypts; all decrypt.
struct Keys(Vec<Sealer>);

impl Vault for Keys {
    fn label(&self) -> String {
        self.0[0].key_id()
    }

    fn seal(&self, associated_data: &[u8], plain: &[u8]) -> Vec<u8> {
        self.0[0].seal(associated_data, plain)
    }

    fn open(&self, associated_data: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError> {
        let plain = self
            .0
            .iter()
            .find_map(|key| key.open(associated_data, sealed).ok());
        plain.ok_or(VaultError::NoKey(String::new()))
    }
}

fn keys(seeds: &[u8]) -> Arc<Keys> {
    Arc::new(Keys(seeds.iter().map(|seed| Sealer::new(&[*seed; 32])).collect()))
}

/// A state and its journal. At second 10, it has the ConfigMap `settings` with the mode `first`.
struct Server {
    directory: TempDir,
    journal: Journal,
    state: State,
    seconds: u64,
}

impl Server {
    fn new() -> Self {
        let directory = TempDir::new().expect("a directory");
        let journal = Journal::open(directory.path().into(), keys(&[1]), RETENTION).expect("a journal");
        let objects = [
            namespace("default").object(),
            config_map("settings").data("mode", "first").object(),
        ];
        let mut server = Self {
            directory,
            journal,
            state: State::from_objects(2, objects),
            seconds: 10,
        };
        server.record();
        server
    }

    fn restart(&mut self, key: u8) -> Continuity {
        self.journal =
            Journal::open(self.directory.path().into(), keys(&[key]), RETENTION).expect("a journal");
        self.record()
    }

    /// Drops the state's own history, as loading a snapshot does.
    fn compact(&mut self) {
        let objects: Vec<_> = self
            .state
            .all_objects()
            .map(|object| Object::clone(object))
            .collect();
        self.state = State::from_objects(self.state.revision(), objects);
    }

    fn record(&mut self) -> Continuity {
        self.journal
            .record(
                &self.state,
                skep_api::steady_clock::Reading::believed(at(self.seconds)),
            )
            .expect("room on the disk")
    }

    fn apply(&mut self, seconds: u64, change: Change) {
        self.seconds = seconds;
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: at(seconds),
            changes: vec![change],
        };
        self.state.apply(&entry).remove(0).expect("a valid change");
    }

    fn write(&mut self, seconds: u64, change: Change) {
        self.apply(seconds, change);
        self.record();
    }

    fn archive(&self) -> Archive {
        self.journal.archive(&self.state, at(self.seconds))
    }

    fn mode_at(&self, seconds: u64) -> String {
        match self.archive().state_at(at(seconds)) {
            Ok(state) => state
                .list::<ConfigMap>(None)
                .next()
                .map_or("absent".to_owned(), |map| map.data["mode"].clone()),
            Err(HistoryError::TooEarly(_)) => "too early".to_owned(),
            Err(HistoryError::Gap { .. }) => "gap".to_owned(),
            Err(error) => panic!("{error}"),
        }
    }

    fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let paths = fs::read_dir(self.directory.path())
            .expect("a directory")
            .map(|entry| entry.expect("an entry").path());
        let mut files: Vec<_> = paths
            .map(|path| (path.clone(), fs::read(path).expect("a file")))
            .collect();
        files.sort();
        files
    }
}

fn update(object: Object) -> Change {
    Change::new(Verb::Update(Box::new(object)))
}

fn set_mode(mode: &str) -> Change {
    update(config_map("settings").data("mode", mode).object())
}

fn delete(kind: Kind, name: &str) -> Change {
    Change::new(Verb::Delete {
        kind,
        key: ObjectKey::new("default", name),
        options: DeleteOptions::default(),
    })
}

fn by_deployer(change: Change) -> Change {
    let author = Author {
        user: "deployer".to_owned(),
        manager: "kubectl".to_owned(),
    };
    Change::new(Verb::By(Arc::new(author), Box::new(change)))
}
