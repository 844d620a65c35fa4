//! A patient's history across sites, from the local replica: keys, chains, links to the person's other numbers.
//! No answer says "no history": it says what was found under a number, as of when, and what could not be told.
//! Not here: the walk itself, which is federation's, and what may be shown of other sites' images, which is policy's.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::RecordId;
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, FoundLink, FoundStudy, History};
use tessera_policy::{ConsentId, Identifier, PersonName};
use tessera_site::catalogue::StudyRecord;
use tessera_site::catalogue::copies::{self, CopyId, CopyRecord, Shown};

use super::Member;
use super::identity::input::CONFIRMED;
use super::lookups::{Asked, Occasion};
use crate::control::wire::{HistoryCall, HistoryDone, HistoryStudy};

/// Numbers of one person that are followed: each costs questions to the core, and any member can write a link.
const IDENTIFIERS_MAX: usize = 16;
/// Different spellings of names that are held against each other.
const NAMES_MAX: usize = 32;

/// Everything that the ledger has of a person, and what could not be told.
#[derive(Default)]
pub struct Person {
    pub identifiers: Vec<Identifier>,
    /// With which all this was found.
    pub keys: Vec<IdentifierKey>,
    pub found: History,
    /// Under which number each study record was found first.
    studies_under: BTreeMap<(SiteId, RecordId), Identifier>,
    /// Whose links lead to a further number from the one that was asked for. Any site can write a link, by mistake too.
    linked_by: BTreeMap<Identifier, Vec<SiteId>>,
    /// Under which number each consent lies.
    pub consents_under: BTreeMap<ConsentId, Identifier>,
    pub missing: Vec<String>,
    /// A further number could not be looked under: what the patient takes back there is not seen here.
    pub is_partial: bool,
    /// Sites that know the patient under a further number, which they name to nobody who comes with this one.
    pub hidden_by: BTreeSet<SiteId>,
}

impl Person {
    /// Whose links have an end that no number here leads to.
    fn hide(&self) -> BTreeSet<SiteId> {
        let links = || self.found.links.iter().filter(|link| link.ended.is_none());
        let is_named = |link: &&FoundLink| link.details.other.is_some();
        let named: BTreeSet<LedgerIndex> = links().filter(is_named).map(|link| link.place.index).collect();
        let hidden = links().filter(|link| !is_named(link) && !named.contains(&link.place.index));
        hidden.map(|link| link.details.site.clone()).collect()
    }
}

impl Member {
    /// Follows links from an identifier, as it was typed, to the person's others. The lookup is logged first.
    pub async fn person(&self, typed: &Identifier, asked: Asked<'_>) -> anyhow::Result<Person> {
        let mut person = Person::default();
        let mut queue = VecDeque::from(self.meanings(typed)?);
        // Consents stay visible and revocable under whatever they were recorded.
        let is_about_consents = matches!(asked.occasion, Occasion::Consents | Occasion::Revocation);
        if is_about_consents && !queue.contains(typed) {
            queue.push_back(typed.clone());
        }
        if !is_about_consents {
            self.ensure_identifies(&queue[0]).await?;
        }
        let mut seen: BTreeSet<Identifier> = queue.iter().cloned().collect();
        let mut own_only = BTreeSet::new();
        while let Some(identifier) = queue.pop_front() {
            let keys = match self.keys_of(&identifier, false).await {
                Ok(keys) => keys,
                // The first number must be answered for; without a further one the rest still counts.
                Err(error) if person.identifiers.is_empty() => return Err(error),
                Err(error) => {
                    person.missing.push(format!("records under {identifier}: {error:#}"));
                    person.is_partial = true;
                    continue;
                }
            };
            // A chain that somebody filled takes seconds to walk.
            let (replica, with) = (self.replica.clone(), keys.clone());
            let mut found = tokio::task::spawn_blocking(move || history::look_up(&replica, &with)).await??;
            drop_unconfirmed(&identifier, &mut found);
            if own_only.contains(&identifier) {
                found.studies.retain(|study| self.is_own(&study.details.site));
                found.links.clear();
            }
            // Release 8905e2b registered it under an issuer that other sites' patients share.
            if let Some(unscoped) = self.not_yet_scoped(&identifier)?.filter(|unscoped| seen.insert(unscoped.clone())) {
                own_only.insert(unscoped.clone());
                queue.push_back(unscoped);
            }
            for (other, site) in self.leads_from(&identifier, &found)? {
                if seen.len() == IDENTIFIERS_MAX && !seen.contains(&other) {
                    let why = format!(
                        "more than {IDENTIFIERS_MAX} identifiers are linked; the remaining links were not followed"
                    );
                    person.is_partial = true;
                    if !person.missing.contains(&why) {
                        person.missing.push(why);
                    }
                } else if seen.insert(other.clone()) {
                    let mut sites = person.linked_by.get(&identifier).cloned().unwrap_or_default();
                    if !sites.contains(&site) {
                        sites.push(site);
                    }
                    person.linked_by.insert(other.clone(), sites);
                    queue.push_back(other);
                }
            }
            for study in &found.studies {
                let record = (study.details.site.clone(), study.details.record);
                person.studies_under.entry(record).or_insert_with(|| identifier.clone());
            }
            person.missing.extend(found.problems.iter().map(|problem| {
                let site = problem.site.as_ref().map_or_else(|| "a site".to_owned(), ToString::to_string);
                format!("a record of {site}: {}", problem.cause)
            }));
            self.note_unreadable(&found.problems);
            let under = found.consents.iter().map(|consent| (consent.details.consent, identifier.clone()));
            person.consents_under.extend(under);
            person.identifiers.push(identifier);
            person.keys.extend(keys);
            person.found.studies.extend(found.studies);
            person.found.amendments.extend(found.amendments);
            person.found.links.extend(found.links);
            person.found.consents.extend(found.consents);
        }
        person.hidden_by = person.hide();
        person.missing.extend(person.hidden_by.iter().map(|site| {
            format!(
                "{site} also knows the patient under another identifier, which a lookup by this one does not reveal: \
                 search by resident ID number, passport number or similar as well"
            )
        }));
        self.note_lookup(&person, asked).await?;
        Ok(person)
    }

    /// The numbers that are linked with one, and by whom. This node's own links stand in the ledger without the other
    /// number where that one is a hospital's.
    fn leads_from(&self, identifier: &Identifier, found: &History) -> anyhow::Result<Vec<(Identifier, SiteId)>> {
        let own = &self.config.default_site().id;
        let here = self.linked_here(identifier)?.into_iter().map(|other| (other, own.clone()));
        let links = found.links.iter().filter(|link| link.ended.is_none());
        let named = links.filter_map(|link| Some((link.details.other.clone()?, link.details.site.clone())));
        Ok(here.chain(named).collect())
    }

    /// The answer for people and programs.
    pub async fn history(self: &Arc<Self>, call: &HistoryCall) -> anyhow::Result<HistoryDone> {
        let identifier = self.parse_patient(&call.id)?;
        let asked = Asked { occasion: Occasion::History, user: &call.user };
        let (this, person) = (self.clone(), self.person(&identifier, asked).await?);
        tokio::task::spawn_blocking(move || this.history_of(&identifier, person)).await?
    }

    /// Blocks for the disk.
    fn history_of(&self, identifier: &Identifier, mut person: Person) -> anyhow::Result<HistoryDone> {
        let missing = std::mem::take(&mut person.missing);
        let mut done = HistoryDone { patient: identifier.to_string(), missing, ..HistoryDone::default() };
        done.ledger_size = self.replica.size().0;
        (done.as_of, done.freshness_ms) = self.as_of();
        for study in person.found.current() {
            let site = study.details.site.as_str().to_owned();
            let here = self.config.site.iter().any(|own| own.id.as_str() == site);
            let mut shown = HistoryStudy {
                site_name: self.site_name(&study.details.site)?,
                site,
                revision: study.details.revision,
                here,
                certified: study.place.certified,
                record: study.details.record.to_string(),
                ..HistoryStudy::default()
            };
            self.say_how_it_was_reached(&person, study, &mut shown)?;
            if let Some(open) = &study.details.shown {
                shown.study_uid = open.study_uid.as_str().to_owned();
                shown.study_date = open.study_date.as_ref().map(ToString::to_string).unwrap_or_default();
                shown.modalities = open.modalities.iter().map(|modality| modality.as_str().to_owned()).collect();
                shown.body_region = open.body_region.to_string();
                shown.objects = open.objects;
                shown.state = open.state.to_string();
                self.say_what_is_here(&person, &mut shown)?;
            }
            done.studies.push(shown);
        }
        done.names_disagree = names_disagree(done.studies.iter().map(|study| study.patient_name.as_str()));
        done.missing.extend(self.unregistered(&person, &done)?);
        if done.studies.is_empty() {
            done.hints = self.hints(identifier)?;
        }
        Ok(done)
    }

    /// Says how many of the person's studies in this archive are not in the ledger yet.
    fn unregistered(&self, person: &Person, done: &HistoryDone) -> anyhow::Result<Option<String>> {
        let mut locals: BTreeSet<Identifier> = person.identifiers.iter().cloned().collect();
        for identifier in &person.identifiers {
            locals.extend(self.paired_with(identifier)?.into_iter().filter(|paired| paired.1).map(|paired| paired.0));
        }
        let mut count = 0;
        for local in &locals {
            for uid in self.studies_of(local)?.into_iter().map(|study| study.description.study) {
                let is_listed = done.studies.iter().any(|study| study.here && study.study_uid == uid);
                count += usize::from(!is_listed && self.is_awaiting_registration(&uid)?);
            }
        }
        let quiet_s = self.config.archive.quiet_period_ms.div_ceil(1_000);
        Ok((count > 0).then(|| {
            format!("{count} studies at this hospital are not registered yet, which happens {quiet_s} s after their last image")
        }))
    }

    /// Which number a record lies under and by whose links, where that is not the number that was asked for.
    fn say_how_it_was_reached(
        &self,
        person: &Person,
        study: &FoundStudy,
        shown: &mut HistoryStudy,
    ) -> anyhow::Result<()> {
        let record = (study.details.site.clone(), study.details.record);
        let Some(under) = person.studies_under.get(&record) else { return Ok(()) };
        let Some(sites) = person.linked_by.get(under) else { return Ok(()) };
        shown.under = under.to_string();
        shown.linked_by = sites.iter().map(|site| self.site_name(site)).collect::<anyhow::Result<_>>()?;
        Ok(())
    }

    /// What this archive has of a record's study, and whether something of another patient's is in the way.
    fn say_what_is_here(&self, person: &Person, shown: &mut HistoryStudy) -> anyhow::Result<()> {
        let view = &**self.archive.engine();
        let is_open = |copy: &CopyRecord| matches!(self.copy_closed(copy, None), Ok(None));
        let is_place = |copy: &CopyId| {
            let same = |study: &FoundStudy| study.details.record == copy.record && study.details.site == copy.holder;
            person.found.studies.iter().any(same)
        };
        let of_row =
            |copy: &CopyRecord| copy.id.holder.as_str() == shown.site && copy.id.record.to_string() == shown.record;
        let own_site = |study: &FoundStudy| self.config.site.iter().any(|own| own.id == study.details.site);
        let same_uid = |study: &FoundStudy| {
            study.details.shown.as_ref().is_some_and(|open| open.study_uid.as_str() == shown.study_uid)
        };
        let registered = person.found.studies.iter().any(|study| own_site(study) && same_uid(study));
        let is_own = |own: &StudyRecord| registered || self.is_of(&person.identifiers, own);
        let found = copies::of_patient(view, &shown.study_uid, is_own, is_place, &is_open)?;
        shown.collides = found.collides;
        let described = match found.shown {
            Some(Shown::Own(own)) => Some(*own),
            // A copy that can't be judged is not shown; the fetch says why.
            Some(Shown::Copy(copy)) => Some(copy.study),
            None => None,
        };
        let row_copy =
            copies::of_study(view, &shown.study_uid)?.into_iter().any(|copy| of_row(&copy) && is_open(&copy));
        shown.copy_here = !shown.here && row_copy;
        if let Some(study) = described {
            shown.patient_name = study.description.patient_name;
            shown.description = study.description.study_description;
        }
        Ok(())
    }

    /// Whether a study of this archive is the person's with these numbers, by its own number or by the crosswalk.
    pub(super) fn is_of(&self, numbers: &[Identifier], own: &StudyRecord) -> bool {
        // What can't be resolved is nobody's.
        self.resolve(own)
            .is_ok_and(|found| numbers.iter().any(|number| *number == found.local || found.linked.contains(number)))
    }
}

/// Removes what must not join records: studies directly under an identifier with a defect, and links to or from one
/// that no operator has confirmed. Release 8905e2b wrote both.
fn drop_unconfirmed(under: &Identifier, found: &mut History) {
    if under.defect().is_some() {
        found.studies.clear();
    }
    found.links.retain(|link| {
        let defect = under.defect().or_else(|| link.details.other.as_ref()?.defect());
        defect.is_none_or(|defect| defect.can_be_confirmed() && link.details.evidence >= CONFIRMED)
    });
}

/// Whether two of the names are, as far as their spellings tell, two persons'.
fn names_disagree<'a>(names: impl Iterator<Item = &'a str>) -> bool {
    let names: BTreeSet<&str> = names.collect();
    let names: Vec<PersonName> = names.into_iter().filter_map(PersonName::read).take(NAMES_MAX).collect();
    names.iter().enumerate().any(|(at, name)| names[..at].iter().any(|other| other.contradicts(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_persons_names_disagree_and_two_spellings_do_not() {
        let table: [(&[&str], bool); 4] = [
            (&["", "Zhang^San=张^三", "ZHANG^SAN", "张三"], false),
            (&["ZHANG^SAN", "张三", "李四"], true),
            (&["Phantom^One", "Phantom^Two"], true),
            (&[], false),
        ];
        for (names, expected) in table {
            assert_eq!(names_disagree(names.iter().copied()), expected, "{names:?}");
        }
    }
}
