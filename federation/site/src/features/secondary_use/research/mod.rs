//! Research projects: counts, each holder's approval, and the delivery of de-identified copies.
//!
//! The researcher's site asks each holder for the project's whole state, and a holder only prompts it to ask. A lost
//! answer or a restore therefore heals at the next question.

mod counts;
mod criteria;
mod holding;
mod losses;
mod projects;
mod texts;
pub(crate) mod wire;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use event_listener::Event;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::{Purpose, UserAssertion};
use tessera_storage::engine::Batch;

pub use counts::{Count, Tally};
pub use criteria::{Criteria, Region};
#[cfg(test)]
pub(crate) use holding::awaits_batch;
pub use projects::NewProject;
pub use wire::{Stage, Standing, Terms};

use self::wire::{Answer, Question};
use crate::features::accounts::Accounts;
use crate::features::audit::{Action, Concerning};
use crate::features::deidentified::{Advisory, Cause, Copies, CopyError, DeidentifiedCopy, Owner, Usage, run_queue};
use crate::features::disclosure::Holder;
use crate::retry::Trigger;
use crate::store::moving::{Unfinished, moves};
use crate::store::tables;
use crate::store::wakeups::{Audience, Topic};
use crate::{Caller, Result, lock};

tables! {
    /// A research project's ID and a site: the project as that site knows it.
    pub(crate) RESEARCH_PROJECTS: Table<([u8; 16], SiteId), Project> {
        number: Prefix::ResearchProjects, scope: Node, key: By(|(id, site)| name_of(id, site)), format: Frozen,
        indexes: [], owner: Node, restore: Recovered,
        correction: Impersonal, deletion: Never("it is the basis of its disclosures"),
    }
    /// A research project's ID and a site: the same, if its terms include the Retain Safe Private option.
    SAFE_PRIVATE_PROJECTS: Table<([u8; 16], SiteId), ([u8; 16], SiteId)> {
        number: 690, scope: Node, key: By(|(id, site)| name_of(id, site)), format: Frozen,
        indexes: [], owner: Node, restore: Recovered,
        correction: Impersonal, deletion: Never("it is part of its project's terms"),
    }
}

moves! {
    find [RESEARCH_PROJECTS, SAFE_PRIVATE_PROJECTS] |packer, _: &Unfinished| {
        packer.scan(&RESEARCH_PROJECTS, |it| (&it.site, (it.terms.id, it.site.clone())))?;
        packer.scan(&SAFE_PRIVATE_PROJECTS, |it| (&it.1, it.clone()))?;
    }
}

/// The running projects of one researchers' site, at any one site.
const RUNNING_MAX: usize = 100;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "research.", serialize_all = "snake_case")]
pub enum ResearchError {
    #[error("the project has ended")]
    Ended,
    #[error("the field {0} is missing or invalid")]
    Invalid(&'static str),
    #[error("the project was not found")]
    NotFound,
    #[error("this hospital has 100 running projects; end one first")]
    TooMany,
    #[error("each researcher needs an enabled account with that role at this hospital")]
    UnknownResearcher,
    #[error("a text is no longer in the project's list; open the list again")]
    UnknownText,
    #[error("keeping the makers' measurements needs protocol 4; activate it, or apply without them")]
    UnsupportedOption,
}

/// A project as one site knows it. It is stored as postcard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Project {
    pub site: SiteId,
    pub terms: Terms,
    /// A holder knows only its own.
    pub holders: BTreeMap<SiteId, Standing>,
    /// Its researchers have ended it.
    pub is_ended: bool,
    /// The researchers have confirmed the recalls up to this time.
    pub acknowledged: UnixMillis,
}

impl Project {
    /// Whether its researchers are at another site.
    pub fn is_at_holder(&self) -> bool {
        self.site != self.terms.site()
    }

    fn wants_own_studies(&self) -> bool {
        self.holders.contains_key(&self.site)
    }

    /// Nobody approves their own project.
    fn is_decided_by(&self, caller: &Caller) -> bool {
        self.site == caller.site && self.wants_own_studies() && !self.has_researcher(caller)
    }

    fn has_researcher(&self, caller: &Caller) -> bool {
        let is_named = self.terms.researchers.iter().any(|it| it.to_lowercase() == caller.user.to_lowercase());
        is_named && caller.site == self.site && !self.is_at_holder()
    }

    fn includes(&self, copy: &DeidentifiedCopy) -> bool {
        copy.set == self.terms.set() && copy.key.site == self.site
    }
}

pub struct Research {
    copies: Arc<Copies>,
    holder: Arc<Holder>,
    accounts: Arc<Accounts>,
    updating: Mutex<()>,
    /// A digest of what each project's researchers were last prompted to ask for.
    prompted: Mutex<BTreeMap<Vec<u8>, [u8; 32]>>,
    /// By project and holder: it is over, and its recalls are known here.
    reconciled: Mutex<BTreeSet<Vec<u8>>>,
    to_ask: Trigger,
    to_tally: Trigger,
    tallied: Event,
    decided: Event,
}

fn name_of(id: &[u8; 16], site: &SiteId) -> Vec<u8> {
    [id.as_slice(), site.as_str().as_bytes()].concat()
}

impl Research {
    pub(crate) fn new(copies: &Arc<Copies>, accounts: &Arc<Accounts>) -> Arc<Self> {
        let this = Arc::new(Self {
            copies: copies.clone(),
            holder: copies.holder.clone(),
            accounts: accounts.clone(),
            updating: Mutex::default(),
            prompted: Mutex::default(),
            reconciled: Mutex::default(),
            to_ask: Trigger::default(),
            to_tally: Trigger::default(),
            tallied: Event::new(),
            decided: Event::new(),
        });
        copies.set_owner(Usage::Research, &this);
        this
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.holder.ledger.caught_up().await;
        let has_own = || self.all().map(|all| all.iter().any(|it| !it.is_at_holder()));
        let asking = run_queue(&*self.holder.runtime, &self.to_ask, has_own, || self.ask_holders());
        futures::future::try_join4(asking, self.run_holding(), self.run_tallies(), self.watch_replays()).await.map(drop)
    }

    /// A replay of the journal may bring back a project while the asking worker is idle.
    async fn watch_replays(&self) -> Result<()> {
        loop {
            let replayed = self.holder.store.on_replay();
            self.to_ask.fire();
            replayed.await;
        }
    }

    pub(crate) async fn answer(&self, message: &Message) -> Result<Answer> {
        let (from, to) = (&message.from, &message.to);
        let question = Question::from_bytes(&message.body)?;
        let retains_private = matches!(question, Question::SafePrivateProject { .. });
        Ok(match question {
            Question::Count(criteria) => Answer::Count(self.count_here(to, from, &criteria).await?),
            Question::Project { terms, is_ended } | Question::SafePrivateProject { terms, is_ended } => {
                let answer = self.report(to, from, *terms, retains_private, is_ended)?;
                self.holder.store.sync().await?;
                answer
            }
            Question::Losses { id, page } => Answer::Losses(self.losses(to, from, &id, page)?),
            Question::CountedLosses { id, page } => {
                Answer::CountedLosses(self.with_counts(to, self.losses(to, from, &id, page)?)?)
            }
            // The journal may yet bring the project back, so the holder must not end it.
            Question::Prompt(id) if self.holder.store.may_lack_restrictions() && self.get(&id, to)?.is_none() => {
                return Err(CopyError::Undecided.into());
            }
            Question::Prompt(id) => {
                self.to_ask.fire();
                Answer::Prompted { is_ended: self.get(&id, to)?.is_none_or(|it| self.stage(&it, from).is_final()) }
            }
        })
    }

    fn get(&self, id: &[u8; 16], site: &SiteId) -> Result<Option<Project>> {
        RESEARCH_PROJECTS.get(&self.holder.store, &(*id, site.clone()))
    }

    /// The title of the project that an advisory is about.
    pub fn title_of(&self, advisory: &Advisory) -> Result<Option<String>> {
        Ok(self.get(&advisory.set.id, &advisory.holder)?.map(|it| it.terms.title))
    }

    /// Whether the project's copies keep the makers' measurements. Like its other terms, this never changes.
    pub fn retains_safe_private(&self, project: &Project) -> Result<bool> {
        SAFE_PRIVATE_PROJECTS.contains(&self.holder.store, &(project.terms.id, project.site.clone()))
    }

    /// Has a restore bring the project back, with its option.
    fn journal(&self, project: &Project, retains_private: bool, batch: &mut Batch) {
        let (store, key) = (&self.holder.store, (project.terms.id, project.site.clone()));
        if retains_private {
            SAFE_PRIVATE_PROJECTS.journal_as(store, batch, &key, &key);
        }
        RESEARCH_PROJECTS.journal_as(store, batch, &key, project);
    }

    /// Newest first.
    pub(crate) fn all(&self) -> Result<Vec<Project>> {
        let mut all = RESEARCH_PROJECTS.all(&self.holder.store)?;
        all.sort_by_key(|it| std::cmp::Reverse(it.terms.created));
        Ok(all)
    }

    /// Stores a project, unless the site has one with its ID.
    fn add(
        &self,
        site: &SiteId,
        terms: Terms,
        retains_private: bool,
        holders: &BTreeSet<SiteId>,
        mut batch: Batch,
    ) -> Result<Project> {
        let _updating = lock(&self.updating);
        if let Some(known) = self.get(&terms.id, site)? {
            return Ok(known);
        }
        let counts = |it: &&Project| it.site == *site && it.terms.site() == terms.site() && self.is_running(it);
        if self.all()?.iter().filter(counts).count() >= RUNNING_MAX {
            return Err(ResearchError::TooMany.into());
        }
        let first = |it: &SiteId| Standing::at(if it == site { Stage::Pending } else { Stage::Sending });
        let holders = holders.iter().map(|it| (it.clone(), first(it))).collect();
        let project = Project { site: site.clone(), terms, holders, is_ended: false, acknowledged: UnixMillis(0) };
        let (store, key) = (&self.holder.store, (project.terms.id, site.clone()));
        // Its researchers must hear of recalls after a restore too. The holders repeat everything else.
        if !project.is_at_holder() {
            self.journal(&project, retains_private, &mut batch);
        }
        if retains_private {
            SAFE_PRIVATE_PROJECTS.put(store, &mut batch, &key, &key);
        }
        RESEARCH_PROJECTS.put(store, &mut batch, &key, &project);
        store.submit(batch)?;
        store.wakeups.announce(Audience::Site(site), &[Topic::Applications, Topic::Projects]);
        Ok(project)
    }

    fn update(&self, project: &Project, mut batch: Batch, change: impl FnOnce(&mut Project)) -> Result<Project> {
        let (_updating, id, site) = (lock(&self.updating), &project.terms.id, &project.site);
        let mut present = self.get(id, site)?.ok_or(ResearchError::NotFound)?;
        let decisions =
            |it: &Project| (it.is_ended, it.acknowledged, Vec::from_iter(it.holders.values().map(|it| it.stage)));
        let before = decisions(&present);
        change(&mut present);
        let (store, key) = (&self.holder.store, (*id, site.clone()));
        // A restore must not resume what this site has ended.
        let is_over = present.is_ended || present.holders.get(site).is_some_and(|it| it.stage.is_final());
        if is_over && decisions(&present) != before {
            self.journal(&present, self.retains_safe_private(&present)?, &mut batch);
        }
        RESEARCH_PROJECTS.put(store, &mut batch, &key, &present);
        store.submit(batch)?;
        if decisions(&present) != before {
            store.wakeups.announce(Audience::Site(site), &[Topic::Applications, Topic::Projects]);
        }
        Ok(present)
    }

    /// A final stage never changes.
    fn set_standing(&self, project: &Project, holder: &SiteId, new: Standing, batch: Batch) -> Result<Project> {
        self.update(project, batch, |it| {
            if let Some(standing) = it.holders.get_mut(holder).filter(|it| !it.stage.is_final()) {
                *standing = new;
            }
        })
    }

    fn has_expired(&self, project: &Project) -> bool {
        project.terms.expires <= self.holder.clock.now()
    }

    /// A holder's stage now.
    pub fn stage(&self, project: &Project, holder: &SiteId) -> Stage {
        let is_over = project.is_ended || self.has_expired(project);
        project.holders.get(holder).map(|it| it.stage).filter(|it| it.is_final() || !is_over).unwrap_or(Stage::Ended)
    }

    pub fn is_running(&self, project: &Project) -> bool {
        project.holders.keys().any(|it| !self.stage(project, it).is_final())
    }

    /// The project's copies at this site. Blocks for the disk.
    pub fn copies_of(&self, project: &Project) -> Result<Vec<DeidentifiedCopy>> {
        self.copies.select_in(project.terms.set(), |it| project.includes(&it).then_some(it))
    }

    /// Closes the copies of the holders for which their project is over.
    fn close_ended(&self) -> Result<()> {
        let open = |it: DeidentifiedCopy| (it.set.usage == Usage::Research).then_some((it.set.id, it.holder, it.key));
        for (id, holder, key) in self.copies.select_open(open)? {
            if self.get(&id, &key.site)?.is_some_and(|it| self.stage(&it, &holder).is_final()) {
                self.copies.close(&key, Cause::Ended)?;
            }
        }
        Ok(())
    }

    fn has_contract(&self, holder: &SiteId, other: &SiteId) -> Result<bool> {
        let agreed = self.holder.ledger.agreed(holder, other, Purpose::Research, self.holder.now())?;
        Ok(agreed.is_some() || holder == other || self.holder.authoriser.config.are_siblings(holder, other))
    }

    /// A batch with the audit record of a project's change.
    fn audited(&self, caller: &Caller, detail: impl Into<crate::text::Message>) -> Result<Batch> {
        let mut batch = Batch::new();
        self.holder.audit.stage(&mut batch, caller, Action::Research, &Concerning::Nobody, detail).map(|()| batch)
    }

    fn approved(&self, copy: &DeidentifiedCopy) -> Result<Option<Project>> {
        Ok(self.get(&copy.set.id, &copy.key.site)?.filter(|it| self.stage(it, &copy.holder) == Stage::Approved))
    }
}

impl Owner for Research {
    fn may_read(&self, caller: &Caller, copy: &DeidentifiedCopy) -> Result<bool> {
        Ok(self.approved(copy)?.is_some_and(|it| it.has_researcher(caller))
            && self.is_researcher(&caller.site, &caller.user)?)
    }

    fn may_send(&self, user: &UserAssertion, copy: &DeidentifiedCopy) -> Result<bool> {
        Ok(self.approved(copy)?.is_some_and(|it| it.terms.lead == *user))
    }

    fn wants_safe_private(&self, copy: &DeidentifiedCopy) -> Result<bool> {
        SAFE_PRIVATE_PROJECTS.contains(&self.holder.store, &(copy.set.id, copy.holder.clone()))
    }
}
