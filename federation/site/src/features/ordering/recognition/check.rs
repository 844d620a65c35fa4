//! Checks an order against a patient's studies at all sites. It says what it could not find out, and forbids nothing.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use strum::IntoStaticStr;
use tessera_clinical::Day;
use tessera_clinical::catalogue::Item;
use tessera_clinical::mapping::Mapping;
use tessera_clinical::recognition::{Obstacle, Prior, Scheme};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::history::{Cause, FoundStudy};
use tessera_federation::wire::v1::StudyShown;
use tessera_federation::{RecognitionId, RecordId};
use tessera_policy::Identifier;
use tessera_storage::engine::Ticket;

use super::assumptions::Assumption;
use super::groups::OrderingSite;
use super::meaning::Meaning;
use super::raising::NewPrompt;
use super::{NewestStudy, OrderedItem, PriorStudy, Prompt, PromptBook, RecognitionError};
use crate::clock::Clock;
use crate::features::assessment::{Mappings, Standards};
use crate::features::classification::Classifier;
use crate::features::completeness::{Completeness, IncompleteSite};
use crate::features::consent::ConsentRecords;
use crate::features::doubts::{Enquiry, doubt_lines};
use crate::features::history::held::{held_at, held_notice};
use crate::features::history::{Gap, Person, Persons};
use crate::features::identity::PatientInput;
use crate::features::persons::Awaited;
use crate::features::policy::Policy;
use crate::features::visibility::{Audience, Extent, SiteView};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, SiteConfig, SiteError};

/// Far more than a heartbeat, the permitted clock skew and an election on a slow link take together.
const STALE_MS: u64 = 120_000;
pub(super) const ORDER_CHARS_MAX: usize = 1_000;
/// How long a check waits for the patient's keys and for pruned entries.
const LOOKUP_WAIT: Duration = Duration::from_secs(5);
/// An order entry system asks at every keystroke and again at signing. Within this time that is one prompt.
pub(super) const SAME_PROMPT_MS: u64 = DAY_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum CheckState {
    Recognisable,
    None,
    Unknown,
    UnknownItem,
}

/// Something that a check could not find out.
#[derive(Clone, Debug)]
pub enum CheckGap {
    History(Gap),
    /// The lookup failed, or a governed document cannot be loaded.
    Failed(SiteError),
    TimedOut,
    /// The replica is older than the federation allows for decisions, or its age is unknown.
    Stale,
    /// This site has a study that it does not describe.
    Restricted(SiteId),
    /// The patient has only this hospital's own ID, under which no other site registers studies.
    Unlinked,
    /// Without protocol 2, no site publishes assessments.
    NotActive,
    /// The prompt could not be stored, so no decision can be recorded.
    PromptNotStored(SiteError),
}

pub struct Candidate {
    pub study: PriorStudy,
    /// Empty if it is recognisable.
    pub obstacles: Vec<Obstacle>,
}

impl Candidate {
    /// Whether its holder's next assessment or revision may make it recognisable.
    fn is_pending(&self) -> bool {
        !self.obstacles.is_empty() && self.obstacles.iter().all(|it| it.is_uncertainty())
    }
}

pub struct OrderCheck {
    pub patient: Identifier,
    pub item: Option<OrderedItem>,
    /// Catalogue codes, if the order fixes no single item. `item` is then absent, or the first of them: the usual meaning.
    pub suggestions: Vec<String>,
    pub candidates: Vec<Candidate>,
    pub gaps: Vec<CheckGap>,
    pub as_of: Option<UnixMillis>,
    pub prompt: Option<Prompt>,
}

impl OrderCheck {
    pub fn state(&self) -> CheckState {
        let any = |is_so: fn(&[Obstacle]) -> bool| self.candidates.iter().any(|it| is_so(&it.obstacles));
        if any(<[_]>::is_empty) {
            CheckState::Recognisable
        } else if self.item.is_none() && !self.suggestions.is_empty() {
            CheckState::UnknownItem
        } else if !self.gaps.is_empty() || any(|obstacles| obstacles.iter().all(|it| it.is_uncertainty())) {
            CheckState::Unknown
        } else if self.item.is_none() {
            CheckState::UnknownItem
        } else {
            CheckState::None
        }
    }
}

/// The check of one of the examinations that an order names.
pub struct CheckedPart {
    pub text: String,
    pub check: OrderCheck,
    /// The candidates whose report was withdrawn.
    pub withdrawn: Vec<RecordId>,
    pub newest: NewestStudy,
    pub backlogs: Backlogs,
}

impl CheckedPart {
    fn new(text: String, check: OrderCheck) -> Self {
        Self { text, check, withdrawn: Vec::new(), newest: NewestStudy::default(), backlogs: Backlogs::default() }
    }

    /// [`OrderCheck::state`], but unknown if a recognisable study may be in a site's backlog, or held for review.
    pub fn state(&self) -> CheckState {
        match self.check.state() {
            CheckState::None if !self.backlogs.relevant.is_empty() || self.backlogs.held > 0 => CheckState::Unknown,
            state => state,
        }
    }
}

/// The sites that are still registering their earlier studies.
#[derive(Default)]
#[non_exhaustive]
pub struct Backlogs {
    pub all: Vec<IncompleteSite>,
    /// Those that may lack a study within the ordered item's validity period.
    pub relevant: Vec<IncompleteSite>,
    /// What may yet change the answer.
    pub(crate) awaited: Awaited,
    /// The sites with a study of the patient that the asker may know of.
    holders: Vec<SiteId>,
    /// The asker's own studies that the check omits, because they may be a child's. A concealed one does not count.
    held: usize,
}

#[derive(Clone)]
pub struct OrderChecks {
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) completeness: Arc<Completeness>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) mappings: Arc<Mappings>,
    pub(crate) book: Arc<PromptBook>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// Whether the asker has stopped waiting for the answer.
    pub(crate) is_abandoned: Arc<dyn Fn() -> bool + Send + Sync>,
}

/// A patient's studies, judged for what an order means.
struct Judged {
    candidates: Vec<Candidate>,
    /// They were judged for all that the order may mean, so the doctor must say which item it is.
    needs_choice: bool,
}

impl Judged {
    /// The usual meaning gives way if only another one has a recognisable study, which would otherwise go unnoticed.
    fn of(meaning: &Meaning, judge: impl Fn(&[Item]) -> Result<Vec<Candidate>>) -> Result<Self> {
        let has_offer = |candidates: &[Candidate]| candidates.iter().any(|candidate| candidate.obstacles.is_empty());
        let Some(item) = &meaning.item else {
            return Ok(Self { candidates: judge(&meaning.alternatives)?, needs_choice: true });
        };
        let candidates = judge(std::slice::from_ref(item))?;
        if !has_offer(&candidates) && !meaning.alternatives.is_empty() {
            let for_any_meaning = judge(&meaning.all_items())?;
            if has_offer(&for_any_meaning) {
                return Ok(Self { candidates: for_any_meaning, needs_choice: true });
            }
        }
        Ok(Self { candidates, needs_choice: false })
    }
}

/// What the doctor is told about the sites whose studies may be missing from a check.
pub fn lines_about_sites(checks: &OrderChecks, caller: &Caller, part: &CheckedPart) -> Result<Vec<Message>> {
    let enquiry = Enquiry {
        asker: &caller.site,
        holders: part.backlogs.holders.iter().collect(),
        has_other_doubt: part.check.state() == CheckState::Unknown || part.backlogs.held > 0,
    };
    let mut lines = Vec::from_iter(held_notice(part.backlogs.held));
    lines.extend(doubt_lines(&checks.completeness, &part.backlogs.relevant, &enquiry)?);
    Ok(lines)
}

/// The sites with a study of the patient that the asker may know of.
pub(super) fn known_holders(view: &SiteView, person: &Person) -> Vec<SiteId> {
    let records = person.found.current().into_iter().map(|found| &found.details);
    let known = records.filter(|record| view.extent(Audience::Enquirer, record) != Extent::Nothing);
    known.map(|record| record.site.clone()).collect()
}

fn checked_text(order: &str) -> Result<&str> {
    let fits = (1..=ORDER_CHARS_MAX).contains(&order.trim().chars().count());
    if fits { Ok(order.trim()) } else { Err(RecognitionError::InvalidItem.into()) }
}

impl OrderChecks {
    /// The checks for an asker who may give up. An abandoned check still caches its keys, but raises no prompt.
    pub fn until(&self, is_abandoned: impl Fn() -> bool + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { is_abandoned: Arc::new(is_abandoned), ..self.clone() })
    }

    /// Whether an order's text names only catalogue items for the caller's site.
    pub fn resolves(&self, caller: &Caller, order: &str) -> bool {
        let map = || self.mappings.map_order(&self.standards.catalogue()?.value, &caller.site, order.trim());
        order.chars().count() <= ORDER_CHARS_MAX && matches!(map(), Ok(Mapping::Items(items)) if !items.is_empty())
    }

    pub(super) fn parts(&self, site: &SiteId, order: &str) -> Result<Vec<(String, Mapping)>> {
        self.mappings.map_parts(&self.standards.catalogue()?.value, site, checked_text(order)?)
    }

    /// The text under which an order with a name and a national code is checked. `None` for any other order.
    pub fn with_national_code(&self, caller: &Caller, name: &str, code: &str) -> Option<String> {
        let text =
            self.mappings.with_national_code(&self.standards.catalogue().ok()?.value, &caller.site, name, code)?;
        Some(if checked_text(&text).is_ok() { text } else { name.to_owned() })
    }

    /// Whether a text lists more than its code stands for. Some systems send only the first line's code.
    pub fn exceeds_code(&self, caller: &Caller, text: &str, code: &str) -> bool {
        let [Ok(listed), Ok(coded)] = [text, code].map(|it| self.parts(&caller.site, it)) else { return false };
        listed.len() > coded.len() && coded.iter().all(|part| listed.iter().any(|it| it.1 == part.1))
    }

    /// The names of an order's parts whose item is uncertain.
    pub(crate) fn unchecked_parts(&self, caller: &Caller, order: &str) -> Vec<String> {
        let Ok(parts) = self.parts(&caller.site, order) else { return vec![order.to_owned()] };
        parts.into_iter().filter(|it| matches!(it.1, Mapping::Uncertain { .. })).map(|it| it.0).collect()
    }

    /// Checks an order for one examination. Only a fault in the request, or a refusal of the lookup, is an error.
    pub async fn check(self: &Arc<Self>, caller: &Caller, patient: &str, order: &str) -> Result<OrderCheck> {
        let (site, order) = (self.config.site_of(caller)?, checked_text(order)?);
        let mapping = self.standards.catalogue().and_then(|it| self.mappings.map_order(&it.value, site, order));
        Ok(self.check_mapped(caller, patient, order, mapping, LOOKUP_WAIT, &[]).await?.check)
    }

    /// Like [`Self::check`], for each examination of an order. There is at least one, and each has its own prompt.
    pub async fn check_parts(
        self: &Arc<Self>,
        caller: &Caller,
        patient: &str,
        order: &str,
    ) -> Result<Vec<CheckedPart>> {
        self.recheck_parts(caller, patient, order, &[]).await
    }

    /// Like [`Self::check_parts`] for an order that keeps its `earlier` prompts, however old they are.
    pub(crate) async fn recheck_parts(
        self: &Arc<Self>,
        caller: &Caller,
        patient: &str,
        order: &str,
        earlier: &[RecognitionId],
    ) -> Result<Vec<CheckedPart>> {
        let (site, order) = (self.config.site_of(caller)?, checked_text(order)?);
        let mapped: Vec<(String, Result<Mapping>)> = match self.parts(site, order) {
            Ok(parts) => parts.into_iter().map(|(text, mapping)| (text, Ok(mapping))).collect(),
            Err(error) => vec![(order.to_owned(), Err(error))],
        };
        let (mut parts, mut wait) = (Vec::new(), LOOKUP_WAIT);
        for (text, mapping) in mapped {
            let part = self.check_mapped(caller, patient, &text, mapping, wait, earlier).await?;
            // The doctor waits for an unreachable core only once.
            if part.check.gaps.iter().any(|it| matches!(it, CheckGap::TimedOut)) {
                wait = Duration::ZERO;
            }
            parts.push(part);
        }
        Ok(parts)
    }

    async fn check_mapped(
        self: &Arc<Self>,
        caller: &Caller,
        patient: &str,
        order: &str,
        mapping: Result<Mapping>,
        wait: Duration,
        earlier: &[RecognitionId],
    ) -> Result<CheckedPart> {
        let (patient, as_of) = (self.input.parse(patient)?, self.ledger.certified_at());
        let (suggestions, candidates, gaps) = (Vec::new(), Vec::new(), Vec::new());
        let check = OrderCheck { patient, item: None, suggestions, candidates, gaps, as_of, prompt: None };
        let mut part = CheckedPart::new(order.to_owned(), check);
        let (mut outcome, mut logged) = (Ok(()), None);
        let meaning = mapping.and_then(|mapping| self.meaning(caller, &part.check.patient, order, mapping, earlier));
        if let Ok(meaning) = &meaning {
            part.check.item = meaning.item.as_ref().map(OrderedItem::from);
            part.check.suggestions.clone_from(&meaning.suggestions);
        }
        let stated = part.check.item.as_ref().filter(|_| part.check.suggestions.is_empty());
        self.note_attempt(caller, &part.check.patient, stated.map(|item| item.code.clone()));
        match meaning {
            Ok(meaning) if meaning.item.is_none() && meaning.alternatives.is_empty() => {}
            Ok(meaning) => outcome = self.find_candidates(caller, meaning, &mut part, &mut logged, wait, earlier).await,
            Err(error) => part.check.gaps.push(CheckGap::Failed(error)),
        }
        // The prompt's sync usually covers the lookup's record. A lookup that is not logged is not answered.
        if let Some(ticket) = logged
            && let Err(error) = self.persons.log.durable(ticket).await
        {
            let check =
                OrderCheck { gaps: vec![CheckGap::Failed(error)], candidates: Vec::new(), prompt: None, ..part.check };
            return Ok(CheckedPart::new(part.text, check));
        }
        outcome.map(|()| part)
    }

    /// The candidates without a report that had one in an earlier revision.
    fn with_withdrawn_report(&self, person: &Person, candidates: &[Candidate]) -> Result<Vec<RecordId>> {
        let mut records = Vec::new();
        for FoundStudy { place, details, .. } in &person.found.studies {
            let lacks_report = |it: &PriorStudy| {
                it.record == details.record
                    && it.site == details.site
                    && it.assessed.as_ref().is_some_and(|it| !it.has_report)
            };
            if candidates.iter().any(|it| lacks_report(&it.study))
                && self.book.published.assessment(&place.tag, &details.salt)?.is_some_and(|it| it.has_report)
            {
                records.push(details.record);
            }
        }
        Ok(records)
    }

    async fn find_candidates(
        self: &Arc<Self>,
        caller: &Caller,
        meaning: Meaning,
        part: &mut CheckedPart,
        logged: &mut Option<Ticket>,
        wait: Duration,
        earlier: &[RecognitionId],
    ) -> Result<()> {
        let check = &mut part.check;
        let (ordered, patient) = (check.item.clone(), check.patient.clone());
        let items = meaning.all_items();
        let assumption = (!meaning.suggestions.is_empty()).then(|| Assumption {
            order: part.text.clone(),
            alternatives: meaning.alternatives.iter().map(|item| item.code.clone()).collect(),
            is_rejected: false,
            department: None,
        });
        let look_up = async {
            part.backlogs = self.backlogs(&items)?;
            let (person, ticket) = self.persons.look_up_unsynced(caller, &patient).await?;
            *logged = Some(ticket);
            self.book.published.restore(&person.found.studies).await?;
            let this = self.clone();
            let (site, mapped_to) = (caller.site.clone(), self.input.person_wide(&patient)?);
            let judge = move || {
                let view = this.view_from(&site, &person)?;
                let codes = Vec::from_iter(items.iter().map(|item| item.code.clone()));
                let newest = this.newest(&site, &view, &person, &codes)?;
                let held = this.count_held(&site, &person)?;
                let describe = |found: &FoundStudy, shown: &StudyShown| this.prior_study(found, shown);
                let site = OrderingSite::now(&this.policy, &site)?;
                let today = this.standards.today()?;
                let judge = |items: &[Item]| this.judge((&site, today), items, &view, &person, &mapped_to, describe);
                let judged = Judged::of(&meaning, judge);
                judged.map(|judged| (person, view, judged, newest, held))
            };
            self.runtime.offload(judge).await
        };
        let gap = match self.runtime.timeout(wait, look_up).await {
            Some(Ok((person, view, Judged { candidates, needs_choice }, newest, held))) => {
                part.backlogs.held = held;
                part.backlogs.holders = known_holders(&view, &person);
                (part.withdrawn, part.newest) = (self.with_withdrawn_report(&person, &candidates)?, newest);
                (check.gaps, check.candidates) = (self.gaps(&view, &person)?, candidates);
                let Some(item) = ordered.filter(|_| !needs_choice) else {
                    check.item = None;
                    check.candidates.iter_mut().for_each(|it| it.obstacles.push(Obstacle::OrderUnclear));
                    return Ok(());
                };
                let Backlogs { all, awaited, .. } = &mut part.backlogs;
                awaited.add(&self.ledger, &person, &caller.site, all)?;
                awaited.tags.extend(check.candidates.iter().filter(|it| it.is_pending()).map(|it| it.study.tag));
                let new = NewPrompt { item, identifiers: person.identifiers, assumption };
                match self.raise(caller, check, new, earlier).await {
                    Ok(prompt) => check.prompt = prompt,
                    Err(error) => check.gaps.push(CheckGap::PromptNotStored(error)),
                }
                return Ok(());
            }
            Some(Err(error @ (SiteError::Input(_) | SiteError::Identity(_) | SiteError::Policy(_)))) => {
                return Err(error);
            }
            Some(Err(error)) => CheckGap::Failed(error),
            None => CheckGap::TimedOut,
        };
        check.gaps.push(gap);
        // The doctor can still decide on what an earlier check found.
        if let Some(ordered) = ordered {
            check.prompt = self.recent_prompt(caller, &self.input.aliases(&patient)?, &ordered, earlier)?;
        }
        Ok(())
    }

    fn count_held(&self, site: &SiteId, person: &Person) -> Result<usize> {
        let held = held_at(&self.persons, &self.classifier, site, &person.identifiers)?;
        Ok(held.iter().filter(|study| !study.is_concealed).count())
    }

    pub(super) fn view_from(&self, site: &SiteId, person: &Person) -> Result<SiteView> {
        self.consents.view_from(site, person, self.clock.now())
    }

    fn backlogs(&self, ordered: &[Item]) -> Result<Backlogs> {
        let days = ordered.iter().map(|it| i32::from(it.validity_days)).max().unwrap_or(0);
        let (all, oldest) = (self.completeness.incomplete_sites()?, self.standards.today()?.plus(-days));
        let relevant = all.iter().filter(|it| days > 0 && it.complete_from > Some(oldest)).cloned().collect();
        Ok(Backlogs { all, relevant, awaited: Awaited::from_now(&self.ledger), holders: Vec::new(), held: 0 })
    }

    /// A study as the ledger shows it, before it is judged for an order.
    pub(super) fn prior_study(&self, found: &FoundStudy, shown: &StudyShown) -> Result<PriorStudy> {
        let FoundStudy { place, details, .. } = found;
        Ok(PriorStudy {
            site: details.site.clone(),
            record: details.record,
            revision: details.revision,
            uid: shown.study_uid.clone(),
            date: shown.study_date.and_then(|date| Day::parse(&date.to_string())),
            modalities: shown.modalities.iter().map(|it| it.as_str().to_owned()).collect(),
            assessed: self.book.published.assessment(&place.tag, &details.salt)?,
            valid_until: None,
            tag: place.tag,
            salt: details.salt,
            links: Vec::new(),
            mapped_to: Vec::new(),
        })
    }

    /// Judges each study for the item that it comes closest to.
    pub(super) fn judge(
        &self,
        (ordering, today): (&OrderingSite<'_>, Day),
        ordered: &[Item],
        view: &SiteView,
        person: &Person,
        mapped_to: &[Identifier],
        describe: impl Fn(&FoundStudy, &StudyShown) -> Result<PriorStudy>,
    ) -> Result<Vec<Candidate>> {
        let (catalogue, accreditation) = (self.standards.catalogue()?, self.standards.accreditation()?);
        let scheme = Scheme { catalogue: &catalogue.value, accreditation: &accreditation.value, today };
        let mut candidates = Vec::new();
        for found @ FoundStudy { details, .. } in person.found.current() {
            let Some(shown) = view.described(Audience::Enquirer, details) else { continue };
            let study = describe(found, shown)?;
            let (site, region) = (details.site.as_str(), shown.body_region.as_str());
            let is_own = details.site == *ordering.id;
            let prior = Prior {
                site,
                is_own,
                is_on_node: is_own,
                date: study.date,
                modalities: &study.modalities,
                region,
                assessed: study.assessed.as_ref(),
            };
            let mut judgements = Vec::new();
            for item in ordered {
                let Some(mut judged) = scheme.judge(item, &prior) else { continue };
                judged.obstacles.extend(ordering.obstacle(item, &study)?);
                judgements.push(judged);
            }
            let Some(mut judged) = judgements.into_iter().min_by_key(|it| it.obstacles.len()) else { continue };
            if details.is_in_doubt() {
                judged.obstacles = vec![Obstacle::IdentityInDoubt];
            } else if shown.state == tessera_policy::ReleaseState::Receiving {
                judged.obstacles.retain(|it| !matches!(it, Obstacle::NotAssessed | Obstacle::QualityNotChecked));
                judged.obstacles.insert(0, Obstacle::Incomplete);
            }
            let is_refused = view.extent(Audience::Bystander, details) != Extent::Described;
            if is_refused && !judged.obstacles.contains(&Obstacle::NotShared) {
                judged.obstacles.push(Obstacle::NotShared);
            }
            if !is_own && self.ledger.has_departed(&details.site)? {
                judged.obstacles.retain(|it| *it == Obstacle::IdentityInDoubt || !it.is_uncertainty());
                judged.obstacles.insert(0, Obstacle::HolderLeft);
            }
            let linking = person.sites_linking(&details.site, details.record);
            let links =
                person.found.links.iter().filter(|link| link.ended.is_none() && linking.contains(&link.details.site));
            let study = PriorStudy {
                links: links.map(|link| link.place.tag).collect(),
                mapped_to: if linking.is_empty() { Vec::new() } else { mapped_to.to_vec() },
                valid_until: judged.valid_until,
                ..study
            };
            candidates.push(Candidate { study, obstacles: judged.obstacles });
        }
        candidates.sort_by_key(|it| (!it.obstacles.is_empty(), Reverse(it.study.date)));
        Ok(candidates)
    }

    pub(super) fn is_fresh(&self) -> bool {
        self.clock.freshness_ms().is_some_and(|age| age <= STALE_MS.min(self.ledger.domain().freshness_limit_ms))
    }

    pub(super) fn gaps(&self, view: &SiteView, person: &Person) -> Result<Vec<CheckGap>> {
        // An erasure may have hidden a study, and what was erased cannot be recognised anyway.
        let is_told = |gap: &&Gap| !matches!(gap, Gap::Record(it) if it.cause == Cause::Erased);
        let mut gaps: Vec<_> = person.gaps.iter().filter(is_told).cloned().map(CheckGap::History).collect();
        let restricted = person.found.current().into_iter().map(|found| &found.details);
        let restricted = restricted.filter(|record| view.extent(Audience::Enquirer, record) == Extent::Existence);
        gaps.extend(
            std::collections::BTreeSet::from_iter(restricted.map(|it| it.site.clone()))
                .into_iter()
                .filter(|site| !self.ledger.has_departed(site).unwrap_or(false))
                .map(CheckGap::Restricted),
        );
        gaps.extend((!person.identifiers.iter().any(|it| self.persons.is_shared(it))).then_some(CheckGap::Unlinked));
        gaps.extend((!self.is_fresh()).then_some(CheckGap::Stale));
        gaps.extend((!self.ledger.has_protocol_2()?).then_some(CheckGap::NotActive));
        Ok(gaps)
    }
}
