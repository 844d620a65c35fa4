//! Works out whose each study, case, referral and evidence copy is, and whether their retention period has ended.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Identifier;

use super::{Hold, INPATIENT_YEARS, Item, Retention};
use crate::catalogue::copies::CopyId;
use crate::catalogue::{self, LocalPatient, StudyRecord, declared, evidence, removal, summary};
use crate::features::consultation::Case;
use crate::features::consultation::referrals::Side;
use crate::features::consultation::referrals::wire::Referral;
use crate::features::encounter_book::LAST_VISITS;
use crate::features::identity::PatientOrders;
use crate::features::pacs;
use crate::features::recognition::PromptUse;
use crate::{DAY_MS, Result};

/// Identifiers of one person that are followed. Nothing is deleted of a person with more.
const IDENTIFIERS_MAX: usize = 256;
/// An earlier study date is that of a device whose clock was never set.
const CREDIBLE_FROM: u32 = 19_850_000;
/// An object that joins its study this much later is a new use of it.
const LATE_OBJECT_MS: u64 = 365 * DAY_MS;
/// The days end latest in this time zone.
const EASTMOST_HOURS: i8 = 14;

/// An item as a plan lists it. The order of fields is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    pub item: Item,
    pub patients: BTreeSet<Identifier>,
    /// As `YYYYMMDD`, like every date here.
    pub last_visit: u32,
    pub bytes: u64,
}

/// What an item belongs to.
#[derive(Clone, Default)]
pub(super) struct Ties {
    pub sites: BTreeSet<SiteId>,
    pub patients: BTreeSet<Identifier>,
    pub studies: BTreeSet<String>,
    pub cases: BTreeSet<String>,
    /// A patient is known only by another hospital's ID.
    pub is_outside: bool,
    last_use: u32,
    /// A case is open or pinned, an identity is under review, or a PACS would bring the study back.
    is_in_use: bool,
    bytes: u64,
}

pub(super) enum Verdict {
    Due(Listed),
    NotDue,
    Held,
    InUse,
}

fn number(day: Day) -> u32 {
    day.compact().parse().unwrap_or(u32::MAX)
}

fn date_at(ms: u64) -> u32 {
    number(Day::at(ms, EASTMOST_HOURS))
}

/// The study date, or the day of receipt if that date looks like a reset clock's.
fn date_of(study: &StudyRecord) -> u32 {
    let [stated, born] =
        [&study.description.study_date, &study.description.birth_date].map(|it| Day::parse(it).map(number));
    let is_reused = study.last_received_ms.saturating_sub(study.first_received_ms) > LATE_OBJECT_MS;
    let credible = stated.filter(|it| *it >= CREDIBLE_FROM && it % 10_000 != 101 && Some(*it) >= born && !is_reused);
    credible.unwrap_or_else(|| date_at(study.last_received_ms).max(stated.unwrap_or(0)))
}

impl Ties {
    /// Adds a case or a prompt that rests on the same evidence copy.
    fn include(&mut self, user: Self) {
        self.sites.extend(user.sites);
        self.patients.extend(user.patients);
        self.studies.extend(user.studies);
        self.cases.extend(user.cases);
        self.is_outside |= user.is_outside;
        self.is_in_use |= user.is_in_use;
        self.last_use = self.last_use.max(user.last_use);
    }
}

fn ties_of_prompt(PromptUse { prompt, decisions }: &PromptUse) -> Ties {
    Ties {
        sites: [prompt.site.clone()].into(),
        patients: prompt.identifiers.iter().chain([&prompt.patient]).cloned().collect(),
        last_use: date_at(decisions.last().map_or(prompt.at, |decision| decision.at).0),
        ..Ties::default()
    }
}

pub(super) fn evidence_of_prompt(prompt: &PromptUse) -> Vec<Item> {
    let kept = prompt.decisions.iter().filter(|decision| decision.evidence.is_some());
    kept.map(|decision| Item::Evidence(decision.study.uid.to_string(), decision.study.copy())).collect()
}

impl Retention {
    /// The evidence copies that a case's reports rest on, and the pins that are kept for its readers.
    pub(super) fn evidence_of_case(&self, case: &Case) -> Result<Vec<Item>> {
        let readings = self.cases.pins_of(&case.id())?.into_iter().map(|pin| pin.promise.reading);
        let pins = readings.map(|reading| (reading.study.clone(), reading.pin()));
        Ok(case.evidence().chain(pins).map(|(study, copy)| Item::Evidence(study, copy)).collect())
    }

    /// `None` if the copy is not here, or no case or prompt rests on it.
    fn ties_of_evidence(&self, study: &str, copy: &CopyId) -> Result<Option<Ties>> {
        let item = Item::Evidence(study.to_owned(), copy.clone());
        let mut users = Vec::new();
        for case in self.cases.resting_on(study)? {
            if self.evidence_of_case(&case)?.contains(&item) {
                users.push(self.ties_of_case(&case));
            }
        }
        for prompt in PromptUse::resting_on(&self.store, study)? {
            if evidence_of_prompt(&prompt).contains(&item) {
                users.push(ties_of_prompt(&prompt));
            }
        }
        let objects = evidence::objects(self.catalogue.view(), study, copy)?;
        let Some(fetched_ms) = objects.iter().map(|object| object.receipt.received_ms).max() else { return Ok(None) };
        if users.is_empty() {
            return Ok(None);
        }
        let mut ties = Ties {
            studies: [study.to_owned()].into(),
            last_use: date_at(fetched_ms),
            bytes: objects.iter().map(|object| object.size).sum(),
            ..Ties::default()
        };
        for user in users {
            ties.include(user);
        }
        Ok(Some(ties))
    }

    /// The date of the last case, referral or recognition prompt under an identifier; 0 if there is none.
    fn last_use(&self, patient: &Identifier) -> Result<u32> {
        let cases = self.cases.naming(patient)?.map(|found| found.map(|case| self.ties_of_case(&case)));
        let referrals = self.cases.referrals_of(std::slice::from_ref(patient))?;
        let referrals = referrals.iter().map(|referral| Ok(self.ties_of_referral(referral)));
        let prompts = PromptUse::naming(&self.store, patient)?.map(|found| found.map(|prompt| ties_of_prompt(&prompt)));
        let mut last_use = 0;
        for ties in cases.chain(referrals).chain(prompts) {
            let ties = ties?;
            if ties.patients.contains(patient) {
                last_use = last_use.max(ties.last_use);
            }
        }
        Ok(last_use)
    }

    /// These identifiers with all that crosswalk rows join to them, even rows that the images contradict.
    pub(super) fn person(&self, known: impl IntoIterator<Item = Identifier>) -> Result<BTreeSet<Identifier>> {
        let (mut person, mut open) = (BTreeSet::new(), Vec::from_iter(known));
        while let Some(identifier) = open.pop().filter(|_| person.len() < IDENTIFIERS_MAX) {
            if person.insert(identifier.clone()) {
                open.extend(self.identities.in_rows_with(&identifier)?);
            }
        }
        Ok(person)
    }

    /// The sites of this node that took part in a case.
    pub(super) fn sites_of(&self, case: &Case) -> BTreeSet<SiteId> {
        let all = case.state.assignments.iter().map(|it| &it.offer.expert.site).chain([case.state.owner()]);
        all.filter(|it| self.audit.config.is_own(it)).cloned().collect()
    }

    /// Whether a reader may still rely on this node for a case's images.
    fn is_pinned(&self, case: &Case) -> bool {
        let now = self.clock.lower_bound();
        !self.cases.pins_of(&case.id()).is_ok_and(|all| all.iter().all(|it| it.promise.until < now))
    }

    pub(super) fn ties_of_case(&self, case: &Case) -> Ties {
        let state = &case.state;
        let patient =
            self.input.filed_as(state.owner().as_str(), &LocalPatient::of(&state.patient.issuer, &state.patient.id));
        Ties {
            sites: if case.is_own() { [state.owner().clone()].into() } else { self.sites_of(case) },
            patients: patient.into_iter().collect(),
            studies: state.studies.iter().map(|it| it.uid.to_string()).collect(),
            cases: [case.id().to_string()].into(),
            is_outside: !case.is_own(),
            last_use: case.entries().map(|it| date_at(it.at.0)).max().unwrap_or(u32::MAX),
            is_in_use: state.is_open || self.is_pinned(case),
            bytes: state.attachments.iter().map(|it| u64::from(it.bytes)).sum(),
        }
    }

    /// A record that two sites of this node share is the sender's.
    pub(super) fn ties_of_referral(&self, referral: &Referral) -> Ties {
        let is_outside = !self.audit.config.is_own(referral.site(Side::Sender));
        let mut ties = Ties {
            sites: [referral.site(if is_outside { Side::Receiver } else { Side::Sender }).clone()].into(),
            cases: referral.letter().consultation.iter().map(ToString::to_string).collect(),
            is_outside,
            last_use: date_at(referral.changed().0),
            is_in_use: referral.is_open(),
            ..Ties::default()
        };
        for it in Side::BOTH.into_iter().filter_map(|side| referral.enclosure(side)) {
            ties.patients.extend(it.patient.numbers.iter().chain([&it.patient.id]).cloned());
            ties.studies.extend(it.studies.iter().map(|uid| uid.as_str().to_owned()));
        }
        ties
    }

    /// A moved study also stays its former patients', whom its originals name.
    pub(super) fn ties_of_study(&self, study: &StudyRecord) -> Result<Ties> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        let mut named = BTreeSet::from([study.patient.clone()]);
        if summary::is_corrected(view, uid)? || study.is_declared() {
            named.extend(
                removal::other_versions(view, uid)?.iter().map(|(_, it)| catalogue::patient_of(&it.description)),
            );
        }
        let cases = Vec::from_iter(self.cases.with_study(uid)?.iter().map(|it| self.ties_of_case(it)));
        Ok(Ties {
            sites: [study.site.parse()?].into(),
            patients: named.iter().filter_map(|it| self.input.filed_as(&study.site, it)).collect(),
            studies: [uid.clone()].into(),
            cases: cases.iter().flat_map(|it| it.cases.clone()).collect(),
            is_outside: false,
            last_use: cases.iter().map(|it| it.last_use).fold(date_of(study), u32::max),
            is_in_use: cases.iter().any(|it| it.is_in_use)
                || (pacs::is_followed(view, uid)? && !declared::is_deleted(view, uid)?)
                || self.identities.is_under_review(study)?,
            bytes: study.bytes,
        })
    }

    /// `None` if the item is not here.
    pub(super) fn ties(&self, item: &Item) -> Result<Option<Ties>> {
        let view = self.catalogue.view();
        match item {
            Item::Study(uid) if removal::is_emptied(view, uid)? => Ok(None),
            Item::Study(uid) => catalogue::study(view, uid)?.map(|it| self.ties_of_study(&it)).transpose(),
            Item::Case(id) => Ok(self.cases.get(id)?.map(|it| self.ties_of_case(&it))),
            Item::Referral(id) => Ok(self.cases.referral(id)?.map(|it| self.ties_of_referral(&it))),
            Item::Evidence(study, copy) => self.ties_of_evidence(study, copy),
        }
    }

    /// A last visit before this date is more than `years` ago, whatever this machine's clock says.
    pub(super) fn cutoff(&self, years: u16) -> u32 {
        number(Day::at(self.clock.lower_bound().0, 0)).saturating_sub(u32::from(years) * 10_000)
    }

    /// The date of a person's last visit, and whether they were ever an inpatient.
    fn last_visit(&self, person: &BTreeSet<Identifier>) -> Result<(u32, bool)> {
        let (mut dates, mut is_inpatient) = (Vec::new(), false);
        for identifier in person {
            dates.extend(self.identities.studies_of(identifier)?.iter().map(date_of));
            dates.push(self.last_use(identifier)?);
            dates.extend((!self.orders.patients_under(identifier).is_empty()).then_some(u32::MAX));
            for as_inpatient in [false, true] {
                let visit = LAST_VISITS.get(&self.store, &(identifier.clone(), as_inpatient))?;
                is_inpatient |= as_inpatient && visit.is_some();
                dates.extend(visit.map(date_at));
            }
        }
        Ok((dates.into_iter().max().unwrap_or(0), is_inpatient))
    }

    /// Whether a site may delete an item that it keeps for `years`.
    pub(super) fn judge(&self, holds: &[Hold], (site, years): (&SiteId, u16), item: Item) -> Result<Verdict> {
        let Some(ties) =
            self.ties(&item)?.filter(|it| it.sites.first() == Some(site) && it.last_use < self.cutoff(years))
        else {
            return Ok(Verdict::NotDue);
        };
        let person = self.person(ties.patients.iter().cloned())?;
        let (visited, is_inpatient) = self.last_visit(&person)?;
        let last_visit = visited.max(ties.last_use);
        Ok(if last_visit >= self.cutoff(if is_inpatient { years.max(INPATIENT_YEARS) } else { years }) {
            Verdict::NotDue
        } else if self.covering(holds, &ties)?.is_some() {
            Verdict::Held
        } else if ties.is_in_use || person.len() == IDENTIFIERS_MAX {
            Verdict::InUse
        } else {
            Verdict::Due(Listed { item, patients: ties.patients, last_visit, bytes: ties.bytes })
        })
    }
}
