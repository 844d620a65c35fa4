//! The ports of a test node, apart from its runtime.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use futures::channel::oneshot;
use futures::future::{self, BoxFuture};
use tessera_clinical::dose::{Dose, Quantity};
use tessera_clinical::facts::ImageFacts;
use tessera_consensus::follow::{self, FollowReply, FollowRequest};
use tessera_consensus::kernel::Outcome;
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{LedgerIndex, NodeId, UnixMillis};
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::{SiteReply, SiteRequest};

use crate::catalogue::copies::CopyId;
use crate::catalogue::corrections::Corrected;
use crate::catalogue::{self, Catalogue, ObjectRecord, StudyRecord};
use crate::features::deidentified::port::CopyImages;
use crate::ports::{FileCopy, ImageError, Images, PeerError, PeerReply, Peers, ReportFacts, StudyCorrection};
use crate::{Site, lock};

/// Answers every request at once. In place of Raft, it collects the submitted commands for the next batch.
#[derive(Default)]
pub struct Network {
    pub(super) sites: Mutex<BTreeMap<NodeId, Weak<Site>>>,
    pub(super) submitted: Mutex<Vec<Submission>>,
    /// Nodes that no other site reaches.
    pub cut_off: Mutex<BTreeSet<NodeId>>,
    /// Nodes whose answers to other sites never arrive.
    pub silent: Mutex<BTreeSet<NodeId>>,
    /// Nodes that answer no blinded lookup.
    pub not_evaluating: Mutex<BTreeSet<NodeId>>,
    /// Nodes that refuse the topics which release 0.2 lacks, as it does.
    pub old_release: Mutex<BTreeSet<NodeId>>,
    /// The holder's next offer is delayed until this channel's sender is dropped.
    pub delayed_offer: Mutex<Option<oneshot::Receiver<()>>>,
    /// The next transfer stops after its first object, and ends with what arrives here; `None` lets it complete.
    pub paused_transfer: Mutex<Option<oneshot::Receiver<Option<RefusalCode>>>>,
    /// Nodes whose link has no room for bulk data.
    pub busy: Mutex<BTreeSet<NodeId>>,
    pub hurried: Mutex<BTreeSet<CopyId>>,
    /// The meetings' signals that a test has yet to deliver, with sender and recipient.
    pub signals: Mutex<Vec<(NodeId, NodeId, Vec<u8>)>>,
    /// Requests for patient keys.
    pub evaluations: Mutex<usize>,
    is_down: AtomicBool,
    evaluation_panics: AtomicBool,
}

impl Network {
    /// While it is down, peers answer only direct lookups. Core nodes still commit their own commands.
    pub fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Ordering::SeqCst);
    }

    pub fn panic_in_next_evaluation(&self) {
        self.evaluation_panics.store(true, Ordering::SeqCst);
    }

    fn reach(&self, node: NodeId) -> Result<Arc<Site>, PeerError> {
        let site = lock(&self.sites).get(&node).and_then(Weak::upgrade);
        site.filter(|_| !self.is_down.load(Ordering::SeqCst)).ok_or_else(|| PeerError("unreachable".into()))
    }

    /// Holders stay reachable while the network to the core is down.
    pub(super) fn reach_holder(&self, node: NodeId) -> Result<Arc<Site>, PeerError> {
        let site = lock(&self.sites).get(&node).and_then(Weak::upgrade);
        site.filter(|_| !lock(&self.cut_off).contains(&node)).ok_or_else(|| PeerError("unreachable".into()))
    }

    /// The submitter reads real outcomes from the ledger, so these only say that the commands were accepted.
    fn accept(&self, submissions: &[Submission]) -> Vec<SubmitOutcome> {
        lock(&self.submitted).extend_from_slice(submissions);
        vec![SubmitOutcome::Placed { index: LedgerIndex(0), outcome: Outcome::Applied }; submissions.len()]
    }
}

pub(super) struct TestPeers {
    pub network: Arc<Network>,
    pub node: NodeId,
    pub is_voter: bool,
}

fn peer_error(error: impl Display) -> PeerError {
    PeerError(error.to_string())
}

impl Peers for TestPeers {
    fn connected(&self) -> Vec<NodeId> {
        Vec::new()
    }

    fn submit_locally(&self, submissions: &[Submission]) -> Option<BoxFuture<'_, Vec<SubmitOutcome>>> {
        self.is_voter.then(|| Box::pin(future::ready(self.network.accept(submissions))) as _)
    }

    fn submit(&self, node: NodeId, submissions: Vec<Submission>) -> PeerReply<'_, Vec<SubmitOutcome>> {
        Box::pin(async move { self.network.reach(node).map(|_| self.network.accept(&submissions)) })
    }

    fn evaluate(&self, node: NodeId, request: BlindRequest) -> PeerReply<'_, BlindAnswer> {
        assert!(!self.network.evaluation_panics.swap(false, Ordering::SeqCst), "injected panic");
        *lock(&self.network.evaluations) += 1;
        if lock(&self.network.not_evaluating).contains(&node) {
            return Box::pin(future::ready(Err(PeerError("unreachable".into()))));
        }
        Box::pin(async move {
            let site = self.network.reach(node)?;
            site.base.evaluator.evaluate(self.node, &request).await.map_err(peer_error)
        })
    }

    fn blinding_keys(&self, node: NodeId) -> PeerReply<'_, Option<HpkeSealed>> {
        Box::pin(async move { self.network.reach(node)?.base.evaluator.seal_keys_for(&self.node).map_err(peer_error) })
    }

    fn follow(&self, node: NodeId, request: FollowRequest) -> PeerReply<'_, FollowReply> {
        Box::pin(
            async move { follow::serve(self.network.reach(node)?.base.ledger.replica(), &request).map_err(peer_error) },
        )
    }

    fn ask_site(&self, node: NodeId, request: SiteRequest) -> PeerReply<'_, SiteReply> {
        if matches!(&request, SiteRequest::Deliver(it) if it.topic.0 > 3)
            && lock(&self.network.old_release).contains(&node)
        {
            return Box::pin(future::ready(Ok(SiteReply::Refused {
                code: RefusalCode::MALFORMED,
                reasons: Vec::new(),
            })));
        }
        if lock(&self.network.silent).contains(&node) {
            return Box::pin(future::pending());
        }
        Box::pin(async move { Ok(self.network.reach_holder(node)?.answer(self.node, request).await) })
    }

    fn signal(&self, node: NodeId, bytes: Vec<u8>) {
        lock(&self.network.signals).push((self.node, node, bytes));
    }

    fn report_fault(&self, node: NodeId, what: &dyn Display) {
        panic!("the honest node {} was accused: {what}", node.short());
    }
}

/// Objects exist only in the catalogue. Those with the listed hashes count as lost in a restore.
pub(super) struct NoImages(pub Arc<Catalogue>, pub Arc<Mutex<Vec<[u8; 32]>>>);

fn corrected(original: &ObjectRecord, to: &StudyCorrection) -> ObjectRecord {
    let (mut it, stated) = (original.description.clone(), to.attributes.clone());
    (it.issuer, it.patient_id) = (to.patient.issuer.clone(), to.patient.patient_id.clone());
    [it.patient_name, it.sex, it.birth_date] =
        [stated.name, stated.sex, stated.birth_date].map(Option::unwrap_or_default);
    ObjectRecord { description: it, hash: blake3::hash(&original.hash).into(), ..original.clone() }
}

impl Images for NoImages {
    fn copies(&self) -> Option<Box<dyn CopyImages>> {
        Some(Box::new(Self(self.0.clone(), self.1.clone())))
    }

    fn is_lost(&self, object: &ObjectRecord) -> Result<bool, ImageError> {
        Ok(lock(&self.1).contains(&object.hash))
    }

    fn correct(&self, study: &StudyRecord, to: &StudyCorrection, _: &dyn Fn(u64)) -> Result<Corrected, ImageError> {
        let originals = catalogue::objects_of(self.0.view(), &study.description.study, None).expect("a working disk");
        let copies = Vec::from_iter(originals.iter().map(|it| corrected(it, to)));
        self.0.replace_objects(&originals, &copies, &to.justification, 1).map_err(|it| ImageError(it.to_string()))?;
        Ok(Corrected { objects: copies.len() as u64, ..Corrected::default() })
    }

    fn correct_object(&self, object: &ObjectRecord, to: &StudyCorrection, file: FileCopy) -> Result<(), ImageError> {
        file(corrected(object, to))
    }

    fn inspect(&self, object: &ObjectRecord, _: bool) -> Result<Option<ImageFacts>, ImageError> {
        let it = &object.description;
        // A series description such as `7 mGy` states the CTDIvol.
        let stated = it.series_description.strip_suffix(" mGy").and_then(|number| number.parse::<f32>().ok());
        let dose =
            |value: f32| Dose { series_number: None, quantity: Quantity::CtdiVol, least: value, greatest: value };
        let facts = ImageFacts::sample(&it.modality, &it.study_description, &it.series_description);
        let axial =
            tessera_clinical::quality::Slice { orientation: [1.0, 0.0, 0.0, 0.0, 1.0, 0.0], ..Default::default() };
        let slices = Vec::from_iter((it.series_description == "one slice").then_some(axial));
        // One such as `station CT1` names the scanner.
        let device = it.series_description.strip_prefix("station ").map_or_else(|| facts.device.clone(), str::to_owned);
        Ok(Some(ImageFacts { doses: Vec::from_iter(stated.map(dose)), slices, device, ..facts }))
    }

    /// A series description such as `serial 66123` states it.
    fn device_serial(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        Ok(Some(object.description.series_description.strip_prefix("serial ").unwrap_or_default().to_owned()))
    }

    /// A series description such as `aged 006Y` states it.
    fn stated_age(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        match object.description.series_description.strip_prefix("aged ") {
            Some(_) if self.is_lost(object)? => Err(ImageError("out of reach".into())),
            age => Ok(age.map(str::to_owned)),
        }
    }

    /// A report's text is its device model.
    fn report_wording(&self, object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        Ok(Some(object.description.device_model.clone()).filter(|it| !it.is_empty()))
    }

    /// A report replaces the one whose UID is its series description.
    fn report_facts(&self, object: &ObjectRecord) -> Result<Option<ReportFacts>, ImageError> {
        let predecessors = vec![object.description.series_description.clone()];
        Ok(Some(ReportFacts { is_doctors: true, is_final: true, predecessors, issued: String::new() }))
    }

    fn evict_expired_copies(&self, _: UnixMillis) -> Result<Vec<CopyId>, ImageError> {
        Ok(Vec::new())
    }
}
