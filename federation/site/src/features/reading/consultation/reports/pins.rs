//! The records of pinned evidence: what a reader has entrusted to a holder, and what a holder has promised to keep.
//!
//! Each has an evidence copy of its own, for one case and one reading site. Copies share bytes by hash, so emptying one
//! takes nothing from another case, a recognition or earlier evidence. The order of fields and variants is frozen.

use std::collections::VecDeque;
use std::sync::{Mutex, OnceLock};

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::keys::{PublicKey, Signature};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::machine::contracts::contracts_of;
use tessera_federation::wire::Format;
use tessera_federation::{ConsultationId, ContractId, RecordId};
use tessera_storage::engine::Batch;

use super::CaseReports;
use crate::Result;
use crate::catalogue::copies::{self, CopyId, CopyRecord};
use crate::catalogue::evidence;
use crate::features::consultation::{Case, CaseBook, Cases};
use crate::retry::Trigger;
use crate::store::moving::{PinOf, moves};
use crate::store::{Ordered, tables};

/// So many hashes fit one message. A larger study stays with its reader.
pub(crate) const PINNED_OBJECTS_MAX: usize = 8_000;

/// One version of a study that one site read in one case.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reading {
    pub case: ConsultationId,
    pub reader: SiteId,
    pub study: String,
    pub version: CopyId,
}

impl Reading {
    /// The reader's evidence copy.
    pub fn copy(&self) -> CopyId {
        let mut record = [0; 16];
        blake3::Hasher::new().update(&encode(self)).finalize_xof().fill(&mut record);
        CopyId { record: RecordId::from_bytes(record), ..self.version.clone() }
    }

    /// The holder's.
    pub fn pin(&self) -> CopyId {
        CopyId { revision: evidence::PIN_REVISION, ..self.copy() }
    }
}

/// What a holder signs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Promise {
    pub reading: Reading,
    /// BLAKE3 of the objects' hashes, in ascending order.
    pub content: [u8; 32],
    pub objects: u32,
    pub since: UnixMillis,
    pub until: UnixMillis,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SignedPin {
    pub promise: Promise,
    pub key: PublicKey,
    pub signature: Signature,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Unpinned,
    /// Both sites have the images.
    Pinned,
    Dropped,
    /// This user has asked for the images.
    Returning(String),
    /// The images stay here, like any other evidence.
    Kept,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Trouble {
    NoAnswer,
    /// The holder lacks the images, refuses them, or has sent others.
    NotServed,
    /// This node could not store them.
    Local,
}

/// A reader's evidence copy that its holder is to keep.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entrusted {
    pub reading: Reading,
    pub contract: ContractId,
    pub stage: Stage,
    pub pin: Option<SignedPin>,
    /// When the holder is asked next.
    pub due: UnixMillis,
    /// Attempts in a row that changed nothing.
    pub attempts: u32,
    /// With the time when it began.
    pub trouble: Option<(Trouble, UnixMillis)>,
}

impl Entrusted {
    pub fn at(&self, stage: Stage, due: UnixMillis) -> Self {
        Self { stage, due, attempts: 0, trouble: None, ..self.clone() }
    }

    pub const fn is_away(&self) -> bool {
        matches!(self.stage, Stage::Dropped | Stage::Returning(_))
    }
}

/// Each has its own worker, so that no dispute waits for routine checks.
#[derive(Clone, Copy)]
pub(crate) enum Lane {
    Routine,
    Returns,
}

pub(crate) static BY_DUE: Ordered<Entrusted> = Ordered {
    name: "due",
    terms: |it| match it.stage {
        Stage::Kept => Vec::new(),
        Stage::Returning(_) => vec![vec![Lane::Returns as u8]],
        Stage::Unpinned | Stage::Pinned | Stage::Dropped => vec![vec![Lane::Routine as u8]],
    },
    position: |it| it.due.0,
};

static BY_STUDY: Ordered<Entrusted> =
    Ordered { name: "study", terms: |it| vec![it.reading.study.clone().into_bytes()], position: |_| 0 };

/// By reader and holder: what is dropped, or may yet be.
pub(crate) static BY_PARTIES: Ordered<Entrusted> = Ordered {
    name: "parties",
    terms: |it| {
        Vec::from_iter((it.stage != Stage::Kept).then(|| encode(&(&it.reading.reader, &it.reading.version.holder))))
    },
    position: |_| 0,
};

/// By reading site, the newest first.
pub(crate) static BY_TROUBLE: Ordered<Entrusted> = Ordered {
    name: "trouble",
    terms: |it| Vec::from_iter((it.is_away() && it.trouble.is_some()).then(|| encode(&it.reading.reader))),
    position: |it| !it.trouble.map_or(0, |(_, since)| since.0),
};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Pinned {
    pub promise: Promise,
    /// When its return to the reader was last audited.
    pub served: Option<UnixMillis>,
}

pub(crate) static PINS_BY_STUDY: Ordered<Vec<Pinned>> = Ordered {
    name: "study",
    terms: |pins| pins.iter().map(|pin| pin.promise.reading.study.clone().into_bytes()).collect(),
    position: |_| 0,
};

tables! {
    /// Evidence copy: the holder's signed pin, and whether the images are here.
    pub(crate) ENTRUSTED_EVIDENCE: Table<CopyId, Entrusted> {
        number: 621, scope: Node, key: By(encoded), format: Frozen,
        indexes: [BY_DUE, BY_STUDY, BY_PARTIES, BY_TROUBLE],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|case: &Case| case.evidence().map(|it| it.1)),
    }
    /// Evidence copy: the manifest of the version that was read.
    pub(crate) EVIDENCE_MANIFESTS: Table<CopyId, ByteBuf> {
        number: 622, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|case: &Case| case.evidence().map(|it| it.1)),
    }
    /// Case: the versions of own studies that are kept for its readers, and until when.
    pub(crate) EVIDENCE_PINS: Table<ConsultationId, Vec<Pinned>> {
        number: 623, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [PINS_BY_STUDY],
        owner: Case, restore: Awaited, correction: Kept, deletion: With(|id: &ConsultationId| [id]),
    }
}

moves! {
    find [ENTRUSTED_EVIDENCE, EVIDENCE_MANIFESTS] |packer, case: &Case| {
        for (_, copy) in case.evidence() {
            if ENTRUSTED_EVIDENCE.get(packer.store, &copy)?.is_some_and(|it| it.reading.reader == *packer.site) {
                packer.take(&EVIDENCE_MANIFESTS, &copy)?;
                packer.take(&ENTRUSTED_EVIDENCE, &copy)?;
            }
        }
    }
    find [EVIDENCE_PINS] |packer, id: &ConsultationId| {
        for Pinned { promise, .. } in EVIDENCE_PINS.get(packer.store, id)?.unwrap_or_default() {
            packer.owner(&PinOf(promise.reading.study.clone(), promise.reading.pin()))?;
        }
        packer.take(&EVIDENCE_PINS, id)?;
    }
    adopt ENTRUSTED_EVIDENCE |to| {
        // A record that the site left here in an earlier move is outdated.
        to.merge(&ENTRUSTED_EVIDENCE, |_, _| {})?;
    }
}

/// What the workers of pinned evidence keep in memory.
#[derive(Default)]
pub(crate) struct PinWork {
    /// By [`Lane`].
    pub triggers: [Trigger; 2],
    /// How many objects of each content were read back, while that takes more than one answer.
    pub verified: Mutex<VecDeque<([u8; 32], usize)>>,
    /// Unset at a simulated site, which has no backups to wait for.
    pub backed_up: OnceLock<Box<dyn Fn() -> UnixMillis + Send + Sync>>,
}

impl CaseBook {
    pub(crate) fn pins_of(&self, case: &ConsultationId) -> Result<Vec<Pinned>> {
        Ok(EVIDENCE_PINS.get(&self.store, case)?.unwrap_or_default())
    }

    pub(crate) fn entrusted(&self, case: &Case) -> Result<Vec<Entrusted>> {
        case.evidence().filter_map(|(_, copy)| ENTRUSTED_EVIDENCE.get(&self.store, &copy).transpose()).collect()
    }

    pub(crate) fn has_entrusted(&self, study: &str) -> Result<bool> {
        Ok(ENTRUSTED_EVIDENCE.ordered(&self.store, &BY_STUDY, vec![study.into()], None)?.next().transpose()?.is_some())
    }

    /// Has the pinned images that a site lacks fetched back now, and all of them kept, in one write with `batch`.
    pub(crate) fn reclaim_evidence(&self, case: &Case, (site, user): (&SiteId, &str), mut batch: Batch) -> Result<()> {
        let _updating = self.lock();
        for it in self.entrusted(case)?.iter().filter(|it| it.pin.is_some() && it.reading.reader == *site) {
            let wanted = it.at(Stage::Returning(user.to_owned()), UnixMillis(0));
            ENTRUSTED_EVIDENCE.put(&self.store, &mut batch, &it.reading.copy(), &wanted);
        }
        if !batch.is_empty() {
            self.store.submit(batch)?;
            self.pins.triggers[Lane::Returns as usize].fire();
        }
        Ok(())
    }

    /// Has a restored holder asked for a case's pins again, since it may have lost them.
    pub(crate) fn recheck_pins(&self, id: &ConsultationId, holder: &SiteId, now: UnixMillis) -> Result<()> {
        let _updating = self.lock();
        let Some(case) = self.get(id)?.filter(|it| it.state.owner() == holder) else { return Ok(()) };
        for it in self.entrusted(&case)?.into_iter().filter(|it| it.stage == Stage::Dropped) {
            ENTRUSTED_EVIDENCE.write(&self.store, &it.reading.copy(), &Entrusted { due: now, attempts: 0, ..it })?;
            self.pins.triggers[Lane::Routine as usize].fire();
        }
        Ok(())
    }
}

impl Cases {
    /// A contract in force under which the holder keeps the reader's evidence.
    pub(crate) fn pinning_contract(&self, reading: &Reading) -> Result<Option<ContractId>> {
        if !self.ledger.has_protocol_4()? {
            return Ok(None);
        }
        let now = self.writer.clock.now();
        let found = contracts_of(self.ledger.state(), &reading.version.holder)?.into_iter().find(|it| {
            it.terms.pins_evidence()
                && it.terms.parties.contains(&reading.reader)
                && it.holds_since().is_some_and(|since| self.ledger.is_certified(since))
                && (it.terms.not_before..=it.terms.not_after).contains(&now)
        });
        Ok(found.map(|it| it.terms.contract))
    }
}

impl CaseReports {
    /// Keeps a working copy as evidence that its holder is to pin, and returns the evidence copy's ID. `None` if it
    /// must stay here. Hold the book's lock and the study's.
    pub(super) fn keep_until_pinned(
        &self,
        site: &SiteId,
        case: &Case,
        batch: &mut Batch,
        copy: &CopyRecord,
    ) -> Result<Option<CopyId>> {
        let (view, holder, study) = (self.catalogue.view(), &copy.id.holder, copy.study.description.study.clone());
        if holder != case.state.owner()
            || self.config.is_own(holder)
            || copy.study.objects as usize > PINNED_OBJECTS_MAX
            || case.evidence().any(|it| it.1 == copy.id)
        {
            return Ok(None);
        }
        let reading = Reading { case: case.id(), reader: site.clone(), study, version: copy.id.clone() };
        let (id, due) = (reading.copy(), self.clock.now());
        let entrusted = match (ENTRUSTED_EVIDENCE.get(&self.store, &id)?, self.cases.pinning_contract(&reading)?) {
            // The new report may have other key images.
            (Some(known), _) if known.stage == Stage::Dropped => known.at(Stage::Unpinned, due),
            (Some(known), _) => known,
            (None, Some(contract)) => {
                Entrusted { reading, contract, stage: Stage::Unpinned, pin: None, due, attempts: 0, trouble: None }
            }
            (None, None) => return Ok(None),
        };
        let Some(manifest) = copies::manifest(view, &copy.id)? else { return Ok(None) };
        copies::objects(view, &copy.id, None)?.iter().for_each(|it| evidence::put(batch, &id, it));
        EVIDENCE_MANIFESTS.put(&self.store, batch, &id, &ByteBuf::from(manifest.to_bytes()));
        ENTRUSTED_EVIDENCE.put(&self.store, batch, &id, &entrusted);
        self.book.pins.triggers[Lane::Routine as usize].fire();
        Ok(Some(id))
    }
}
