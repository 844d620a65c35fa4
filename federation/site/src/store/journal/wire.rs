//! The journal's entries, and their sealed form in files and in the ledger. The order of fields and variants is frozen.
//!
//! A list of entries is cut into pieces of one size, which are sealed separately. A piece holds the list's hash, its
//! length, and the next bytes of it, padded with zeros.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{decode, encode};

use crate::Result;
use crate::store::Vault;

const CONTEXT: &[u8] = b"tessera v1 restriction journal";
const HEADER_BYTES: usize = 32 + 8 + 1;
const PLAIN_BYTES: usize = 1024;
/// With the nonce and the authentication tag.
pub(crate) const PIECE_BYTES: usize = PLAIN_BYTES + 40;

/// Precedes the fingerprint that replaces an account's secret in the ledger. No name or hash contains it.
pub(crate) const REDACTED: &str = "\0(redacted)\0";

/// Each comment gives the subject and the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    /// A vault key: a [`Record`].
    Record,
    /// Site and name: the sensitivity rule, unless it was removed.
    Rule,
    /// A part of an account, and its name: the whole account.
    Account,
    /// The ID of a revoked film, credential or expert link: nothing. `locked/` and an ID: whether it is locked.
    RevokedLink,
    /// Consent: the patient and the denial.
    Denial,
    /// Patient ID and identifier: both, and the crosswalk rows about them.
    Rows,
    /// Study UID: the patient that a correction gave it.
    Patient,
    /// Study UID and SOP Instance UID: both.
    WithdrawnReport,
    /// Study UID: whether it is deleted in its PACS.
    Deleted,
    /// A record that was ended only so that its study could be registered again: the study's UID.
    ReplacedRecord,
    /// The ID of an encounter that a person closed: the same.
    ClosedEncounter,
    /// Study UID and SOP Instance UID: both, and the SOP Instance UID of the correction.
    ReplacedReport,
    /// An algorithm's ID: its settings, unless it was removed.
    Algorithm,
    /// Study UID, algorithm and input: the decision on the results.
    AlgorithmVerdict,
    /// A referral's ID and side: the ID, and the entry that ended it, without any result.
    EndedReferral,
    /// The ID of a referral within one node: who sent it where and when. Only release 0.3 writes it.
    SentReferral,
    /// The UID of a study for which a PACS may have results: the series that are known to be such.
    AlgorithmInput,
    /// The tag of a ledger record that is to be erased: its place, and its study's UID.
    DueErasure,
    /// Study UID: the UID of a study that contradicts it, and whether in name, sex and birth date, until that is resolved.
    Conflict,
    /// A consent that this site revoked as a custodian: the same. A refused attempt leaves a local revocation too.
    CustodyRevocation,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Unix milliseconds, and later than the subject's previous entry.
    pub at: u64,
    pub kind: Kind,
    #[serde(with = "serde_bytes")]
    pub subject: Vec<u8>,
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    /// Empty if an earlier release stored the record: the vault keeps only a hash of the name.
    pub name: Vec<u8>,
    /// `None` if it was deleted.
    pub content: Option<Vec<u8>>,
}

impl Kind {
    pub fn name_of(self, subject: &[u8]) -> Vec<u8> {
        [&[self as u8], subject].concat()
    }
}

impl Entry {
    /// The same for all entries of a subject.
    pub fn name(&self) -> Vec<u8> {
        self.kind.name_of(&self.subject)
    }

    pub fn id(&self) -> Vec<u8> {
        [self.name(), self.at.to_be_bytes().to_vec()].concat()
    }

    /// Whether this is the same decision as `known`, with secrets that `known` lacks.
    pub fn completes(&self, known: &Self) -> bool {
        let redactions = |it: &Self| it.value.windows(REDACTED.len()).filter(|it| *it == REDACTED.as_bytes()).count();
        self.kind == Kind::Account && self.at == known.at && redactions(self) < redactions(known)
    }

    pub fn read<T: Serialize + DeserializeOwned>(&self) -> Result<T> {
        Ok(decode("restriction", &self.value, self.value.len())?)
    }
}

pub(crate) fn seal(vault: &Vault, entries: &[Entry]) -> Vec<Vec<u8>> {
    let bytes = encode(&entries);
    let (hash, length) = (blake3::hash(&bytes), (bytes.len() as u64).to_be_bytes());
    let piece = |(index, part): (usize, &[u8])| {
        let mut plain = [&hash.as_bytes()[..], &length, &[u8::from(index == 0)], part].concat();
        plain.resize(PLAIN_BYTES, 0);
        vault.seal_bytes(CONTEXT, &plain)
    };
    bytes.chunks(PLAIN_BYTES - HEADER_BYTES).enumerate().map(piece).collect()
}

/// Joins consecutive pieces. A list that lacks one is skipped.
#[derive(Default)]
pub(crate) struct Reader(Vec<u8>);

impl Reader {
    /// Returns the entries if this piece completes their list.
    pub fn push(&mut self, vault: &Vault, piece: &[u8]) -> Option<Vec<Entry>> {
        let plain = vault.open_bytes(CONTEXT, piece)?;
        let (hash, rest) = plain.split_first_chunk::<32>()?;
        let (length, rest) = rest.split_first_chunk::<8>()?;
        let (is_first, part) = rest.split_first()?;
        if *is_first == 1 {
            self.0.clear();
        }
        self.0.extend_from_slice(part);
        let bytes = self.0.get(..usize::try_from(u64::from_be_bytes(*length)).ok()?)?;
        decode("restrictions", bytes, bytes.len()).ok().filter(|_| blake3::hash(bytes) == *hash)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use tessera_consensus::{FederationId, Hash};

    use super::*;

    fn vault(key: u8) -> Vault {
        Vault::new(&[key; 32], FederationId::new(Hash::blake3(&[b"any"])), SeedableRng::seed_from_u64(1))
    }

    fn entries(bytes: usize) -> Vec<Entry> {
        vec![Entry { at: 300, kind: Kind::ReplacedRecord, subject: b"s".to_vec(), value: vec![7; bytes] }]
    }

    #[test]
    fn the_sealed_form_is_frozen() {
        let list = b"\x01\xac\x02\x09\x01s\x01\x07";
        let plain = [&blake3::hash(list).as_bytes()[..], b"\0\0\0\0\0\0\0\x08\x01", list, &[0; 975]].concat();
        let pieces = seal(&vault(1), &entries(1));
        assert_eq!(vault(1).open_bytes(b"tessera v1 restriction journal", &pieces[0]), Some(plain));
    }

    #[test]
    fn pieces_have_one_size_and_only_whole_lists_of_this_node_are_read() {
        let long = seal(&vault(1), &entries(3_000));
        let stream = [&long[..2], &long, &long[..1], &long[2..], &seal(&vault(1), &entries(0))].concat();
        assert!(stream.iter().all(|piece| piece.len() == PIECE_BYTES));
        for (key, expected) in [(1, vec![entries(3_000), entries(0)]), (2, vec![])] {
            let mut reader = Reader::default();
            assert!(Vec::from_iter(stream.iter().filter_map(|piece| reader.push(&vault(key), piece))) == expected);
        }
    }
}
