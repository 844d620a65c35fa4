//! One node's backups in a directory, or its off-site copy in any [`Store`]: a header, chunks and snapshots.
//!
//! A file gets its name only when its content is durable, and a snapshot is written after its chunks. An interrupted
//! backup therefore harms no earlier one, and the next backup reuses the chunks that it wrote.

mod off_site;
mod redaction;

use std::collections::BTreeSet;
use std::fs;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use argon2::{Algorithm, Argon2, Params, Version};
use ring::aead::{Aad, MAX_TAG_LEN};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_base::encryption::one_time_key;
use tessera_base::home::{replace, sync_entry_of};
use tessera_base::shares::{self, LONG};
use tessera_base::time::rfc3339;
use tessera_consensus::wire::{decode, encode};
use tessera_site::message;
use zeroize::Zeroizing;

use super::snapshot::{Chunk, ChunkId, Snapshot};
use super::store::{Directory, Store, explain_refusal};
use crate::backup_state::{self, HEADER};

const OFF_SITE_HEADER: &str = "tessera-off-site.json";
/// The name of the copy that is set up with the backups, and its default folder among them.
pub const CONTINUOUS: &str = "continuous";
const LOCK: &str = "lock";
const CHUNKS: &str = "chunks";
pub(crate) const SNAPSHOTS: &str = "snapshots";
const VERSION: u8 = 1;
const PASSPHRASE_CHARS_MIN: usize = 12;
const PASSPHRASE_BYTES_MAX: u64 = 4096;
/// Argon2id: memory in KiB, passes and lanes.
const ARGON2: (u32, u32, u32) = (64 * 1024, 3, 1);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    version: u8,
    /// Identifies the node, whatever federation it is in.
    owner: String,
    encryption: Option<Encryption>,
    checksum: String,
}

#[derive(Serialize, Deserialize)]
struct Encryption {
    salt: String,
    passphrase_check: String,
}

impl Header {
    fn expected_checksum(&self) -> String {
        blake3::hash(&encode(&(self.version, &self.owner, &self.encryption))).to_string()
    }
}

#[derive(Clone)]
pub struct Passphrase(Zeroizing<String>);

impl Passphrase {
    /// Reads the passphrase, without the byte order mark and surrounding white space that editors add.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let mut text = Zeroizing::new(String::new());
        let read = fs::File::open(path).and_then(|file| file.take(PASSPHRASE_BYTES_MAX + 1).read_to_string(&mut text));
        let bytes = read.with_context(|| message!("cannot read the passphrase file {} as UTF-8", path.display()))?;
        let passphrase = text.trim_start_matches('\u{feff}').trim();
        ensure!(
            bytes as u64 <= PASSPHRASE_BYTES_MAX
                && passphrase.chars().count() >= PASSPHRASE_CHARS_MIN
                && !passphrase.contains(['\n', '\r', '\0']),
            message!(
                "{} must hold one line of at least {PASSPHRASE_CHARS_MIN} characters and at most {PASSPHRASE_BYTES_MAX} \
             bytes, saved as UTF-8",
                path.display()
            )
        );
        Ok(Self(Zeroizing::new(passphrase.to_owned())))
    }
}

struct Keys {
    names: Zeroizing<[u8; 32]>,
    contents: Zeroizing<[u8; 32]>,
}

impl Keys {
    fn derive(passphrase: &Passphrase, salt: &str) -> anyhow::Result<Self> {
        let failed = |error| anyhow!("cannot derive the backup key: {error}");
        let parameters = Params::new(ARGON2.0, ARGON2.1, ARGON2.2, None).map_err(failed)?;
        let (argon2, mut master) = (Argon2::new(Algorithm::Argon2id, Version::V0x13, parameters), [0; 32]);
        argon2.hash_password_into(passphrase.0.as_bytes(), salt.as_bytes(), &mut master).map_err(failed)?;
        Ok(Self::of(&Zeroizing::new(master)))
    }

    fn of(master: &[u8; 32]) -> Self {
        let derive = |context: &str| Zeroizing::new(blake3::derive_key(context, master));
        Self { names: derive("tessera backup 1: names"), contents: derive("tessera backup 1: contents") }
    }

    fn check(&self) -> String {
        hex::encode(blake3::derive_key("tessera backup 1: passphrase check", &*self.names))
    }
}

/// The store answered, and an object is missing or wrong. Any other error may pass.
#[derive(Debug, thiserror::Error)]
#[error("{0} {1}")]
pub struct Damaged(PathBuf, &'static str);

pub(crate) fn unless_damaged<T>(read: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    read.map(Some).or_else(|error| if error.is::<Damaged>() { Ok(None) } else { Err(error) })
}

pub struct Repository {
    /// For an off-site copy, only a name for messages.
    root: PathBuf,
    store: Box<dyn Store>,
    is_off_site: bool,
    keys: Option<Keys>,
    _lock: Option<fs::File>,
}

fn at(path: &Path) -> impl Fn() -> String {
    move || path.display().to_string()
}

/// The names in a directory, in order. A missing directory has none.
pub(crate) fn names_in(directory: &Path) -> anyhow::Result<BTreeSet<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(BTreeSet::new()),
        entries => entries.with_context(at(directory))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<std::io::Result<_>>().with_context(at(directory))
}

/// Creates one private directory, if it is missing.
pub(crate) fn create_directory(path: &Path) -> anyhow::Result<()> {
    match fs::DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error).with_context(|| message!("cannot create the directory {}", path.display())),
        Ok(()) => Ok(sync_entry_of(path)?),
    }
}

/// Whether a directory holds nothing but these names and what a new file system has.
pub(crate) fn is_empty_but_for(directory: &Path, allowed: &[&str]) -> anyhow::Result<bool> {
    Ok(names_in(directory)?.iter().all(|name| name == "lost+found" || allowed.contains(&name.as_str())))
}

/// Whether a file server, a desktop or a person has added this name to a directory of backups or a copy.
pub(crate) fn is_foreign(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    name.starts_with('.') || !name.chars().all(is_plain) || ["Thumbs.db", "desktop.ini"].contains(&name)
}

/// Whether a directory for backups holds only what a new disk or share has, and these names.
fn is_unused(root: &Path, allowed: &[&str]) -> anyhow::Result<bool> {
    let is_of_system = |name: &str| {
        name.starts_with(['.', '@', '#', '$'])
            || ["lost+found", "System Volume Information", "Thumbs.db", "desktop.ini"].contains(&name)
    };
    Ok(names_in(root)?.iter().all(|name| is_of_system(name) || allowed.contains(&name.as_str())))
}

/// Whether a directory holds backups or an off-site copy. It hangs if a share does.
pub fn holds_repository(root: &Path) -> bool {
    [HEADER, OFF_SITE_HEADER, SNAPSHOTS].iter().any(|name| fs::File::open(root.join(name)).is_ok())
}

fn lock(root: &Path, file: fs::File, operation: FlockOperation) -> anyhow::Result<fs::File> {
    match flock(&file, operation) {
        Err(Errno::WOULDBLOCK) => {
            bail!(message!("{} is in use by another backup or restore; retry later", root.display()))
        }
        // Some network file systems have no locks.
        _ => Ok(file),
    }
}

impl Repository {
    pub fn exists(root: &Path) -> bool {
        root.join(HEADER).exists()
    }

    /// Whether the directory holds encrypted backups. It hangs if a share does.
    pub(crate) fn has_passphrase(root: &Path) -> bool {
        let json = fs::read(root.join(HEADER)).unwrap_or_default();
        serde_json::from_slice::<Header>(&json).is_ok_and(|header| header.encryption.is_some())
    }

    /// Opens the repository for reading, which also works on read-only media.
    pub fn open(root: &Path, passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        let passphrase = passphrase.cloned();
        shares::run(root, LONG, move |root| {
            Self::open_shared(root, passphrase.as_ref()).map_err(|error| explain_refusal(error, root))
        })?
    }

    fn open_shared(root: &Path, passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        let file = fs::File::open(root.join(LOCK)).ok();
        let held = file.map(|file| lock(root, file, FlockOperation::NonBlockingLockShared)).transpose()?;
        Ok(Self::with_header(root, passphrase, held)?.0)
    }

    /// Opens the repository for writing, and creates it if `root` is missing or empty.
    pub fn open_for_backup(root: &Path, site_key: &[u8; 32], passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        let (site_key, passphrase) = (Zeroizing::new(*site_key), passphrase.cloned());
        shares::run(root, LONG, move |root| Self::open_exclusive(root, &site_key, passphrase.as_ref()))?
    }

    fn open_exclusive(root: &Path, site_key: &[u8; 32], passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        shares::check_mounted(root)?;
        create_directory(root)?;
        ensure!(
            Self::exists(root) || is_unused(root, &[LOCK, CONTINUOUS, &format!("{HEADER}.new")])?,
            message!("{} is not empty and has no {HEADER}: choose an empty directory", root.display())
        );
        let file = fs::File::options().append(true).create(true).open(root.join(LOCK));
        let held = lock(root, file.with_context(at(root))?, FlockOperation::NonBlockingLockExclusive)?;
        let owner = backup_state::owner(site_key);
        if !Self::exists(root) {
            let salt = hex::encode(rand::random::<[u8; 16]>());
            let keys = passphrase.map(|passphrase| Keys::derive(passphrase, &salt)).transpose()?;
            let encryption = keys.map(|keys| Encryption { salt, passphrase_check: keys.check() });
            let mut header = Header { version: VERSION, owner: owner.clone(), encryption, checksum: String::new() };
            header.checksum = header.expected_checksum();
            replace(&root.join(HEADER), &serde_json::to_vec_pretty(&header)?, 0o600)?;
        }
        let (repository, header) = Self::with_header(root, passphrase, Some(held))?;
        ensure!(
            header.owner == owner,
            message!("{} holds another node's backups: give each node its own", root.display())
        );
        ensure!(
            passphrase.is_none() || repository.is_encrypted(),
            message!("{} holds unencrypted backups: choose an empty directory for encrypted ones", root.display())
        );
        [CHUNKS, SNAPSHOTS].iter().try_for_each(|name| create_directory(&root.join(name)))?;
        Ok(repository)
    }

    fn with_header(
        root: &Path,
        passphrase: Option<&Passphrase>,
        held: Option<fs::File>,
    ) -> anyhow::Result<(Self, Header)> {
        let path = root.join(HEADER);
        ensure!(!root.join(OFF_SITE_HEADER).exists(), message!("{} is a continuous copy: add --sheet", root.display()));
        let json = fs::read(&path).with_context(|| message!("no backup found: cannot read {}", path.display()))?;
        let header = serde_json::from_slice::<Header>(&json).ok().filter(|it| it.checksum == it.expected_checksum());
        let header = header.with_context(|| message!("the backup is damaged: {} is corrupt", path.display()))?;
        ensure!(
            header.version == VERSION,
            message!("{} was written by a newer release: upgrade Tessera", path.display())
        );
        let unlock = |encryption: &Encryption| {
            let passphrase = passphrase.context("the backup is encrypted: add --passphrase-file")?;
            let keys = Keys::derive(passphrase, &encryption.salt)?;
            ensure!(keys.check() == encryption.passphrase_check, message!("wrong passphrase for {}", root.display()));
            Ok(keys)
        };
        let keys = header.encryption.as_ref().map(unlock).transpose()?;
        let store = Box::new(Directory::new(root));
        Ok((Self { root: root.to_owned(), store, is_off_site: false, keys, _lock: held }, header))
    }

    /// Lets backups go on while the node reads its pending packs here. They prune nothing meanwhile.
    pub(crate) fn unlocked(self) -> Self {
        Self { _lock: None, ..self }
    }

    /// Lets backups go on during a long read of one snapshot, which pruning spares meanwhile.
    pub fn holding_only(self, snapshot: &str) -> anyhow::Result<Self> {
        let path = self.root.join(SNAPSHOTS).join(snapshot);
        let held = shares::run(&self.root, LONG, move |root| {
            lock(root, fs::File::open(&path).with_context(at(&path))?, FlockOperation::NonBlockingLockShared)
        })??;
        Ok(Self { _lock: Some(held), ..self })
    }

    /// The snapshots that a reader holds.
    pub(super) fn held_snapshots(&self) -> anyhow::Result<Vec<String>> {
        let mut names = self.snapshots()?;
        Ok(shares::run(&self.root, LONG, move |root| {
            names.retain(|name| {
                let path = root.join(SNAPSHOTS).join(name);
                // NFS grants an exclusive lock only to a writer.
                let file = fs::File::options().append(true).open(&path).or_else(|_| fs::File::open(&path));
                file.is_ok_and(|file| lock(root, file, FlockOperation::NonBlockingLockExclusive).is_err())
            });
            names
        })?)
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The directory of a backup. `None` for an off-site copy.
    pub fn directory(&self) -> Option<&Path> {
        (!self.is_off_site).then_some(&self.root)
    }

    pub(crate) fn store(&self) -> &dyn Store {
        &*self.store
    }

    pub fn is_encrypted(&self) -> bool {
        self.keys.is_some()
    }

    pub fn id_of(&self, content: &[u8]) -> ChunkId {
        self.keys.as_ref().map_or_else(|| blake3::hash(content), |keys| blake3::keyed_hash(&keys.names, content)).into()
    }

    /// The key is derived from the content's keyed hash or a random ID, so it never encrypts two different contents.
    fn encrypt(&self, id: &ChunkId, content: &mut Vec<u8>) {
        if let Some(keys) = &self.keys {
            let (cipher, nonce) = one_time_key(&keys.contents, id);
            content.reserve_exact(MAX_TAG_LEN);
            cipher.seal_in_place_append_tag(nonce, Aad::empty(), content).expect("far below the cipher's limit");
        }
    }

    /// Decrypts in place. Returns whether the content is what `id` names.
    fn verify(&self, id: &ChunkId, stored: &mut Vec<u8>) -> bool {
        if let Some(keys) = &self.keys {
            let (cipher, nonce) = one_time_key(&keys.contents, id);
            let Ok(bytes) = cipher.open_in_place(nonce, Aad::empty(), stored).map(|it| it.len()) else { return false };
            stored.truncate(bytes);
        }
        self.is_off_site || self.id_of(stored) == *id
    }

    /// The IDs of an off-site copy begin with a serial number, so its folders fill one after the other.
    fn chunk_folder(&self, id: &[u8]) -> String {
        format!("{CHUNKS}/{}", hex::encode(&id[..if self.is_off_site { 3 } else { 1 }]))
    }

    fn chunk_name(&self, id: &ChunkId) -> String {
        format!("{}/{}", self.chunk_folder(id), hex::encode(id))
    }

    fn stored_bytes(&self, chunk: &Chunk) -> u64 {
        u64::from(chunk.bytes) + if self.is_encrypted() { MAX_TAG_LEN as u64 } else { 0 }
    }

    pub fn has(&self, chunk: &Chunk) -> bool {
        let (name, bytes) = (self.chunk_name(&chunk.id), self.stored_bytes(chunk));
        let has = move |root: &Path| root.join(name).metadata().is_ok_and(|found| found.len() == bytes);
        shares::run(&self.root, LONG, has).unwrap_or(false)
    }

    /// Stores the chunk's `content`, which is overwritten in the process.
    pub fn write_chunk(&self, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        self.encrypt(&chunk.id, content);
        self.store.put(&self.chunk_name(&chunk.id), content)
    }

    fn get(&self, name: &str) -> anyhow::Result<Vec<u8>> {
        Ok(self.store.get(name)?.ok_or_else(|| Damaged(self.root.join(name), "is missing"))?)
    }

    /// Reads and verifies a chunk. The error names its file.
    pub fn read_chunk(&self, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        *content = match self.get_verified(&self.chunk_name(&chunk.id), &chunk.id) {
            Err(error) if self.is_off_site && error.is::<Damaged>() => self.read_redacted(chunk)?.ok_or(error)?,
            read => read?,
        };
        Ok(())
    }

    fn get_verified(&self, name: &str, id: &ChunkId) -> anyhow::Result<Vec<u8>> {
        let mut content = self.get(name)?;
        ensure!(self.verify(id, &mut content), Damaged(self.root.join(name), "does not match its checksum"));
        Ok(content)
    }

    /// Stores a value under a name, preceded by its ID.
    pub(crate) fn write_sealed(&self, name: &str, value: &impl Serialize) -> anyhow::Result<()> {
        self.write_sealed_bytes(name, encode(value))
    }

    pub(crate) fn write_sealed_bytes(&self, name: &str, mut content: Vec<u8>) -> anyhow::Result<()> {
        let id = self.id_of(&content);
        self.encrypt(&id, &mut content);
        self.store.put(name, &[&id[..], &content].concat())
    }

    pub(crate) fn read_sealed<T: Serialize + DeserializeOwned>(&self, name: &str) -> anyhow::Result<T> {
        self.read_sealed_with(name, |content| decode("snapshot", content, content.len()).ok())
    }

    pub(crate) fn read_sealed_with<T>(&self, name: &str, parse: impl FnOnce(&[u8]) -> Option<T>) -> anyhow::Result<T> {
        let mut stored = self.get(name)?;
        let id = stored.first_chunk::<32>().copied().inspect(|id| drop(stored.drain(..id.len())));
        let is_intact = id.is_some_and(|id| self.verify(&id, &mut stored));
        let value = is_intact.then(|| parse(&stored)).flatten();
        Ok(value.ok_or_else(|| Damaged(self.root.join(name), "is corrupt"))?)
    }

    /// The names of the snapshots, oldest first.
    pub fn snapshots(&self) -> anyhow::Result<Vec<String>> {
        if self.is_off_site {
            return Ok(self.manifests()?.into_iter().filter(|name| super::manifest::is_complete(name)).collect());
        }
        let is_name = |name: &String| name.len() == 23 && name.as_bytes()[..6].iter().all(u8::is_ascii_digit);
        Ok(self.store.list(SNAPSHOTS)?.into_iter().filter(is_name).collect())
    }

    pub fn read_snapshot(&self, name: &str) -> anyhow::Result<Snapshot> {
        if self.is_off_site {
            return self.expand(&self.read_restorable(name)?.0, false, Err);
        }
        let snapshot: Snapshot = self.read_sealed(&format!("{SNAPSHOTS}/{name}"))?;
        ensure!(snapshot.is_well_formed(), Damaged(self.root.join(SNAPSHOTS).join(name), "is corrupt"));
        Ok(snapshot)
    }

    /// Completes a backup, and returns its name: a serial number, which no wrong clock can reorder, and its UTC time.
    pub fn write_snapshot(&self, snapshot: &Snapshot) -> anyhow::Result<String> {
        for group in self.store.list(CHUNKS)? {
            let group = self.root.join(CHUNKS).join(group);
            shares::run(&self.root, LONG, move |_| {
                fs::File::open(&group).and_then(|group| group.sync_all()).with_context(at(&group))
            })??;
        }
        let last: u32 = self.snapshots()?.last().map_or(Ok(0), |name| name[..6].parse())?;
        let name = format!("{:06}-{}", last + 1, rfc3339(snapshot.created_ms).replace(['-', ':'], ""));
        self.write_sealed(&format!("{SNAPSHOTS}/{name}"), snapshot)?;
        Ok(name)
    }

    /// Deletes all but the newest `keep` snapshots and the `spared` ones, and the chunks that none of those needs.
    /// Returns how many. A damaged snapshot counts as old, but nothing is deleted if the newest is damaged.
    pub fn prune(&self, keep: usize, spared: &BTreeSet<String>) -> anyhow::Result<usize> {
        let mut old = Vec::new();
        let mut needed = BTreeSet::new();
        let mut kept = 0;
        for name in self.snapshots()?.into_iter().rev() {
            let snapshot = match kept {
                _ if kept >= keep && !spared.contains(&name) => None,
                0 => Some(self.read_snapshot(&name)?),
                _ => unless_damaged(self.read_snapshot(&name))?,
            };
            let Some(snapshot) = snapshot else {
                old.push(name);
                continue;
            };
            needed.extend(snapshot.files.iter().flat_map(|file| &file.chunks).map(|chunk| chunk.id));
            kept += 1;
        }
        for name in &old {
            self.store.delete(&format!("{SNAPSHOTS}/{name}"))?;
        }
        for group in self.store.list(CHUNKS)? {
            let folder = self.root.join(CHUNKS).join(&group);
            let list = move |_: &Path| if folder.is_dir() { names_in(&folder) } else { Ok(BTreeSet::new()) };
            for name in shares::run(&self.root, LONG, list)?? {
                let (stem, mut id) = (name.split('.').next().unwrap_or_default(), [0; 32]);
                // A name with an extension is a draft that an interrupted backup left.
                if hex::decode_to_slice(stem, &mut id).is_ok() && (stem != name || !needed.contains(&id)) {
                    let file = self.root.join(CHUNKS).join(&group).join(&name);
                    shares::run(&self.root, LONG, move |_| fs::remove_file(&file).with_context(at(&file)))??;
                }
            }
        }
        Ok(old.len())
    }
}
