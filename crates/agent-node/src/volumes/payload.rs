//! Files of config map, secret, downward API and projected volumes.

use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{
    ConfigMap, Container, DownwardApiVolumeFile, KeyToPath, Pod, Secret, ServiceAccountTokenProjection,
    StringMap, Volume, VolumeProjection,
};

use super::{VolumeError, ownership::fs_group};
use crate::spec::{Facts, Sources, pod_field, resource_field};

/// A file's content and permission bits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct File {
    pub(super) bytes: Vec<u8>,
    pub(super) mode: u32,
    /// The uid of the file's owner, in the containers' user namespace.
    pub(super) user: u32,
}

impl File {
    /// A file of root.
    pub(super) fn new(bytes: Vec<u8>, mode: u32) -> Self {
        Self { bytes, mode, user: 0 }
    }
}

/// The most bytes in one volume, each file counted as a page at least. Items can repeat a source any number of times.
const BYTES_MAX: usize = 128 << 20;
const PAGE_BYTES: usize = 4096;

/// Files by their path in the volume.
pub(super) type Files = BTreeMap<String, File>;

/// True for volumes that may hold secrets, which are never written to a disk.
pub(super) fn is_secret(volume: &Volume) -> bool {
    volume.secret.is_some() || volume.projected.is_some()
}

/// The files that the volume at `root` should contain now.
pub(super) fn files(
    root: &Path,
    pod: &Pod,
    volume: &Volume,
    sources: &dyn Sources,
    facts: &Facts,
) -> Result<Files, VolumeError> {
    let mut filler = Filler {
        root,
        pod,
        sources,
        facts,
        files: Files::new(),
        bytes: 0,
    };
    if let Some(source) = &volume.config_map {
        filler.config_map(
            &source.name,
            &source.items,
            source.default_mode,
            source.optional.unwrap_or_default(),
        )?;
    }
    if let Some(source) = &volume.secret {
        filler.secret(
            &source.secret_name,
            &source.items,
            source.default_mode,
            source.optional.unwrap_or_default(),
        )?;
    }
    if let Some(source) = &volume.downward_api {
        filler.downward_api(&source.items, source.default_mode)?;
    }
    if let Some(source) = &volume.projected {
        for projection in &source.sources {
            filler.projection(projection, source.default_mode)?;
        }
    }
    Ok(filler.files)
}

struct Filler<'a> {
    root: &'a Path,
    pod: &'a Pod,
    sources: &'a dyn Sources,
    facts: &'a Facts,
    files: Files,
    bytes: usize,
}

impl Filler<'_> {
    fn projection(&mut self, source: &VolumeProjection, mode: i32) -> Result<(), VolumeError> {
        if let Some(map) = &source.config_map {
            self.config_map(&map.name, &map.items, mode, map.optional.unwrap_or_default())?;
        }
        if let Some(secret) = &source.secret {
            self.secret(
                &secret.name,
                &secret.items,
                mode,
                secret.optional.unwrap_or_default(),
            )?;
        }
        if let Some(token) = &source.service_account_token {
            self.token(token, mode)?;
        }
        source
            .downward_api
            .as_ref()
            .map_or(Ok(()), |downward| self.downward_api(&downward.items, mode))
    }

    /// While no server issues a token, the old one stays, or the file is missing.
    fn token(&mut self, projection: &ServiceAccountTokenProjection, mode: i32) -> Result<(), VolumeError> {
        let new = self
            .sources
            .token(projection)
            .map(|issued| issued.token.into_bytes());
        let token = new.or_else(|| std::fs::read(self.root.join(&projection.path)).ok());
        token.map_or(Ok(()), |token| {
            self.put_file(
                &projection.path,
                token_file(self.pod, self.facts, token, permissions(mode)),
            )
        })
    }

    fn config_map(
        &mut self,
        name: &str,
        items: &[KeyToPath],
        mode: i32,
        optional: bool,
    ) -> Result<(), VolumeError> {
        match self.sources.config_map(&self.pod.metadata.namespace, name) {
            Some(map) => self.keys(
                &config_map_bytes(&map)?,
                items,
                mode,
                optional,
                VolumeError::NoConfigMapKey,
            ),
            None if optional => Ok(()),
            None => Err(VolumeError::NoConfigMap(name.to_owned())),
        }
    }

    fn secret(
        &mut self,
        name: &str,
        items: &[KeyToPath],
        mode: i32,
        optional: bool,
    ) -> Result<(), VolumeError> {
        match self.sources.secret(&self.pod.metadata.namespace, name) {
            Some(secret) => self.keys(
                &secret_bytes(&secret)?,
                items,
                mode,
                optional,
                VolumeError::NoSecretKey,
            ),
            None if optional => Ok(()),
            None => Err(VolumeError::NoSecret(name.to_owned())),
        }
    }

    fn keys(
        &mut self,
        data: &BTreeMap<String, Vec<u8>>,
        items: &[KeyToPath],
        mode: i32,
        optional: bool,
        no_key: impl Fn(String) -> VolumeError,
    ) -> Result<(), VolumeError> {
        if items.is_empty() {
            return data
                .iter()
                .try_for_each(|(key, bytes)| self.put(key, bytes.clone(), mode));
        }
        for item in items {
            match data.get(&item.key) {
                Some(bytes) => self.put(&item.path, bytes.clone(), item.mode.unwrap_or(mode))?,
                None if optional => {}
                None => return Err(no_key(item.key.clone())),
            }
        }
        Ok(())
    }

    fn downward_api(&mut self, items: &[DownwardApiVolumeFile], mode: i32) -> Result<(), VolumeError> {
        for item in items {
            let text = match (&item.field_ref, &item.resource_field_ref) {
                (Some(field), _) => pod_field(self.pod, self.facts, &field.field_path)?,
                (None, Some(resource)) => resource_field(self.pod, None, self.facts, resource)?,
                (None, None) => String::new(),
            };
            self.put(&item.path, text.into_bytes(), item.mode.unwrap_or(mode))?;
        }
        Ok(())
    }

    fn put(&mut self, path: &str, bytes: Vec<u8>, mode: i32) -> Result<(), VolumeError> {
        self.put_file(path, File::new(bytes, permissions(mode)))
    }

    /// Of several files with one path, the last wins.
    fn put_file(&mut self, path: &str, file: File) -> Result<(), VolumeError> {
        let components = Path::new(path).components();
        let clean: PathBuf = components
            .filter(|component| *component != Component::CurDir)
            .collect();
        let plain = clean
            .components()
            .all(|component| matches!(component, Component::Normal(_)));
        let clean = clean.to_string_lossy();
        // Names that begin with two dots are reserved for atomic updates.
        if !plain || clean.is_empty() || clean.starts_with("..") {
            return Err(VolumeError::Path(path.to_owned()));
        }
        self.bytes += file.bytes.len().max(PAGE_BYTES);
        if self.bytes > BYTES_MAX {
            return Err(VolumeError::TooLarge(BYTES_MAX >> 20));
        }
        self.files.insert(clean.into_owned(), file);
        Ok(())
    }
}

fn permissions(mode: i32) -> u32 {
    u32::try_from(mode).unwrap_or(0o400) & 0o777
}

fn config_map_bytes(map: &ConfigMap) -> Result<BTreeMap<String, Vec<u8>>, VolumeError> {
    let mut all = decoded(&map.binary_data)?;
    all.extend(
        map.data
            .iter()
            .map(|(key, text)| (key.clone(), text.clone().into_bytes())),
    );
    Ok(all)
}

fn secret_bytes(secret: &Secret) -> Result<BTreeMap<String, Vec<u8>>, VolumeError> {
    decoded(&secret.data)
}

fn decoded(data: &StringMap) -> Result<BTreeMap<String, Vec<u8>>, VolumeError> {
    let decode = |(key, text): (&String, &String)| {
        let bytes = STANDARD
            .decode(text)
            .map_err(|_| VolumeError::NotBase64(key.clone()))?;
        Ok((key.clone(), bytes))
    };
    data.iter().map(decode).collect()
}

/// A token's file. As under a kubelet, only fsGroup and the one `runAsUser` of all containers may read it, if the pod has either.
/// A container that starts as root may change to a user who is neither, so its pod keeps `mode` unless the node says otherwise.
pub(super) fn token_file(pod: &Pod, facts: &Facts, bytes: Vec<u8>, mode: u32) -> File {
    let mut users = pod
        .spec
        .all_containers()
        .map(|container| run_as(pod, container).0);
    let first = users.next().flatten();
    let user = first.filter(|_| users.all(|other| other == first));
    let keeps_its_users = pod
        .spec
        .all_containers()
        .all(|container| run_as(pod, container).1);
    if (user.is_some() || fs_group(pod).is_some()) && (keeps_its_users || facts.private_tokens) {
        File {
            bytes,
            mode: 0o600,
            user: user.unwrap_or(0),
        }
    } else {
        File::new(bytes, mode)
    }
}

/// The container's `runAsUser`, and true if it cannot start as root.
fn run_as(pod: &Pod, container: &Container) -> (Option<u32>, bool) {
    let own = container.security_context.as_ref();
    let inherited = pod.spec.security_context.as_ref();
    let user = own
        .and_then(|own| own.run_as_user)
        .or_else(|| inherited?.run_as_user);
    let non_root = own
        .and_then(|own| own.run_as_non_root)
        .or_else(|| inherited?.run_as_non_root);
    (
        user.and_then(|user| user.try_into().ok()),
        user.map_or(non_root == Some(true), |user| user != 0),
    )
}
