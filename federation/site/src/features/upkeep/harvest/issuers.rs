//! Lets an operator say that an issuer which a device or a cloud states means nothing, and proposes that where it helps.
//!
//! The rule itself is in [`stated_issuers`]. This module reviews it, saves it and applies it to the catalogued studies.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_policy::Issuer;
use tessera_storage::engine::Batch;

use super::{HarvestError, Harvests};
use crate::catalogue::stated_issuers::{self, Progress, RULES_MAX, Rule, Stated};
use crate::catalogue::{self, Description, Phase, StudyRecord, backlog, holds};
use crate::features::audit::Action;
use crate::features::patients::{Refiling, RefilingOutcome};
use crate::retry::RETRY_PAUSE_MAX;
use crate::store::journal::wire::Kind;
use crate::store::tables;
use crate::text::Message;
use crate::{Caller, lock, message};

type Result<T> = std::result::Result<T, HarvestError>;

/// The newest studies, from which the sources and the proposals are read.
const SAMPLED_MAX: usize = 500;
/// An issuer as rare as this among a source's studies is taken for another hospital's, and is not proposed.
const RARE_ONE_IN: u64 = 10;
/// The studies that a preview reads.
pub(super) const PREVIEWED_MAX: usize = 200_000;
pub(super) const PAGE: usize = 256;
/// The longest name of a source.
const SOURCE_BYTES_MAX: usize = 64;
/// How long the warnings rest on one survey. Every request for the status reads them.
const SURVEY_KEPT_MS: u64 = 300_000;
/// A refiled study that is older than this is registered in the backlog's turn.
const LIVE_DAYS: i32 = 7;

#[derive(Serialize, Deserialize)]
struct Decision {
    stated: Stated,
    is_ignored: bool,
}

impl Decision {
    fn into_rule(self) -> Rule {
        // A cloud's studies follow as after a change of its table.
        let progress = if self.stated.is_of_cloud() { Progress::Done } else { Progress::Refiling(String::new()) };
        Rule { stated: self.stated, is_ignored: self.is_ignored, progress }
    }
}

tables! {
    /// Site, source and issuer: whether an operator has that issuer of patient IDs ignored.
    ISSUER_DECISIONS: Table<str, Decision> {
        number: 880, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: Never("their number is limited"),
    }
}

/// One source's issuer at one site. A cloud's site is the one that manages it.
#[derive(Clone)]
pub struct SourceIssuer {
    pub site: String,
    /// Empty for STOW-RS and imported files.
    pub source: String,
    /// `NAME.*` stands for issuers that differ from patient to patient.
    pub issuer: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IssuerState {
    Counts,
    /// It counts, and ignoring it would link the source's studies.
    Proposed,
    Ignored,
    /// The last decision is being applied to the catalogued studies.
    Changing,
}

pub struct IssuerStatus {
    pub subject: SourceIssuer,
    pub is_cloud: bool,
    pub state: IssuerState,
}

/// What a decision does to the studies so far. A cloud's studies gain or lose their hospital instead of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IssuerEffect {
    pub changed: u64,
    pub linked: u64,
    pub unlinked: u64,
    /// They go to the identity review: both sides of a contradiction, also a study that keeps its issuer.
    pub conflicts: u64,
    /// The node has more studies than were counted.
    pub is_partial: bool,
}

/// One source's studies among the newest.
#[derive(Default)]
struct Sample {
    studies: Vec<StudyRecord>,
    /// The issuers that can be ignored.
    issuers: Vec<Stated>,
}

/// The issuers in use, each with whether ignoring it would help.
pub(super) type Survey = BTreeMap<Stated, bool>;

/// Whether an issuer means something only because a source states it.
fn is_ignorable(harvests: &Harvests, stated: &Stated) -> bool {
    let pattern = stated.pattern.as_str();
    Issuer::parse(pattern).is_ok()
        && !catalogue::is_upload_issuer(pattern)
        && harvests.identities.issuers.of_study(&stated.site, pattern).as_str() != pattern
}

/// The issuers that the caller's sources have stated lately, and those that were decided on. It may block.
pub fn source_issuers(harvests: &Harvests, caller: &Caller) -> Result<Vec<IssuerStatus>> {
    let mut all = harvests.issuer_statuses(harvests.survey()?)?;
    all.retain(|status| caller.may_see(&status.subject.site));
    Ok(all)
}

/// One warning for each source whose studies a decision would link. It may block.
pub fn issuer_warnings(harvests: &Harvests) -> Result<Vec<Message>> {
    let mut proposed = harvests.issuer_statuses(harvests.recent_survey()?)?;
    proposed.retain(|status| status.state == IssuerState::Proposed);
    proposed
        .dedup_by(|one, other| one.subject.site == other.subject.site && one.subject.source == other.subject.source);
    let warning = |status: &IssuerStatus| {
        let source = source_name(&status.subject.source);
        let issuer = &status.subject.issuer;
        message!(
            "most recent studies from {source} link to nobody, because they state the issuer {issuer}; ignore it in \
             the console, under Devices"
        )
    };
    Ok(proposed.iter().map(warning).collect())
}

fn source_name(source: &str) -> Message {
    if source.is_empty() { message!("uploads and imported files") } else { Message::verbatim(source) }
}

/// Counts what a decision would do, and changes nothing.
pub async fn preview_issuer(
    harvests: &Arc<Harvests>,
    caller: &Caller,
    subject: &SourceIssuer,
    is_ignored: bool,
) -> Result<IssuerEffect> {
    let stated = harvests.checked_issuer(caller, subject)?;
    let this = harvests.clone();
    let count = move || match stated.is_of_cloud() {
        true => this.effect_in_cloud(&stated, is_ignored),
        false => this.effect_at_site(&stated, is_ignored),
    };
    harvests.runtime.offload(count).await
}

/// Saves a decision. It holds for new studies at once, and a worker applies it to the others.
pub async fn decide_issuer(
    harvests: &Harvests,
    caller: &Caller,
    subject: &SourceIssuer,
    is_ignored: bool,
) -> Result<()> {
    let stated = harvests.checked_issuer(caller, subject)?;
    let source = source_name(&stated.source);
    let issuer = &stated.pattern;
    let detail = if is_ignored {
        message!("the issuer {issuer} from {source} is ignored")
    } else {
        message!("the issuer {issuer} from {source} counts")
    };
    let mut batch = harvests.audit.batch(caller, Action::DeviceChanged, detail)?;
    let key = format!("{}\n{}\n{}", stated.site, stated.source, stated.pattern);
    let decision = Decision { stated, is_ignored };
    ISSUER_DECISIONS.put(&harvests.store, &mut batch, key.as_str(), &decision);
    stated_issuers::put_rule(&mut batch, &decision.into_rule());
    let ticket = {
        let _writing = harvests.catalogue.lock();
        harvests.store.submit(batch)?
    };
    harvests.issuer_decided.fire();
    harvests.audit.durable(ticket).await?;
    Ok(harvests.catalogue.await_copy().await?)
}

impl Harvests {
    fn checked_issuer(&self, caller: &Caller, subject: &SourceIssuer) -> Result<Stated> {
        let view = self.catalogue.view();
        let SourceIssuer { site, source, issuer } = subject;
        let (stated, is_valid) = if self.is_cloud(source) {
            let stated = Stated::of_cloud(source, issuer);
            let is_valid = self.manages(caller, source) && stated.differs_by_patient();
            (stated, is_valid)
        } else {
            let stated = Stated::new(site, source, issuer);
            let is_valid = self.config.sites.iter().any(|own| own.id.as_str() == site.as_str())
                && caller.may_see(site)
                && source.len() <= SOURCE_BYTES_MAX
                && !source.contains(char::is_control)
                // The configuration may have given it a meaning since it was ignored.
                && (is_ignorable(self, &stated) || stated_issuers::is_ignored(view, &stated)?);
            (stated, is_valid)
        };
        let has_room = stated_issuers::rules(view)?.len() < RULES_MAX || stated_issuers::rule(view, &stated)?.is_some();
        if !is_valid || !has_room {
            let why = message!("this issuer cannot be ignored for this source; choose one from the list");
            return Err(HarvestError::invalid("issuer", why.carried()));
        }
        Ok(stated)
    }

    fn survey(&self) -> Result<Survey> {
        let mut survey = self.survey_devices()?;
        for cloud in self.pacs.clouds() {
            survey.extend(self.survey_cloud(cloud)?);
        }
        *lock(&self.surveyed) = Some((self.runtime.monotonic(), survey.clone()));
        Ok(survey)
    }

    fn recent_survey(&self) -> Result<Survey> {
        let kept = lock(&self.surveyed).clone();
        match kept {
            Some((at, survey)) if self.runtime.monotonic().since(at) < SURVEY_KEPT_MS => Ok(survey),
            _ => self.survey(),
        }
    }

    fn issuer_statuses(&self, survey: Survey) -> Result<Vec<IssuerStatus>> {
        let mut states = BTreeMap::new();
        for (stated, would_help) in survey {
            states.insert(stated, if would_help { IssuerState::Proposed } else { IssuerState::Counts });
        }
        // Any decision ends the proposal.
        for rule in stated_issuers::rules(self.catalogue.view())? {
            let state = match rule.progress {
                Progress::Done if rule.is_ignored => IssuerState::Ignored,
                Progress::Done => IssuerState::Counts,
                Progress::Refiling(_) | Progress::Registering(_) => IssuerState::Changing,
            };
            states.insert(rule.stated, state);
        }
        let mut all = Vec::new();
        for (stated, state) in states {
            let is_cloud = stated.is_of_cloud();
            let site = if is_cloud {
                let Ok((_, manager)) = self.pacs.resolve(&stated.source) else { continue };
                manager.to_string()
            } else {
                stated.site
            };
            let subject = SourceIssuer { site, source: stated.source, issuer: stated.pattern };
            all.push(IssuerStatus { subject, is_cloud, state });
        }
        Ok(all)
    }

    /// The newest studies, by site and source.
    fn sample(&self) -> Result<BTreeMap<(String, String), Sample>> {
        let view = self.catalogue.view();
        let mut samples = BTreeMap::<(String, String), Sample>::new();
        for (_, uid) in catalogue::studies_by_date(view, "", "99999999", SAMPLED_MAX)? {
            let Some(study) = catalogue::study(view, &uid)? else { continue };
            let stated = stated_issuers::stated_by_source(view, &study)?;
            if self.is_cloud(&stated.source) || catalogue::is_uploaded(&study) || study.fetched_from.is_some() {
                continue;
            }
            let sample = samples.entry((stated.site.clone(), stated.source.clone())).or_default();
            sample.studies.push(study);
            if !sample.issuers.contains(&stated) && is_ignorable(self, &stated) {
                sample.issuers.push(stated);
            }
        }
        Ok(samples)
    }

    fn survey_devices(&self) -> Result<Survey> {
        let view = self.catalogue.view();
        let mut survey = Survey::new();
        for Sample { studies, issuers } in self.sample()?.into_values() {
            let mut undecided = Vec::new();
            for stated in issuers {
                if stated_issuers::rule(view, &stated)?.is_none() {
                    undecided.push(stated);
                }
            }
            let is_mostly_unlinked = !undecided.is_empty() && self.is_mostly_unlinked(&studies);
            for stated in undecided {
                let mut refiling = Refiling::new(&stated, true);
                if is_mostly_unlinked {
                    self.identities.plan_refiling(&mut refiling, &studies)?;
                }
                // Another numbering has the same IDs for other people, which shows as conflicts.
                let RefilingOutcome { changed, linked, unlinked, conflicts } = self.identities.outcome_of(&refiling)?;
                let is_common = changed * RARE_ONE_IN > studies.len() as u64;
                survey.insert(stated, is_common && linked > unlinked + conflicts);
            }
        }
        Ok(survey)
    }

    fn is_mostly_unlinked(&self, studies: &[StudyRecord]) -> bool {
        let resolutions = studies.iter().filter_map(|study| self.identities.resolve(study).ok());
        let linked = resolutions.filter(|resolution| !resolution.linked.is_empty()).count();
        linked * 2 < studies.len()
    }

    fn effect_at_site(&self, stated: &Stated, is_ignored: bool) -> Result<IssuerEffect> {
        let mut refiling = Refiling::new(stated, is_ignored);
        let mut after = String::new();
        let mut is_partial = true;
        for _ in 0..PREVIEWED_MAX / PAGE {
            let mut page = catalogue::studies_after(self.catalogue.view(), &after, PAGE)?;
            self.identities.plan_refiling(&mut refiling, &page)?;
            let Some(last) = page.pop() else {
                is_partial = false;
                break;
            };
            after = last.description.study;
        }
        let RefilingOutcome { changed, linked, unlinked, conflicts } = self.identities.outcome_of(&refiling)?;
        Ok(IssuerEffect { changed, linked, unlinked, conflicts, is_partial })
    }

    /// Applies the decisions to the catalogued studies, and continues after a restart.
    pub(super) async fn run_refiling(self: Arc<Self>) -> Result<()> {
        loop {
            let replayed = self.store.on_replay();
            let this = self.clone();
            match self.runtime.offload(move || this.refile_page()).await {
                Ok(true) => {}
                Ok(false) => {
                    future::select(pin!(self.issuer_decided.fired()), replayed).await;
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to apply a decision on an issuer; will retry");
                    self.runtime.sleep(RETRY_PAUSE_MAX).await;
                }
            }
        }
    }

    /// Makes rules of the decisions that the journal has brought back after a restore.
    fn follow_journal(&self) -> Result<()> {
        let _writing = self.catalogue.lock();
        for decision in ISSUER_DECISIONS.all(&self.store)? {
            let rule = stated_issuers::rule(self.catalogue.view(), &decision.stated)?;
            if rule.is_none_or(|rule| rule.is_ignored != decision.is_ignored) {
                let mut batch = Batch::new();
                stated_issuers::put_rule(&mut batch, &decision.into_rule());
                self.catalogue.submit(batch)?;
            }
        }
        Ok(())
    }

    /// Returns `false` if no decision is left to apply.
    fn refile_page(&self) -> Result<bool> {
        self.follow_journal()?;
        let view = self.catalogue.view();
        let rules = stated_issuers::rules(view)?;
        let Some(rule) = rules.into_iter().find(|rule| rule.progress != Progress::Done) else { return Ok(false) };
        self.catalogue.engine().check_room()?;
        let progress = match &rule.progress {
            Progress::Refiling(after) => {
                let last = self.visit_page(after, |study| self.refile(study, &rule))?;
                self.changes.local_change();
                last.map_or(Progress::Registering(String::new()), Progress::Refiling)
            }
            Progress::Registering(after) => {
                let last = self.visit_page(after, |study| self.reopen_refiled(&study.description.study, &rule))?;
                self.catalogue.wake_registrar();
                last.map_or(Progress::Done, Progress::Registering)
            }
            Progress::Done => Progress::Done,
        };
        let _writing = self.catalogue.lock();
        // A newer decision starts over.
        if stated_issuers::rule(view, &rule.stated)?.as_ref() == Some(&rule) {
            let mut batch = Batch::new();
            stated_issuers::put_rule(&mut batch, &Rule { progress, ..rule });
            self.catalogue.submit(batch)?;
        }
        Ok(true)
    }

    /// Returns the UID of the last study, or `None` if there was none.
    fn visit_page(&self, after: &str, visit: impl Fn(&StudyRecord) -> Result<()>) -> Result<Option<String>> {
        let mut page = catalogue::studies_after(self.catalogue.view(), after, PAGE)?;
        page.iter().try_for_each(visit)?;
        Ok(page.pop().map(|last| last.description.study))
    }

    fn refile(&self, study: &StudyRecord, rule: &Rule) -> Result<()> {
        let Some(refiled) = stated_issuers::refiled(self.catalogue.view(), study, &rule.stated, rule.is_ignored)?
        else {
            return Ok(());
        };
        // Unlike a moved study, it is still the same person's, whose denials must go on counting.
        let before = self.identities.resolve(study)?;
        let local = self.identities.resolve(&refiled)?.local;
        let earlier = self.identities.former_identifiers(&before.local)?;
        for former in earlier.iter().chain(&before.linked).chain([&before.local]) {
            self.identities.add_former(&local, former)?;
        }
        let uid = &study.description.study;
        let is_journalled = self.store.restriction::<Description>(Kind::Patient, uid.as_bytes())?.is_some();
        Ok(self.catalogue.refile(uid, rule, is_journalled)?)
    }

    /// Has the registrar withdraw a refiled study's record, and register it again.
    ///
    /// An old study that gains its patient waits in the backlog. One that loses its patient does not, because its
    /// record may be in the wrong history.
    fn reopen_refiled(&self, uid: &str, rule: &Rule) -> Result<()> {
        let view = self.catalogue.view();
        if !holds::is_corrected(view, uid)? {
            return Ok(());
        }
        let _writing = self.catalogue.lock();
        let Some(mut study) = catalogue::study(view, uid)? else { return Ok(()) };
        // It has its turn already, in the backlog or for another correction.
        if rule.is_ignored && matches!(study.phase, Phase::Receiving { .. }) {
            return Ok(());
        }
        let mut batch = Batch::new();
        catalogue::reopen(&mut study, &mut batch);
        let oldest_live = Day::at(self.now_ms(), 0).plus(-LIVE_DAYS);
        if rule.is_ignored && Day::parse(&study.description.study_date).is_none_or(|day| day < oldest_live) {
            backlog::defer(view, &mut batch, &study, self.now_ms())?;
        }
        self.catalogue.submit(batch)?;
        Ok(())
    }
}
