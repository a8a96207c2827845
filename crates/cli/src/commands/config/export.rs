//! `skep config export`: writes a context as the plain files that gRPC's libraries and grpcurl read.

use std::{fs::DirBuilder, os::unix::fs::DirBuilderExt, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_client::{
    Context,
    config::{ClusterEntry, UserEntry},
    target::decoded,
};
use skep_pki::key_forms;
use skep_sys::file::{self, Durability, Mode};

use crate::output;

#[derive(Args, Debug)]
#[command(after_help = "\
It writes ca.crt, servers (one HOST:PORT a line), and the user's tls.crt and tls.key (PKCS #8), or token.")]
pub(super) struct ExportArgs {
    /// The directory for the files; it is created if it is missing
    directory: PathBuf,
}

pub(super) fn run(args: &ExportArgs, ctx: &Context) -> anyhow::Result<()> {
    let config = ctx.config();
    let name = ctx.options().context.as_ref().unwrap_or(&config.current_context);
    let context = config
        .context(name)
        .context("no context is chosen: run `skep up` first, or name one with --context")?;
    let cluster = config.cluster(&context.cluster).cloned().unwrap_or_default();
    let user = config.user(&context.user).cloned().unwrap_or_default();
    let files = files(&cluster, &user).with_context(|| format!("cannot export the context \"{name}\""))?;
    let directory = &args.directory;
    let created = DirBuilder::new().recursive(true).mode(0o700).create(directory);
    created.with_context(|| format!("cannot create {}", directory.display()))?;
    for (name, content) in &files {
        let path = directory.join(name);
        file::replace(&path, content, Mode::PRIVATE, Durability::Synced)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    let names = Vec::from_iter(files.iter().map(|(name, _)| *name));
    output::write(&format!(
        "Wrote {} to {}.\n",
        names.join(", "),
        directory.display()
    ))
}

fn files(cluster: &ClusterEntry, user: &UserEntry) -> anyhow::Result<Vec<(&'static str, String)>> {
    let servers = std::iter::once(&cluster.server).chain(&cluster.other_servers);
    let servers: String = servers
        .filter_map(|server| server.strip_prefix("https://"))
        .map(|address| format!("{}\n", address.trim_end_matches('/')))
        .collect();
    ensure!(
        !servers.is_empty(),
        "it has no https address: start `skep up` with --listen 127.0.0.1:7443"
    );
    let authorities = decoded("certificate-authority-data", &cluster.certificate_authority_data)?;
    ensure!(
        !authorities.is_empty(),
        "it has no certificate-authority-data: get a config from `skep user add`"
    );
    let mut files = vec![("ca.crt", authorities), ("servers", servers)];
    if !user.client_key_data.is_empty() {
        // A kubeconfig has the traditional form, which grpc-java refuses.
        let key = key_forms::parse(&decoded("client-key-data", &user.client_key_data)?);
        let key = key.context("its client-key-data is no private key: get a config from `skep user add`")?;
        files.push((
            "tls.crt",
            decoded("client-certificate-data", &user.client_certificate_data)?,
        ));
        files.push(("tls.key", key.serialize_pem()));
    } else {
        ensure!(
            !user.token.is_empty(),
            "it has neither a key nor a token: get a config from `skep user add`"
        );
        files.push(("token", user.token.clone()));
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use skep_client::config::entries;
    use skep_pki::KeyPairFile;
    use skep_proto::RenewResponse;

    use super::*;

    fn issued(key: &KeyPairFile) -> (ClusterEntry, UserEntry) {
        let issued = RenewResponse {
            certificate_pem: "certificate".to_owned(),
            ca_bundle_pem: "bundle".to_owned(),
            servers: vec!["10.0.0.1:7443".to_owned(), "[fd00::2]:7443".to_owned()],
        };
        entries(&issued, key)
    }

    #[test]
    fn the_files_have_all_servers_and_the_key_in_pkcs_8() {
        let key = KeyPairFile::generate();
        let (cluster, user) = issued(&key);
        let expected = [
            ("ca.crt", "bundle"),
            ("servers", "10.0.0.1:7443\n[fd00::2]:7443\n"),
            ("tls.crt", "certificate"),
        ];
        let mut files = files(&cluster, &user).unwrap();
        let (name, exported) = files.pop().unwrap();
        assert_eq!(files, expected.map(|(name, text)| (name, text.to_owned())));
        assert!(name == "tls.key" && exported.starts_with("-----BEGIN PRIVATE KEY-----"));
        assert_eq!(
            KeyPairFile::from_pem(&exported).unwrap().kubeconfig_pem(),
            key.kubeconfig_pem()
        );
    }

    #[test]
    fn a_context_with_only_a_socket_or_without_credentials_is_refused() {
        let (mut cluster, user) = issued(&KeyPairFile::generate());
        assert!(files(&cluster, &UserEntry::default()).is_err());
        (cluster.server, cluster.other_servers) = ("unix:///run/skep.sock".to_owned(), Vec::new());
        assert!(files(&cluster, &user).is_err());
    }
}
