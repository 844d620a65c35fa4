//! Stores films and consent credentials in the site's vault, and says whether one is in force.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_api::film::LinkState;
use tessera_base::locked;
use tessera_base::warnings::Recurring;
use tessera_site::catalogue::{self, StudyRecord, holds};
use tessera_site::features::audit::Action;
use tessera_site::store::{Prefix, Store};
use tessera_site::{Caller, Site};
use tessera_storage::engine::{Batch, Ticket};

use super::record::{Link, Subject};
use super::{DAY_MS, PortalError, Result};

/// Links that are kept for one study or patient. Those that have ended make room.
const PER_SUBJECT_MAX: usize = 32;
/// How long the desk still sees an expired link.
const EXPIRED_KEPT_MS: u64 = 30 * DAY_MS;
const SWEEP_INTERVAL: Duration = Duration::from_millis(DAY_MS);
const SWEPT_MAX: usize = 100_000;

pub struct Links {
    site: Arc<Site>,
    store: Arc<Store>,
    /// Held from reading a record until its change is submitted.
    changing: Mutex<()>,
    overload: Recurring,
}

impl Links {
    pub(super) fn new(site: Arc<Site>) -> Arc<Self> {
        let store = site.base.store.clone();
        Arc::new(Self { site, store, changing: Mutex::default(), overload: Recurring::default() })
    }

    /// Turning the machine's clock back revives no link.
    pub(super) fn now_ms(&self) -> u64 {
        let clock = &self.site.base.clock;
        clock.wall().0.max(clock.lower_bound().0)
    }

    pub(super) fn get(&self, id: &str) -> Result<Link> {
        self.store.get(Prefix::PortalLinks, id.as_bytes())?.ok_or(PortalError::NotFound)
    }

    fn ids(&self, subject: &[u8]) -> Result<Vec<String>> {
        Ok(self.store.get(Prefix::PortalSubjects, subject)?.unwrap_or_default())
    }

    /// The links with this [`Subject::name`], oldest first.
    pub(super) fn of(&self, subject: &[u8]) -> Result<Vec<Link>> {
        let stored = |id: &String| self.store.get::<Link>(Prefix::PortalLinks, id.as_bytes()).transpose();
        Ok(self.ids(subject)?.iter().filter_map(stored).collect::<tessera_site::Result<_>>()?)
    }

    /// Stores a new link durably, and revokes those that it replaces in the same write.
    pub(super) async fn insert(&self, link: &Link, replaced: &[String]) -> Result<()> {
        let ticket = self.submit_new(link, replaced)?;
        Ok(self.store.durable(ticket).await?)
    }

    fn submit_new(&self, link: &Link, replaced: &[String]) -> Result<Ticket> {
        let (_changing, mut batch) = (locked(&self.changing), Batch::new());
        let (name, now_ms) = (link.subject.name(), self.now_ms());
        let mut siblings = self.of(&name)?;
        let evicted = match siblings.iter().position(|it| it.has_ended(now_ms) || replaced.contains(&it.id)) {
            _ if siblings.len() < PER_SUBJECT_MAX => None,
            Some(oldest) => Some(siblings.remove(oldest).id),
            None => return Err(PortalError::TooMany),
        };
        for id in replaced.iter().filter(|id| evicted.as_ref() != Some(*id)) {
            self.store.put(&mut batch, Prefix::PortalLinks, id.as_bytes(), &Link { is_revoked: true, ..self.get(id)? });
        }
        if let Some(id) = evicted {
            self.store.delete(&mut batch, Prefix::PortalLinks, id.as_bytes());
        }
        let ids: Vec<String> = siblings.into_iter().map(|it| it.id).chain([link.id.clone()]).collect();
        self.store.put(&mut batch, Prefix::PortalSubjects, &name, &ids);
        self.store.put(&mut batch, Prefix::PortalLinks, link.id.as_bytes(), link);
        Ok(self.store.submit(batch)?)
    }

    /// Changes a link atomically and durably, unless `change` fails.
    pub(super) async fn update(&self, id: &str, change: impl FnOnce(&mut Link) -> Result<()>) -> Result<Link> {
        let (link, ticket) = {
            let _changing = locked(&self.changing);
            let mut link = self.get(id)?;
            change(&mut link)?;
            let ticket = self.store.write(Prefix::PortalLinks, id.as_bytes(), &link)?;
            (link, ticket)
        };
        self.store.durable(ticket).await?;
        Ok(link)
    }

    pub(super) async fn clear_wrong_codes(&self, id: &str) -> Result<Link> {
        let clear = |link: &mut Link| {
            link.wrong_codes = 0;
            Ok(())
        };
        self.update(id, clear).await
    }

    /// A film's study, unless it has since gone to another patient, is withheld, or has become more sensitive.
    pub(super) fn study(&self, film: &Subject) -> tessera_site::Result<Option<StudyRecord>> {
        let Subject::Film { study: uid, patient, accepted } = film else { return Ok(None) };
        let view = self.site.base.catalogue.view();
        let study = catalogue::study(view, uid)?.filter(|it| it.patient == *patient && it.fetched_from.is_none());
        let Some(study) = study else { return Ok(None) };
        let class = self.site.base.classifier.classify(&study)?.class;
        let is_accepted = class.visibility <= accepted.visibility && class.marks.is_subset(&accepted.marks);
        let is_withheld = holds::is_paused(view, uid)? || self.site.registration.registrations.is_withdrawn(uid)?;
        Ok((is_accepted && !is_withheld).then_some(study))
    }

    pub(super) fn state(&self, link: &Link) -> Result<LinkState> {
        Ok(if link.is_revoked {
            LinkState::Revoked
        } else if link.has_ended(self.now_ms()) {
            LinkState::Expired
        } else if link.subject.study().is_some() && self.study(&link.subject)?.is_none() {
            LinkState::Closed
        } else if link.is_locked() {
            LinkState::Locked
        } else {
            LinkState::Active
        })
    }

    /// A lock only stops further codes: otherwise whoever saw the QR code could end the patient's sessions.
    pub(super) fn in_force(&self, id: &str) -> Result<Link> {
        let link = self.get(id)?;
        match self.state(&link)? {
            LinkState::Active | LinkState::Locked => Ok(link),
            LinkState::Revoked | LinkState::Expired | LinkState::Closed => Err(PortalError::NotFound),
        }
    }

    /// Records what has happened, for the auditors of the link's site.
    pub(super) async fn audit(&self, caller: &Caller, link: &Link, action: Action, detail: String) {
        let caller = Caller { site: link.site.clone(), ..caller.clone() };
        self.site.users.audit.record_change(&caller, action, link.subject.concerning(), detail).await;
    }

    pub(super) fn note_overload(&self, work: &str) {
        let warning = format!("the patient portal is turning away {work}, because all places for them are taken");
        self.overload.set(warning, self.now_ms());
    }

    pub fn warning(&self) -> Option<String> {
        self.overload.get(self.now_ms())
    }

    /// Deletes the links that expired long ago, and the films of erased studies.
    pub async fn sweep(self: Arc<Self>) -> anyhow::Result<()> {
        loop {
            let links = self.clone();
            if let Err(error) = tokio::task::spawn_blocking(move || links.delete_outdated()).await? {
                tracing::warn!(%error, "failed to delete outdated portal links; will retry");
            }
            tokio::time::sleep(SWEEP_INTERVAL).await;
        }
    }

    fn delete_outdated(&self) -> anyhow::Result<()> {
        let (now_ms, mut outdated) = (self.site.base.clock.lower_bound().0, Vec::new());
        let is_erased = |study: &str| self.site.registration.registrations.is_retracted(study).unwrap_or(false);
        self.store.vault().for_each(&**self.store.engine(), Prefix::PortalLinks, |_, link: Link| {
            if outdated.len() < SWEPT_MAX
                && (link.expires_ms + EXPIRED_KEPT_MS < now_ms || link.subject.study().is_some_and(is_erased))
            {
                outdated.push((link.subject.name(), link.id));
            }
        })?;
        for (subject, id) in outdated {
            let (_changing, mut batch) = (locked(&self.changing), Batch::new());
            let mut ids = self.ids(&subject)?;
            ids.retain(|other| *other != id);
            match ids.is_empty() {
                true => self.store.delete(&mut batch, Prefix::PortalSubjects, &subject),
                false => self.store.put(&mut batch, Prefix::PortalSubjects, &subject, &ids),
            }
            self.store.delete(&mut batch, Prefix::PortalLinks, id.as_bytes());
            self.store.submit(batch)?;
        }
        Ok(())
    }
}
