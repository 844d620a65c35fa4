//! The holder's side: pins the version that a site has read, and serves it to that site.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_bytes::ByteBuf;
use tessera_consensus::wire::encode;
use tessera_federation::ContractId;
use tessera_federation::machine::contracts::contract;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::wire::{Answer, Hashes, Occasion, PIECE_BYTES, Question, Wanted, content_of};
use super::{PinnedEvidence, YEAR_MS};
use crate::catalogue::pins::PinError;
use crate::catalogue::{self, ObjectRecord, cache, copies, evidence, removal};
use crate::features::audit::Action;
use crate::features::consultation::Case;
use crate::features::consultation::pins::{EVIDENCE_PINS, Pinned, Promise, Reading};
use crate::ports::Direction;
use crate::{Caller, DAY_MS, Result, lock, message};

/// The shortest retention period.
const FIRST_TERM_MS: u64 = 15 * YEAR_MS;
/// A reader asks every year for as long as it keeps the case.
const RENEWAL_MS: u64 = 3 * YEAR_MS;
/// Of one reader in one case.
const PINS_MAX: usize = 256;
/// How long one answer waits for the PACS, and how long it reads objects back.
const WORK_MS: u64 = 3_000;
const READ_BYTES: u64 = 4 << 20;
const VERIFICATIONS_MAX: usize = 64;

impl PinnedEvidence {
    pub(crate) async fn answer(&self, message: &Message) -> Result<Answer> {
        let (reading, wanted) = match Question::from_bytes(&message.body)? {
            Question::About(reading, wanted) => (*reading, wanted),
            Question::Reliance(holder) => return self.relies(&message.to, &holder).await.map(Answer::Relies),
        };
        if reading.reader != message.from || reading.version.holder != message.to {
            return Ok(Answer::Refused);
        }
        // The report may be on its way, and so may a case that a restore has lost.
        let case = self.cases.book.get(&reading.case)?.filter(|it| {
            it.is_own()
                && *it.state.owner() == message.to
                && it
                    .state
                    .reports
                    .iter()
                    .any(|it| it.signer.iter().chain([&it.author]).any(|by| by.site == message.from))
        });
        let Some(case) = case else { return Ok(Answer::Later) };
        match wanted {
            Wanted::Pin { contract, hashes, occasion } => self.pin(&case, &reading, contract, &hashes, occasion).await,
            Wanted::Piece { user, instance, offset } => {
                self.serve(&case, &reading, &user, instance.as_str(), offset).await
            }
        }
    }

    fn has_agreed(
        &self,
        case: &Case,
        reading: &Reading,
        id: ContractId,
        hashes: &Hashes,
        occasion: Occasion,
    ) -> Result<bool> {
        let (cases, version) = (&self.cases, &reading.version);
        let manifest = cases.holder.registrations.stored_manifest(version.record, version.revision)?;
        if !case.state.studies.iter().any(|it| it.uid.as_str() == reading.study && it.holder == version.holder)
            || manifest.is_some_and(|(it, _)| copies::hashes(&it) != *hashes)
        {
            return Ok(false);
        }
        // A pin that a restore has lost is still owed after its contract has ended.
        let is_owed = occasion == Occasion::Relying
            && cases.store.restored().is_some()
            && contract(cases.ledger.state(), &id)?.is_some_and(|it| {
                let has_signed = |site| it.agreed.iter().any(|(by, _)| by == site);
                it.terms.pins_evidence() && has_signed(&reading.reader) && has_signed(&version.holder)
            });
        Ok(is_owed || cases.pinning_contract(reading)?.is_some())
    }

    async fn pin(
        &self,
        case: &Case,
        reading: &Reading,
        contract: ContractId,
        hashes: &Hashes,
        occasion: Occasion,
    ) -> Result<Answer> {
        let (content, pins) = (content_of(hashes), self.cases.book.pins_of(&reading.case)?);
        let known = pins.iter().find(|it| it.promise.reading == *reading);
        let is_allowed = match known {
            Some(known) => known.promise.content == content,
            None => {
                pins.iter().filter(|it| it.promise.reading.reader == reading.reader).count() < PINS_MAX
                    && self.has_agreed(case, reading, contract, hashes, occasion)?
            }
        };
        if !is_allowed {
            return Ok(Answer::Refused);
        }
        // A pin that is made only now has the reader wait and ask again.
        let awaits_backup = known.is_some_and(|it| self.awaits_backup(it.promise.since));
        if occasion == Occasion::Dropping && (case.state.is_open || awaits_backup || self.retention.may_hold(case)?) {
            return Ok(Answer::Later);
        }
        let objects = match self.gather(reading, hashes).await? {
            Ok(objects) => objects,
            Err(answer) => return Ok(answer),
        };
        // Later, scrubbing reads the bytes.
        let (this, reads) = (self.clone(), known.is_none() || occasion != Occasion::Relying);
        if let Some(answer) = self.runtime.offload(move || this.verify(content, &objects, reads)).await? {
            return Ok(answer);
        }
        let Some(promise) = self.promise(reading, hashes).await? else { return Ok(Answer::Later) };
        self.cases.store.sync().await?;
        if !self.cases.store.copied().await && occasion != Occasion::Relying {
            return Ok(Answer::Later);
        }
        let signature = self.cases.writer.commands.outbox().sign_evidence_pin(&encode(&promise));
        Ok(Answer::Pinned(Box::new(promise), signature))
    }

    /// The objects with these hashes, unless one is not here. A correction or a rejection may have replaced some.
    fn objects_with(&self, reading: &Reading, hashes: &Hashes) -> Result<Option<Vec<ObjectRecord>>> {
        let (view, uid) = (self.cases.catalogue.view(), &reading.study);
        let mut found =
            BTreeMap::from_iter(evidence::objects(view, uid, &reading.pin())?.into_iter().map(|it| (it.hash, it)));
        if found.is_empty() {
            let replaced = removal::other_versions(view, uid)?.into_iter().map(|(_, it)| it);
            for it in replaced.chain(catalogue::objects_of(view, uid, None)?) {
                if hashes.contains(&it.hash) && !cache::is_object_evicted(view, &it.description, &it.hash)? {
                    found.insert(it.hash, it);
                }
            }
        }
        Ok(found.keys().eq(hashes).then(|| found.into_values().collect()))
    }

    /// Like [`Self::objects_with`], but retrieves what only the PACS has.
    async fn gather(&self, reading: &Reading, hashes: &Hashes) -> Result<Result<Vec<ObjectRecord>, Answer>> {
        let catalogue = &self.cases.catalogue;
        if let Some(objects) = self.objects_with(reading, hashes)? {
            return Ok(Ok(objects));
        }
        let study = catalogue::study(catalogue.view(), &reading.study)?;
        if !study.map_or(Ok(false), |it| catalogue.reserve_images(&it, self.cases.writer.clock.wall().0))? {
            return Ok(Err(Answer::Refused));
        }
        Ok(match self.runtime.timeout(Duration::from_millis(WORK_MS), catalogue.pins().request(&reading.study)).await {
            None | Some(Err(PinError::Unavailable(_))) => Err(Answer::Later),
            Some(_) => self.objects_with(reading, hashes)?.ok_or(Answer::Refused),
        })
    }

    /// `None` if every object is intact. It blocks, and resumes at the next question if it takes long.
    fn verify(&self, content: [u8; 32], objects: &[ObjectRecord], reads: bool) -> Result<Option<Answer>> {
        let (progress, began) = (&self.cases.book.pins.verified, self.runtime.monotonic());
        let done = {
            let mut all = lock(progress);
            all.iter().position(|it| it.0 == content).and_then(|at| all.remove(at)).map_or(0, |it| it.1)
        };
        for (at, object) in objects.iter().enumerate().skip(done) {
            if self.images.is_lost(object)? || (reads && !self.reads_back(object)?) {
                return Ok(Some(Answer::Refused));
            }
            if reads && self.runtime.monotonic().since(began) > WORK_MS {
                let mut all = lock(progress);
                all.push_front((content, at + 1));
                all.truncate(VERIFICATIONS_MAX);
                return Ok(Some(Answer::Busy));
            }
        }
        Ok(None)
    }

    fn reads_back(&self, object: &ObjectRecord) -> Result<bool> {
        let mut hasher = blake3::Hasher::new();
        for offset in (0..object.size).step_by(READ_BYTES as usize) {
            let Some(bytes) = self.read(object, offset, READ_BYTES)? else { return Ok(false) };
            hasher.update(&bytes);
        }
        Ok(hasher.finalize() == object.hash)
    }

    fn read(&self, object: &ObjectRecord, offset: u64, bytes_max: u64) -> Result<Option<Vec<u8>>> {
        let bytes = self.pixels()?.read(object, offset, bytes_max.min(object.size - offset));
        Ok(bytes.inspect_err(|error| tracing::warn!(%error, "failed to read an object of pinned evidence")).ok())
    }

    /// Records a pin, or extends its term. `None` if the case or an object has gone meanwhile.
    async fn promise(&self, reading: &Reading, hashes: &Hashes) -> Result<Option<Promise>> {
        let (cases, now, mut batch) = (&self.cases, self.now(), Batch::new());
        let _no_deletions = self.retention.lock_holds().await;
        let (_updating, _writing) = (cases.book.lock(), cases.catalogue.lock());
        let (Some(_), Some(objects)) = (cases.book.get(&reading.case)?, self.objects_with(reading, hashes)?) else {
            return Ok(None);
        };
        let (mut pins, copy) = (cases.book.pins_of(&reading.case)?, reading.pin());
        let at = pins.iter().position(|it| it.promise.reading == *reading).unwrap_or(pins.len());
        if at == pins.len() {
            let (content, objects, until) = (content_of(hashes), hashes.len() as u32, now.plus_ms(FIRST_TERM_MS));
            let promise = Promise { reading: reading.clone(), content, objects, since: now, until };
            pins.push(Pinned { promise, served: None });
        }
        if evidence::objects(cases.catalogue.view(), &reading.study, &copy)?.is_empty() {
            for object in &objects {
                evidence::put(&mut batch, &copy, object);
                // A PACS may delete or rewrite its own.
                cache::keep_released(cases.catalogue.view(), object, &mut batch)?;
            }
        }
        pins[at].promise.until = pins[at].promise.until.max(now.plus_ms(RENEWAL_MS));
        EVIDENCE_PINS.put(&cases.store, &mut batch, &reading.case, &pins);
        cases.store.submit(batch)?;
        Ok(Some(pins.swap_remove(at).promise))
    }

    async fn serve(&self, case: &Case, reading: &Reading, user: &str, instance: &str, offset: u64) -> Result<Answer> {
        let object = evidence::object(self.cases.catalogue.view(), &reading.study, &reading.pin(), instance)?;
        let Some(object) = object.filter(|it| offset < it.size) else { return Ok(Answer::Refused) };
        if !self.audit_return(case, reading, user).await? {
            return Ok(Answer::Refused);
        }
        if !self.transfers.take_spare(Direction::Upload, PIECE_BYTES.min(object.size - offset) as usize) {
            return Ok(Answer::Busy);
        }
        let this = self.clone();
        let bytes = self.runtime.offload(move || this.read(&object, offset, PIECE_BYTES)).await?;
        Ok(bytes.map_or(Answer::Refused, |it| Answer::Piece(ByteBuf::from(it))))
    }

    /// Durably audits a return, once a day. Returns whether there is such a pin.
    async fn audit_return(&self, case: &Case, reading: &Reading, user: &str) -> Result<bool> {
        let (cases, now, is_its) = (&self.cases, self.now(), |it: &Pinned| it.promise.reading == *reading);
        let Some(pinned) = cases.book.pins_of(&reading.case)?.into_iter().find(is_its) else { return Ok(false) };
        if pinned.served.is_none_or(|at| at.0.abs_diff(now.0) >= DAY_MS) {
            let name = format!("{user}@{}", reading.reader);
            let caller =
                Caller { is_confined: true, ..Caller::operator(case.state.owner().clone(), &name, Role::Service) };
            let detail = message!("pinned evidence {} of consultation {}", reading.study, reading.case);
            let mut batch = Batch::new();
            cases.audit.stage(&mut batch, &caller, Action::Disclosed, &case.subject(), detail)?;
            cases.audit.durable(cases.store.submit(batch)?).await?;
            let _updating = cases.book.lock();
            let mut pins = cases.book.pins_of(&reading.case)?;
            let Some(pinned) = pins.iter_mut().find(|it| is_its(it)) else { return Ok(false) };
            pinned.served = Some(now);
            EVIDENCE_PINS.write(&cases.store, &reading.case, &pins)?;
        }
        Ok(true)
    }
}
