//! The source of a node's commands: the load generator of capacity runs, or else the shipped site services.
//!
//! The generator writes [`crate::matter`]s through the shipped outbox, writes a command again after a tag conflict, and
//! holds one back until what it refers to is certified. It is sans-IO; the driver carries out [`Origin::due`].

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::{KIND_EVIDENCE, KIND_KEYS, KIND_KNOWS, KIND_MEMBERSHIP, Rejection, StateRead};
use tessera_consensus::keys::{KeyAlgorithm, PublicKey};
use tessera_consensus::raft::intake::SubmitResult;
use tessera_consensus::replica::{Replica, ReplicaError};
use tessera_consensus::wire::v1::{Kind, Leaf, Submission};
use tessera_consensus::{Lane, LedgerIndex, LedgerSize, SiteId, UnixMillis};
use tessera_federation::blind::{Binding, IdentifierKey, Part};
use tessera_federation::history::{
    FoundLink, FoundStudy, NextFree, PlaceError, Reserved, look_up, next_free, places, presence, registered,
};
use tessera_federation::machine::rejections::{PRESENCE_TAKEN, TAG_TAKEN};
use tessera_federation::outbox::{Answer, Draft, Outbox, OutboxError, Settled, SubmitOutcome};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{
    AMENDMENT, AmendmentChange, AmendmentDetails, AmendmentPublic, BREAK_GLASS, BreakGlassPublic, CONSENT, CONTRACT,
    ConsentDetails, ConsentPublic, DISCLOSURE, ERASURE, ErasurePublic, HpkeSealed, HpkeSuite, LINK, LinkDetails,
    LinkHalf, LinkPublic, LinkSealed, Manifest, RECEIPT, REVOCATION, RevocationPublic, STUDY, StudyDetails,
    StudyPublic, StudySealed, StudyShown, Tag, UNLINK, UnlinkPublic, VERSION,
};
use tessera_federation::{BreakGlassId, DisclosureId, RecordId, machine};
use tessera_policy::{BodyRegion, ConsentDecision, EvidenceClass, Modality, ReleaseState, VisibilityClass};
use tessera_storage::engine::{Batch, Engine, Ticket};

use crate::clock::{now_us, true_time};
use crate::daytime;
use crate::founding::{EPOCH, Identity, has_old_number, identifier, old_identifier};
use crate::images::Examination;
use crate::keys::Keyring;
use crate::matter::{
    About, Catalogue, Matter, OCCASIONAL, State, StudyMatter, begun, catalogue, is_erased, is_study, newest, note,
    state_of, study_number,
};
use crate::mutation::Mutation;
use crate::network::Host;
use crate::oracle::Oracle;
use crate::plan::Size;
use crate::services::Services;

/// Commands in one submission.
const SUBMIT_COMMANDS_MAX: usize = 32;
/// An unanswered submission is sent again after this.
const SUBMIT_PATIENCE_MS: u64 = 3_000;
/// Of so many matters one is a late series, of the study that was registered so many before.
const LATE_SERIES_EVERY: u32 = 7;
const LATE_SERIES_AFTER: u32 = 4;
/// With one of so many matters, the examination that was registered so many before is amended.
const AMENDMENT_EVERY: u32 = 4;
const AMENDMENT_AFTER: u32 = 6;
/// With the same ones, one is erased.
const ERASURE_AFTER: u32 = 5;
/// With one of so many matters, a device sends an examination again that was registered so many before.
const AGAIN_EVERY: u32 = 11;
const AGAIN_AFTER: u32 = 5;
/// With one of so many matters the first row of the crosswalk is taken back. That was a mistake: with the next matter it
/// comes again.
const UNLINK_EVERY: u32 = 6;
/// And no more behind so many, for it is seldom.
const UNLINK_UNTIL: u32 = 30;
/// Who has heard nothing from the core for so long takes itself for cut off, in one world.
const CUT_OFF_MS: u64 = 6_000;
/// DICOM tag of the patient's name.
const PATIENT_NAME: u32 = 0x0010_0010;
pub const PAUSE_MS_MIN: u64 = 20;
/// From such a pause between its registrations on, an origin does not begin with one.
const FIELD_PAUSE_MS: u64 = 60_000;
/// Pause after the core took none, or not all.
const SUBMIT_PAUSE_MS: u64 = 100;
/// Pause before the outbox is looked at again for what was not durable, or not certified, yet.
const LOOK_AGAIN_MS: u64 = 50;

/// How much an origin has to do by itself, and how fast.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    pub commands: u32,
    pub pause_ms_max: u64,
    /// By the time of day instead, until then.
    pub day_ms: Option<u64>,
}

impl Workload {
    /// When a process that has just started begins with item `number`. At a slow pace, new nodes do not all begin at once.
    pub(crate) fn first(&self, number: u32, is_new: bool, rng: &mut ChaCha8Rng) -> UnixMillis {
        match self.day_ms {
            Some(_) => self.next(number, true_time(), rng),
            None if is_new && self.pause_ms_max >= FIELD_PAUSE_MS => {
                true_time().plus_ms(rng.random_range(0..self.pause_ms_max))
            }
            None => true_time(),
        }
    }

    /// When matter `number` comes in, the one before having come now.
    pub(crate) fn next(&self, number: u32, now: UnixMillis, rng: &mut ChaCha8Rng) -> UnixMillis {
        let Some(until_ms) = self.day_ms else {
            return now.plus_ms(rng.random_range(PAUSE_MS_MIN..=self.pause_ms_max));
        };
        let part = u64::from(number) * 1_000 + rng.random_range(0..1_000);
        let moment = daytime::moment(part, u64::from(self.commands) * 1_000, until_ms);
        EPOCH.plus_ms(moment).max(now.plus_ms(PAUSE_MS_MIN))
    }
}

/// See the module's header.
pub struct Origin {
    host: Host,
    site: SiteId,
    engine: Arc<dyn Engine>,
    outbox: Arc<Outbox>,
    replica: Arc<Replica>,
    keys: Keyring,
    oracle: Oracle,
    rng: ChaCha8Rng,
    workload: Workload,
    size: Size,
    mutation: Option<Mutation>,
    matters: Catalogue,
    /// How many of the workload's were begun, and which wait for something: looked at with each certificate.
    begun: u32,
    held: BTreeSet<u32>,
    amended: u64,
    reserved: Reserved,
    /// What the outbox told and is not noted yet.
    told: VecDeque<Settled>,
    /// Sizes of the ledger here and of what was certified of it, when all that could be settled was.
    settled_at: Option<(LedgerSize, LedgerSize)>,
    register_at: UnixMillis,
    submit_at: UnixMillis,
    /// Number of the newest submission, and its commands until it is answered. No life counts from where another did: an
    /// answer may come when its asker has ended.
    submission: u64,
    under_way: Option<Vec<Submission>>,
    /// If set, these write the node's commands and the generator is idle.
    services: Option<Arc<Services>>,
}

/// What an origin of one life is made of.
pub struct OriginSetup<'a> {
    pub identity: &'a Identity,
    pub engine: Arc<dyn Engine>,
    pub replica: Arc<Replica>,
    pub keys: Keyring,
    pub oracle: Oracle,
    pub rng: ChaCha8Rng,
    pub workload: Workload,
    pub size: Size,
    pub mutation: Option<Mutation>,
}

/// A command before it has its place in the outbox.
struct Written {
    lane: Lane,
    kind: Kind,
    public: Vec<u8>,
    sealed: Option<Vec<u8>>,
}

impl Origin {
    pub fn open(setup: OriginSetup<'_>) -> Result<Self, OutboxError> {
        Self::open_with(setup, None)
    }

    pub(crate) fn open_with(setup: OriginSetup<'_>, services: Option<Arc<Services>>) -> Result<Self, OutboxError> {
        let OriginSetup { identity, engine, replica, keys, oracle, mut rng, workload, size, mutation } = setup;
        let (federation, key) = (replica.federation(), identity.command.clone());
        let entropy = if mutation == Some(Mutation::ReuseSequence) { 0 } else { rng.random() };
        let outbox = match &services {
            Some(services) => services.site.base.commands.outbox().clone(),
            None => Arc::new(Outbox::open(engine.clone(), federation, identity.node, key, entropy)?),
        };
        let matters = catalogue(&*engine);
        let register_at = workload.first(begun(&matters), matters.is_empty(), &mut rng);
        Ok(Self {
            host: identity.host,
            site: identity.site.clone(),
            reserved: Reserved::of_waiting(&outbox)?,
            outbox,
            replica,
            keys,
            oracle,
            rng,
            workload,
            size,
            mutation,
            begun: begun(&matters),
            held: matters.iter().filter_map(held).collect(),
            matters,
            amended: 0,
            told: VecDeque::new(),
            settled_at: None,
            register_at,
            submit_at: UnixMillis(0),
            submission: now_us(),
            under_way: None,
            services,
            engine,
        })
    }

    pub(crate) fn services(&self) -> Option<&Arc<Services>> {
        self.services.as_ref()
    }

    /// To look at from outside.
    pub fn outbox(&self) -> Arc<Outbox> {
        self.outbox.clone()
    }

    pub fn matters(&self) -> &Catalogue {
        &self.matters
    }

    /// Amendments that this life began.
    pub fn amended(&self) -> u64 {
        self.amended
    }

    /// When [`Self::due`] has something to do, if nothing happens before.
    pub fn due_at(&self) -> UnixMillis {
        let registers = self.begun < self.workload.commands;
        let submits = self.outbox.waiting() > 0;
        let times = [registers.then_some(self.register_at), submits.then_some(self.submit_at)];
        times.into_iter().flatten().min().unwrap_or(UnixMillis(u64::MAX))
    }

    /// Registers what is due, and says what to send to the core now.
    pub fn due(&mut self, now: UnixMillis) -> Result<Option<(u64, Vec<Submission>)>, OutboxError> {
        if now >= self.register_at && !self.stops() {
            let next = self.begun;
            self.register_at = self.workload.next(next + 1, now, &mut self.rng);
            if next < self.workload.commands {
                self.link_again()?;
                let about = self.work(next);
                if let About::Study(StudyMatter { patient, .. }) = about {
                    self.learn_of(patient)?;
                }
                self.take(next, about)?;
                if next.is_multiple_of(AMENDMENT_EVERY) && next >= AMENDMENT_AFTER {
                    self.amend(next - AMENDMENT_AFTER)?;
                    self.erase(next.checked_sub(ERASURE_AFTER))?;
                }
                if next.is_multiple_of(AGAIN_EVERY) && next >= AGAIN_AFTER {
                    self.comes_again(next - AGAIN_AFTER)?;
                }
                if next.is_multiple_of(UNLINK_EVERY) && next < UNLINK_UNTIL.min(self.workload.commands - 1) {
                    self.unlink()?;
                }
            }
        }
        if now < self.submit_at {
            return Ok(None);
        }
        if self.outbox.waiting() == 0 {
            return Ok(None);
        }
        self.submit_at = now.plus_ms(LOOK_AGAIN_MS);
        let mut pending = Vec::new();
        for lane in Lane::ALL {
            pending.extend(self.outbox.pending(now, lane, SUBMIT_COMMANDS_MAX)?);
        }
        if pending.is_empty() {
            self.submit_at = self.outbox.again().unwrap_or_default().max(self.submit_at);
            return Ok(None);
        }
        self.submit_at = now.plus_ms(SUBMIT_PATIENCE_MS);
        self.submission += 1;
        pending.iter().for_each(|submission| self.oracle.sent(self.host, &submission.command));
        self.oracle.clients.sent(self.host, &pending);
        self.under_way = Some(pending.clone());
        Ok(Some((self.submission, pending)))
    }

    /// Whether the fault of this world keeps it from taking images in.
    fn stops(&self) -> bool {
        let age_ms = || self.replica.certificate().map_or(0, |newest| true_time().since(newest.time()));
        self.mutation == Some(Mutation::StopsWhenCutOff) && age_ms() > CUT_OFF_MS
    }

    /// A new study, a late series of an earlier one, or a notice.
    fn work(&mut self, number: u32) -> About {
        if !is_study(number) {
            return About::BreakGlass;
        }
        let salt = self.rng.random();
        let earlier = number.checked_sub(LATE_SERIES_AFTER).filter(|_| number.is_multiple_of(LATE_SERIES_EVERY));
        let earlier = earlier.and_then(|earlier| self.standing(earlier));
        About::Study(match earlier {
            Some(earlier) => StudyMatter { salt, revision: earlier.revision + 1, ..earlier },
            None => StudyMatter {
                patient: self.size.patient_of(self.host, study_number(number)),
                record: RecordId::from_bytes(self.rng.random()),
                salt,
                first: number,
                revision: 1,
            },
        })
    }

    /// The examination of an earlier matter in its newest revision, if it may change.
    fn standing(&self, earlier: u32) -> Option<StudyMatter> {
        let (study, index) = newest(&self.matters, earlier)?;
        // Where the ledger comes anew, what was registered is not here yet.
        let is_here = self.replica.size().contains(index);
        (is_here && state_of(&self.matters, &study).0 != ReleaseState::Withdrawn).then_some(study)
    }

    /// Its patient's name was wrong, or it is not this patient's.
    fn amend(&mut self, earlier: u32) -> Result<(), OutboxError> {
        let Some(study) = self.standing(earlier) else { return Ok(()) };
        let change = match self.is_spared(&study) {
            true => AmendmentChange::Demographics { attributes: vec![PATIENT_NAME] },
            false => AmendmentChange::Withdraw,
        };
        self.amended += 1;
        self.begin(About::Amendment { study, change, at: true_time() }).map(drop)
    }

    /// Of those who are known elsewhere and have no other here, none is withdrawn: somebody may be on the way to see it.
    fn is_spared(&self, study: &StudyMatter) -> bool {
        let other = self.matters.range(..study.first).rev().find(|(_, matter)| match matter.about {
            About::Study(other) => other.patient == study.patient,
            _ => false,
        });
        Size::is_sought(study_number(study.first)) && other.is_none_or(|(other, _)| self.standing(*other).is_none())
    }

    /// Nobody is to read any more what was registered of an examination: all revisions and amendments.
    fn erase(&mut self, earlier: Option<u32>) -> Result<(), OutboxError> {
        let Some((study, _)) = earlier.and_then(|earlier| newest(&self.matters, earlier)) else { return Ok(()) };
        let is_shown = state_of(&self.matters, &study).0 != ReleaseState::Withdrawn;
        if is_erased(&self.matters, &study) || (is_shown && self.is_spared(&study)) {
            return Ok(());
        }
        // Where the ledger comes anew, not all is here yet; then nothing is erased by half.
        let is_here = self.matters.values().filter_map(Matter::index).all(|index| self.replica.size().contains(index));
        if !is_here || !self.keys.has(study.patient) {
            return Ok(());
        }
        let history = look_up(&self.replica, &[self.key(study.patient)?])?;
        let Ok(tags) = history.records_of(&self.site, study.record) else { return Ok(()) };
        if tags.is_empty() {
            return Ok(());
        }
        for tag in tags {
            self.begin(About::Erasure { study, tag, at: true_time() })?;
        }
        self.oracle.erases(self.host, &study);
        Ok(())
    }

    /// An examination comes in a second time, unchanged. The ledger must know it: else it would be registered twice.
    fn comes_again(&self, earlier: u32) -> Result<(), OutboxError> {
        let Some(study) = self.standing(earlier).filter(|study| self.keys.has(study.patient)) else { return Ok(()) };
        let manifest = self.manifest(&study);
        let known = registered(&self.replica, &[self.key(study.patient)?], &self.site, manifest.study_uid.as_str())?;
        // A machine that was put back from an old copy may have less of it than the ledger.
        let is_known = known.is_some_and(|known| known.details.revision > study.revision || known.is_of(&manifest));
        self.oracle.came_again(self.host, earlier, is_known);
        Ok(())
    }

    fn manifest(&self, study: &StudyMatter) -> Manifest {
        let examination = Examination { host: self.host, number: study.first };
        examination.manifest(&self.site, study.record, study.revision)
    }

    /// With a patient's first study the crosswalk learns who has an old number.
    fn learn_of(&mut self, patient: u16) -> Result<(), OutboxError> {
        let is_it = |matter: &Matter| matches!(matter.about, About::Link { patient: linked } if linked == patient);
        let is_linked = || self.matters.range(OCCASIONAL..).any(|(_, matter)| is_it(matter));
        if has_old_number(patient) && !is_linked() {
            self.begin(About::Link { patient })?;
        }
        Ok(())
    }

    /// What was done to the crosswalk: to whose row, and whether it came or was taken back.
    fn rows(&self) -> impl DoubleEndedIterator<Item = (u16, bool)> {
        self.matters.range(OCCASIONAL..).filter_map(|(_, matter)| match matter.about {
            About::Link { patient } => Some((patient, true)),
            About::Unlink { patient, .. } => Some((patient, false)),
            _ => None,
        })
    }

    fn unlink(&mut self) -> Result<(), OutboxError> {
        let Some((patient, _)) = self.rows().next() else { return Ok(()) };
        if !self.keys.has(patient) {
            return Ok(());
        }
        let links = look_up(&self.replica, &[self.key(patient)?])?.links;
        // What is not certified may come again, behind this, after a recovery of the core.
        let stands = |link: &&FoundLink| link.ended.is_none() && link.place.certified && link.details.site == self.site;
        let links: Vec<[Tag; 2]> = links.iter().filter(stands).map(|link| link.tags).collect();
        for link in links {
            let about = About::Unlink { patient, link };
            // An earlier one may still be on its way.
            if self.matters.values().all(|matter| matter.about != about) {
                self.begin(about)?;
                self.oracle.unlinks(self.host, patient);
            }
        }
        Ok(())
    }

    fn link_again(&mut self) -> Result<(), OutboxError> {
        let Some((patient, false)) = self.rows().next_back() else { return Ok(()) };
        // Its draws are its own, so that old seeds keep theirs.
        let rng = self.rng.clone();
        self.rng.set_stream(1);
        let begun = self.begin(About::Link { patient });
        self.rng = rng;
        begun.map(drop)
    }

    /// The core answered submission `number`; late answers to earlier ones are of no interest any more, and nobody is held to
    /// what a liar says.
    pub fn submitted(&mut self, now: UnixMillis, number: u64, results: &[SubmitResult], is_word: bool) {
        let Some(submissions) = self.under_way.take_if(|_| self.submission == number) else { return };
        let word = if is_word { results } else { &[] };
        self.oracle.clients.answered(&submissions, word);
        for (submission, result) in submissions.iter().zip(word) {
            if let Ok(receipt) = result {
                self.oracle.receipt(self.host, receipt.index, submission.command.hash());
                if self.mutation == Some(Mutation::DoneAtCommit) {
                    self.done_too_early(&submission.command.body.public, receipt.index);
                }
            }
        }
        let (lane, mut results) = (|submission: &Submission| submission.command.body.stream.lane, results.iter());
        for sent in submissions.chunk_by(|one, next| lane(one) == lane(next)) {
            let of_these = results.by_ref().take(sent.len()).cloned().map(SubmitOutcome::from);
            self.outbox.answered(now, sent, &[Answer::of(of_these)]);
        }
        self.submit_at = now.plus_ms(SUBMIT_PAUSE_MS);
    }

    fn done_too_early(&mut self, command: &[u8], index: LedgerIndex) {
        let is_it = |matter: &Matter| matches!(&matter.state, State::Waiting { public } if public == command);
        let number = self.matters.iter().find(|(_, matter)| is_it(matter)).map(|(number, _)| *number);
        if number.is_some_and(|number| self.keep(number, State::Done { index }).is_ok()) {
            self.oracle.settled(self.host, index);
        }
    }

    /// There is a newer certificate. Where nothing waits for it, the ledger is looked at before the next command is written.
    pub fn certified(&mut self) -> Result<(), OutboxError> {
        let waits = !self.held.is_empty() || !self.told.is_empty() || self.outbox.waiting() > 0;
        if waits { self.settle() } else { Ok(()) }
    }

    /// Takes out of the outbox what the newest certificate covers, and writes what waited for it.
    fn settle(&mut self) -> Result<(), OutboxError> {
        let certified = self.replica.certified_size();
        let at = (self.replica.size(), certified);
        if self.settled_at == Some(at) {
            return Ok(());
        }
        self.settle_all()?;
        self.settled_at = Some(at);
        Ok(())
    }

    fn settle_all(&mut self) -> Result<(), OutboxError> {
        loop {
            // The outbox forgets what it has told when it is asked again: not before the disk has all of it.
            while let Some(Settled { lane, kind, public, matter, index, outcome }) = self.told.front().cloned() {
                self.reserved.give_back(lane, &places(kind, &public));
                let number = u32::from_be_bytes(matter[..].try_into().expect("matters are our own numbers"));
                // Told again after a crash, it may be on its way under another place already.
                let on_its_way = self
                    .matters
                    .get(&number)
                    .is_some_and(|matter| matches!(&matter.state, State::Waiting { public: at } if *at == public));
                match outcome {
                    Ok(()) => self.keep(number, State::Done { index })?,
                    Err(_) if !on_its_way => {}
                    // The next free place, unless an earlier life has brought the same into the ledger.
                    Err(TAG_TAKEN | PRESENCE_TAKEN) => match self.registered_before(number)? {
                        Some(index) => self.keep(number, State::Done { index })?,
                        None => self.write(number)?,
                    },
                    Err(Rejection(reason)) => self.keep(number, State::Rejected { number: reason })?,
                }
                self.told.pop_front();
            }
            self.told = self.outbox.settle(&self.replica)?.into();
            if self.told.is_empty() {
                return self.write_held();
            }
            self.told.iter().for_each(|settled| self.oracle.settled(self.host, settled.index));
        }
    }

    /// Where the ledger has a study's matter already, under another place than this life gave it.
    fn registered_before(&self, number: u32) -> Result<Option<LedgerIndex>, OutboxError> {
        let Some(Matter { about: About::Study(study), .. }) = self.matters.get(&number) else { return Ok(None) };
        let key = self.key(study.patient)?;
        let is_it = |found: &&FoundStudy| {
            let FoundStudy { details, place, .. } = found;
            (details.record, details.revision) == (study.record, study.revision) && place.certified
        };
        let history = look_up(&self.replica, &[key])?;
        Ok(history.studies.iter().find(is_it).map(|found| found.place.index))
    }

    fn keep(&mut self, number: u32, state: State) -> Result<(), OutboxError> {
        let Some(known) = self.matters.get(&number) else { return Ok(()) };
        let (matter, mut batch) = (Matter { about: known.about.clone(), state }, Batch::new());
        note(&mut batch, number, &matter);
        self.engine.submit(batch)?;
        self.matters.insert(number, matter);
        Ok(())
    }

    /// What was held and refers to something that the ledger has now, or was written under a key that is here now.
    pub fn write_held(&mut self) -> Result<(), OutboxError> {
        for number in self.held.clone() {
            if self.may_be_written(&self.matters[&number].about)? {
                // An earlier life, whose machine was lost since, may have got further.
                match self.registered_before(number)? {
                    Some(index) => self.keep(number, State::Done { index })?,
                    None => self.write(number)?,
                }
                self.held.remove(&number);
            }
        }
        Ok(())
    }

    fn may_be_written(&self, about: &About) -> Result<bool, OutboxError> {
        if about.patient().is_some_and(|patient| !self.keys.has(patient)) {
            return Ok(false);
        }
        let state = self.replica.view();
        // What is not certified may come again, behind this, after a recovery of the core.
        let certified = self.replica.certified_size();
        Ok(match about {
            About::Revocation(consent) => {
                machine::consent(state, consent)?.is_some_and(|consent| certified.contains(consent.index))
            }
            // A holder's receipt follows its disclosure through the same outbox.
            About::Receipt(receipt) => {
                let known = machine::disclosure(state, &receipt.disclosure)?;
                self.disclosed(&receipt.disclosure) || known.is_some_and(|known| certified.contains(known.index))
            }
            _ => true,
        })
    }

    /// Takes a matter beside the workload: its number, and the ticket that says when it is durable.
    pub fn begin(&mut self, about: About) -> Result<(u32, Ticket), OutboxError> {
        let number = self.matters.range(OCCASIONAL..).next_back().map_or(OCCASIONAL, |(last, _)| last + 1);
        Ok((number, self.take(number, about)?))
    }

    fn take(&mut self, number: u32, about: About) -> Result<Ticket, OutboxError> {
        self.settle()?;
        if let About::Disclosure(public) = &about {
            self.oracle.discloses(self.host, public.disclosure);
        }
        let ticket = match self.may_be_written(&about)? {
            true => self.write_about(number, about)?,
            false => {
                let (matter, mut batch) = (Matter { about, state: State::Held }, Batch::new());
                note(&mut batch, number, &matter);
                let ticket = self.engine.submit(batch)?;
                self.held.insert(number);
                self.matters.insert(number, matter);
                ticket
            }
        };
        if number < OCCASIONAL {
            self.begun = number + 1;
        }
        let (oracle, host) = (self.oracle.clone(), self.host);
        let acknowledge = move |result: Result<(), _>| {
            if result.is_ok() {
                oracle.acknowledged(host, number);
            }
        };
        self.engine.on_durable(ticket, Box::new(acknowledge));
        Ok(ticket)
    }

    /// Whether this origin wrote that disclosure.
    fn disclosed(&self, disclosure: &DisclosureId) -> bool {
        let of = |matter: &Matter| matches!(&matter.about, About::Disclosure(own) if own.disclosure == *disclosure);
        self.matters.range(OCCASIONAL..).any(|(_, matter)| of(matter))
    }

    /// Anew. The keys of other hospitals' patients may be gone with an earlier life: then it waits for them.
    fn write(&mut self, number: u32) -> Result<(), OutboxError> {
        let about = self.matters[&number].about.clone();
        if !self.may_be_written(&about)? {
            self.held.insert(number);
            return self.keep(number, State::Held);
        }
        self.write_about(number, about).map(drop)
    }

    /// Into the outbox and the catalogue in one.
    fn write_about(&mut self, number: u32, about: About) -> Result<Ticket, OutboxError> {
        let Written { lane, kind, public, sealed } = self.command(number, &about)?;
        let (matter, mut change) = (Matter { about, state: State::Waiting { public: public.clone() } }, Batch::new());
        note(&mut change, number, &matter);
        let taken = places(kind, &public);
        let draft = Draft { lane, kind, public, sealed, matter: number.to_be_bytes().to_vec() };
        let ticket = self.outbox.enqueue(vec![draft], change)?;
        if self.under_way.is_none() {
            self.submit_at = UnixMillis(0);
        }
        // Not before the disk took it: a full one refuses.
        self.reserved.take(lane, &taken);
        self.matters.insert(number, matter);
        Ok(ticket)
    }

    fn command(&mut self, number: u32, about: &About) -> Result<Written, OutboxError> {
        let plain = |lane, kind, public| Written { lane, kind, public, sealed: None };
        Ok(match about {
            About::Study(study) => self.study(*study)?,
            About::BreakGlass => plain(Lane::Urgent, BREAK_GLASS, self.break_glass(number)),
            About::Consent { patient, details } => self.consent(*patient, details)?,
            About::Revocation(consent) => {
                plain(Lane::Urgent, REVOCATION, RevocationPublic { version: VERSION, consent: *consent }.to_bytes())
            }
            About::Disclosure(disclosure) => plain(Lane::Bulk, DISCLOSURE, disclosure.to_bytes()),
            About::Receipt(receipt) => plain(Lane::Bulk, RECEIPT, receipt.to_bytes()),
            About::Contract(contract) => plain(Lane::Bulk, CONTRACT, contract.to_bytes()),
            About::Link { patient } => self.link(*patient)?,
            About::Unlink { link, .. } => {
                plain(Lane::Urgent, UNLINK, UnlinkPublic { version: VERSION, link: *link }.to_bytes())
            }
            About::Amendment { study, change, at } => self.amendment(study, change, *at)?,
            About::Erasure { tag, .. } => {
                plain(Lane::Urgent, ERASURE, ErasurePublic { version: VERSION, tag: *tag, reason: 1 }.to_bytes())
            }
            About::Membership(change) => plain(Lane::Urgent, KIND_MEMBERSHIP, change.to_bytes()),
            About::Evidence { public } => plain(Lane::Urgent, KIND_EVIDENCE, public.clone()),
            About::NextKeys { public, .. } => plain(Lane::Urgent, KIND_KEYS, public.clone()),
            About::Knows(version) => plain(Lane::Urgent, KIND_KNOWS, Knows::new(*version).to_bytes()),
        })
    }

    /// Under which a patient's records are written.
    fn key(&self, patient: u16) -> Result<IdentifierKey, OutboxError> {
        Ok(self.keys.of(patient, &identifier(patient)).ok_or(ReplicaError::Corrupt { what: "keys" })?)
    }

    fn free(&self, key: &IdentifierKey, lane: Lane, kind: Kind) -> Result<NextFree, OutboxError> {
        let is_taken = |tag: &_| self.reserved.is_taken(lane, tag);
        next_free(&self.replica, key, &self.site, kind, &is_taken).map_err(|error| match error {
            PlaceError::Replica(error) => OutboxError::Replica(error),
            PlaceError::ChainFull { .. } => unreachable!("a workload has fewer records than a chain has places"),
        })
    }

    fn study(&mut self, study: StudyMatter) -> Result<Written, OutboxError> {
        let key = self.key(study.patient)?;
        let free = self.free(&key, Lane::Bulk, STUDY)?;
        let step = free.presence.map(|tag| presence(&key, STUDY, &self.site, tag, &mut self.rng));
        let manifest = self.manifest(&study);
        let details = StudyDetails {
            version: VERSION,
            record: study.record,
            revision: study.revision,
            site: self.site.clone(),
            visibility: VisibilityClass::Open,
            unlinked: false,
            manifest: manifest.commitment(&study.salt),
            salt: study.salt,
            shown: Some(shown(&manifest)),
        };
        let for_patient = key.seal_format(Binding::tag(STUDY, Part::Details, &free.tag), &details, &mut self.rng);
        let in_clear = || HpkeSealed {
            suite: HpkeSuite::X25519HkdfSha256ChaCha20Poly1305,
            recipient: PublicKey::from_parts(KeyAlgorithm::X25519, [1; 32]),
            encapsulated: [0; 32],
            body: details.to_bytes(),
        };
        let for_regulators = (self.mutation == Some(Mutation::SealsNothing)).then(in_clear).into_iter().collect();
        let sealed = StudySealed { version: VERSION, for_patient, for_regulators };
        let supersedes = self.place(study.first, study.revision - 1)?;
        let public = StudyPublic { version: VERSION, tag: free.tag, presence: step, supersedes };
        Ok(Written { lane: Lane::Bulk, kind: STUDY, public: public.to_bytes(), sealed: Some(sealed.to_bytes()) })
    }

    /// Where this revision stands in the ledger.
    fn place(&self, first: u32, revision: u32) -> Result<Option<Tag>, OutboxError> {
        let is_it = |matter: &&Matter| match &matter.about {
            About::Study(other) => other.first == first && other.revision == revision,
            _ => false,
        };
        let Some(index) = self.matters.values().find(is_it).and_then(Matter::index) else { return Ok(None) };
        let entry = self.replica.entry(index)?.ok_or(ReplicaError::Corrupt { what: "ledger" })?;
        let public = Leaf::from_bytes(&entry.leaf).map_err(ReplicaError::from)?.command.body.public;
        Ok(Some(StudyPublic::from_bytes(&public).map_err(ReplicaError::from)?.tag))
    }

    /// What closes does not wait behind registrations.
    fn consent(&mut self, patient: u16, details: &ConsentDetails) -> Result<Written, OutboxError> {
        let lane = if details.terms.decision() == ConsentDecision::Deny { Lane::Urgent } else { Lane::Bulk };
        let key = self.key(patient)?;
        let free = self.free(&key, lane, CONSENT)?;
        let step = free.presence.map(|tag| presence(&key, CONSENT, &self.site, tag, &mut self.rng));
        let public = ConsentPublic { version: VERSION, consent: details.consent, tag: free.tag, presence: step };
        let sealed = key.seal_format(Binding::tag(CONSENT, Part::Details, &free.tag), details, &mut self.rng);
        Ok(Written { lane, kind: CONSENT, public: public.to_bytes(), sealed: Some(sealed.to_bytes()) })
    }

    fn amendment(
        &mut self,
        study: &StudyMatter,
        change: &AmendmentChange,
        at: UnixMillis,
    ) -> Result<Written, OutboxError> {
        let key = self.key(study.patient)?;
        let of = self.place(study.first, study.revision)?.ok_or(ReplicaError::Corrupt { what: "catalogue" })?;
        let free = self.free(&key, Lane::Bulk, AMENDMENT)?;
        let presence = free.presence.map(|tag| presence(&key, AMENDMENT, &self.site, tag, &mut self.rng));
        let manifest = self.manifest(study).commitment(&study.salt);
        let details = AmendmentDetails::new(study.record, self.site.clone(), at, change.clone(), manifest);
        let public = AmendmentPublic { version: VERSION, tag: free.tag, of, kind: change.kind().number(), presence };
        let sealed = key.seal_format(Binding::tag(AMENDMENT, Part::Details, &free.tag), &details, &mut self.rng);
        Ok(Written { lane: Lane::Bulk, kind: AMENDMENT, public: public.to_bytes(), sealed: Some(sealed.to_bytes()) })
    }

    /// A half under each number, which names the other.
    fn link(&mut self, patient: u16) -> Result<Written, OutboxError> {
        let numbers = [old_identifier(patient), identifier(patient)];
        let keys = numbers.each_ref().map(|number| self.keys.of(patient, number));
        let [Some(old), Some(new)] = keys else { return Err(ReplicaError::Corrupt { what: "keys" }.into()) };
        let keys = [old, new];
        let (mut halves, mut sealed) = (Vec::new(), Vec::new());
        for (key, (number, other)) in keys.iter().zip(numbers.iter().zip(numbers.iter().rev())) {
            let free = self.free(key, Lane::Bulk, LINK)?;
            let presence = free.presence.map(|tag| presence(key, LINK, &self.site, tag, &mut self.rng));
            let (site, recorded_at, other) = (self.site.clone(), true_time(), LinkDetails::named_under(number, other));
            let details =
                LinkDetails { version: VERSION, other, site, evidence: EvidenceClass::StaffAttestation, recorded_at };
            sealed.push(key.seal_format(Binding::tag(LINK, Part::Details, &free.tag), &details, &mut self.rng));
            halves.push(LinkHalf { tag: free.tag, presence });
        }
        let public = LinkPublic { version: VERSION, halves: halves.try_into().expect("two halves") };
        let sealed = LinkSealed { version: VERSION, halves: sealed.try_into().expect("two halves") };
        Ok(Written { lane: Lane::Bulk, kind: LINK, public: public.to_bytes(), sealed: Some(sealed.to_bytes()) })
    }

    fn break_glass(&mut self, number: u32) -> Vec<u8> {
        let (site, holder) = (self.site.clone(), self.site.clone());
        let break_glass = BreakGlassId::from_bytes(self.rng.random());
        let at = UnixMillis(u64::from(number));
        BreakGlassPublic { version: VERSION, break_glass, site, holder, at }.to_bytes()
    }
}

fn held((number, matter): (&u32, &Matter)) -> Option<u32> {
    matches!(matter.state, State::Held).then_some(*number)
}

/// What everybody with the patient's key is shown of an examination.
fn shown(manifest: &Manifest) -> StudyShown {
    StudyShown {
        study_uid: manifest.study_uid.clone(),
        study_date: None,
        modalities: vec![Modality::parse("CT").expect("a modality")],
        body_region: BodyRegion::Unspecified,
        item: None,
        state: ReleaseState::Released,
        series: 1,
        objects: manifest.objects.len() as u32,
        status: manifest.status(),
    }
}

/// Entries that the replica's state counts, for the story.
pub fn entry_counts(state: &(impl StateRead + ?Sized)) -> String {
    let counts = machine::counts(state).unwrap_or_default();
    let count = |(kind, count): (Kind, u64)| format!("{count} of kind {}", kind.0);
    counts.into_iter().map(count).collect::<Vec<_>>().join(", ")
}
