//! The format of an export. The order of fields and variants is frozen.
//!
//! The signed manifest names the pages, and has the folder's key, sealed to the new node. A page lists items. The bytes
//! of a group of objects follow one another in chunks. Pages and groups are named by a keyed hash of their content.

use std::collections::BTreeMap;
use std::io::{self, Read};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::keys::{Signature, SigningKey};
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{NodeId, SiteId, kernel};
use tessera_federation::wire::v1::HpkeSealed;
use zeroize::Zeroizing;

use super::{Contents, Digest, Folder, Handover, refused};
use crate::catalogue::handover::{Object, Study};
use crate::catalogue::numberings::FormerIssuer;
use crate::ledger::Ledger;
use crate::store::Vault;
use crate::store::moving::{LeftOut, Record};
use crate::{Result, SiteError, message};

pub(super) const MANIFEST: &str = "manifest";
pub(super) const RECEIPT: &str = "receipt";
pub(super) const KEY_CONTEXT: &[u8] = b"tessera/v4/handover-key";
const SIGNED_CONTEXT: &[u8] = b"tessera/v4/handover\0";
/// A group has one chunk, unless it is one larger object.
pub(super) const CHUNK_BYTES: u64 = 32 << 20;
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The nonce and the authentication tag.
const SEAL_BYTES: u64 = 40;

#[derive(Serialize, Deserialize)]
pub(super) enum Item {
    Record(Record),
    Objects(Vec<Object>),
    /// It follows its objects.
    Study(Box<Study>),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub site: SiteId,
    pub fence: u64,
    /// A ledger of this size has the assignments.
    pub ledger_size: u64,
    pub key: HpkeSealed,
    pub pages: Vec<Digest>,
    pub contents: Contents,
    pub left_out: LeftOut,
    /// The site's default issuer.
    pub issuer: String,
    pub former: Vec<FormerIssuer>,
    /// The issuers of its patient IDs, and whether each is shared rather than scoped to the site.
    pub issuers: BTreeMap<String, bool>,
}

/// The new node's statement that it has merged an export.
#[derive(Serialize, Deserialize)]
pub(super) struct Receipt {
    pub site: SiteId,
    pub fence: u64,
    pub pages: Digest,
    pub left_out: LeftOut,
}

pub(super) fn damaged(name: &str) -> SiteError {
    refused(message!(
        "the file {name} in the folder is missing or damaged: delete it, and repeat the command that wrote the folder"
    ))
}

fn read(folder: &dyn Folder, name: &str) -> Result<Vec<u8>> {
    match folder.size(name).and_then(|size| (size <= FILE_BYTES_MAX).then(|| folder.read(name)).transpose()) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unusable(&error)),
        read => read.ok().flatten().ok_or_else(|| damaged(name)),
    }
}

fn unusable(error: &io::Error) -> SiteError {
    refused(message!("cannot use the folder ({error}): check its free space, and that the node may read and write it"))
}

fn signed_bytes(ledger: &Ledger, name: &str, body: &impl Serialize) -> Vec<u8> {
    [SIGNED_CONTEXT, &encode(&(ledger.replica().federation(), name, body))].concat()
}

pub(super) fn write_signed(
    (ledger, key): (&Ledger, &SigningKey),
    folder: &dyn Folder,
    name: &str,
    body: &impl Serialize,
) -> Result<()> {
    let signature = key.sign_raw(&signed_bytes(ledger, name, body));
    folder.write(name, &encode(&(ledger.node(), signature, body))).map_err(|it| unusable(&it))
}

/// A file's content, and the member that signed it.
pub(super) fn read_signed<T: Serialize + DeserializeOwned>(
    ledger: &Ledger,
    folder: &dyn Folder,
    name: &str,
) -> Result<(T, NodeId)> {
    let bytes = read(folder, name)?;
    let (node, signature, body): (NodeId, Signature, T) =
        decode("handover", &bytes, bytes.len()).map_err(|_| damaged(name))?;
    let (signer, signed) = (kernel::node(ledger.state(), &node)?, signed_bytes(ledger, name, &body));
    let is_signed = signer.is_some_and(|it| it.keys.command.verify_raw(&signed, &signature).is_ok());
    if is_signed { Ok((body, node)) } else { Err(damaged(name)) }
}

pub(super) fn file_name(id: &Digest, chunk: u64) -> String {
    format!("{:02x}/{}.{chunk}", id[0], hex::encode(&id[1..20]))
}

pub(super) fn items_of(page: &[u8]) -> Result<Vec<Item>> {
    Ok(decode("handover", page, page.len())?)
}

/// A folder with its key.
pub(super) struct Sealed<'a> {
    folder: &'a dyn Folder,
    vault: Vault,
    naming: Zeroizing<[u8; 32]>,
}

impl<'a> Sealed<'a> {
    pub fn new(handover: &Handover, folder: &'a dyn Folder, key: &[u8; 32]) -> Self {
        let vault = Vault::new(key, handover.ledger.replica().federation(), handover.runtime.rng());
        Self { folder, vault, naming: Zeroizing::new(blake3::derive_key("tessera/v4/handover/names", key)) }
    }

    pub fn id(&self, content: &[u8]) -> Digest {
        blake3::keyed_hash(&self.naming, content).into()
    }

    pub fn has(&self, name: &str, bytes: u64) -> bool {
        self.folder.size(name).is_ok_and(|size| size == bytes + SEAL_BYTES)
    }

    pub fn write(&self, name: &str, plain: &[u8]) -> Result<()> {
        self.folder.write(name, &self.vault.seal_bytes(name.as_bytes(), plain)).map_err(|it| unusable(&it))
    }

    pub fn read(&self, name: &str) -> Result<Vec<u8>> {
        self.vault.open_bytes(name.as_bytes(), &read(self.folder, name)?).ok_or_else(|| damaged(name))
    }

    /// The names and sizes of the files with a group's bytes.
    pub fn chunks(&self, group: &[Object]) -> Vec<(String, u64)> {
        let stored = Vec::from_iter(group.iter().filter(|it| it.has_bytes).map(|it| (it.record.hash, it.record.size)));
        let (id, bytes) = (self.id(&encode(&("objects", &stored))), stored.iter().map(|it| it.1).sum::<u64>());
        let chunk = |at| (file_name(&id, at), CHUNK_BYTES.min(bytes - at * CHUNK_BYTES));
        (0..bytes.div_ceil(CHUNK_BYTES)).map(chunk).collect()
    }
}

/// Reads several sources as one, and opens each when it is reached.
pub(super) struct Joined<I, R> {
    sources: I,
    current: Option<R>,
    /// Why a source could not be opened.
    pub failure: Option<SiteError>,
}

impl<I: Iterator<Item = Result<R>>, R: Read> Joined<I, R> {
    pub const fn new(sources: I) -> Self {
        Self { sources, current: None, failure: None }
    }
}

impl<I: Iterator<Item = Result<R>>, R: Read> Read for Joined<I, R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.current.as_mut().map_or(Ok(0), |it| it.read(out))?;
            if count > 0 || out.is_empty() {
                return Ok(count);
            }
            let Some(next) = self.sources.next() else { return Ok(0) };
            self.current = Some(next.map_err(|error| io::Error::other(self.failure.insert(error).to_string()))?);
        }
    }
}
