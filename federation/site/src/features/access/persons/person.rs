//! Follows links from one identifier to a person's others, and collects the records under all of them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::RecordId;
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, Cause, FoundLink, FoundStudy, History, Problem, Unread};
use tessera_policy::{ConsentId, Identifier, Role, Uid};
use tessera_storage::engine::Ticket;

use super::UnreadableRecords;
use crate::features::audit::{LookupLog, Occasion};
use crate::features::patients::{CONFIRMED, Identities, Links, PatientInput};
use crate::features::policy::LookupGate;
use crate::features::provenance::Ground;
use crate::features::registration::Registrations;
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, KeyError, Need, PatientKeys, Priority};
use crate::ports::Runtime;
use crate::{Caller, Result, SiteConfig, SiteError};

/// Identifiers of one person that are followed. Each costs requests to the core, and any member can write a link.
pub const IDENTIFIERS_MAX: usize = 16;

/// Something that a lookup could not find out. No answer leaves anything out silently.
#[derive(Clone, Debug)]
pub enum Gap {
    /// The keys of a linked identifier could not be obtained.
    Identifier {
        identifier: Identifier,
        error: SiteError,
    },
    /// More than [`IDENTIFIERS_MAX`] identifiers are linked.
    TooManyIdentifiers,
    Record(Problem),
    /// This site knows the patient under another identifier, which the one that was given does not reveal.
    HiddenIdentifier(SiteId),
    /// Studies in this archive that are not in the ledger yet.
    Unregistered {
        count: usize,
        quiet_period_ms: u64,
    },
}

impl Gap {
    /// A study has more recognition decisions than are read. Unlike a chain that is too long, this names an entry.
    pub(crate) fn of_decisions(study: &FoundStudy) -> Self {
        let cause = Cause::Unread(Unread::ChainTooLong { most: None });
        Self::Record(Problem { site: Some(study.details.site.clone()), index: Some(study.place.index), cause })
    }

    /// Whether only the later recognition decisions on a study are missing.
    pub fn is_of_decisions(&self) -> bool {
        matches!(self, Self::Record(Problem { index: Some(_), cause: Cause::Unread(Unread::ChainTooLong { .. }), .. }))
    }
}

/// Everything that the ledger has about a person.
#[derive(Default)]
pub struct Person {
    pub identifiers: Vec<Identifier>,
    pub keys: Vec<IdentifierKey>,
    pub found: History,
    pub gaps: Vec<Gap>,
    /// The identifier that each consent lies under.
    pub consents_under: BTreeMap<ConsentId, Identifier>,
    /// The identifier under which each study record was first found.
    pub(crate) studies_under: BTreeMap<(SiteId, RecordId), Identifier>,
    /// Whose links lead from the given identifier to each further one.
    pub(crate) linked_by: BTreeMap<Identifier, Vec<SiteId>>,
    /// The rows and links that were followed.
    pub(crate) grounds: Vec<Ground>,
    /// Those of them that lead to each further identifier.
    pub(super) paths: BTreeMap<Identifier, Vec<Ground>>,
}

impl Person {
    /// Whether some identifier was not searched, so that a denial or revocation under it would be missed.
    pub fn is_partial(&self) -> bool {
        self.gaps.iter().any(|gap| matches!(gap, Gap::Identifier { .. } | Gap::TooManyIdentifiers))
    }

    /// The same, or some of the records that were found cannot be read.
    pub(crate) fn may_lack_consents(&self) -> bool {
        self.is_partial() || self.gaps.iter().any(|gap| matches!(gap, Gap::Record(it) if it.may_hide_something()))
    }

    /// Whether it is certain that the index has no other study than this one.
    pub(crate) fn has_only(&self, study: &Uid) -> bool {
        let mut records = self.found.current().into_iter();
        self.gaps.is_empty() && records.all(|it| it.details.shown.as_ref().is_some_and(|it| it.study_uid == *study))
    }

    /// The sites whose links lead from the given identifier to a study's record.
    pub(crate) fn sites_linking(&self, holder: &SiteId, record: RecordId) -> &[SiteId] {
        let under = self.studies_under.get(&(holder.clone(), record));
        under.and_then(|under| self.linked_by.get(under)).map_or(&[], Vec::as_slice)
    }

    /// The rows and links that lead there.
    pub(crate) fn path_to(&self, holder: &SiteId, record: RecordId) -> &[Ground] {
        let under = self.studies_under.get(&(holder.clone(), record));
        under.and_then(|under| self.paths.get(under)).map_or(&[], Vec::as_slice)
    }

    /// Whether a consent and a study's record lie under the same identifier.
    pub(crate) fn is_under_one_identifier(&self, consent: &ConsentId, holder: &SiteId, record: RecordId) -> bool {
        self.consents_under.get(consent) == self.studies_under.get(&(holder.clone(), record))
    }

    /// Whether `site` knows the patient under an identifier that this lookup did not reach.
    pub fn is_hidden_by(&self, site: &SiteId) -> bool {
        self.gaps.iter().any(|gap| matches!(gap, Gap::HiddenIdentifier(by) if by == site))
    }

    /// The sites with a link whose other end was not reached.
    fn hiding_sites(&self) -> BTreeSet<SiteId> {
        let links = || self.found.links.iter().filter(|link| link.ended.is_none());
        let is_named = |link: &&FoundLink| link.details.other.is_some();
        let named: BTreeSet<LedgerIndex> = links().filter(is_named).map(|link| link.place.index).collect();
        let hidden = links().filter(|link| !is_named(link) && !named.contains(&link.place.index));
        hidden.map(|link| link.details.site.clone()).collect()
    }

    fn add(&mut self, identifier: Identifier, keys: Vec<IdentifierKey>, found: History) {
        for study in &found.studies {
            let record = (study.details.site.clone(), study.details.record);
            self.studies_under.entry(record).or_insert_with(|| identifier.clone());
        }
        self.consents_under.extend(found.consents.iter().map(|consent| (consent.details.consent, identifier.clone())));
        self.gaps.extend(found.problems.into_iter().map(Gap::Record));
        self.identifiers.push(identifier);
        self.keys.extend(keys);
        self.found.studies.extend(found.studies);
        self.found.amendments.extend(found.amendments);
        self.found.links.extend(found.links);
        self.found.consents.extend(found.consents);
    }
}

/// A further identifier, the site that says so, and the row or link that leads there.
type Step = (Identifier, SiteId, Ground);

/// The breadth-first search over a person's identifiers.
struct Search {
    queue: VecDeque<Identifier>,
    seen: BTreeSet<Identifier>,
    /// Identifiers that other sites' patients share, under which only this node's studies count.
    own_only: BTreeSet<Identifier>,
    /// What this node's own records link to each identifier whose keys were requested ahead.
    linked_here: BTreeMap<Identifier, Vec<Identifier>>,
    /// Why the core did not answer a request for keys. No identifier waits for it again.
    outage: Option<SiteError>,
}

impl Search {
    fn follow(&mut self, person: &mut Person, from: &Identifier, (to, site, ground): Step) {
        if self.seen.len() == IDENTIFIERS_MAX && !self.seen.contains(&to) {
            if !person.gaps.iter().any(|gap| matches!(gap, Gap::TooManyIdentifiers)) {
                person.gaps.push(Gap::TooManyIdentifiers);
            }
        } else if self.seen.insert(to.clone()) {
            let mut sites = person.linked_by.get(from).cloned().unwrap_or_default();
            if !sites.contains(&site) {
                sites.push(site);
            }
            person.linked_by.insert(to.clone(), sites);
            let path = person.paths.get(from).into_iter().flatten().chain([&ground]).cloned().collect();
            person.paths.insert(to.clone(), path);
            person.grounds.push(ground);
            self.queue.push_back(to);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    History,
    OrderCheck,
    /// Nobody waits for it, so it takes only backfill keys.
    Background(Need),
    /// It may serve an emergency or a withdrawal, so the site's share of the keys does not limit it.
    Other,
}

pub struct Persons {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) gate: LookupGate,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) unreadable: Arc<UnreadableRecords>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl Persons {
    /// Whether the rules let the caller look up a patient. It looks up and logs nothing.
    pub fn may_look_up(&self, caller: &Caller, patient: &str) -> Result<bool> {
        Ok(self.gate.refusal(caller, &self.input.parse(patient)?)?.is_none())
    }

    /// Looks up an identifier as it was typed. The lookup is durably logged before this returns.
    pub(crate) async fn look_up(&self, caller: &Caller, typed: &Identifier, occasion: Occasion) -> Result<Person> {
        let (person, logged) = self.search(caller, typed, occasion, Use::Other).await?;
        self.log.durable(logged).await.map(|()| person)
    }

    /// The same for a history, which can list this archive's studies without keys. An identifier whose keys are
    /// unavailable is then both a [`Gap`] and one of the person's.
    pub(crate) async fn look_up_for_history(&self, caller: &Caller, typed: &Identifier) -> Result<Person> {
        let (person, logged) = self.search(caller, typed, Occasion::History, Use::History).await?;
        self.log.durable(logged).await.map(|()| person)
    }

    /// A lookup for an operation that writes more. It must await [`LookupLog::durable`] before it answers.
    pub(crate) async fn look_up_unsynced(&self, caller: &Caller, typed: &Identifier) -> Result<(Person, Ticket)> {
        self.search(caller, typed, Occasion::History, Use::OrderCheck).await
    }

    /// The node's own lookup of one of its patients, whose identifier has no defect. The caller logs it.
    pub(crate) async fn look_up_in_background(
        &self,
        node: &Caller,
        patient: &Identifier,
        need: Need,
    ) -> Result<Person> {
        self.collect(node, patient, Occasion::History, Use::Background(need)).await
    }

    /// Reads the consents under an earlier lookup's identifiers, with the keys that this node still has.
    /// It is not logged, so its answer may only withhold something. It may block.
    pub(crate) fn reread_consents(&self, identifiers: &[Identifier]) -> Result<Person> {
        let mut person = Person::default();
        for identifier in identifiers {
            let keys = self.keys.at_hand(identifier)?;
            let found = history::consents(self.ledger.replica(), &keys)?;
            person.add(identifier.clone(), keys, found);
        }
        Ok(person)
    }

    /// Whether other sites may register studies under this identifier.
    pub(crate) fn is_shared(&self, it: &Identifier) -> bool {
        it.kind().is_person_wide()
            || self.config.shared_issuers.iter().any(|issuer| issuer.eq_ignore_ascii_case(it.issuer().as_str()))
    }

    fn has_studies_here(&self, caller: &Caller, identifier: &Identifier) -> Result<bool> {
        let known = [vec![identifier.clone()], self.links.linked_here(identifier)?].concat();
        Ok(self.identities.studies_in_history(&known)?.iter().any(|study| caller.may_see(&study.site)))
    }

    /// Neither a request nor an encounter states its urgency, so anybody who is being treated counts.
    fn may_be_emergency(&self, caller: &Caller, typed: &Identifier) -> Result<bool> {
        Ok(self.gate.encounters.list(Some(&self.input.aliases(typed)?)).iter().any(|it| it.site == caller.site))
    }

    async fn search(
        &self,
        caller: &Caller,
        typed: &Identifier,
        occasion: Occasion,
        used_for: Use,
    ) -> Result<(Person, Ticket)> {
        // No rule may keep a patient from withdrawing consent at the desk.
        if occasion != Occasion::Revocation && (occasion, caller.role) != (Occasion::Consents, Role::Registrar) {
            self.gate.admit(caller, typed).await?;
        }
        let person = self.collect(caller, typed, occasion, used_for).await?;
        let aliases = [std::slice::from_ref(typed), &person.identifiers].concat();
        if let Some(remaining_ms) = self.gate.encounters.remaining_ms(&aliases) {
            self.keys.keep(&person.identifiers, remaining_ms);
        }
        // The other lookups are for consents and cases. The site's own studies are open to its users anyway.
        let is_look = used_for != Use::Other || occasion == Occasion::Fetch;
        if is_look && person.found.current().iter().any(|study| study.details.site != caller.site) {
            Box::pin(self.admit_look(caller, typed, &person)).await?;
        }
        let logged = self.log.submit_lookup(caller, occasion, &person.identifiers, person.found.current().len())?;
        Ok((person, logged))
    }

    async fn collect(&self, caller: &Caller, typed: &Identifier, occasion: Occasion, used_for: Use) -> Result<Person> {
        // The desk finds the consent to withdraw in the patient's list.
        let is_urgent = matches!(occasion, Occasion::Revocation | Occasion::Consents);
        let priority = if is_urgent { Priority::Urgent } else { Priority::Live };
        let (mut search, mut person) = (self.start(typed, occasion).await?, Person::default());
        // Urgent work gives each identifier one request of its own, which may succeed where another has failed.
        let asks_together = !is_urgent && !matches!(used_for, Use::Background(_));
        while let Some(identifier) = search.queue.pop_front() {
            if asks_together && !search.linked_here.contains_key(&identifier) {
                Box::pin(self.request_keys_ahead(&mut search, &identifier)).await?;
            }
            let outage = match &search.outage {
                Some(outage) if !self.keys.has_all_at_hand(&identifier)? => Some(outage.clone()),
                _ => None,
            };
            let keys = match (outage, used_for) {
                (Some(outage), _) => Err(outage),
                (None, Use::Background(need)) => self.keys.for_background(&identifier, need).await,
                (None, Use::Other) => self.keys.for_reading_as(&identifier, Caching::Forget, priority).await,
                _ if self.keys.is_on_reserve()? && self.may_be_emergency(caller, typed)? => {
                    self.keys.charged_to(&caller.site, &identifier, Caching::Forget).await
                }
                _ => self.keys.within_share(&caller.site, &identifier, Caching::Forget).await,
            };
            if asks_together && let Err(outage @ SiteError::Keys(KeyError::CoreUnreachable { .. })) = &keys {
                search.outage = Some(outage.clone());
            }
            let keys = match keys {
                Ok(keys) => keys,
                Err(error)
                    if used_for == Use::History
                        && !self.ledger.is_observer()
                        && self.has_studies_here(caller, &identifier)? =>
                {
                    person.gaps.push(Gap::Identifier { identifier: identifier.clone(), error });
                    Vec::new()
                }
                // Without a further identifier the rest is still an answer; without the first it is not.
                Err(error) if person.identifiers.is_empty() => return Err(error),
                Err(error) => {
                    person.gaps.push(Gap::Identifier { identifier, error });
                    continue;
                }
            };
            // A chain that a member has filled takes seconds to walk.
            let (replica, with) = (self.ledger.replica().clone(), keys.clone());
            let mut found = self.runtime.offload(move || history::look_up(&replica, &with)).await?;
            drop_unconfirmed(&identifier, &mut found);
            if search.own_only.contains(&identifier) {
                found.studies.retain(|study| self.config.is_own(&study.details.site));
                found.links.clear();
            }
            if let Some(unscoped) = self.unscoped_in_use(&identifier)?
                && search.seen.insert(unscoped.clone())
            {
                search.own_only.insert(unscoped.clone());
                search.queue.push_back(unscoped);
            }
            for step in self.links_from(&search, &identifier, &found)? {
                search.follow(&mut person, &identifier, step);
            }
            self.unreadable.record(&found.problems, self.runtime.monotonic());
            person.add(identifier, keys, found);
        }
        person.gaps.extend(person.hiding_sites().into_iter().map(Gap::HiddenIdentifier));
        Ok(person)
    }

    async fn start(&self, typed: &Identifier, occasion: Occasion) -> Result<Search> {
        let mut queue = VecDeque::from(self.input.meanings(typed)?);
        // Consents stay visible and revocable under whatever identifier they were recorded.
        match matches!(occasion, Occasion::Consents | Occasion::Revocation) {
            true if queue.contains(typed) => {}
            true => queue.push_back(typed.clone()),
            false => self.input.ensure_identifies(&queue[0]).await?,
        }
        let seen = queue.iter().cloned().collect();
        Ok(Search { seen, queue, own_only: BTreeSet::new(), linked_here: BTreeMap::new(), outage: None })
    }

    /// Requests together the keys of all identifiers that the search is already known to reach: `next`, those in the
    /// queue, and those that this node's own records link to them. Another site's link shows only under these keys.
    async fn request_keys_ahead(&self, search: &mut Search, next: &Identifier) -> Result<()> {
        let mut ahead = vec![next.clone()];
        ahead.extend(search.queue.iter().cloned());
        let mut reached = search.seen.clone();
        let mut position = 0;
        while let Some(identifier) = ahead.get(position).cloned() {
            position += 1;
            let linked = match search.linked_here.remove(&identifier) {
                Some(linked) => linked,
                None => self.links.linked_here(&identifier)?,
            };
            for other in &linked {
                if reached.len() < IDENTIFIERS_MAX && reached.insert(other.clone()) {
                    ahead.push(other.clone());
                }
            }
            search.linked_here.insert(identifier, linked);
        }
        if search.outage.is_some() {
            return Ok(());
        }
        match self.keys.prefetch_person(&ahead).await {
            Err(outage @ SiteError::Keys(KeyError::CoreUnreachable { .. })) => search.outage = Some(outage),
            // Each identifier then asks for its own keys, and reports why it gets none.
            Err(error) => tracing::debug!(%error, "failed to obtain a batch of keys"),
            Ok(()) => {}
        }
        Ok(())
    }

    /// The identifiers that are linked to this one, each with the site that says so. The ledger does not name the other
    /// end of a link under a patient ID, so this node's own links come from its records.
    fn links_from(&self, search: &Search, identifier: &Identifier, found: &History) -> Result<Vec<Step>> {
        let own = &self.config.default_site().id;
        let linked_here = match search.linked_here.get(identifier) {
            Some(linked) => linked.clone(),
            None => self.links.linked_here(identifier)?,
        };
        let local =
            linked_here.into_iter().map(|other| (other.clone(), own.clone(), Ground::Row(identifier.clone(), other)));
        let in_force = found.links.iter().filter(|link| link.ended.is_none());
        let named = in_force.filter_map(|link| {
            Some((link.details.other.clone()?, link.details.site.clone(), Ground::Link(link.place.tag)))
        });
        let mut steps = Vec::from_iter(local);
        for (other, site, ground) in named {
            // This node's own correction counts before the ledger has it.
            if !(self.config.is_own(&site) && self.identities.were_separated(identifier, &other)?) {
                steps.push((other, site, ground));
            }
        }
        Ok(steps)
    }

    /// A patient ID without this site's scope, while studies that release 8905e2b registered are still under it.
    fn unscoped_in_use(&self, local: &Identifier) -> Result<Option<Identifier>> {
        let Some(unscoped) = self.identities.unscoped(local) else { return Ok(None) };
        for study in self.identities.studies_of(local)? {
            if self.registrations.get(&study.description.study)?.is_some_and(|known| known.identifier == unscoped) {
                return Ok(Some(unscoped));
            }
        }
        Ok(None)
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
