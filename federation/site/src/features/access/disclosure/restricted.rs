//! Lists and finds the studies that the ledger does not describe, by asking their holder.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_federation::retrieve::wire::v1::{RefusalCode, StudyRef};
use tessera_federation::wire::v2::{LOOKUP_IDENTIFIERS_MAX, OFFERED_MAX, OfferedStudy};
use tessera_policy::{Identifier, Purpose};

use super::wire::offer_cursor;
use super::{DisclosureError, FetchStudy, Question, Retrieval};
use crate::features::audit::{Action, Event, Occasion};
use crate::features::consent::general_opt_outs;
use crate::features::persons::Person;
use crate::features::visibility::SiteView;
use crate::store::{Cursor, Page, Paging};
use crate::{Caller, Result, message};

/// Answers that a fetch reads from one holder, which could otherwise keep it asking for ever.
const ANSWERS_MAX: usize = 100;
const NEEDS_PROTOCOL_4: &str = "list-cut: the study is not among the newest 100 restricted studies, and older ones \
    need protocol 4; ask the operator to activate it, or telephone the holder";
const TOO_MANY: &str = "list-cut: the patient has too many restricted studies to search; telephone the holder";

fn cursor(offered: &OfferedStudy) -> Cursor {
    offer_cursor(&offered.study_date, offered.study.study_uid.as_str())
}

/// Where a full answer ends. The holder may have older studies.
fn cut_at(offered: &[OfferedStudy]) -> Option<Cursor> {
    offered.iter().map(cursor).max().filter(|_| offered.len() == OFFERED_MAX)
}

impl Retrieval {
    pub(crate) fn view_from(&self, site: &SiteId, person: &Person) -> Result<SiteView> {
        self.copies.validity.consents.view_from(site, person, self.clock.now())
    }

    /// Asks one holder for the patient's studies that the ledger does not describe, and that the caller may see.
    /// It returns the newest [`OFFERED_MAX`].
    pub async fn restricted_studies(
        &self,
        caller: &Caller,
        patient: &str,
        holder: SiteId,
        purpose: Purpose,
    ) -> Result<Vec<OfferedStudy>> {
        self.persons.gate.admit(caller, &self.input.parse(patient)?).await?;
        self.ask_directly(caller, patient, holder, purpose, None).await
    }

    /// A page of those studies, and whether the list ends early because protocol 4 is not active.
    pub async fn restricted_page(
        &self,
        caller: &Caller,
        patient: &str,
        holder: SiteId,
        purpose: Purpose,
        paging: Paging,
    ) -> Result<(Page<OfferedStudy>, bool)> {
        self.persons.gate.admit(caller, &self.input.parse(patient)?).await?;
        let can_continue = self.ledger.has_protocol_4()?;
        let offered =
            self.ask_directly(caller, patient, holder, purpose, paging.after.filter(|_| can_continue)).await?;
        let cut = cut_at(&offered);
        let mut page = paging.take(Cursor::sorted(offered.into_iter().map(|it| (cursor(&it), it))))?;
        page.next = page.next.or(cut.filter(|_| can_continue));
        let is_truncated = cut.is_some() && page.next.is_none();
        Ok((page, is_truncated))
    }

    async fn ask_directly(
        &self,
        caller: &Caller,
        patient: &str,
        holder: SiteId,
        purpose: Purpose,
        after: Option<Cursor>,
    ) -> Result<Vec<OfferedStudy>> {
        let typed = self.input.parse(patient)?;
        let encounter = self.encounters.find(caller, &self.input.aliases(&typed)?);
        let (user, patient) = (caller.assertion()?, self.direct.identifiers(patient).await?);
        self.direct.node_of(&caller.site, &holder)?;
        self.persons.admit_direct_look(caller, &typed, &patient).await?;
        let event = (Event::by(caller, Action::DirectLookup), message!("at {holder} for {purpose}"));
        self.persons.log.append_event(caller, event, patient.clone()).await?;
        let has_encounter = encounter.is_some_and(|encounter| encounter.notice.is_some());
        let mut offered = Vec::new();
        for some in patient.chunks(LOOKUP_IDENTIFIERS_MAX) {
            let (holder, user, patient) = (holder.clone(), user.clone(), some.to_vec());
            let question = Question { holder, user, purpose, patient, has_encounter, emergency: None };
            offered.extend(self.direct.ask_after(question, after).await?.0);
        }
        // As one answer for all identifiers would be, so that `cut_at` finds where it ends.
        offered.sort_by_cached_key(cursor);
        offered.dedup_by(|one, other| one.study == other.study);
        offered.truncate(OFFERED_MAX);
        if offered.is_empty() && after.is_none() {
            self.refuse_if_opted_out(caller, &typed).await?;
        }
        Ok(offered)
    }

    /// Under stricter privacy an opted-out patient's studies look restricted, but no code would open them.
    async fn refuse_if_opted_out(&self, caller: &Caller, typed: &Identifier) -> Result<()> {
        if !self.ledger.privacy()?.is_strict {
            return Ok(());
        }
        // Without the index, the holder's empty answer stands.
        let Ok(person) = Box::pin(self.persons.look_up(caller, typed, Occasion::Consents)).await else { return Ok(()) };
        let denials = general_opt_outs(&self.ledger, &person, self.clock.now());
        if denials.is_empty() { Ok(()) } else { Err(DisclosureError::OptedOut { denials }.into()) }
    }

    /// A study that no record describes: at the named holder, or else at those with existence-only records.
    pub(super) async fn find_restricted(
        &self,
        caller: &Caller,
        person: &Person,
        request: &FetchStudy,
    ) -> Result<Option<StudyRef>> {
        let restricted = person.found.current().into_iter().filter(|found| found.details.shown.is_none());
        let holders: BTreeSet<SiteId> = match &request.holder {
            Some(holder) => {
                holder.parse().into_iter().filter(|it| self.direct.node_of(&caller.site, it).is_ok()).collect()
            }
            None => restricted.map(|found| found.details.site.clone()).filter(|it| *it != caller.site).collect(),
        };
        let mut outcome = Ok(None);
        for holder in holders {
            match self.find_at(caller, request, holder).await {
                Ok(None) => {}
                Ok(found) => return Ok(found),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    async fn find_at(&self, caller: &Caller, request: &FetchStudy, holder: SiteId) -> Result<Option<StudyRef>> {
        let (answers, why) =
            if self.ledger.has_protocol_4()? { (ANSWERS_MAX, TOO_MANY) } else { (1, NEEDS_PROTOCOL_4) };
        let mut after = None;
        for _ in 0..answers {
            let offered = self.ask_directly(caller, &request.patient, holder.clone(), request.purpose, after).await?;
            after = cut_at(&offered);
            let found = offered.into_iter().map(|it| it.study).find(|it| it.study_uid.as_str() == request.study);
            if found.is_some() || after.is_none() {
                return Ok(found);
            }
        }
        let (code, reasons) = (RefusalCode::DENIED, vec![why.to_owned()]);
        Err(DisclosureError::Refused { holder, code, reasons, denials: Vec::new() }.into())
    }
}
