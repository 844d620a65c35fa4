//! The holder's side of the [extension messages](crate::retrieve::wire::v2): compresses groups and reads headers.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tessera_codec::PixelLayout;
use tessera_consensus::Hash;
use tessera_consensus::wire::encode;

use super::serve::HolderHost;
use crate::retrieve::groups::{GROUP_BYTES, group_count};
use crate::retrieve::wire::v2::{HeaderList, HolderExtension, ObjectHeader};
use crate::retrieve::{READ_AHEAD_GROUPS, ServedObject, prefix};

/// An answer takes no further header once it has this many bytes. One header has at most a group's.
const HEADER_LIST_BYTES: usize = 512 * 1024;

/// Reads one session's objects. All methods block.
pub(super) struct ObjectReader {
    host: Arc<dyn HolderHost>,
    /// Of the latest objects of several groups, since only the first group tells.
    layouts: Mutex<VecDeque<(Hash, Option<PixelLayout>)>>,
}

impl ObjectReader {
    pub fn new(host: Arc<dyn HolderHost>) -> Self {
        Self { host, layouts: Mutex::default() }
    }

    /// A group, and its block if that is worth sending. A stored block is not coded again.
    pub fn read_compressed(&self, object: &ServedObject, group: u32) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
        let (bytes, stored) = self.host.read_group_with_block(&object.hash, object.size, group)?;
        let block = stored.or_else(|| self.compress(object, group, &bytes));
        Some((bytes, block))
    }

    fn compress(&self, object: &ServedObject, group: u32, bytes: &[u8]) -> Option<Vec<u8>> {
        let syntax = object.transfer_syntax.as_str();
        if tessera_codec::is_compressed_syntax(syntax) {
            return None;
        }
        let layout = if group == 0 { self.host.pixel_layout(syntax, bytes) } else { self.layout(object) };
        self.host.compress(bytes, u64::from(group) * GROUP_BYTES as u64, layout.as_ref())
    }

    fn layouts(&self) -> MutexGuard<'_, VecDeque<(Hash, Option<PixelLayout>)>> {
        self.layouts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn layout(&self, object: &ServedObject) -> Option<PixelLayout> {
        let mut layouts = self.layouts();
        if let Some((_, layout)) = layouts.iter().find(|(hash, _)| *hash == object.hash) {
            return *layout;
        }
        let first = self.host.read_group(&object.hash, object.size, 0)?;
        let layout = self.host.pixel_layout(object.transfer_syntax.as_str(), &first);
        layouts.truncate(READ_AHEAD_GROUPS - 1);
        layouts.push_front((object.hash, layout));
        layout
    }

    /// Answers a request for headers with as many of its first objects as fit.
    pub fn headers(&self, wanted: Vec<(u32, Option<ServedObject>)>) -> HolderExtension {
        let (mut list, mut bytes) = (Vec::new(), 0);
        for (object, served) in wanted {
            let (prefix, proof) = served.and_then(|served| self.header(&served)).unwrap_or_default();
            bytes += prefix.len();
            list.push(ObjectHeader { object, prefix, proof });
            if bytes >= HEADER_LIST_BYTES {
                break;
            }
        }
        let encoded = encode(&HeaderList(list));
        HolderExtension::Headers { size: encoded.len() as u32, block: tessera_codec::compress_bytes(&encoded) }
    }

    fn header(&self, object: &ServedObject) -> Option<(Vec<u8>, Vec<u8>)> {
        let first = self.host.read_group(&object.hash, object.size, 0)?;
        let layout = self.host.pixel_layout(object.transfer_syntax.as_str(), &first)?;
        let hashes = match group_count(object.size) {
            1 => Vec::new(),
            _ => self.host.group_hashes(&object.hash, object.size)?,
        };
        let (prefix, proof) = prefix::prove(object.size, &first, &hashes, layout.start)?;
        Some((prefix.to_vec(), proof))
    }
}

/// Compressed groups that wait until the session sends their data frames.
#[derive(Default)]
pub(super) struct Blocks(VecDeque<((u32, u32), Vec<u8>)>);

impl Blocks {
    /// Evicts the oldest if necessary: the session never sends the groups of an object that turned out damaged.
    pub fn put(&mut self, object: u32, group: u32, block: Vec<u8>) {
        self.0.truncate(READ_AHEAD_GROUPS - 1);
        self.0.push_front(((object, group), block));
    }

    pub fn take(&mut self, object: u32, group: u32) -> Option<Vec<u8>> {
        let index = self.0.iter().position(|(key, _)| *key == (object, group))?;
        self.0.remove(index).map(|(_, block)| block)
    }
}
