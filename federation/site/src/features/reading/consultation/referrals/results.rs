//! What a referral's row says of its result, and for whom that result is still new.
//!
//! The referring doctor has to see a result, so their reading answers for the site. A colleague's counts only for them.

use std::collections::BTreeMap;

use tessera_clinical::internal::Gist;
use tessera_federation::ConsultationId;

use super::appointments::wire::News;
use super::wire::{Event, Referral};
use super::{PENDING, REFERRALS, Referrals, Side, State, Step, is_doctor, side_for};
use crate::catalogue::{self, copies};
use crate::features::consultation::log::book::{ExpertKey, expert_key};
use crate::features::consultation::wire::Agreement;
use crate::features::orders::filing;
use crate::store::tables;
use crate::store::wakeups::{Audience, Topic};
use crate::{Caller, Result, lock};

tables! {
    /// Referral: the referrer's colleagues who have read its result, each with the number of steps that it had then.
    pub(crate) REFERRAL_READERS: Table<ConsultationId, BTreeMap<ExpertKey, u32>> {
        number: 871, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Referral, restore: Backup, correction: Impersonal,
        deletion: With(|referral: &Referral| [referral.id()]),
    }
}

impl Referral {
    /// Whether the sender only has a result to read. Whatever asks for more must be acknowledged with a click.
    fn only_awaits_reading(&self) -> bool {
        let news = self.study_news();
        let has_result = self.state() == State::Completed || (self.is_open() && news.contains(&News::Reported));
        let is_routine = |news: &News| matches!(news, News::Reported | News::Due(_) | News::Done(_) | News::Ended);
        let has_warning = self.listing(Side::Receiver).warnings > 0;
        self.has_news(Side::Sender) && has_result && news.iter().all(is_routine) && !has_warning
    }
}

impl Referrals {
    /// The gist of the result that was returned to the caller's site. It may block.
    pub(crate) fn gist(&self, caller: &Caller, referral: &Referral) -> Result<Option<Gist>> {
        let completion = referral.newest(State::Completed).map(|entry| &entry.event);
        let Some(Event::Completed { result, advice, .. }) = completion else { return Ok(None) };
        if side_for(caller, referral) != Some(Side::Sender) || self.cases.accounts.is_restricted() {
            return Ok(None);
        }
        for side in Side::BOTH {
            // A study leaves when it is withdrawn, turns out to be sensitive, or its patient opts out.
            if referral.listing(side).is_in_doubt || referral.withdrawn(side) > 0 {
                return Ok(None);
            }
            let Some(enclosure) = referral.enclosure(side) else { continue };
            // Only a study's holder knows its class, so a signed form stands for it.
            if enclosure.agreement == Agreement::SignedForm {
                return Ok(None);
            }
            for study in &enclosure.studies {
                if self.cases.is_sensitive(study.as_str())? {
                    return Ok(None);
                }
            }
        }
        self.cases.gist_of(result, advice)
    }

    /// Whether the referral waits for the caller's site, apart from a result that the caller has read. It may block.
    pub(crate) fn waits_for(&self, caller: &Caller, referral: &Referral) -> Result<bool> {
        let Some(side) = side_for(caller, referral) else { return Ok(false) };
        if side == Side::Receiver || !referral.only_awaits_reading() {
            return Ok(referral.needs_attention(side));
        }
        let readers = REFERRAL_READERS.get(&self.cases.store, &referral.id())?.unwrap_or_default();
        let known = readers.get(&expert_key(&caller.site, &caller.user));
        Ok(known.is_none_or(|known| *known < referral.steps_for(side)))
    }

    pub(super) fn waiting_for(&self, caller: &Caller) -> Result<Vec<Referral>> {
        let sites = Vec::from_iter(is_doctor(caller.role).then(|| caller.site.as_str().into()));
        let mut waiting = Vec::new();
        for found in REFERRALS.ordered(&self.cases.store, &PENDING, sites, None)? {
            let (_, referral) = found?;
            if self.waits_for(caller, &referral)? {
                waiting.push(referral);
            }
        }
        Ok(waiting)
    }

    /// Notes that the caller has read a referral with `known` steps of the other site.
    pub(crate) async fn note_read(&self, caller: &Caller, id: &str, known: Option<u32>) -> Result<Referral> {
        let (referral, side) = self.find(caller, id)?;
        if side == Side::Receiver || !referral.only_awaits_reading() {
            return Ok(referral);
        }
        let known = known.unwrap_or(u32::MAX).min(referral.steps_for(side));
        if referral.letter().by.is(&caller.site, &caller.user) {
            return self.act(caller, id, Step::Seen, Some(known)).await;
        }
        let store = &self.cases.store;
        let _updating = lock(&self.updating);
        let mut readers = REFERRAL_READERS.get(store, &referral.id())?.unwrap_or_default();
        let read = readers.entry(expert_key(&caller.site, &caller.user)).or_default();
        *read = known.max(*read);
        REFERRAL_READERS.write(store, &referral.id(), &readers)?;
        store.wakeups.announce(Audience::User(&caller.site, &caller.user), &[Topic::Referrals]);
        Ok(referral)
    }

    /// Notes that the caller has read a booked study's report. A returned result is another text, and stays new.
    pub(crate) async fn note_report_read(&self, caller: &Caller, uid: &str) -> Result<()> {
        let view = self.cases.catalogue.view();
        let copied = copies::of_study(view, uid)?.into_iter().map(|copy| copy.study);
        let filings = Vec::from_iter(copied.chain(catalogue::study(view, uid)?).map(|study| filing(&study)));
        for referral in self.waiting_for(caller)?.iter().filter(|referral| referral.is_open()) {
            if referral.told().keys().all(|told| filings.contains(told)) {
                self.note_read(caller, &referral.id().to_string(), Some(referral.steps_for(Side::Sender))).await?;
            }
        }
        Ok(())
    }
}
