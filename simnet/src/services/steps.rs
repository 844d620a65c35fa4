//! Carries out a hospital's part of the plan's [`Script`]. A step is repeated until it succeeds, also after a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::{Lane, LedgerSize};
use tessera_federation::history::{self, History};
use tessera_policy::{ConsentDecision, Purpose};
use tessera_site::features::consent::{GrantConsent, IssueCode};
use tessera_site::features::disclosure::FetchStudy;
use tessera_site::submission::CommandContext;
use tessera_site::{Caller, Result, catalogue};
use tessera_storage::engine::Batch;

use super::Services;
use super::merges::Handout;
use super::witness::{local_id, presented_id};
use super::workload::OBJECTS;
use crate::clock::now_us;
use crate::images::Examination;
use crate::journal::Promise;
use crate::network::Host;
use crate::runtime::NodeRuntime;
use crate::script::{Action, Moment, Person, Script, Step};

const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// How often a step looks for its [`Moment`].
const LOOK: Duration = Duration::from_millis(2);

/// How far the script has come. Merges are named by their retired person.
#[derive(Default)]
pub(super) struct Progress {
    steps_done: BTreeMap<Host, usize>,
    pub deciding: BTreeSet<Host>,
    pub township: super::township::Township,
    pub handouts: Vec<Handout>,
    /// The merges whose undoing was acknowledged.
    pub undone: BTreeSet<Person>,
    /// A certified size that has all the entries of the correction.
    pub corrected_at: BTreeMap<Person, LedgerSize>,
    /// The studies whose recall a hospital has confirmed.
    pub recalled: BTreeSet<(Host, Examination)>,
    /// When each opt-out was acknowledged.
    pub opted_out_ms: BTreeMap<Person, u64>,
}

pub(super) async fn sleep_until(at_ms: u64) {
    NodeRuntime::sleep(Duration::from_micros((at_ms * 1000).saturating_sub(now_us()))).await;
}

impl Services {
    pub(super) fn script(&self) -> &Script {
        &self.world.plan.script
    }

    pub(super) async fn run_script(&self) {
        self.note_unassessed().unwrap_or_else(|error| self.judge(&error));
        let watches = futures::future::join_all(self.script().merges().map(|merge| self.watch_merge(merge)));
        futures::join!(self.activate_protocol(), self.run_pulse(), self.run_steps(), watches, self.watch_leases());
    }

    fn note_unassessed(&self) -> Result<()> {
        let base = &self.site.base;
        if base.ledger.progress().size == 0 && base.commands.outbox().waiting() == 0 {
            for study in catalogue::changed_after(base.catalogue.view(), "", usize::MAX)? {
                self.site
                    .registration
                    .registrations
                    .get(&study)?
                    .inspect(|_| self.note("registered study awaits assessment at a download"));
            }
        }
        Ok(())
    }

    /// Without a workload, no staff are there to do it.
    async fn activate_protocol(&self) {
        let is_done = || match self.witness.site_move {
            Some(_) => self.witness.progress().township.case.is_some(),
            None => self.site.base.ledger.has_protocol_3().unwrap_or(false),
        };
        while self.world.plan.commands == 0 && !is_done() {
            self.govern(false).await.unwrap_or_else(|error| self.judge(&error));
            NodeRuntime::sleep(RETRY_PAUSE).await;
        }
    }

    async fn run_pulse(&self) {
        while let Some(pulse) = self.script().pulse.filter(|it| now_us() < it.until_ms * 1000) {
            let draft = CommandContext::None.draft(Lane::Bulk, KIND_NOTHING, Vec::new(), None);
            self.site.base.commands.enqueue(vec![draft], Batch::new()).err().inspect(|error| self.judge(error));
            NodeRuntime::sleep(Duration::from_millis(pulse.every_ms)).await;
        }
    }

    async fn run_steps(&self) {
        let done = self.witness.progress().steps_done.get(&self.host).copied().unwrap_or(0);
        for step in Vec::from_iter(self.script().steps_of(self.host).skip(done)) {
            sleep_until(step.at_ms).await;
            while step.when.is_some_and(|moment| !self.is_at(moment)) {
                NodeRuntime::sleep(LOOK).await;
            }
            while let Err(error) = self.take_step(step).await {
                self.judge(&error);
                if matches!(step.action, Action::Fetch | Action::GrantByPhone) {
                    break;
                }
                NodeRuntime::sleep(RETRY_PAUSE).await;
            }
            self.world.journal.tell(&format!("{}, person {}: {:?}", self.host, step.person.0, step.action));
            *self.witness.progress().steps_done.entry(self.host).or_default() += 1;
        }
    }

    fn is_at(&self, moment: Moment) -> bool {
        let ledger = self.site.base.ledger.progress();
        match moment {
            Moment::Downloading => ledger.size > 0 && !ledger.caught_up,
            Moment::Deciding => self.witness.progress().deciding.contains(&self.host),
        }
    }

    async fn take_step(&self, step: &Step) -> Result<()> {
        self.situation_of(step)?.into_iter().for_each(|situation| self.note(situation));
        let (person, to) = (step.person, step.to.unwrap_or(self.host));
        match step.action {
            Action::Examine { study } => self.examine(person.study(study)).await,
            Action::Correct { study } => self.correct(person.study(study)).await,
            Action::Erase { study } => self.erase(person.study(study)).await,
            Action::LoadRow => self.change_row(person.patient(), false).await,
            Action::RemoveRow => self.change_row(person.patient(), true).await,
            Action::Grant => self.grant_at_desk(self.caller(), person, to).await,
            Action::OptOut => {
                self.site.consent.consents.opt_out(&self.caller(), &self.named(person), None).await?;
                self.witness.progress().opted_out_ms.entry(person).or_insert(now_us() / 1000);
                Ok(())
            }
            Action::Fetch => self.fetch_all(person).await,
            Action::Merge { into } => self.merge(person, into).await,
            Action::UndoMerge => self.undo_merge(person).await,
            Action::Film { of, study } => self.hand_film(person, of, study).await,
            Action::Credential => self.hand_credential(person).await,
            Action::GrantByPhone => self.grant_by_phone(person, to).await,
        }
    }

    /// The rare state that a step meets, for a scenario to require.
    fn situation_of(&self, step: &Step) -> Result<Option<&'static str>> {
        let History { studies, links, consents, .. } = self.records_of(step.person)?;
        let is_behind = !self.site.base.ledger.progress().caught_up;
        let shows_ended_link = links.iter().any(|it| it.ended.is_none())
            && self.witness.unlinked_since(self.host, step.person.patient()).is_some();
        Ok(Some(match step.action {
            Action::LoadRow if is_behind && shows_ended_link => "row loaded while the replica shows its ended link",
            Action::RemoveRow if links.iter().any(|it| !it.place.certified) => "row of an uncertified link removed",
            Action::Examine { .. } if studies.iter().any(|it| !it.place.certified) => "study after an uncertified one",
            Action::OptOut if consents.iter().any(|it| !it.place.certified) => "denial after an uncertified consent",
            Action::Erase { .. } if is_behind && studies.is_empty() => "erasure of a record that the replica lacks",
            _ => return Ok(None),
        }))
    }

    /// What the replica has under the person's true keys.
    pub(super) fn records_of(&self, person: Person) -> Result<History> {
        Ok(history::look_up(self.site.base.ledger.replica(), &self.witness.keys_of(person.patient()))?)
    }

    /// The identifier that the person presents.
    pub(super) fn named(&self, person: Person) -> String {
        let awaits_link = self.script().late_links().any(|link| link.person == person && now_us() < link.at_ms * 1000);
        let has_document = (self.script().has_document(person) && !awaits_link) || self.is_villager(person.patient());
        let identifier = if has_document { presented_id } else { local_id };
        identifier(person.patient()).reveal_command_form()
    }

    async fn examine(&self, study: u32) -> Result<()> {
        (0..OBJECTS).try_for_each(|object| self.ingest(study, object).map(drop))?;
        let store = &self.site.base.store;
        store.durable(store.submit(Batch::new())?).await
    }

    pub(super) async fn grant_at_desk(&self, caller: Caller, person: Person, to: Host) -> Result<()> {
        let (service, patient, scope) = (&self.site.consent, self.named(person), self.scope(to));
        let issued = service.codes.issue(&caller, IssueCode { patient: patient.clone(), scope: scope.clone() }).await?;
        service.consents.grant(&caller, GrantConsent { patient, scope, code: Some(issued.reveal()) }).await.map(drop)
    }

    /// The studies that the person's history lists here.
    pub(super) async fn listed_for(&self, person: Person) -> Result<Vec<Examination>> {
        let entries = self.site.history.of(&self.caller(), &self.named(person)).await?.studies;
        Ok(entries.into_iter().filter_map(|entry| Examination::of_uid(&entry.study?.study_uid)).collect())
    }

    async fn fetch_all(&self, person: Person) -> Result<()> {
        for listed in self.listed_for(person).await?.into_iter().filter(|it| it.host != self.host) {
            let study = listed.study_uid().to_string();
            let guard = self.site.base.catalogue.lock_study(&study).await;
            let request = FetchStudy { patient: self.named(person), study, purpose: Purpose::Treatment, holder: None };
            let fetched = self.site.disclosure.retrieval.fetch(&self.caller(), &request, Arc::new(drop), &guard).await;
            fetched.err().inspect(|error| self.judge(error));
        }
        Ok(())
    }

    /// At the end, the ledger has each denial, and the link of an examined person exactly if the row is there.
    pub(super) fn check_script(&self) -> Result<()> {
        for &Step { person, action, .. } in self.script().steps_of(self.host) {
            let found = self.records_of(person)?;
            let is_linked = found.links.iter().any(|it| it.ended.is_none() && it.details.site == self.caller().site);
            let is_denied = found.consents.iter().any(|it| it.details.terms.decision() == ConsentDecision::Deny);
            let what = match (action, self.script().keeps_row(self.host, person)) {
                (Action::Examine { .. }, true) if !is_linked => "a row and no link",
                (Action::Examine { .. }, false) if is_linked => "a link and no row",
                (Action::OptOut, _) if !is_denied => "a denial that nobody finds",
                _ => continue,
            };
            self.breach(Promise::NothingLost, format!("person {} has {what}", person.0));
        }
        self.script().merges().try_for_each(|merge| self.check_copies_closed(merge))
    }
}
