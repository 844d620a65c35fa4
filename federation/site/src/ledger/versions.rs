//! Reads a document of the whole federation as it was at any ledger size.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use tessera_consensus::kernel::{DOMAIN, StateRead};
use tessera_consensus::wire::own;
use tessera_consensus::{Hash, LedgerIndex, LedgerSize};
use tessera_federation::machine::documents;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, DocumentPart, DocumentVote, Scope, Subject};

use super::Ledger;
use crate::{Result, SiteError, lock};

/// The version in force, and those that reports are reading.
const CACHED_MAX: usize = 4;

/// A parsed document. Its default is version 0.
pub(crate) trait Governed: Default {
    const DOCUMENT_TYPE: u8;

    /// `text` is `None` if it is not UTF-8.
    fn read(version: u32, text: Option<&str>) -> Self;
}

/// The versions that were parsed last, by proposal ID.
#[derive(Default)]
pub(crate) struct Versions<T>(Mutex<VecDeque<(Hash, Arc<T>)>>);

impl<T: Governed> Versions<T> {
    pub fn at(&self, ledger: &Ledger, size: LedgerSize) -> Result<Arc<T>> {
        let (state, subject) = (ledger.state(), Subject { document_type: T::DOCUMENT_TYPE, scope: Scope::Federation });
        for number in (1..=documents::newest(state, &subject)?).rev() {
            let Some(version) = documents::version(state, &subject, number)? else {
                let Some(old) = enacted_within(ledger, &subject, number, size)? else { break };
                return self.parsed(old.id, old.number, || old.text(ledger));
            };
            if size.contains(version.index) {
                let missing = || SiteError::inconsistent("the ledger has no such record");
                return self.parsed(version.id, number, || version.text(state)?.ok_or_else(missing));
            }
        }
        Ok(Arc::default())
    }

    fn parsed(&self, id: Hash, number: u32, text: impl FnOnce() -> Result<Vec<u8>>) -> Result<Arc<T>> {
        let mut cached = lock(&self.0);
        if let Some((_, known)) = cached.iter().find(|it| it.0 == id) {
            return Ok(known.clone());
        }
        let parsed = Arc::new(T::read(number, std::str::from_utf8(&text()?).ok()));
        cached.push_front((id, parsed.clone()));
        cached.truncate(CACHED_MAX);
        Ok(parsed)
    }
}

/// A proposal, as the ledger's entries show it.
struct Proposal {
    id: Hash,
    number: u32,
    parts: Vec<LedgerIndex>,
}

impl Proposal {
    fn text(&self, ledger: &Ledger) -> Result<Vec<u8>> {
        let mut text = Vec::new();
        for index in &self.parts {
            text.extend(DocumentPart::from_bytes(&ledger.leaf(*index)?.command.body.public)?.bytes);
        }
        Ok(text)
    }
}

/// The newest version up to number `last` that was enacted within `size`, when the state no longer has them.
///
/// The state still lists every applied part and vote. Once a version is enacted, those for its number are rejected,
/// so the last one that was applied is the one that enacted it.
fn enacted_within(ledger: &Ledger, subject: &Subject, last: u32, size: LedgerSize) -> Result<Option<Proposal>> {
    let mut applied = Vec::<LedgerIndex>::new();
    // The keys are those of `machine::documents`.
    for family in *b"SV" {
        for (_, index) in ledger.state().read_prefix(&[DOMAIN, family], usize::MAX)? {
            applied.push(own(&index));
        }
    }
    applied.sort_unstable();
    let (mut proposals, mut enacting) = (BTreeMap::new(), BTreeMap::new());
    for index in applied {
        let body = ledger.leaf(index)?.command.body;
        let id = if body.kind == v2::DOCUMENT {
            let header = DocumentPart::from_bytes(&body.public)?.header;
            let (id, number) = (header.id(&body.stream.node), header.replaces + 1);
            if header.subject == *subject {
                if number > last {
                    break;
                }
                proposals.entry(id).or_insert(Proposal { id, number, parts: Vec::new() }).parts.push(index);
            }
            id
        } else {
            DocumentVote::from_bytes(&body.public)?.proposal
        };
        if let Some(proposal) = proposals.get(&id) {
            enacting.insert(proposal.number, (index, id));
            if !size.contains(index) {
                break;
            }
        }
    }
    Ok(enacting.into_values().rfind(|it| size.contains(it.0)).and_then(|it| proposals.remove(&it.1)))
}
