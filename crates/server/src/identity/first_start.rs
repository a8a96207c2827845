//! Turns a machine into a server: the first one of a new cluster, or a joining one.

use std::{path::Path, time::Duration};

use skep_pki::{
    Ca, Credentials, EnrollError, Identity, Joined, Joiner, KeyPairFile, SealError, SealedDirectory, Sealer,
    Token, Validity, Wire,
};
use tokio::time::Instant;

use super::{
    NEW_CA_FILE, credentials_in,
    record::{Record, write_private},
    trust,
};
use crate::{ClusterConfig, ServerError, StartMode, clock::now, identity};

/// Timeout for the answer to a join request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

const PAUSE: Duration = Duration::from_secs(1);

/// Creates the first server of a cluster, including the CA.
pub(super) fn init(
    directory: &Path,
    sealer: &Sealer,
    name: &str,
    address: &str,
) -> Result<Record, ServerError> {
    let record = Record {
        id: 1,
        name: name.to_owned(),
        address: address.to_owned(),
        servers: Vec::new(),
        entered: true,
    };
    certify(directory, sealer, &record)?;
    record.save(directory)?;
    Ok(record)
}

/// Issues a server's certificate under a new CA, for use until the server has read the CA from its own state.
pub(super) fn certify(directory: &Path, sealer: &Sealer, record: &Record) -> Result<(), ServerError> {
    let ca = match load_new_ca(directory, sealer)? {
        Some(ca) => ca,
        None => {
            let ca = Ca::create(now());
            save_new_ca(directory, sealer, &ca)?;
            ca
        }
    };
    let key = KeyPairFile::generate();
    let Record {
        id, name, address, ..
    } = record;
    let identity = Identity::Server {
        id: *id,
        name: name.clone(),
    };
    let names = identity::server_names(name, address);
    let validity = Validity::from(now(), identity::MACHINE_LIFETIME);
    let certificate = ca.issue(&key.csr(), &identity, &names, validity).map_err(trust)?;
    let credentials = Credentials::new(key, &certificate, ca.bundle()).map_err(trust)?;
    credentials_in(directory, sealer.clone())
        .save(&credentials)
        .map_err(trust)
}

/// Resumes a machine that has a certificate but has not entered the cluster yet, so that nothing on it matters. It starts
/// over if the configuration names another way to begin, or its certificate is for another cluster.
pub(super) fn waiting(
    record: Record,
    credentials: &SealedDirectory,
    config: &ClusterConfig,
) -> Result<Option<Record>, ServerError> {
    let fits = match &config.begin {
        StartMode::Resume => true,
        // The first server of a cluster is a member from the start.
        StartMode::Init => false,
        StartMode::Join { token, .. } => {
            let token: Token = token.trim().parse().map_err(trust)?;
            // Credentials that cannot be decrypted are useless.
            let held = credentials.load().ok().flatten();
            let opens = held.is_some_and(|held| {
                matches!(held.identity(), Identity::Server { id, .. } if *id == record.id)
                    && held.bundle().hashes().any(|ca| ca == token.ca())
            });
            opens && record.name == config.name
        }
    };
    if !fits {
        tracing::info!(
            name = record.name,
            "this machine had not finished joining: starting over"
        );
        return Ok(None);
    }
    let StartMode::Join { servers, .. } = &config.begin else {
        return Ok(Some(record));
    };
    // The servers in the current configuration are asked first.
    let mut join_addresses = servers.clone();
    join_addresses.extend(
        record
            .servers
            .iter()
            .filter(|known| !servers.contains(known))
            .cloned(),
    );
    Ok(Some(Record {
        servers: join_addresses,
        ..record
    }))
}

/// Joins a cluster: requests a certificate from its servers.
pub(super) async fn join(
    wire: &Wire,
    directory: &Path,
    credentials: &SealedDirectory,
    joiner: Joiner<'_>,
    servers: &[String],
    token: &str,
) -> Result<Record, ServerError> {
    let token: Token = token.trim().parse().map_err(trust)?;
    let key = credentials.key_to_join().map_err(trust)?;
    let joined = request_join(wire, servers, &token, &key, joiner).await?;
    if joined.server_id == 0 {
        // An older server issues a node certificate for an agent's token.
        return Err(ServerError::Join(
            "the join token is for agents and lets no server in: make another one with `skep invite --role server`"
                .to_owned(),
        ));
    }
    credentials.save(&joined.credentials).map_err(trust)?;
    // The configured servers are tried first next time: their advertised address may differ.
    let mut known = servers.to_vec();
    known.extend(
        joined
            .servers
            .into_iter()
            .filter(|server| !servers.contains(server)),
    );
    let record = Record {
        id: joined.server_id,
        name: joiner.name.to_owned(),
        address: joiner.address.to_owned(),
        servers: known,
        entered: false,
    };
    record.save(directory)?;
    Ok(record)
}

/// The CA that `init` created, until it is stored in the cluster's state.
pub(super) fn load_new_ca(directory: &Path, sealer: &Sealer) -> Result<Option<Ca>, ServerError> {
    let path = directory.join(NEW_CA_FILE);
    match std::fs::read(&path) {
        Ok(sealed) => {
            let pem = match sealer.open(NEW_CA_FILE.as_bytes(), &sealed) {
                Ok(pem) => pem,
                // The data directory was lost together with its key before the cluster began: another CA is created.
                Err(SealError::OtherKey(_)) => return Ok(None),
                Err(error) => return Err(trust(error)),
            };
            let pem = String::from_utf8_lossy(&pem);
            let key = pem.find("-----BEGIN PRIVATE KEY-----").unwrap_or(pem.len());
            Ca::from_pem(&pem[..key], &pem[key..]).map(Some).map_err(trust)
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(super::file(&path, source)),
    }
}

fn save_new_ca(directory: &Path, sealer: &Sealer, ca: &Ca) -> Result<(), ServerError> {
    let pem = ca.certificates_pem() + &ca.key_pem();
    let sealed = sealer.seal(NEW_CA_FILE.as_bytes(), pem.as_bytes());
    write_private(&directory.join(NEW_CA_FILE), &sealed)
}

/// Encrypts the file of a new CA with the newest key, if it exists.
pub(super) fn reseal_new_ca(directory: &Path, sealer: &Sealer) -> Result<(), ServerError> {
    match load_new_ca(directory, sealer)? {
        Some(ca) => save_new_ca(directory, sealer, &ca),
        None => Ok(()),
    }
}

/// Retries until a server answers: the servers of a new cluster are often started together.
async fn request_join(
    wire: &Wire,
    servers: &[String],
    token: &Token,
    key: &KeyPairFile,
    joiner: Joiner<'_>,
) -> Result<Joined, ServerError> {
    let deadline = Instant::now() + ANSWER_TIMEOUT;
    let mut last_error = String::new();
    loop {
        match skep_pki::join_as(wire, servers, token, key, joiner).await {
            Ok(joined) => return Ok(joined),
            Err(EnrollError::Unreachable(why)) if Instant::now() < deadline => {
                if why != last_error {
                    let seconds = deadline.saturating_duration_since(Instant::now()).as_secs();
                    tracing::warn!(why, "no server answers: retrying for {seconds} s");
                    last_error = why;
                }
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => return Err(ServerError::Join(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_pki::CaHash;

    use super::*;

    /// The home directory of server 2, called `b`, which has not entered the cluster of this CA yet.
    fn home(ca: &Ca) -> (tempfile::TempDir, SealedDirectory, Record) {
        let directory = tempfile::tempdir().unwrap();
        let key = KeyPairFile::generate();
        let validity = Validity::from(now(), identity::MACHINE_LIFETIME);
        let identity = Identity::Server {
            id: 2,
            name: "b".to_owned(),
        };
        let certificate = ca.issue(&key.csr(), &identity, &[], validity).unwrap();
        let credentials = Credentials::new(key, &certificate, ca.bundle()).unwrap();
        let sealed = credentials_in(directory.path(), Sealer::new(&[7; 32]));
        sealed.save(&credentials).unwrap();
        let record = Record {
            id: 2,
            name: "b".to_owned(),
            address: "b:7443".to_owned(),
            servers: vec!["a:7443".to_owned()],
            entered: false,
        };
        (directory, sealed, record)
    }

    fn config(name: &str, begin: StartMode) -> ClusterConfig {
        ClusterConfig {
            home: "unused".into(),
            begin,
            name: name.to_owned(),
            listen: "127.0.0.1:0".parse().unwrap(),
            advertise: "b:7443".to_owned(),
            learner: false,
            new_node: None,
        }
    }

    fn join(ca: CaHash) -> StartMode {
        StartMode::Join {
            servers: vec!["c:7443".to_owned()],
            token: Token::generate(ca).to_string(),
        }
    }

    #[test]
    fn who_was_not_let_in_goes_on_where_that_leads_somewhere() {
        let ca = Ca::create(now());
        let other = Ca::create(now());
        let (_directory, sealed, record) = home(&ca);
        let waiting = |name: &str, begin| {
            let kept = waiting(record.clone(), &sealed, &config(name, begin)).unwrap();
            kept.map(|record| record.servers)
        };
        let strings = |list: &[&str]| Some(list.iter().map(|&text| text.to_owned()).collect::<Vec<_>>());
        assert_eq!(waiting("b", StartMode::Resume), strings(&["a:7443"]));
        assert_eq!(waiting("b", join(ca.hash())), strings(&["c:7443", "a:7443"]));
        assert_eq!(
            waiting("b", join(other.hash())),
            None,
            "a token of another cluster"
        );
        assert_eq!(waiting("c", join(ca.hash())), None, "another name");
        assert_eq!(waiting("b", StartMode::Init), None, "a cluster of its own");
    }
}
