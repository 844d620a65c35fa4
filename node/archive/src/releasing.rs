//! Decisions about what was put aside: into the archive, or out of the list.
//!
//! - *Release* makes an object what it would be had a known sender sent it now, with the character set that the list of
//!   senders names now. A variant takes the place of the object with its UID, in a new revision of the study; what it
//!   supersedes is kept, and comes back by being sent or imported again and released in turn. What collides with
//!   another patient's study, or with an object of another study, and what is damaged, is not released: no decision
//!   makes it right. It can be written to a file, set right and imported.
//! - *Discard* takes it out of the list; its bytes are given up some time later.
//!
//! Each item is decided alone, in one write under the writer's lock; one that can't be is told, and stays. The caller is
//! answered when all of it is durable.

use tessera_base::time::now_ms;
use tessera_site::catalogue::quarantine::{self, Decision, Item, Justification, Outcome, Reason};
use tessera_site::catalogue::{self, CatalogueError, Disposition, ObjectRecord, Quarantine, summary};
use tessera_site::message;
use tessera_storage::engine::{Batch, Ticket};
use tessera_storage::pixels::ObjectHash;

use crate::messages::quarantine_sentence;
use crate::{Archive, flags};

/// What is to be done with an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Release,
    Discard,
}

/// Why an item stays.
#[derive(Debug, thiserror::Error)]
pub enum Undecided {
    #[error("the item is no longer quarantined")]
    Gone,
    #[error("{}", message!(
        "{}; it cannot be released: have it resent, or save it to a file, correct it and import the file",
        quarantine_sentence(*.0)
    ))]
    Unsound(Quarantine),
    #[error(
        "its Study Instance UID belongs to another patient in this archive, so it cannot be released. If the study was \
         filed under the wrong patient, move it with `tessera identity move`"
    )]
    OtherPatient,
    #[error("the object it would replace no longer exists")]
    NoObject,
    #[error(
        "it belongs to a different series than the object it would replace; save it to a file, assign a new SOP \
         Instance UID and import the file"
    )]
    OtherSeries,
    #[error("{}", message!("cannot read the stored object: {_0:#}"))]
    Unreadable(anyhow::Error),
    #[error(transparent)]
    Catalogue(#[from] CatalogueError),
    #[error(transparent)]
    Engine(#[from] tessera_storage::engine::EngineError),
}

impl Archive {
    /// Decides about these items one after the other; `done` hears of each. Blocks for the disk.
    pub fn decide(
        &self,
        items: &[Item],
        action: Action,
        justification: &Justification,
        mut done: impl FnMut(&Item, Result<Outcome, Undecided>),
    ) -> Result<(), Undecided> {
        let mut last: Option<Ticket> = None;
        for item in items {
            let decided = self.decide_one(item, action, justification);
            if let Ok((_, ticket)) = &decided {
                last = Some(*ticket);
            }
            done(item, decided.map(|(outcome, _)| outcome));
        }
        self.catalogue.refresh_stale_studies()?;
        // In the order in which they were submitted: the last one's durability is that of all.
        if let Some(ticket) = last {
            self.wait_durable(ticket)?;
        }
        Ok(())
    }

    pub(super) fn decide_one(
        &self,
        item: &Item,
        action: Action,
        justification: &Justification,
    ) -> Result<(Outcome, Ticket), Undecided> {
        let record = match (action, item.reason) {
            (Action::Release, Reason::Quarantined(Quarantine::UnknownSender)) => {
                self.as_from_known_sender(&item.record)?
            }
            // This release may read what an earlier one could not.
            (Action::Release, Reason::Quarantined(Quarantine::Damaged)) => {
                let ObjectRecord { hash, receipt, .. } = item.record.clone();
                self.describe_again(&ObjectHash::blake3(hash), receipt).unwrap_or_else(|_| item.record.clone())
            }
            _ => item.record.clone(),
        };
        let _writing = self.catalogue.lock();
        let item = quarantine::reload(self.catalogue.view(), item)?.ok_or(Undecided::Gone)?;
        if action == Action::Release {
            self.check_restored(&record).map_err(Undecided::Unreadable)?;
        }
        let mut batch = Batch::new();
        let mut totals = catalogue::totals(self.catalogue.view())?;
        let aside = match item.reason {
            Reason::Quarantined(_) => &mut totals.quarantined,
            Reason::Variant => &mut totals.variants,
        };
        *aside = aside.saturating_sub(1);
        let decided_ms = now_ms();
        let outcome = match (action, item.reason) {
            (Action::Discard, _) => Outcome::Discarded,
            (Action::Release, Reason::Quarantined(_)) => {
                self.file_released(&record, decided_ms, &mut totals, &mut batch)?
            }
            (Action::Release, Reason::Variant) => self.put_in_place(&record, decided_ms, &mut totals, &mut batch)?,
        };
        catalogue::put_totals(&mut batch, &totals);
        if item.reason == Reason::Quarantined(Quarantine::UnknownSender) {
            catalogue::subtract_unlisted_bytes(self.catalogue.view(), item.record.size, &mut batch)?;
        }
        let decision = Decision {
            justification: justification.clone(),
            decided_ms,
            outcome,
            reason: item.reason,
            record: item.record.clone(),
        };
        quarantine::put_decision(&mut batch, &item, &decision);
        if action == Action::Discard {
            quarantine::put_discarded(&mut batch, &item);
        }
        let ticket = self.catalogue.submit(batch)?;
        let by = &justification.by;
        tracing::debug!(item = item.id().as_str(), became = ?outcome, by, "quarantine decision recorded");
        Ok((outcome, ticket))
    }

    /// The sender may be on the list by now, with a character set of its own.
    fn as_from_known_sender(&self, record: &ObjectRecord) -> Result<ObjectRecord, Undecided> {
        let mut receipt = record.receipt.clone();
        let address = receipt.address.parse();
        let listed = address.ok().and_then(|address| self.devices.sender(&receipt.calling_ae, address));
        let character_set = listed.and_then(|sender| sender.character_set.clone());
        if character_set == receipt.character_set {
            return Ok(record.clone());
        }
        receipt.character_set = character_set;
        self.describe_again(&ObjectHash::blake3(record.hash), receipt).map_err(Undecided::Unreadable)
    }

    fn file_released(
        &self,
        record: &ObjectRecord,
        at_ms: u64,
        totals: &mut catalogue::Totals,
        batch: &mut Batch,
    ) -> Result<Outcome, Undecided> {
        let view = self.catalogue.view();
        let disposition = catalogue::classify_by_content(view, record)?;
        let outcome = match disposition {
            Disposition::New => Outcome::Filed,
            Disposition::Known => Outcome::KnownAlready,
            Disposition::Variant => Outcome::Variant,
            Disposition::Quarantined(Quarantine::StudyOfAnotherPatient) => return Err(Undecided::OtherPatient),
            Disposition::Quarantined(why) => return Err(Undecided::Unsound(why)),
        };
        catalogue::cache::keep_released(view, record, batch)?;
        catalogue::record(view, record, &disposition, at_ms, totals, batch)?;
        if disposition == Disposition::New {
            flags::note(view, record, batch)?;
        }
        Ok(outcome)
    }

    fn put_in_place(
        &self,
        variant: &ObjectRecord,
        at_ms: u64,
        totals: &mut catalogue::Totals,
        batch: &mut Batch,
    ) -> Result<Outcome, Undecided> {
        let view = self.catalogue.view();
        let current = catalogue::object(view, &variant.description.sop_instance)?.ok_or(Undecided::NoObject)?;
        if current.description.series != variant.description.series {
            return Err(Undecided::OtherSeries);
        }
        // The study may have been moved since the variant arrived.
        let study = catalogue::study(view, &current.description.study)?.ok_or(Undecided::NoObject)?;
        if !summary::is_same_patient(view, &study, &variant.description)? {
            return Err(Undecided::OtherPatient);
        }
        catalogue::supersede(view, &current, variant, at_ms, totals, batch)?;
        flags::note(view, variant, batch)?;
        Ok(Outcome::InPlaceOf(current.hash))
    }
}
