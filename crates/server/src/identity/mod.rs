//! A server's identity: its number, name, address and certificate, stored in the home directory.

mod directory;
mod first_start;
mod names;
mod record;
mod twin;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Mutex,
    time::Duration,
};

use skep_pki::{Ca, Credentials, Joiner, SealError, SealedDirectory, Sealer, Tls, Wire};
use skep_store::{Member, Start};
use skep_sys::Locked;

use self::record::Record;
pub(crate) use self::{directory::check_data, names::server_names, twin::check_twin};
use crate::{ClusterConfig, ServerError, StartMode, shared_settings::SharedSettings};

/// Certificates of servers and nodes; renewed after 50 % to 80 % of this time.
pub(crate) const MACHINE_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// The subdirectory of key, certificate and CAs.
const TLS_DIRECTORY: &str = "tls";

/// The CA of a new cluster, until it is stored in the cluster's state.
const NEW_CA_FILE: &str = "new-ca.pem";

/// A server's identity in its cluster.
#[derive(Debug)]
pub(crate) struct ServerIdentity {
    directory: PathBuf,
    data_dir: PathBuf,
    record: Record,
    /// The recorded address before this start.
    former_address: Option<String>,
    /// A random number that tells this process from one that runs on a copy of its disk.
    instance: u64,
    /// Locked while they are written, so that none are encrypted with a key that is about to be removed.
    credentials: Mutex<SealedDirectory>,
    sealer: Sealer,
    pub tls: Tls,
}

impl ServerIdentity {
    /// Opens the home directory, or creates it. `bound` is the listening address, `data_dir` the store's directory.
    ///
    /// # Errors
    /// If it cannot be created, or contradicts the configuration.
    pub(crate) async fn open(
        config: &ClusterConfig,
        data_dir: &Path,
        bound: SocketAddr,
        wire: &Wire,
        sealer: Sealer,
        settings: &SharedSettings,
    ) -> Result<Self, ServerError> {
        let directory = config.home.clone();
        let address = advertised(&config.advertise, bound)?;
        let known = Record::load(&directory)?;
        let sealed = credentials_in(&directory, sealer.clone());
        let known = match known {
            Some(record) if !record.entered && !skep_store::is_in_use(data_dir)? => {
                first_start::waiting(record, &sealed, config)?
            }
            known => known,
        };
        if known.is_none() {
            check_name(&config.name)?;
        }
        let former_address = known.as_ref().map(|record| record.address.clone());
        let record = match (known, &config.begin) {
            (Some(record), begin) => {
                if record.entered && *begin != StartMode::Resume {
                    tracing::info!(
                        id = record.id,
                        name = record.name,
                        "this machine is a server of a cluster already: it goes on as that"
                    );
                }
                record.resume(&directory, &config.name, &address)?
            }
            (None, StartMode::Resume) => return Err(not_initialized(&directory)),
            (None, StartMode::Init) => first_start::init(&directory, &sealer, &config.name, &address)?,
            (None, StartMode::Join { servers, token }) => {
                let joiner = Joiner {
                    name: &config.name,
                    address: &address,
                    settings: &settings.0,
                    node_name: config.new_node.as_deref().unwrap_or_default(),
                };
                first_start::join(wire, &directory, &sealed, joiner, servers, token).await?
            }
        };
        reseal(&directory, &sealer)?;
        let credentials = match sealed.load() {
            Err(SealError::OtherKey(_)) => {
                // The data directory was restored with a new key. A new certificate is issued by the CA in its state.
                tracing::info!(
                    "the key that encrypted this server's certificate is gone: issuing another one"
                );
                first_start::certify(&directory, &sealer, &record)?;
                sealed.load()
            }
            loaded => loaded,
        };
        let credentials = credentials.map_err(trust)?;
        let lost = || {
            let tls = directory.join(TLS_DIRECTORY);
            ServerError::Config(format!(
                "{} holds no certificate: restore it from a backup",
                tls.display()
            ))
        };
        let tls = Tls::new(credentials.ok_or_else(lost)?).map_err(trust)?;
        Ok(Self {
            directory,
            data_dir: data_dir.to_owned(),
            record,
            former_address,
            instance: rand::random(),
            credentials: Mutex::new(sealed),
            sealer,
            tls,
        })
    }

    /// This server as a cluster member.
    pub(crate) fn member(&self) -> Member {
        let Record {
            id, name, address, ..
        } = &self.record;
        Member::new(*id, name, address)
    }

    /// How the store initializes an empty directory.
    pub(crate) fn start(&self) -> Start {
        if self.record.servers.is_empty() {
            Start::Init
        } else {
            Start::Join
        }
    }

    /// The servers to ask for admission; empty once this server is a member.
    pub(crate) fn join_addresses(&self) -> &[String] {
        if self.record.entered {
            &[]
        } else {
            &self.record.servers
        }
    }

    /// Records that this server is a member.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn entered(&self) -> Result<(), ServerError> {
        mark_entered(&self.directory)
    }

    /// Replaces the certificate, now and for later starts.
    ///
    /// # Errors
    /// If it cannot be used or written.
    pub(crate) fn replace_credentials(&self, credentials: Credentials) -> Result<(), ServerError> {
        let directory = self.credentials.locked();
        directory.save(&credentials).map_err(trust)?;
        self.tls.replace(credentials).map_err(trust)
    }

    /// Encrypts the key of the certificate with the newest key of `sealer`, now and in future.
    ///
    /// # Errors
    /// If it cannot be read or written: an older key may still be needed then.
    pub(crate) fn reseal(&self, sealer: Sealer) -> Result<(), ServerError> {
        let mut directory = self.credentials.locked();
        *directory = credentials_in(&self.directory, sealer);
        directory.reseal().map_err(trust)
    }

    /// The CA of a new cluster, until it is stored in the cluster's state.
    ///
    /// # Errors
    /// If its file cannot be read.
    pub(crate) fn new_ca(&self) -> Result<Option<Ca>, ServerError> {
        first_start::load_new_ca(&self.directory, &self.sealer)
    }

    /// Deletes the file of the new CA, once it is stored in the cluster's state.
    ///
    /// # Errors
    /// If the file cannot be deleted.
    pub(crate) fn forget_new_ca(&self) -> Result<(), ServerError> {
        let path = self.directory.join(NEW_CA_FILE);
        std::fs::remove_file(&path).map_err(|source| file(&path, source))
    }

    /// The path to which the data directory will be moved when this server leaves.
    pub(crate) fn aside(&self) -> PathBuf {
        directory::aside(&self.data_dir)
    }

    /// Removes the server's identity from this machine: sets the data directory aside and empties the home directory. Returns the
    /// new path of the data.
    ///
    /// # Errors
    /// If a file cannot be moved or deleted.
    pub(crate) fn leave(&self) -> Result<PathBuf, ServerError> {
        let aside = directory::set_aside(&self.data_dir)?;
        Record::remove(&self.directory)?;
        let tls = self.directory.join(TLS_DIRECTORY);
        std::fs::remove_dir_all(&tls).map_err(|source| file(&tls, source))?;
        Ok(aside)
    }
}

/// Encrypts all secrets in a home directory with the newest key of `sealer`, after which no older one is needed there. Blocks.
///
/// # Errors
/// If a file cannot be read, decrypted or written.
pub(crate) fn reseal(home: &Path, sealer: &Sealer) -> Result<(), ServerError> {
    first_start::reseal_new_ca(home, sealer)?;
    match credentials_in(home, sealer.clone()).reseal() {
        // Data that can no longer be decrypted needs no key.
        Ok(()) | Err(SealError::OtherKey(_)) => Ok(()),
        Err(error) => Err(trust(error)),
    }
}

fn credentials_in(home: &Path, sealer: Sealer) -> SealedDirectory {
    SealedDirectory::new(home.join(TLS_DIRECTORY), sealer)
}

/// The server that this home directory belongs to.
///
/// # Errors
/// If it belongs to none, or cannot be read.
pub(crate) fn member_of(directory: &Path) -> Result<Member, ServerError> {
    let record = Record::load(directory)?.ok_or_else(|| {
        ServerError::Config(format!(
            "there is no server's data in {}: name the directory that the server was started with (--data-dir)",
            directory.display()
        ))
    })?;
    Ok(Member::new(record.id, record.name, record.address))
}

/// The name of the server that a home directory belongs to.
pub fn server_name_in(directory: &Path) -> Option<String> {
    let record = Record::load(directory).ok()??;
    record.entered.then_some(record.name)
}

/// Records that the server of this home directory is a member.
///
/// # Errors
/// If the file cannot be read or written.
pub(crate) fn mark_entered(directory: &Path) -> Result<(), ServerError> {
    let record = Record::load(directory)?.ok_or_else(|| not_initialized(directory))?;
    Record {
        entered: true,
        ..record
    }
    .save(directory)
}

/// Checks a server's name, which appears in lists, certificates and command lines.
fn check_name(name: &str) -> Result<(), ServerError> {
    match skep_api::names::dns_subdomain(name) {
        Some(problem) => Err(ServerError::Config(format!(
            "a server cannot be called `{name}`: a name {problem}; say another with --name"
        ))),
        None => Ok(()),
    }
}

/// `host:port`, with port 0 replaced by the listening port.
fn advertised(advertise: &str, bound: SocketAddr) -> Result<String, ServerError> {
    let wrong = |why: &str| ServerError::Config(format!("--advertise {advertise}: {why}"));
    let (host, port) = advertise
        .rsplit_once(':')
        .ok_or_else(|| wrong("write HOST:PORT"))?;
    let port: u16 = port.parse().map_err(|_| wrong("write HOST:PORT"))?;
    if host.is_empty() || host == "0.0.0.0" || host == "[::]" {
        return Err(wrong("say under which address other machines reach this one"));
    }
    let port = if port == 0 { bound.port() } else { port };
    Ok(format!("{host}:{port}"))
}

fn not_initialized(directory: &Path) -> ServerError {
    ServerError::Config(format!(
        "{} is no server's yet: start one with --init for a new cluster, or with --join and --token for one that is there",
        directory.display()
    ))
}

fn file(path: &Path, source: std::io::Error) -> ServerError {
    ServerError::Directory {
        path: path.to_owned(),
        source,
    }
}

fn trust(error: impl std::fmt::Display) -> ServerError {
    ServerError::Trust(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_does_not_fit_a_list_is_refused() {
        assert!(check_name("machine-1.example").is_ok());
        let error = check_name("No Such").unwrap_err().to_string();
        assert!(error.contains("`No Such`") && error.contains("--name"), "{error}");
    }

    #[test]
    fn an_address_that_others_cannot_use_is_refused() {
        let bound: SocketAddr = "0.0.0.0:7443".parse().unwrap();
        let outcome = |advertise| advertised(advertise, bound).map_err(|error| error.to_string());
        assert_eq!(outcome("a.example:0"), Ok("a.example:7443".to_owned()));
        assert_eq!(outcome("10.0.0.1:9"), Ok("10.0.0.1:9".to_owned()));
        for wrong in ["0.0.0.0:7443", ":7443", "a.example", "a.example:x"] {
            assert!(outcome(wrong).is_err(), "{wrong}");
        }
    }
}
