//! Reads the input as what another node sends: a frame, a request, a reply, a Raft message and each ledger format.
#![no_main]

#[allow(dead_code)]
#[path = "../../../federation/src/net/wire.rs"]
mod envelope;

use data_encoding::HEXLOWER;
use tessera_consensus::evidence::Evidence;
use tessera_consensus::raft::cluster::{receipts_from_bytes, submissions_from_bytes};
use tessera_consensus::raft::wire::{Append, AppendReply, SnapshotCall, Transfer, VoteCall, VoteReply, WireEntry};
use tessera_consensus::wire::v1::{Command, Genesis, Leaf, SignedJoin};
use tessera_federation::retrieve::frame::{Frame, Message};
use tessera_federation::retrieve::wire::v1::{ToHolder, ToRequester};
// `envelope` imports both from the crate's root.
use tessera_federation::{outbox, wire};

use self::envelope::{PeerReply, PeerRequest};

const MEGABYTES_MAX: usize = 32;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(input));
});

fn check(input: &[u8]) {
    check_frame::<ToHolder>(input);
    check_frame::<ToRequester>(input);
    check_formats(input);
    let _ = (PeerRequest::parse(input), PeerReply::parse(input), Evidence::from_bytes(input));
    let _ = (SignedJoin::from_bytes(input), Genesis::from_bytes(input));
    let _ = (Command::from_bytes(input), Leaf::from_bytes(input), WireEntry::entry_from_bytes(input));
    let _ = (Append::from_bytes(input), AppendReply::from_bytes(input), SnapshotCall::from_bytes(input));
    let _ = (VoteCall::from_bytes(input), VoteReply::from_bytes(input), Transfer::from_bytes(input));
    let _ = (submissions_from_bytes(input), receipts_from_bytes(input));
}

fn check_frame<M: Message>(input: &[u8]) {
    let Ok((head, data)) = Frame::<M>::from_bytes(input).map(Frame::to_parts) else { return };
    assert_eq!([head, data].concat(), input, "a frame has two encodings");
}

fn check_formats(input: &[u8]) {
    macro_rules! read {
        ($version:ident: $($name:ident)*) => { $(let _ = <wire::$version::$name as wire::Format>::from_bytes(input);)* };
    }
    read!(v1: AmendmentDetails AmendmentPublic AuditAnchorPublic BlindAnswer BlindReply BlindRequest BreakGlassDetails
        BreakGlassPublic ConsentDetails ConsentPublic ConsultationPublic ContractEndPublic ContractPublic
        DisclosureDetails DisclosurePublic DomainGenesis ErasurePublic ExpertPublic HpkeSealed LinkDetails LinkPublic
        LinkSealed Manifest RecallAcknowledgementPublic ReceiptPublic RecognitionDetails RecognitionPublic
        RevocationPublic RuleBasePublic Sealed StudyDetails StudyPublic StudySealed StudyStatistics UnlinkPublic);
    read!(v2: AssessmentDetails AssessmentPublic AssessmentStatistics BreakGlassReviewPublic CaseStepPublic
        DecisionDetails DisclosureBasisPublic DocumentPart DocumentVote ReviewMessage SiteReply SiteRequest StepPublic
        StepStatistics TwoPartBody);
    read!(v3: AuditDigestPublic JournalEntryPublic KeyBackupPublic KeyConfirmationPublic KeyDealingPublic StorageReply
        StorageRequest);
    read!(v4: AssignmentPublic);
}

/// A request, a reply and the golden bytes. `run.sh` starts a target in `fuzz/`.
fn seeds() -> Vec<Vec<u8>> {
    let mut all = vec![vec![1, 0, 1, 7, 0xac, 2, 5, 1], vec![1, 1, 1, 3]];
    for folder in ["../consensus/tests/golden", "../federation/tests/golden"] {
        for entry in std::fs::read_dir(folder).expect("the golden files") {
            let path = entry.expect("a golden file").path();
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let values = match path.extension().and_then(|it| it.to_str()) {
                Some("hex") => text.replace('\n', ""),
                Some("txt") => text,
                _ => continue,
            };
            all.extend(values.split_whitespace().filter_map(|it| HEXLOWER.decode(it.as_bytes()).ok()));
        }
    }
    all
}
