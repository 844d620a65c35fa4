//! The extension messages of `/tessera/retrieve/2`: compressed groups and object headers.
//!
//! They travel between the unchanged frames of version 1. The holder sends [`HolderExtension::Supported`] first, and a
//! requester sends no extension until it has seen that. The order of variants is the wire order.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;

/// The frame kind of an extension message.
pub const KIND_EXTENSION: u8 = 4;
/// Objects in one request for headers.
pub const HEADERS_MAX: usize = 64;
/// Requests for headers that a requester may have unanswered.
pub const HEADER_REQUESTS_MAX: usize = 4;
/// Bytes of an encoded [`HeaderList`].
pub const HEADER_LIST_BYTES_MAX: usize = 2 * 1024 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequesterExtension {
    /// Whether groups may be compressed from now on. Initially they may not.
    Compress(bool),
    /// Asks for the headers of these objects, by their places in the manifest.
    WantHeaders(#[serde(deserialize_with = "at_most::<_, _, HEADERS_MAX>")] Vec<u32>),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HolderExtension {
    Supported,
    /// Replaces a data frame. `size` is the group's.
    Group {
        object: u32,
        group: u32,
        size: u32,
        #[serde(with = "serde_bytes")]
        block: Vec<u8>,
    },
    /// A compressed [`HeaderList`] of `size` bytes, which answers the first one or more objects of a request.
    Headers {
        size: u32,
        #[serde(with = "serde_bytes")]
        block: Vec<u8>,
    },
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeaderList(#[serde(deserialize_with = "at_most::<_, _, HEADERS_MAX>")] pub Vec<ObjectHeader>);

/// An object's bytes up to its pixels, with their [proof](crate::retrieve::prefix).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectHeader {
    pub object: u32,
    /// Empty if the holder gives no header of this object.
    #[serde(with = "serde_bytes")]
    pub prefix: Vec<u8>,
    #[serde(with = "serde_bytes")]
    pub proof: Vec<u8>,
}

#[cfg(test)]
mod tests {
    use tessera_consensus::wire::encode;

    use super::*;

    #[test]
    fn the_encoding_is_fixed() {
        let header = ObjectHeader { object: 300, prefix: vec![1, 2], proof: vec![3] };
        let table: [(Vec<u8>, &[u8]); 6] = [
            (encode(&RequesterExtension::Compress(true)), &[0, 1]),
            (encode(&RequesterExtension::WantHeaders(vec![5, 300])), &[1, 2, 5, 0xac, 2]),
            (encode(&HolderExtension::Supported), &[0]),
            (encode(&HolderExtension::Group { object: 1, group: 2, size: 3, block: vec![9] }), &[1, 1, 2, 3, 1, 9]),
            (encode(&HolderExtension::Headers { size: 3, block: vec![9] }), &[2, 3, 1, 9]),
            (encode(&HeaderList(vec![header])), &[1, 0xac, 2, 2, 1, 2, 1, 3]),
        ];
        for (encoded, expected) in table {
            assert_eq!(encoded, expected);
        }
    }
}
