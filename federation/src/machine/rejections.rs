//! Why the machine rejects a command: one table of numbers and sentences. The numbers stand in the ledger's outcomes
//! and never change their meaning; those below 256 are the kernel's.
//!
//! Not for what a node refuses before it asks the ledger.

use tessera_consensus::kernel::Rejection;

/// The tag is taken: the writer takes the next one of its chain.
pub const TAG_TAKEN: Rejection = Rejection(256);
/// The presence is taken: another site wrote at the same time; take the next.
pub const PRESENCE_TAKEN: Rejection = Rejection(257);
/// The record that it continues or amends is not there.
pub const NO_SUCH_RECORD: Rejection = Rejection(258);
/// The record, consent or disclosure is another node's, or the node does not speak for the site.
pub const NOT_YOURS: Rejection = Rejection(259);
/// The record was superseded, the link undone or the consent revoked before.
pub const ENDED_BEFORE: Rejection = Rejection(260);
/// The random id is in use.
pub const ID_TAKEN: Rejection = Rejection(261);
/// This side's receipt is there already.
pub const RECEIPT_TAKEN: Rejection = Rejection(262);
/// The examination is withdrawn, which is final: what is shown again is registered again.
pub const WITHDRAWN: Rejection = Rejection(263);
/// All parties are sites of the node that writes.
pub const WITH_ITSELF: Rejection = Rejection(264);
/// Another version of the document was enacted since this one was written.
pub const DOCUMENT_CHANGED: Rejection = Rejection(265);
/// From protocol 4: the node has as many open proposals in this scope as it may.
pub const TOO_MANY_PROPOSALS: Rejection = Rejection(266);
/// From protocol 4: a retired site signs no contract.
pub const RETIRED: Rejection = Rejection(267);

/// Never the machine's: a writer's own note that a record lost its place and that no other is left.
pub const NO_PLACE_LEFT: Rejection = Rejection(u16::MAX);

/// All numbers that the machine gives, and the writer's own, with what they mean in plain words.
const SENTENCES: &[(Rejection, &str)] = &[
    (Rejection::UNKNOWN_KIND, "the command kind is unknown in the ledger's protocol version"),
    (Rejection::MALFORMED, "the public part is malformed, or a required sealed body is missing"),
    (Rejection::NOT_ACTIVE, "the command kind is not active in this federation yet"),
    (Rejection::NO_SUCH_NODE, "the federation has no such node"),
    (
        Rejection::NO_CHANGE,
        "the change is already in effect, this node has already approved it, or the node was permanently removed",
    ),
    (Rejection::TAKEN, "another node in the federation already has that name or one of those keys"),
    (Rejection::CORE_NODE, "this concerns a core node; change the core first"),
    (Rejection::CANNOT_SHARE, "shared index keys need protocol 3 on all hospital nodes and at least three core nodes"),
    (Rejection::KEY_HOLDER, "the index keys still depend on this node's shares; wait until the core has reshared them"),
    (
        Rejection::NO_CORE_NODE,
        "a proposed core node is not eligible: it is an observer, is suspended, or is listed twice",
    ),
    (
        Rejection::NOT_KNOWN,
        "a core node, or more than a tenth of the other nodes, does not support that protocol version yet",
    ),
    (Rejection::NO_EVIDENCE, "the evidence does not prove equivocation by the node"),
    (Rejection::SITE_TAKEN, "another node already represents a site with that ID"),
    (
        Rejection::INVALID_SITES,
        "a node can have at most 64 sites, each with its own ID and a legal name of 1 to 128 bytes on one line",
    ),
    (
        Rejection::NO_SUCCESSOR,
        "both nodes must be active hospital nodes, and a custodian must be another site that has not retired",
    ),
    (Rejection::NOT_REMOVED, "the node is still a member; retire its sites, or remove it first"),
    (RETIRED, "the site has retired"),
    (TAG_TAKEN, "the tag is already in use; use the next one in the chain"),
    (PRESENCE_TAKEN, "the presence tag is already in use; use the next one"),
    (NO_SUCH_RECORD, "the referenced record is not in the ledger"),
    (NOT_YOURS, "the referenced record belongs to another node, or this node does not represent the site"),
    (ENDED_BEFORE, "the referenced record was already superseded, undone or revoked"),
    (ID_TAKEN, "the random ID is already in use"),
    (RECEIPT_TAKEN, "this side's receipt is already in the ledger"),
    (WITHDRAWN, "the study is permanently withdrawn; register it again to make it visible"),
    (WITH_ITSELF, "all parties are sites of the same node, so they need no contract"),
    (DOCUMENT_CHANGED, "another version of the document was enacted in the meantime"),
    (TOO_MANY_PROPOSALS, "too many proposals await approval; withdraw one, or have it approved"),
    (NO_PLACE_LEFT, "its index slot was taken, and no slot that other hospitals would read is left this year"),
];

/// In plain words, for logs and people.
pub fn sentence(rejection: Rejection) -> &'static str {
    let known = SENTENCES.iter().find(|(number, _)| *number == rejection);
    known.map_or("a reason unknown to this version", |(_, sentence)| sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_has_one_sentence_of_its_own() {
        let numbers: std::collections::BTreeSet<u16> = SENTENCES.iter().map(|(number, _)| number.0).collect();
        let sentences: std::collections::BTreeSet<&str> = SENTENCES.iter().map(|(_, sentence)| *sentence).collect();
        assert_eq!((numbers.len(), sentences.len()), (SENTENCES.len(), SENTENCES.len()));
        assert!(sentence(WITHDRAWN).contains("withdrawn"));
        assert_eq!(sentence(Rejection(999)), "a reason unknown to this version");
    }
}
