//! Stores referrals, sends them, and merges those that arrive.

use serde::Serialize;
use tessera_consensus::wire::encode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::{Batch, Ticket};

use super::wire::{Letter, Listing, REFERRAL, REFERRAL_FIGURES, REFERRAL_SCREENING, Referral, Tagged};
use super::{RECENT_REFERRALS, REFERRALS, Referrals, Side};
use crate::catalogue::feed::{Change, Follower};
use crate::features::consultation::CaseWriter;
use crate::features::deletions::{Item, was_deleted};
use crate::features::messages::MessageHandler;
use crate::store::wakeups::{Audience, Topic};
use crate::{Result, lock};

/// It leaves room in a message for this site's next entry.
const MERGED_BYTES_MAX: usize = 200 * 1024;

impl CaseWriter {
    /// Adds a message for the party at another node, if there is one.
    pub(crate) fn send_referral(&self, batch: &mut Batch, referral: &Referral) -> Result<()> {
        let Some(to) = Side::BOTH.into_iter().find(|it| !self.config.is_own(referral.site(*it))) else { return Ok(()) };
        if referral.is_concealed() {
            return Ok(());
        }
        let lane = (referral.site(to.other()).clone(), referral.site(to).clone(), REFERRAL);
        self.messages.put(batch, lane, *referral.id().as_bytes(), referral)
    }
}

impl Referrals {
    /// The label keeps one kind of value from passing for another.
    fn tag(&self, label: &str, letter: &Letter, value: &impl Serialize) -> u64 {
        self.cases.store.vault().name_hash(&encode(&("referral", label, letter, value)))
    }

    pub(super) fn tagged<T: Serialize>(&self, label: &str, letter: &Letter, value: T) -> Tagged<T> {
        Tagged { tag: self.tag(label, letter, &value), value }
    }

    pub(super) fn is_authentic<T: Serialize>(&self, label: &str, letter: &Letter, it: &Tagged<T>) -> bool {
        self.tag(label, letter, &it.value) == it.tag
    }

    pub(super) fn set_listing(&self, referral: &mut Referral, side: Side, listing: Listing) {
        let changed = self.clock.now().max(referral.listing(side).changed.plus_ms(1));
        // What cannot be checked closes the other site's copies.
        let is_corrected = self.cases.corrects_referred(referral, side, &listing.studies).unwrap_or(true);
        let warnings = listing.warnings.max(referral.listing(side).warnings.saturating_add(is_corrected.into()));
        referral.parts[side as usize].listing =
            self.tagged("listing", referral.letter(), Listing { changed, warnings, ..listing });
    }

    /// Stores and sends a change that was made here. Hold the lock.
    pub(super) fn commit(&self, mut batch: Batch, referral: &Referral) -> Result<Ticket> {
        self.cases.writer.send_referral(&mut batch, referral)?;
        if self.cases.book.referral(&referral.id())?.is_none() {
            self.cases.store.mark_awaited(&mut batch);
        }
        self.journal_endings(&mut batch, referral);
        self.save(batch, referral)
    }

    fn save(&self, mut batch: Batch, referral: &Referral) -> Result<Ticket> {
        let (cases, id, now) = (&self.cases, referral.id(), self.clock.now());
        let before = cases.book.referral(&id)?;
        before.iter().try_for_each(|before| cases.follow_referred(&mut batch, before, referral))?;
        let ends_access = before.as_ref().is_some_and(|before| {
            let mut sites = Side::BOTH.into_iter().map(|side| referral.site(side));
            sites.any(|site| !referral.shared_with(site, now).starts_with(before.shared_with(site, now)))
        });
        REFERRALS.put(&cases.store, &mut batch, &id, referral);
        RECENT_REFERRALS.put(&cases.store, &mut batch, &id, &id);
        self.stage_counts(&mut batch, before.as_ref(), Some(referral))?;
        let ticket = cases.messages.submit(batch)?;
        for side in Side::BOTH {
            cases.store.wakeups.announce(Audience::Site(referral.site(side)), &[Topic::Referrals]);
        }
        if ends_access {
            cases.writer.changes.local_change();
        }
        self.recount(before.as_ref(), Some(referral));
        let patient = Change::Patient(referral.letter().enclosure.patient.id.clone());
        cases.catalogue.feed.remind(Follower::Referrals, [patient]);
        if cases.config.is_own(referral.site(Side::Receiver)) && referral.booking_request().is_some() {
            lock(&self.bookings.changed).insert(id);
        }
        self.changed.notify(usize::MAX);
        Ok(ticket)
    }

    /// What an arriving referral is merged into; `None` if it is rejected.
    fn base_for(&self, sent: &Referral, own: Side) -> Result<Option<Referral>> {
        if let Some(known) = self.cases.book.referral(&sent.id())? {
            return Ok((known.letter == sent.letter).then_some(known));
        }
        let letter = sent.letter();
        let is_admitted = match own {
            Side::Sender => self.is_authentic("letter", letter, &sent.letter),
            Side::Receiver => {
                self.experts.partners(&letter.to)?.contains(&letter.by.site)
                    || sent.parts[own as usize].entries.iter().any(|it| self.is_authentic("entry", letter, it))
            }
        };
        let is_new = is_admitted && self.cases.book.get(&letter.id)?.is_none();
        Ok(is_new.then(|| Referral { letter: sent.letter.clone(), parts: Default::default() }))
    }

    /// Takes the other site's part, and whatever this node wrote itself and has lost.
    fn merge(&self, known: &mut Referral, sent: &Referral, own: Side) {
        for side in Side::BOTH {
            let (part, new) = (&mut known.parts[side as usize], &sent.parts[side as usize]);
            for entry in &new.entries {
                if !part.entries.contains(entry) && (side != own || self.is_authentic("entry", sent.letter(), entry)) {
                    part.entries.push(entry.clone());
                }
            }
            part.entries.sort_by_key(|it| (it.value.at, it.tag));
            if new.listing.value.changed > part.listing.value.changed
                && (side != own || self.is_authentic("listing", sent.letter(), &new.listing))
            {
                part.listing = new.listing.clone();
            }
        }
    }
}

impl MessageHandler for Referrals {
    fn receive(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        if message.topic == REFERRAL_FIGURES {
            return self.take_figures(message, batch);
        }
        if message.topic == REFERRAL_SCREENING {
            return self.take_screening(message, batch);
        }
        let Ok(sent) = Referral::from_bytes(&message.body) else { return Ok(false) };
        let Some(own) = sent.side_of(&message.to).filter(|it| *sent.site(it.other()) == message.from) else {
            return Ok(false);
        };
        let _updating = lock(&self.updating);
        if was_deleted(&self.cases.store, &Item::Referral(sent.id()), sent.changed().0)?
            || self.cases.book.referral(&sent.id())?.is_some_and(|it| it.is_concealed())
        {
            return self.cases.store.submit(batch).map(|_| true);
        }
        let Some(mut referral) = self.base_for(&sent, own)? else { return Ok(false) };
        self.merge(&mut referral, &sent, own);
        if encode(&referral).len() > MERGED_BYTES_MAX {
            return Ok(false);
        }
        if self.add_lost_endings(&mut referral)? {
            self.cases.writer.send_referral(&mut batch, &referral)?;
        }
        self.save(batch, &referral).map(|_| true)
    }
}
