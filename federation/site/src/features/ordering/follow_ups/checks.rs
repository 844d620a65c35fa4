//! Searches the patient's studies for the advised examination: this site's in the catalogue, the others' in the replica.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::catalogue::{Catalogue, Item};
use tessera_clinical::follow_up::Window;
use tessera_clinical::priors::Coverage;
use tessera_clinical::recognition::Assessed;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::history::Cause;
use tessera_federation::{machine, policy_time};
use tessera_policy::{ConsentDecision, ReleaseState};

use super::record::{Check, number_of};
use super::{FollowUp, FollowUps, Lack, Performed};
use crate::clock::year_of;
use crate::features::audit::{Action, Event};
use crate::features::orders::BOOKED_STUDIES;
use crate::features::persons::{Awaited, Gap, Person};
use crate::features::recognition::is_temporary;
use crate::features::visibility::{Audience, Extent, SiteView};
use crate::patient_keys::Need;
use crate::retry::retry_on_error;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, SiteError};

const RETRY_MS_MIN: u64 = 2_000;
/// The longest pause is a little over an hour.
const DOUBLINGS_MAX: u32 = 11;
/// For this long after its window, a follow-up takes each new year's keys.
const WATCHED_DAYS: i32 = 365;
/// A year's keys come into use with its first ledger entry, and only once the core has generated them.
const NEW_KEY_WAIT_MS: u64 = 3_600_000;

/// One of the patient's other studies.
struct Candidate {
    site: SiteId,
    study: String,
    day: Option<Day>,
    modalities: Vec<String>,
    assessed: Option<Assessed>,
    is_doubtful: bool,
    is_private: bool,
}

/// A search's result, and the examination whose site is to learn of the advice.
type Searched = (Check, Option<(SiteId, String)>);

/// When the keys of the year after `watched` are needed, because that year's records lie under other tags.
fn renewal(window: Window, watched: u16, now: UnixMillis) -> Option<UnixMillis> {
    let new_year = Day::new(i32::from(watched.min(year_of(now))) + 1, 1, 1)?;
    if new_year > window.until.plus(WATCHED_DAYS) {
        return None;
    }
    let begins = UnixMillis(number_of(new_year) * DAY_MS);
    Some(if begins > now { begins } else { now.plus_ms(NEW_KEY_WAIT_MS) })
}

impl FollowUps {
    pub(super) fn certified(&self) -> UnixMillis {
        self.ledger.certified_at().unwrap_or(UnixMillis(0))
    }

    /// Has the search made as soon as it can find anything. The last result stands until then.
    pub(super) fn schedule(&self, it: &mut FollowUp) -> Result<()> {
        let ahead_ms = i64::from(self.assessor.standards.settings()?.value.utc_offset_hours) * 3_600_000;
        let opens = |window: Window| UnixMillis((number_of(window.from) * DAY_MS).saturating_add_signed(-ahead_ms));
        let (now, is_first) = (self.certified(), it.check.identifiers.is_empty());
        it.check.next = it.window.map(|window| if is_first { now.max(opens(window)) } else { now });
        it.check.lacks.insert(Lack::Unchecked);
        Ok(())
    }

    /// Whether the ledger has something about the patient that the last search lacked.
    pub(super) fn has_news(&self, check: &Check) -> Result<bool> {
        for id in &check.denials {
            if machine::consent(self.ledger.state(), id)?.is_none_or(|it| it.revoked.is_some()) {
                return Ok(true);
            }
        }
        check.watched.has_news(&self.ledger)
    }

    /// Whether it should be watched under a later year's keys than those of its last search, and is not queued.
    pub(super) fn has_missed_renewal(&self, follow_up: &FollowUp) -> Result<bool> {
        let Some(window) = follow_up.window else { return Ok(false) };
        let Some(year) = follow_up.check.watched.year() else { return Ok(false) };
        let is_settled = follow_up.is_fulfilled_here() && follow_up.check.next.is_none();
        if is_settled || follow_up.ended.is_some() || follow_up.waits_for_keys() {
            return Ok(false);
        }
        let is_watched = renewal(window, year, self.certified()).is_some();
        Ok(is_watched && !follow_up.check.watched.has_present_year(&self.ledger)?)
    }

    pub(super) async fn check(self: &Arc<Self>, seen: FollowUp, now: UnixMillis) -> Result<()> {
        let searched = match self.search(&seen, now).await {
            Ok(searched) => searched,
            Err(SiteError::Keys(_)) => {
                self.pause_queue(now);
                return self.offload(move |this| this.enqueue(&seen)).await;
            }
            Err(error) => retry_on_error(Err(error), "a check").map(|_| None)?,
        };
        self.offload(move |this| this.conclude(&seen, searched, now)).await
    }

    fn conclude(&self, seen: &FollowUp, searched: Option<Searched>, now: UnixMillis) -> Result<()> {
        self.update(seen, |it, batch| {
            // A doctor has changed the question meanwhile, so the search is still due.
            if it.window != seen.window || it.items != seen.items {
                return Ok(());
            }
            let Some((check, exempted)) = searched else {
                it.check.next = Some(now.plus_ms(RETRY_MS_MIN << it.check.failures.min(DOUBLINGS_MAX)));
                it.check.failures = it.check.failures.saturating_add(1);
                it.check.lacks.insert(Lack::Unchecked);
                return Ok(());
            };
            let is_same = it.check.found.as_ref().map(|it| &it.study) == check.found.as_ref().map(|it| &it.study);
            it.check = check;
            if it.is_fulfilled_here() {
                it.check.next = None;
            }
            it.is_acknowledged = it.is_acknowledged && is_same && it.is_fulfilled();
            self.exempt(batch, it, exempted)
        })
    }

    /// `None` while some of the patient's records are unavailable. It fails if a key is.
    async fn search(self: &Arc<Self>, it: &FollowUp, now: UnixMillis) -> Result<Option<Searched>> {
        let (node, watched) = (Caller::anonymous(it.site.clone()), Awaited::from_now(&self.ledger));
        // Strangers share a placeholder, so nothing is searched under one.
        let person = match it.patient.defect().is_some() {
            true => Person::default(),
            false => self.persons.look_up_in_background(&node, &it.patient, Need::FollowUp).await?,
        };
        for gap in &person.gaps {
            if let Gap::Identifier { error, .. } = gap {
                return Err(error.clone());
            }
        }
        if person.gaps.iter().any(is_temporary) {
            return Ok(None);
        }
        self.assessor.published.restore(&person.found.studies).await?;
        let asked = it.clone();
        let searched = self.offload(move |this| this.judge(&asked, &person, watched, now)).await?;
        if let Some((check, _)) = &searched
            && (check.identifiers != it.check.identifiers || check.found != it.check.found)
        {
            let event = Event { study: Some(it.study.clone()), ..Event::by(&node, Action::RepeatLookup) };
            let detail = Message::from("search for an advised follow-up");
            self.persons.log.submit_event(&node, (event, detail), check.identifiers.clone())?;
        }
        Ok(searched)
    }

    fn judge(&self, it: &FollowUp, person: &Person, watched: Awaited, now: UnixMillis) -> Result<Option<Searched>> {
        let (Some(source), Some(window)) = (self.source_of(it)?, it.window) else { return Ok(None) };
        let mut denials = Vec::from_iter(person.found.consents.iter().filter(|it| it.revoked.is_none()));
        denials.retain(|it| {
            it.details.terms.decision() == ConsentDecision::Deny && !it.details.terms.is_expired(policy_time(now))
        });
        // The search after the due date tells a referrer that the follow-up is overdue.
        let (is_booked, hours) = (BOOKED_STUDIES.contains(&self.store, &it.study)?, self.orders.utc_offset_hours()?);
        let overdue = (number_of(window.due.plus(1)) * DAY_MS).saturating_add_signed(-i64::from(hours) * 3_600_000);
        let overdue = (is_booked && overdue > now.0).then_some(UnixMillis(overdue));
        let mut check = Check {
            identifiers: person.identifiers.clone(),
            denials: denials.iter().map(|it| it.details.consent).collect(),
            watched,
            ..Check::default()
        };
        check.watched.add_everything(&self.ledger, person)?;
        let renewal = check.watched.year().and_then(|year| renewal(window, year, now));
        check.next = renewal.into_iter().chain(overdue).min();
        if self.assessor.identities.is_under_review(&source)? {
            check.lacks.insert(Lack::InDoubt);
            return Ok(Some((check, None)));
        }
        let privacy = *self.ledger.privacy()?;
        let terms = || denials.iter().map(|denial| &denial.details.terms);
        let view_from = |site: &SiteId| SiteView::new(site, terms(), privacy);
        let view = view_from(&it.site);
        let is_restricted = person
            .found
            .current()
            .iter()
            .any(|found| view.extent(Audience::Enquirer, &found.details) == Extent::Existence);
        let has_gap = person.gaps.iter().any(|gap| !matches!(gap, Gap::Record(it) if it.cause == Cause::Erased));
        let is_linked = person.identifiers.iter().any(|it| self.persons.is_shared(it));
        check.lacks.extend((is_restricted || has_gap).then_some(Lack::Incomplete));
        check.lacks.extend((!is_linked).then_some(Lack::Unlinked));

        let covering = self.covering((it, window), self.candidates(it, person, &view)?, &mut check)?;
        let may_tell = |site: &SiteId| !view_from(site).refuses_any();
        let is_ordinary = !self.is_sensitive(&source)?;
        let first =
            covering.first().filter(|first| !first.is_late).map(|first| (first.site.clone(), first.study.clone()));
        let exempted = first.filter(|first| {
            first.0 == it.site || it.exempted.as_ref() == Some(first) || (is_ordinary && may_tell(&first.0))
        });
        check.found = covering.into_iter().min_by_key(|it| (it.is_late, !it.has_report)).or(check.found.take());
        Ok(Some((check, exempted)))
    }

    fn candidates(&self, it: &FollowUp, person: &Person, view: &SiteView) -> Result<Vec<Candidate>> {
        let (mut all, identities) = (Vec::new(), &self.assessor.identities);
        for study in identities.studies_under(&person.identifiers)? {
            if study.site == it.site.as_str() && !self.is_withdrawn(&study)? {
                all.push(Candidate {
                    site: it.site.clone(),
                    study: study.description.study.clone(),
                    day: Day::parse(&study.description.study_date),
                    modalities: study.modalities.iter().cloned().collect(),
                    assessed: self.assessor.get(&study.description.study)?.map(|it| it.summary()),
                    is_doubtful: identities.is_under_review(&study)?,
                    is_private: self.is_sensitive(&study)?,
                });
            }
        }
        for found in person.found.current().into_iter().filter(|found| found.details.site != it.site) {
            let Some(shown) = &found.details.shown else { continue };
            all.push(Candidate {
                site: found.details.site.clone(),
                study: shown.study_uid.as_str().to_owned(),
                day: shown.study_date.and_then(|date| Day::parse(&date.to_string())),
                modalities: shown.modalities.iter().map(|it| it.as_str().to_owned()).collect(),
                assessed: self.assessor.published.assessment(&found.place.tag, &found.details.salt)?,
                is_doubtful: found.details.is_in_doubt() || shown.state == ReleaseState::Receiving,
                is_private: view.extent(Audience::Bystander, &found.details) != Extent::Described,
            });
        }
        all.retain(|other| other.study != it.study);
        Ok(all)
    }

    /// The studies that cover every advised item, oldest first. `check` learns of those that cannot be judged
    /// and, if none covers them, of a similar one in the window.
    fn covering(
        &self,
        (it, window): (&FollowUp, Window),
        all: Vec<Candidate>,
        check: &mut Check,
    ) -> Result<Vec<Performed>> {
        let (loaded, today) = (self.assessor.standards.catalogue()?, self.assessor.standards.today()?);
        let (catalogue, mut covering, mut similar) = (&loaded.value, Vec::new(), Vec::new());
        let advised: Vec<_> =
            it.items.iter().map(|code| catalogue.item(code)).collect::<Option<_>>().unwrap_or_default();
        if advised.is_empty() {
            check.lacks.insert(Lack::NoItem);
            return Ok(covering);
        }
        for study in all.into_iter().filter(|it| it.day.is_none_or(|day| day >= window.from)) {
            let done =
                Vec::from_iter(study.assessed.iter().flat_map(|it| &it.items).filter_map(|it| catalogue.item(it)));
            // A new revision is assessed a moment after its registration.
            let known = it.covering().filter(|it| it.study == study.study && study.assessed.is_none());
            let covers = known.is_some() || advised.iter().all(|item| done.iter().any(|it| catalogue.covers(it, item)));
            let may_cover = done.is_empty() && study.modalities.iter().any(|it| advised[0].has_modality(it));
            let day = study.day.filter(|day| *day <= today.plus(1) && !study.is_doubtful);
            check.lacks.extend((may_cover || (covers && day.is_none())).then_some(Lack::Incomplete));
            let is_similar = advised.iter().any(|item| done.iter().any(|it| resembles(catalogue, it, item)));
            let Some(day) = day.filter(|day| covers || (is_similar && *day <= window.until)) else { continue };
            let has_report =
                known.is_some_and(|it| it.has_report) || study.assessed.as_ref().is_some_and(|it| it.has_report);
            let Candidate { site, study, is_private, .. } = study;
            let list: &mut Vec<Performed> = if covers { &mut covering } else { &mut similar };
            list.push(Performed { site, study, day, is_late: day > window.until, has_report, is_private });
        }
        if covering.is_empty() && !similar.is_empty() {
            check.found = similar.into_iter().min_by_key(|it| (it.is_private, !it.has_report, it.day));
            check.lacks.insert(Lack::OtherItem);
        }
        covering.sort_by_key(|found| (found.day, it.exempted.as_ref().is_none_or(|it| it.1 != found.study)));
        Ok(covering)
    }
}

fn resembles(catalogue: &Catalogue, done: &Item, advised: &Item) -> bool {
    let coverage = |it: &Item| Coverage::of(catalogue, std::slice::from_ref(&it.code), "", "");
    done.modality == advised.modality && coverage(done).overlaps(&coverage(advised)) != Some(false)
}
