//! A project at a holder: the privacy officer's decision, and the selection of studies.
//!
//! Selection starts from the patients whose research consent was noted: when this site issued the code or recorded the
//! grant, or when a tally found it in the ledger.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::wire::Format;
use tessera_policy::{Role, Uid};
use tessera_storage::engine::Batch;

use super::wire::{Answer, NOTE_CHARS_MAX, Question, RESEARCH, STUDIES_MAX};
use super::{Project, Research, ResearchError, Stage, Standing, Terms, name_of};
use crate::catalogue::{Phase, StudyRecord};
use crate::features::consent::RESEARCH_PATIENTS;
use crate::features::deidentified::{Cause, CopyKey, NewCopy, State};
use crate::retry::{Round, retry_on_error, run_checks};
use crate::{Caller, Result, lock, message};

const CERTIFICATE_WAIT: Duration = Duration::from_secs(5);
const BATCH_DAYS: i32 = 30;
const BEIJING_HOURS: i8 = 8;

/// Whether a study of a later day than the application still waits for the end of its period. If it were delivered at
/// once, the day of its arrival would give its subject's date shift away.
pub(crate) fn awaits_batch(study: &StudyRecord, applied_ms: u64, now_ms: u64) -> bool {
    let [applied, received, today] = [applied_ms, study.first_received_ms, now_ms].map(|it| Day::at(it, BEIJING_HOURS));
    // A device's clock may be years ahead.
    let examined = Day::parse(&study.description.study_date).map_or(received, |it| it.min(received));
    let period = |day: Day| (day.since(applied) - 1).div_euclid(BATCH_DAYS);
    examined > applied && period(today) <= period(examined)
}

impl Research {
    /// The projects that ask for the caller's site's studies, newest first.
    pub fn applications(&self, caller: &Caller) -> Result<Vec<Project>> {
        let mut all = self.all()?;
        all.retain(|it| it.is_decided_by(caller));
        all.iter_mut().for_each(|it| it.holders.retain(|site, _| *site == caller.site));
        Ok(all)
    }

    /// Approves or declines a project. Declining an approved one ends it, and closes its copies.
    pub async fn decide(&self, caller: &Caller, id: &[u8; 16], approves: bool, note: String) -> Result<()> {
        let project =
            self.get(id, &caller.site)?.filter(|it| it.is_decided_by(caller) && caller.role == Role::LegalOfficer);
        let (project, id) = (project.ok_or(ResearchError::NotFound)?, hex::encode(id));
        if note.chars().count() > NOTE_CHARS_MAX {
            return Err(ResearchError::Invalid("note").into());
        }
        let (stage, detail) = match self.stage(&project, &caller.site) {
            Stage::Declined | Stage::Ended => return Err(ResearchError::Ended.into()),
            _ if approves => (Stage::Approved, message!("approved the research project {id}")),
            Stage::Approved => (Stage::Ended, message!("ended the research project {id}")),
            _ => (Stage::Declined, message!("declined the research project {id}")),
        };
        let batch = self.audited(caller, &detail)?;
        self.set_standing(&project, &caller.site, Standing { note, ..Standing::at(stage) }, batch)?;
        self.decided.notify(usize::MAX);
        self.copies.sync().await
    }

    pub(super) fn report(
        &self,
        own: &SiteId,
        asker: &SiteId,
        terms: Terms,
        retains_private: bool,
        is_ended: bool,
    ) -> Result<Answer> {
        let only = |stage| Ok(Answer::Project { standing: Standing::at(stage), ready: Vec::new() });
        let mut project = match self.get(&terms.id, own)? {
            _ if terms.site() != *asker => return only(Stage::Declined),
            Some(known) => known,
            None if is_ended || terms.expires <= self.holder.clock.now() => return only(Stage::Ended),
            None if !self.has_contract(own, asker)? => return only(Stage::NoContract),
            None => self.add(own, terms.clone(), retains_private, &BTreeSet::from([own.clone()]), Batch::new())?,
        };
        if project.terms != terms || self.retains_safe_private(&project)? != retains_private {
            return only(Stage::Declined);
        }
        if is_ended {
            project = self.update(&project, Batch::new(), |it| it.is_ended = true)?;
            self.decided.notify(usize::MAX);
        }
        let (stage, mut open) = (self.stage(&project, own), self.copies_of(&project)?);
        if !stage.is_final() && !self.has_contract(own, asker)? {
            return only(Stage::NoContract);
        }
        open.retain(|it| stage == Stage::Approved && !it.is_closed());
        let ready = Vec::from_iter(
            open.iter().filter(|it| it.state == State::Ready).filter_map(|it| Uid::parse(&it.key.uid).ok()),
        );
        let (preparing, is_full) = ((open.len() - ready.len()) as u32, open.len() >= STUDIES_MAX);
        let note = project.holders.remove(own).map(|it| it.note).unwrap_or_default();
        Ok(Answer::Project { standing: Standing { stage, note, preparing, is_full }, ready })
    }

    pub(super) async fn run_holding(self: &Arc<Self>) -> Result<()> {
        let (changes, catalogue) = (&self.holder.validity.changes, &self.holder.catalogue);
        let wake = |is_idle: bool| match is_idle {
            true => vec![self.decided.listen()],
            false => {
                vec![self.decided.listen(), self.copies.on_change(), changes.on_change(), catalogue.on_study_closed()]
            }
        };
        run_checks(&*self.holder.runtime, wake, || self.serve_projects()).await
    }

    /// Returns whether any project is approved, or has news for its researchers.
    pub(crate) async fn serve_projects(self: &Arc<Self>) -> Result<bool> {
        let (mut projects, mut has_work) = (self.all()?, false);
        projects.retain(|it| it.wants_own_studies() && !it.is_ended && !self.has_expired(it));
        self.close_ended()?;
        for project in projects {
            if self.stage(&project, &project.site) == Stage::Approved {
                has_work = true;
                self.tally_daily(&project.site)?;
                retry_on_error(self.add_studies(&project).await, "a project")?;
            }
            if project.is_at_holder() {
                has_work |= self.prompt(&project).await? == Round::Retry;
            } else {
                self.deliver_here(&project).await?;
            }
        }
        Ok(has_work)
    }

    /// Gives this site's researchers its own copies, which need no download.
    async fn deliver_here(&self, project: &Project) -> Result<()> {
        let mut open = self.copies_of(project)?;
        open.retain(|it| it.is_at_holder() && !it.is_closed());
        for copy in &open {
            retry_on_error(self.copies.disclose_here(copy).await, "a study")?;
        }
        let is_full = open.len() >= STUDIES_MAX;
        if let Some(standing) = project.holders.get(&project.site).filter(|it| it.is_full != is_full) {
            self.set_standing(project, &project.site, Standing { is_full, ..standing.clone() }, Batch::new())?;
        }
        Ok(())
    }

    async fn add_studies(self: &Arc<Self>, project: &Project) -> Result<()> {
        // A new consent counts only once it is certified, which wakes nobody.
        let (ledger, runtime) = (&self.holder.ledger, &self.holder.runtime);
        let applied = ledger.replica().size();
        runtime
            .timeout(CERTIFICATE_WAIT, ledger.wait_for(|| (ledger.replica().certified_size() >= applied).then_some(())))
            .await;
        let mut open = self.copies_of(project)?.iter().filter(|it| it.is_at_holder() && !it.is_closed()).count();
        let (this, wanted) = (self.clone(), project.clone());
        for study in runtime.offload(move || this.candidates(&wanted)).await? {
            if open >= STUDIES_MAX {
                break;
            }
            let new = NewCopy {
                set: project.terms.set(),
                holder: project.site.clone(),
                study,
                user: project.terms.lead.clone(),
            };
            open += usize::from(retry_on_error(self.copies.prepare(new).await.map(drop), "a study")? == Round::Done);
        }
        Ok(())
    }

    /// The matching studies without a copy, whose patients may have consented.
    fn candidates(&self, project: &Project) -> Result<BTreeSet<String>> {
        let (patients, mut found) = (RESEARCH_PATIENTS.all(&self.holder.store)?, BTreeSet::new());
        let secret = self.copies.secret(&project.site, project.terms.set());
        for patient in patients {
            for study in self.holder.authoriser.identities.studies_under(&[patient])? {
                let is_whole = study.site == project.site.as_str() && matches!(study.phase, Phase::Complete { .. });
                if !is_whole || !project.terms.criteria.matches(&self.profile(&study)?) {
                    continue;
                }
                let is_wanted =
                    match self.copies.get(&CopyKey::new(&secret.uid(&study.description.study), &project.site))? {
                        Some(it) if it.state == State::Closed(Cause::Empty) => it.since.0 < study.last_received_ms,
                        Some(it) => it.is_closed(),
                        None => !awaits_batch(&study, project.terms.created.0, self.holder.clock.now().0),
                    };
                found.extend(is_wanted.then_some(study.description.study));
            }
        }
        Ok(found)
    }

    /// Tells the researchers' site to ask, if anything has changed since it was last told.
    async fn prompt(&self, project: &Project) -> Result<Round> {
        let states =
            self.copies.select_in(project.terms.set(), |it| project.includes(&it).then_some((it.state, it.since)))?;
        let digest: [u8; 32] = blake3::hash(&encode(&(&project.holders, states))).into();
        let name = name_of(&project.terms.id, &project.site);
        if lock(&self.prompted).get(&name) == Some(&digest) {
            return Ok(Round::Done);
        }
        let (lane, question) =
            ((project.site.clone(), project.terms.site(), RESEARCH), Question::Prompt(project.terms.id));
        let Ok(Answer::Prompted { is_ended }) = self.copies.messages.ask::<Answer>(lane, question.to_bytes()).await
        else {
            return Ok(Round::Retry);
        };
        if is_ended {
            self.update(project, Batch::new(), |it| it.is_ended = true)?;
            self.close_ended()?;
        }
        lock(&self.prompted).insert(name, digest);
        Ok(Round::Done)
    }
}
