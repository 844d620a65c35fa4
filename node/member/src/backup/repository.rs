//! The directory that holds one node's backups: a header, content-addressed chunks and snapshots.
//!
//! A file gets its name only when its content is durable, and a snapshot is written after its chunks. An interrupted
//! backup therefore harms no earlier one, and the next backup reuses the chunks that it wrote.

use std::collections::BTreeSet;
use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use argon2::{Algorithm, Argon2, Params, Version};
use ring::aead::{Aad, MAX_TAG_LEN};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use tessera_base::encryption::one_time_key;
use tessera_base::home::{replace, sync_entry_of};
use tessera_base::time::rfc3339;
use tessera_consensus::wire::{decode, encode};
use zeroize::Zeroizing;

use super::snapshot::{Chunk, ChunkId, Snapshot};

const HEADER: &str = "tessera-backup.json";
const LOCK: &str = "lock";
const CHUNKS: &str = "chunks";
const SNAPSHOTS: &str = "snapshots";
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

pub struct Passphrase(Zeroizing<String>);

impl Passphrase {
    /// Reads the passphrase, without the byte order mark and surrounding white space that editors add.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let mut text = Zeroizing::new(String::new());
        let read = fs::File::open(path).and_then(|file| file.take(PASSPHRASE_BYTES_MAX + 1).read_to_string(&mut text));
        let bytes = read.with_context(|| format!("cannot read the passphrase file {} as UTF-8", path.display()))?;
        let passphrase = text.trim_start_matches('\u{feff}').trim();
        ensure!(
            bytes as u64 <= PASSPHRASE_BYTES_MAX
                && passphrase.chars().count() >= PASSPHRASE_CHARS_MIN
                && !passphrase.contains(['\n', '\r', '\0']),
            "{} must hold one line of at least {PASSPHRASE_CHARS_MIN} characters and at most {PASSPHRASE_BYTES_MAX} \
             bytes, saved as UTF-8",
            path.display()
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
        let master = Zeroizing::new(master);
        let derive = |context: &str| Zeroizing::new(blake3::derive_key(context, &*master));
        Ok(Self { names: derive("tessera backup 1: names"), contents: derive("tessera backup 1: contents") })
    }

    fn check(&self) -> String {
        hex::encode(blake3::derive_key("tessera backup 1: passphrase check", &*self.names))
    }
}

pub struct Repository {
    root: PathBuf,
    keys: Option<Keys>,
    _lock: Option<fs::File>,
}

fn at(path: &Path) -> impl Fn() -> String {
    move || path.display().to_string()
}

/// The names in a directory, in order. A missing directory has none.
fn names_in(directory: &Path) -> anyhow::Result<BTreeSet<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(BTreeSet::new()),
        entries => entries.with_context(at(directory))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<std::io::Result<_>>().with_context(at(directory))
}

/// Creates one private directory, if it is missing.
pub(super) fn create_directory(path: &Path) -> anyhow::Result<()> {
    match fs::DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error).with_context(|| format!("cannot create the directory {}", path.display())),
        Ok(()) => Ok(sync_entry_of(path)?),
    }
}

/// Whether a directory holds nothing but these names and what a new file system has.
pub(super) fn is_empty_but_for(directory: &Path, allowed: &[&str]) -> anyhow::Result<bool> {
    Ok(names_in(directory)?.iter().all(|name| name == "lost+found" || allowed.contains(&name.as_str())))
}

fn lock(root: &Path, file: fs::File, operation: FlockOperation) -> anyhow::Result<fs::File> {
    match flock(&file, operation) {
        Err(Errno::WOULDBLOCK) => bail!("{} is in use by another backup or restore; retry later", root.display()),
        // Some network file systems have no locks.
        _ => Ok(file),
    }
}

impl Repository {
    pub fn exists(root: &Path) -> bool {
        root.join(HEADER).exists()
    }

    /// Opens the repository for reading, which also works on read-only media.
    pub fn open(root: &Path, passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        let file = fs::File::open(root.join(LOCK)).ok();
        let held = file.map(|file| lock(root, file, FlockOperation::NonBlockingLockShared)).transpose()?;
        Ok(Self::with_header(root, passphrase, held)?.0)
    }

    /// Opens the repository for writing, and creates it if `root` is missing or empty.
    pub fn open_for_backup(root: &Path, site_key: &[u8; 32], passphrase: Option<&Passphrase>) -> anyhow::Result<Self> {
        create_directory(root)?;
        ensure!(
            Self::exists(root) || is_empty_but_for(root, &[LOCK, &format!("{HEADER}.new")])?,
            "{} is not empty and has no {HEADER}: choose an empty directory",
            root.display()
        );
        let file = fs::File::options().append(true).create(true).open(root.join(LOCK));
        let held = lock(root, file.with_context(at(root))?, FlockOperation::NonBlockingLockExclusive)?;
        let owner = hex::encode(blake3::derive_key("tessera backup 1: owner", site_key));
        if !Self::exists(root) {
            let salt = hex::encode(rand::random::<[u8; 16]>());
            let keys = passphrase.map(|passphrase| Keys::derive(passphrase, &salt)).transpose()?;
            let encryption = keys.map(|keys| Encryption { salt, passphrase_check: keys.check() });
            let mut header = Header { version: VERSION, owner: owner.clone(), encryption, checksum: String::new() };
            header.checksum = header.expected_checksum();
            replace(&root.join(HEADER), &serde_json::to_vec_pretty(&header)?, 0o600)?;
        }
        let (repository, header) = Self::with_header(root, passphrase, Some(held))?;
        ensure!(header.owner == owner, "{} holds another node's backups: give each node its own", root.display());
        ensure!(
            passphrase.is_none() || repository.is_encrypted(),
            "{} holds unencrypted backups: choose an empty directory for encrypted ones",
            root.display()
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
        let json = fs::read(&path).with_context(|| format!("no backup found: cannot read {}", path.display()))?;
        let header = serde_json::from_slice::<Header>(&json).ok().filter(|it| it.checksum == it.expected_checksum());
        let header = header.with_context(|| format!("the backup is damaged: {} is corrupt", path.display()))?;
        ensure!(header.version == VERSION, "{} was written by a newer release: upgrade Tessera", path.display());
        let unlock = |encryption: &Encryption| {
            let passphrase = passphrase.context("the backup is encrypted: add --passphrase-file")?;
            let keys = Keys::derive(passphrase, &encryption.salt)?;
            ensure!(keys.check() == encryption.passphrase_check, "wrong passphrase for {}", root.display());
            Ok(keys)
        };
        let keys = header.encryption.as_ref().map(unlock).transpose()?;
        Ok((Self { root: root.to_owned(), keys, _lock: held }, header))
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn is_encrypted(&self) -> bool {
        self.keys.is_some()
    }

    pub fn id_of(&self, content: &[u8]) -> ChunkId {
        self.keys.as_ref().map_or_else(|| blake3::hash(content), |keys| blake3::keyed_hash(&keys.names, content)).into()
    }

    /// The key is derived from the content's keyed hash, so it never encrypts two different contents.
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
        self.id_of(stored) == *id
    }

    fn chunk_path(&self, id: &ChunkId) -> PathBuf {
        let name = hex::encode(id);
        self.root.join(CHUNKS).join(&name[..2]).join(&name)
    }

    fn stored_bytes(&self, chunk: &Chunk) -> u64 {
        u64::from(chunk.bytes) + if self.is_encrypted() { MAX_TAG_LEN as u64 } else { 0 }
    }

    pub fn has(&self, chunk: &Chunk) -> bool {
        self.chunk_path(&chunk.id).metadata().is_ok_and(|found| found.len() == self.stored_bytes(chunk))
    }

    /// Stores the chunk's `content`, which is overwritten in the process.
    pub fn write_chunk(&self, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        self.encrypt(&chunk.id, content);
        let path = self.chunk_path(&chunk.id);
        path.parent().map_or(Ok(()), create_directory)?;
        // Two threads may store the same content at once.
        let draft = path.with_extension(format!("{:08x}", rand::random::<u32>()));
        let written = fs::File::options().write(true).create_new(true).mode(0o600).open(&draft).and_then(|mut file| {
            file.write_all(content)?;
            file.sync_data()?;
            fs::rename(&draft, &path)
        });
        let written = written.inspect_err(|_| drop(fs::remove_file(&draft)));
        written.with_context(|| format!("cannot write {}", path.display()))
    }

    /// Reads and verifies a chunk. The error names its file.
    pub fn read_chunk(&self, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        let (path, bytes) = (self.chunk_path(&chunk.id), self.stored_bytes(chunk));
        content.clear();
        content.reserve_exact(bytes as usize + 1);
        let read = fs::File::open(&path).and_then(|file| file.take(bytes + 1).read_to_end(content));
        read.with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(self.verify(&chunk.id, content), "{} does not match its checksum", path.display());
        Ok(())
    }

    /// The names of the snapshots, oldest first.
    pub fn snapshots(&self) -> anyhow::Result<Vec<String>> {
        let is_name = |name: &String| name.len() == 23 && name.as_bytes()[..6].iter().all(u8::is_ascii_digit);
        Ok(names_in(&self.root.join(SNAPSHOTS))?.into_iter().filter(is_name).collect())
    }

    pub fn read_snapshot(&self, name: &str) -> anyhow::Result<Snapshot> {
        let path = self.root.join(SNAPSHOTS).join(name);
        let mut stored = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let id = stored.first_chunk::<32>().copied().inspect(|id| drop(stored.drain(..id.len())));
        let is_intact = id.is_some_and(|id| self.verify(&id, &mut stored));
        let snapshot = is_intact.then(|| decode::<Snapshot>("snapshot", &stored, stored.len()).ok()).flatten();
        snapshot.filter(Snapshot::is_well_formed).with_context(|| format!("{} is corrupt", path.display()))
    }

    /// Completes a backup, and returns its name: a serial number, which no wrong clock can reorder, and its UTC time.
    pub fn write_snapshot(&self, snapshot: &Snapshot) -> anyhow::Result<String> {
        for group in names_in(&self.root.join(CHUNKS))? {
            let group = self.root.join(CHUNKS).join(group);
            fs::File::open(&group).and_then(|group| group.sync_all()).with_context(at(&group))?;
        }
        let last: u32 = self.snapshots()?.last().map_or(Ok(0), |name| name[..6].parse())?;
        let name = format!("{:06}-{}", last + 1, rfc3339(snapshot.created_ms).replace(['-', ':'], ""));
        let mut content = encode(snapshot);
        let id = self.id_of(&content);
        self.encrypt(&id, &mut content);
        replace(&self.root.join(SNAPSHOTS).join(&name), &[&id[..], &content].concat(), 0o600)?;
        Ok(name)
    }

    /// Deletes all but the newest `keep` snapshots, and the chunks that none of those needs. Returns how many.
    /// Deletes nothing if one of the newest is damaged.
    pub fn prune(&self, keep: usize) -> anyhow::Result<usize> {
        let names = self.snapshots()?;
        let (old, kept) = names.split_at(names.len().saturating_sub(keep));
        let mut needed = BTreeSet::new();
        for name in kept {
            needed.extend(self.read_snapshot(name)?.files.iter().flat_map(|file| &file.chunks).map(|chunk| chunk.id));
        }
        for name in old {
            tessera_base::home::remove_if_there(&self.root.join(SNAPSHOTS).join(name))?;
        }
        for group in names_in(&self.root.join(CHUNKS))? {
            let group = self.root.join(CHUNKS).join(group);
            for name in if group.is_dir() { names_in(&group)? } else { BTreeSet::new() } {
                let (stem, mut id) = (name.split('.').next().unwrap_or_default(), [0; 32]);
                // A name with an extension is a draft that an interrupted backup left.
                if hex::decode_to_slice(stem, &mut id).is_ok() && (stem != name || !needed.contains(&id)) {
                    fs::remove_file(group.join(&name)).with_context(at(&group))?;
                }
            }
        }
        Ok(old.len())
    }
}
