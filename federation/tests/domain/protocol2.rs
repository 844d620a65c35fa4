//! The kinds of protocol 2: unknown before the activation, and their rules and bytes after it.

use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP, Outcome, Rejection};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Kind;
use tessera_federation::machine::rejections::*;
use tessera_federation::machine::{applied_at, documents, recognition};
use tessera_federation::wire::v2::*;
use tessera_federation::wire::{Format, v1};
use tessera_federation::{BreakGlassId, ConsultationId, RecognitionId};

use crate::machine::disclosure;
use crate::world::{B, B2, C, CORE, World, engine, site};

const APPLIED: Result<(), Rejection> = Ok(());

pub struct Ledger(pub World, pub Replica);

impl Ledger {
    pub fn founded() -> Self {
        let world = World::new();
        let replica = world.replica(&engine());
        Self(world, replica)
    }

    pub fn activated() -> Self {
        let ledger = Self::founded();
        for node in [CORE, B, B2, C] {
            assert_eq!(ledger.apply(node, KIND_KNOWS, Knows::new(2).to_bytes()), APPLIED);
        }
        let activation = Proposed::new([1; 16], Change::Protocol(2)).to_bytes();
        assert_eq!(ledger.apply(CORE, KIND_MEMBERSHIP, activation), APPLIED);
        ledger
    }

    pub fn apply(&self, node: usize, kind: Kind, public: Vec<u8>) -> Result<(), Rejection> {
        match self.0.apply(&self.1, node, kind, public, None).1 {
            Outcome::Applied => Ok(()),
            Outcome::Rejected(rejection) => Err(rejection),
            Outcome::Refused(refusal) => panic!("{refusal:?}"),
        }
    }

    fn propose(&self, node: usize, parts: &[DocumentPart]) -> Result<(), Rejection> {
        parts.iter().try_for_each(|part| self.apply(node, DOCUMENT, part.to_bytes()))
    }

    fn vote(&self, node: usize, proposer: usize, parts: &[DocumentPart], approves: bool) -> Result<(), Rejection> {
        let proposer = self.0.node(proposer);
        let vote = DocumentVote { version: VERSION, proposer, proposal: parts[0].header.id(&proposer), approves };
        self.apply(node, DOCUMENT_VOTE, vote.to_bytes())
    }

    fn text(&self, scope: Scope) -> Option<Vec<u8>> {
        let (state, subject) = (self.1.view(), Subject { document_type: 1, scope });
        let newest = documents::version(state, &subject, documents::newest(state, &subject).unwrap()).unwrap();
        newest.and_then(|version| version.text(state).unwrap())
    }
}

fn parts(scope: Scope, replaces: u32, text: &[u8]) -> Vec<DocumentPart> {
    DocumentPart::split(Subject { document_type: 1, scope }, replaces, text, "why".into(), [7; 16]).unwrap()
}

fn review(is_by_holder: bool) -> BreakGlassReviewPublic {
    BreakGlassReviewPublic {
        version: VERSION,
        break_glass: BreakGlassId::from_bytes([3; 16]),
        requester: site("hospital-c"),
        holder: site("hospital-b"),
        opened: UnixMillis(1),
        is_by_holder,
        is_justified: true,
    }
}

#[test]
fn before_the_activation_every_new_kind_is_unknown() {
    let ledger = Ledger::founded();
    assert_eq!(ledger.propose(CORE, &parts(Scope::Federation, 0, b"text")), Err(Rejection::UNKNOWN_KIND));
    assert_eq!(ledger.apply(B, BREAK_GLASS_REVIEW, review(true).to_bytes()), Err(Rejection::UNKNOWN_KIND));
    for (kind, _) in KINDS {
        assert_eq!(ledger.apply(B, *kind, b"garbage".to_vec()), Err(Rejection::UNKNOWN_KIND));
    }
    assert_eq!(Ledger::activated().apply(B, Kind(999), Vec::new()), Err(Rejection::UNKNOWN_KIND));
}

#[test]
fn a_members_proposal_takes_effect_with_the_cores_approval_and_overtakes_the_others() {
    let (ledger, long) = (Ledger::activated(), vec![b'x'; 2 * PART_BYTES_MAX + 1]);
    let (first, rival) = (parts(Scope::Federation, 0, &long), parts(Scope::Federation, 0, b"rival"));
    assert_eq!(ledger.propose(B, &first[1..]), Err(NO_SUCH_RECORD), "parts come in order");
    assert_eq!(ledger.propose(B, &first[..2]), APPLIED);
    assert_eq!(ledger.vote(CORE, B, &first, true), Err(NO_SUCH_RECORD), "it is incomplete");
    assert_eq!([ledger.propose(B, &first[2..]), ledger.propose(C, &rival)], [APPLIED; 2]);
    assert_eq!([ledger.vote(B, B, &first, true), ledger.vote(C, B, &first, false)], [Err(NOT_YOURS); 2]);
    assert_eq!(ledger.text(Scope::Federation), None);

    assert_eq!(ledger.vote(CORE, B, &first, true), APPLIED);
    assert_eq!(ledger.text(Scope::Federation), Some(long));
    assert_eq!(ledger.vote(CORE, C, &rival, true), Err(DOCUMENT_CHANGED));
    assert_eq!(documents::proposals(ledger.1.view()).unwrap(), []);
    assert_eq!(ledger.propose(B, &first), Err(ID_TAKEN));
    assert!(applied_at(ledger.1.view(), &ledger.0.node(B), DOCUMENT, &first[0].to_bytes()).unwrap().is_some());
}

#[test]
fn a_withdrawn_or_altered_proposal_cannot_take_effect() {
    let (ledger, proposal) = (Ledger::activated(), parts(Scope::Federation, 0, b"text"));
    let altered = [DocumentPart { bytes: b"other".to_vec(), ..proposal[0].clone() }];
    assert_eq!(ledger.propose(CORE, &altered), Err(Rejection::MALFORMED));
    assert_eq!([ledger.propose(B, &proposal), ledger.vote(B, B, &proposal, false)], [APPLIED; 2]);
    assert_eq!(ledger.propose(B, &proposal), Err(ID_TAKEN));
    assert_eq!(ledger.vote(CORE, B, &proposal, true), Err(NO_SUCH_RECORD));
    assert_eq!(ledger.text(Scope::Federation), None);
}

#[test]
fn a_site_publishes_only_its_own_documents_and_the_state_stays_bounded() {
    let (ledger, own) = (Ledger::activated(), || Scope::Site(site("hospital-c")));
    assert_eq!(ledger.propose(CORE, &parts(own(), 0, b"forged")), Err(NOT_YOURS));
    for number in 0..40u8 {
        assert_eq!(ledger.propose(C, &parts(own(), number.into(), &[number])), APPLIED);
        assert_eq!(ledger.propose(C, &parts(Scope::SiteApproved(site("hospital-c")), 0, &[number])), APPLIED);
    }
    assert_eq!((ledger.text(own()), ledger.text(Scope::SiteApproved(site("hospital-c")))), (Some(vec![39]), None));
    let (state, subject) = (ledger.1.view(), Subject { document_type: 1, scope: own() });
    assert_eq!((1..=40).filter(|n| documents::version(state, &subject, *n).unwrap().is_some()).count(), 32);
    assert_eq!(documents::proposals(state).unwrap().len(), 8);
}

#[test]
fn a_basis_and_a_review_are_written_once_and_by_their_party() {
    let (ledger, disclosed) = (Ledger::activated(), disclosure(1, "hospital-b", "hospital-c"));
    let basis =
        DisclosureBasisPublic { version: VERSION, disclosure: disclosed.disclosure, basis: 4, documents: vec![] };
    let write = |node| ledger.apply(node, DISCLOSURE_BASIS, basis.to_bytes());
    assert_eq!(write(B), Err(NO_SUCH_RECORD));
    assert_eq!(ledger.apply(B, v1::DISCLOSURE, disclosed.to_bytes()), APPLIED);
    assert_eq!([write(C), write(B), write(B)], [Err(NOT_YOURS), APPLIED, Err(ID_TAKEN)]);
    let write = |node, is_by_holder| ledger.apply(node, BREAK_GLASS_REVIEW, review(is_by_holder).to_bytes());
    assert_eq!(
        [write(C, true), write(B, true), write(B, true), write(C, false)],
        [Err(NOT_YOURS), APPLIED, Err(ID_TAKEN), APPLIED]
    );
}

#[test]
fn the_formats_have_these_bytes() {
    let text = tessera_consensus::wire::encode(&tessera_consensus::Hash::blake3(&[b"ab"]));
    let part = [&[2, 1, 0, 5, 1][..], &text, b"\x03why", &[7; 16], b"\x00\x02ab"].concat();
    assert_eq!(parts(Scope::Federation, 5, b"ab")[0].to_bytes(), part);
    assert_eq!(review(true).to_bytes(), [&[2][..], &[3; 16], b"\x0ahospital-c\x0ahospital-b\x01\x01\x01"].concat());
    let (prompt, step) = (RecognitionId::from_bytes([5; 16]), PromptStep::Decided([6; 16]));
    let step = StepPublic { version: VERSION, prompt, site: site("hospital-b"), step };
    assert_eq!(step.to_bytes(), [&[2][..], &[5; 16], b"\x0ahospital-b\x02", &[6; 16]].concat());
    let details = AssessmentDetails {
        version: VERSION,
        items: vec!["CT".into()],
        result: Some(1),
        grade: None,
        has_report: true,
    };
    assert_eq!(details.to_bytes(), b"\x02\x01\x02CT\x01\x01\x00\x01");
}

#[test]
fn a_prompt_takes_each_step_once_and_only_from_its_site() {
    let ledger = Ledger::activated();
    let apply = |node, step| {
        let public =
            StepPublic { version: VERSION, prompt: RecognitionId::from_bytes([5; 16]), site: site("hospital-b"), step };
        ledger.0.apply(&ledger.1, node, RECOGNITION_STEP, public.to_bytes(), Some(vec![1])).1
    };
    assert_eq!(apply(C, PromptStep::Decided([1; 16])), Outcome::Rejected(NOT_YOURS));
    assert_eq!([apply(B, PromptStep::Prompted), apply(B, PromptStep::Decided([1; 16]))], [Outcome::Applied; 2]);
    assert_eq!(
        [apply(B, PromptStep::Prompted), apply(B, PromptStep::Decided([2; 16]))],
        [Outcome::Rejected(ID_TAKEN); 2]
    );
    assert_eq!([1, 2].map(|subject| recognition::decisions(ledger.1.view(), &[subject; 16]).unwrap().len()), [1, 0]);
}

#[test]
fn only_the_holder_assesses_a_study_and_in_order() {
    let (ledger, tag) = (Ledger::activated(), |byte| v1::Tag::from_parts(v1::TagAlgorithm::KeyedBlake3, [byte; 32]));
    let apply = |node, kind, public| ledger.0.apply(&ledger.1, node, kind, public, Some(vec![1])).1;
    let study = |byte, supersedes| {
        v1::StudyPublic { version: v1::VERSION, tag: tag(byte), presence: None, supersedes }.to_bytes()
    };
    let assessment = |number| AssessmentPublic { version: VERSION, of: tag(1), number }.to_bytes();
    assert_eq!(apply(B, ASSESSMENT, assessment(1)), Outcome::Rejected(NO_SUCH_RECORD));
    assert_eq!(apply(B, v1::STUDY, study(1, None)), Outcome::Applied);
    assert_eq!(ledger.apply(B, ASSESSMENT, assessment(1)), Err(Rejection::MALFORMED), "it needs a body");
    for (node, number, expected) in
        [(C, 1, Some(NOT_YOURS)), (B, 2, Some(NO_SUCH_RECORD)), (B, 1, None), (B, 1, Some(ID_TAKEN)), (B, 2, None)]
    {
        assert_eq!(apply(node, ASSESSMENT, assessment(number)), expected.map_or(Outcome::Applied, Outcome::Rejected));
    }
    assert_eq!(apply(B, v1::STUDY, study(2, Some(tag(1)))), Outcome::Applied);
    assert_eq!(apply(B, ASSESSMENT, assessment(3)), Outcome::Rejected(ENDED_BEFORE));
    assert_eq!(recognition::newest_assessment(ledger.1.view(), &tag(1)).unwrap().map(|(number, _)| number), Some(2));
}

#[test]
fn only_the_requester_records_a_consultation_step_and_only_once() {
    let (ledger, document) = (Ledger::activated(), tessera_consensus::Hash::blake3(&[b"entry"]));
    let step = |entry| CaseStepPublic {
        version: VERSION,
        case: ConsultationId::from_bytes([5; 16]),
        entry,
        requester: site("hospital-b"),
        provider: Some(site("hospital-c")),
        service: 2,
        month: 7,
        at: UnixMillis(8),
        step: CaseStep::Read { fee_fen: 9 },
        document,
    };
    let fields = b"\x01\x0ahospital-b\x01\x0ahospital-c\x02\x07\x08\x06\x09";
    assert_eq!(step(1).to_bytes(), [&[2][..], &[5; 16], fields, &tessera_consensus::wire::encode(&document)].concat());
    let outcomes = [(C, 1), (B, 1), (B, 1), (B, 2)]
        .map(|(node, entry)| ledger.apply(node, CONSULTATION_STEP, step(entry).to_bytes()));
    assert_eq!(outcomes, [Err(NOT_YOURS), APPLIED, Err(ID_TAKEN), APPLIED]);
}
