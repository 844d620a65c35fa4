//! Checks the holder's disclosures, and recalls those whose grounds have failed.
//!
//! A changed study is checked at once. All are swept at startup and after a change of rules. Expired watches end daily.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future;
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_federation::retrieve::wire::v1::SignedRequest;
use tessera_federation::wire::v2::Topic;
use tessera_policy::{Decision, Level, ReasonCode, Title};
use tessera_storage::engine::Batch;

use crate::caller::CARE_ROLES;
use crate::catalogue::copies::Closed;
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::{Action, Audit, Concerning, DISCLOSURES};
use crate::features::disclosure::{Disclosed, Holder, Need, SIGNED_RECEIPTS, Watch};
use crate::features::messages::Messages;
use crate::features::provenance::{Cause, Position, Recall};
use crate::features::validity::Viewer;
use crate::retry::{ROUND_PAUSE, retry_on_error};
use crate::store::{Sweep, tables};
use crate::{Caller, DAY_MS, Result, message};

/// The longest lifetime that a node can give its working copies.
pub(crate) const WATCHED_MS: u64 = 366 * DAY_MS;
/// A rule change is applied to disclosures up to this age. The requester applies it to all its copies.
const RULE_CHANGE_MS: u64 = 30 * DAY_MS;
/// Studies that a sweep checks before changed ones have their turn again.
const SWEEP_PAGE: usize = 64;
/// The last recall of a watch.
const ENDED: (Cause, u32) = (Cause::Restricted, u32::MAX);
/// The recall of a report whose critical finding was withdrawn. Release 0.4 would drop a recall with a cause of its own.
const FINDING_WITHDRAWN: (Cause, u32) = (Cause::ReportWithdrawn, 0);

tables! {
    /// That the disclosures of earlier releases are watched.
    OLDER_DISCLOSURES_WATCHED: Table<(), Vec<Watch>> {
        number: Prefix::WatchedDisclosures, scope: Federation, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

pub struct Recalls {
    pub(crate) holder: Arc<Holder>,
    pub(crate) messages: Arc<Messages>,
    pub(crate) audit: Arc<Audit>,
    /// When this process started. The operator's rule file changes only with a restart.
    pub(crate) started_ms: u64,
    pub(crate) swept: std::sync::Mutex<Swept>,
    /// The studies whose patient has gained an identifier since a recent disclosure. The requester cannot see a denial
    /// under it, so these are decided again at every change of access.
    pub(crate) relinked: std::sync::Mutex<BTreeSet<String>>,
}

/// The latest sweep.
#[derive(Clone, Default)]
pub(crate) struct Swept {
    day: u64,
    /// Its restore and rules.
    basis: Vec<u8>,
    progress: Sweep,
    /// The count of access changes at which the relinked studies were last due.
    access: u64,
}

impl Recalls {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.holder.ledger.caught_up().await;
        let following =
            self.holder.catalogue.feed.follow(Follower::Recalls, &*self.holder.runtime, |it| self.on_change(it));
        future::try_join(following, self.sweep_after_changes()).await.map(drop)
    }

    async fn sweep_after_changes(self: &Arc<Self>) -> Result<()> {
        let Holder { catalogue, runtime, validity, .. } = &*self.holder;
        loop {
            let (changed, this) = (validity.changes.on_change(), self.clone());
            for page in runtime.offload(move || this.due_sweep()).await?.chunks(SWEEP_PAGE) {
                catalogue.feed.remind(Follower::Recalls, page.to_vec());
                runtime.pace(ROUND_PAUSE).await;
                while catalogue.feed.has_reminders(Follower::Recalls) {
                    runtime.sleep(ROUND_PAUSE).await;
                }
            }
            if crate::lock(&self.swept).progress == Sweep::Done {
                runtime.pace(ROUND_PAUSE).await;
                changed.await;
            }
        }
    }

    /// The next page of all watched studies, starting over when something that applies to all of them has changed.
    /// After the last page, once a day, those with an expired watch.
    pub(crate) fn due_sweep(&self) -> Result<Vec<Change>> {
        let Holder { validity, store, clock, .. } = &*self.holder;
        let (now_ms, mut basis) = (clock.lower_bound().0, encode(&store.restored()));
        for site in validity.config.site_ids() {
            let versions = validity.policy.in_force(&site).ok().map(|it| it.versions.clone());
            basis.extend(encode(&(versions, &*validity.classifier.rules(site.as_str())?)));
        }
        let (mut swept, day) = (crate::lock(&self.swept).clone(), now_ms / DAY_MS);
        if swept.basis != basis || (swept.progress == Sweep::Done && !OLDER_DISCLOSURES_WATCHED.contains(store, &())?) {
            retry_on_error(self.watch_older(), "the disclosures of an earlier release")?;
            swept = Swept { day, basis, progress: Sweep::Start, ..swept };
        }
        let mut studies = if swept.progress == Sweep::Done && swept.day != day {
            swept.day = day;
            self.holder.watched.studies_before(now_ms.saturating_sub(WATCHED_MS))?
        } else {
            self.holder.watched.next_studies(&mut swept.progress, SWEEP_PAGE)?
        };
        let access = validity.changes.current().access;
        if swept.access != access {
            swept.access = access;
            studies.extend(crate::lock(&self.relinked).iter().cloned());
        }
        *crate::lock(&self.swept) = swept;
        Ok(studies.into_iter().map(Change::Study).collect())
    }

    #[cfg(test)]
    pub(crate) fn watched_studies(&self) -> Result<Vec<String>> {
        self.watch_older()?;
        self.holder.watched.next_studies(&mut Sweep::Start, usize::MAX)
    }

    /// Watches the disclosures of earlier releases, once, with the present facts as their grounds.
    fn watch_older(&self) -> Result<()> {
        let Holder { store, catalogue, validity, .. } = &*self.holder;
        if OLDER_DISCLOSURES_WATCHED.contains(store, &())? {
            return Ok(());
        }
        for signed in SIGNED_RECEIPTS.scan(store) {
            let (id, at) = signed.map(|it| (it.receipt.disclosure, it.receipt.time))?;
            if !self.is_outdated(at) && let Some(SignedRequest { request, .. }) = DISCLOSURES.get(store, &id)?
                && let Some(study) = catalogue::study(catalogue.view(), request.study.study_uid.as_str())?
                && Holder::is_watched(&request)
                // Otherwise the present name may be another patient's. The ledger has closed that copy.
                && self.holder.can_serve(&request.study)?
            {
                self.holder.watched.add(id, at, &request, Disclosed::of(validity, &study, request.purpose)?)?;
            }
        }
        OLDER_DISCLOSURES_WATCHED.write(store, &(), &Vec::<Watch>::new()).map(drop)
    }

    fn is_outdated(&self, disclosed: UnixMillis) -> bool {
        self.holder.clock.lower_bound().since(disclosed) > WATCHED_MS
    }

    pub(crate) async fn on_change(self: &Arc<Self>, change: Change) -> Result<()> {
        let Some(uid) = change.study() else { return Ok(()) };
        crate::lock(&self.relinked).remove(uid);
        // Newest first, because a correction also closes the earlier ones, and the link may fail after any message.
        for before in self.holder.watched.of(uid)?.into_iter().rev() {
            let is_erased = self.holder.registrations.has_erasure_decision(uid)?;
            let study = catalogue::study(self.holder.catalogue.view(), uid)?;
            // A disclosure that returned after a restore waits for its study to be sent again.
            if study.is_none() && !is_erased && before.then.patient.is_empty() && !self.is_outdated(before.at) {
                continue;
            }
            let Some(study) = study.filter(|_| !is_erased) else {
                self.end(before).await?;
                continue;
            };
            // What else becomes of a moved study is the second patient's business.
            if before.told.contains(&(Cause::Moved, 0)) {
                if self.is_outdated(before.at) {
                    self.send(before, Vec::new()).await?;
                }
                continue;
            }
            let (this, mut watch, present) = (self.clone(), before.clone(), study.clone());
            let compare = move || this.corrections(&mut watch, &present).map(|causes| (watch, causes));
            let (mut watch, mut causes) = self.holder.runtime.offload(compare).await?;
            let is_open = watch.told.iter().chain(&causes).all(|(cause, _)| *cause == Cause::Unconfirmed);
            if is_open
                && (self.is_restricted(&mut watch, &study).await?
                    || self.is_denied_under_new_identifier(&watch, &study).await?)
            {
                causes.push((Cause::Restricted, 0));
            }
            let only_for =
                if is_open && causes.is_empty() { self.newly_refused(&mut watch, &study).await? } else { Vec::new() };
            causes.extend(watch.then.is_unconfirmed.then_some((Cause::Unconfirmed, 0)));
            causes.retain(|cause| watch.told.insert(*cause));
            if watch != before || self.is_outdated(watch.at) {
                let partial = (!only_for.is_empty()).then_some((Cause::Restricted, only_for));
                self.send(watch, causes.iter().map(|it| (it.0, Vec::new())).chain(partial).collect()).await?;
            }
        }
        Ok(())
    }

    /// Ends the watch of an erased or deleted study. The last recall takes the patient's name off the open notices.
    async fn end(&self, mut watch: Watch) -> Result<()> {
        let is_here = catalogue::study(self.holder.catalogue.view(), watch.request.study.study_uid.as_str())?.is_some();
        let is_moved = is_here
            && !watch.then.patient.is_empty()
            && self.holder.validity.check(Viewer::Node, &watch.then.grounds)? == Some(Closed::Moved);
        let moved = (is_moved && watch.told.insert((Cause::Moved, 0))).then_some(Cause::Moved);
        watch.then.label.redact();
        self.messages.edit_recalls(watch.id.as_bytes(), |it: &mut Recall| it.label.redact())?;
        watch.told.insert(ENDED);
        self.send(watch, moved.into_iter().chain([Cause::Restricted]).map(|it| (it, Vec::new())).collect()).await
    }

    fn corrections(&self, watch: &mut Watch, study: &StudyRecord) -> Result<Vec<(Cause, u32)>> {
        let (validity, mut causes) = (&self.holder.validity, Vec::new());
        watch.then.complete(validity, study, watch.request.purpose)?;
        match validity.check(Viewer::Node, &watch.then.grounds)? {
            Some(Closed::Withdrawn) if validity.registrations.has_erasure_decision(&study.description.study)? => {
                return Ok(vec![(Cause::Restricted, 0)]);
            }
            Some(why @ (Closed::Moved | Closed::Withdrawn)) => return Ok(vec![(why.into(), 0)]),
            why => causes.extend(why.map(|why| (why.into(), 0))),
        }
        if self.holder.is_finding_withdrawn_since(watch.id, &watch.request.study)? {
            causes.push(FINDING_WITHDRAWN);
        }
        let replaced = catalogue::replaced::of_study(validity.catalogue.view(), &study.description.study)?;
        let hash = blake3::hash(&encode(&(study, replaced))).into();
        if std::mem::replace(&mut watch.compared, hash) != hash {
            causes.extend(validity.lost_objects(&watch.request.study)?.map(|(why, count)| (why.into(), count)));
        }
        Ok(causes)
    }

    /// Decides again if the study's class or the rules have changed. Neither ends an emergency.
    async fn is_restricted(&self, watch: &mut Watch, study: &StudyRecord) -> Result<bool> {
        let (validity, Watch { then, request, at, .. }) = (&self.holder.validity, watch);
        let (class, policy) =
            (validity.classifier.classify(study)?.class, validity.policy.in_force(&request.study.site)?);
        let has_new_rules = then.versions != policy.versions && self.holder.now().since(*at) < RULE_CHANGE_MS;
        let is_exempt = request.break_glass.is_some() && class.visibility <= then.class.visibility;
        if is_exempt || (then.class == class && !has_new_rules) {
            return Ok(false);
        }
        (then.class, then.versions) = (class, policy.versions.clone());
        let position = (request.user.role(), request.user.title());
        let decided = self.holder.decide_again(request, study, &[position], Need::Cached).await;
        Ok(!decided.is_ok_and(|all| all.iter().any(Decision::is_allowed)))
    }

    /// Whether the patient has gained an identifier since the disclosure, and now denies it.
    async fn is_denied_under_new_identifier(&self, watch: &Watch, study: &StudyRecord) -> Result<bool> {
        let Watch { then, request, at, .. } = watch;
        if request.break_glass.is_some() || self.holder.now().since(*at) >= RULE_CHANGE_MS {
            return Ok(false);
        }
        let linked = self.holder.validity.identities.resolve(study)?.linked;
        if linked.iter().all(|identifier| then.patient.contains(identifier)) {
            return Ok(false);
        }
        crate::lock(&self.relinked).insert(study.description.study.clone());
        let position = (request.user.role(), request.user.title());
        // Consents that cannot be read now are left to the lease, and to the next change of access.
        let decisions = self.holder.decide_again(request, study, &[position], Need::Cached).await.unwrap_or_default();
        Ok(decisions.iter().any(|decision| match decision {
            Decision::Deny { reasons } => reasons.iter().any(|reason| reason.code == ReasonCode::PatientDenied),
            Decision::Allow { .. } => false,
        }))
    }

    /// Why a disclosure's copy must close for everybody, whether or not its recall was sent yet.
    pub(crate) async fn cause_of_closure(
        self: &Arc<Self>,
        watch: &Watch,
        study: &StudyRecord,
    ) -> Result<Option<Cause>> {
        let this = self.clone();
        let mut present = watch.clone();
        let study = study.clone();
        let due = self.holder.runtime.offload(move || this.corrections(&mut present, &study)).await?;
        let causes = watch.told.iter().chain(&due).map(|(cause, _)| *cause);
        Ok(causes.filter(|cause| *cause != Cause::Unconfirmed).min())
    }

    /// The requester's users whom the operator's rule file refuses, unless the requester has been told.
    async fn newly_refused(&self, watch: &mut Watch, study: &StudyRecord) -> Result<Vec<Position>> {
        let is_due = watch.refused.1 != self.started_ms && self.holder.now().since(watch.at) < RULE_CHANGE_MS;
        if !is_due || !self.holder.validity.policy.has_local_rules() || watch.request.break_glass.is_some() {
            return Ok(Vec::new());
        }
        let titles = || Title::ALL.iter().copied().map(Some).chain([None]);
        let roles = BTreeSet::from_iter(CARE_ROLES.into_iter().chain([watch.request.user.role()]));
        let all = Vec::from_iter(roles.into_iter().flat_map(|role| titles().map(move |title| (role, title))));
        let is_by_site = |it: &Decision| matches!(it, Decision::Deny { reasons } if reasons.iter().any(|it| it.level == Some(Level::Site)));
        let decided = self.holder.decide_again(&watch.request, study, &all, Need::Cached).await?;
        let refused = Vec::from_iter(all.into_iter().zip(decided).filter(|(_, it)| is_by_site(it)).map(|(it, _)| it));
        let (told, _) = std::mem::replace(&mut watch.refused, (refused.clone(), self.started_ms));
        Ok(if told == refused { Vec::new() } else { refused })
    }

    /// Queues the recalls, and stores or ends the watch in the same write.
    async fn send(&self, watch: Watch, causes: Vec<(Cause, Vec<Position>)>) -> Result<()> {
        let (Watch { id, request, then, .. }, mut batch) = (&watch, Batch::new());
        let (study, to) = (&request.study, &request.requester_site);
        for (cause, only_for) in causes.clone() {
            let (user, mut label) = (request.user.user().clone(), then.label.clone());
            // All restrictions look like an erasure.
            if cause == Cause::Restricted {
                label.redact();
            }
            let recall = Recall { disclosure: *id, study: study.clone(), user, cause, label, only_for };
            self.messages.put(&mut batch, (study.site.clone(), to.clone(), Topic::RECALL), *id.as_bytes(), &recall)?;
            let about = Concerning::Identifiers(then.patient.clone());
            let detail = message!("{} from {to}: {}", study.study_uid, <&str>::from(cause));
            self.audit.stage(&mut batch, &Caller::anonymous(study.site.clone()), Action::Recalled, &about, &detail)?;
        }
        let has_ended = self.is_outdated(watch.at) || watch.told.contains(&ENDED);
        self.holder.watched.update(study.study_uid.as_str(), batch, |all| match has_ended {
            true => all.retain(|it| it.id != *id),
            false => all.iter_mut().filter(|it| it.id == *id).for_each(|it| it.clone_from(&watch)),
        })?;
        if !causes.is_empty() {
            self.messages.wake();
            self.audit.sync().await?;
        }
        Ok(())
    }
}
