//! Films that a site issues by itself when a report is final, and whose links it sends by text message.
//!
//! A patient confirms a mobile number once, and gets one access code on paper or on a screen. That code opens each film
//! that is sent under this subscription, and is never in a message. Whatever needs a person's judgement is left to the
//! desk.

mod harvested;
mod obstacles;
mod sending;
mod subscriptions;

use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use tessera_consensus::SiteId;
use tessera_storage::engine::Batch;

pub use self::obstacles::DeskReason;
pub use self::sending::LeftFilm;
pub(crate) use self::sending::{PendingText, new_queue};
pub use self::subscriptions::{NewSubscription, Subscribed, SubscriptionStatus};
pub(super) use self::subscriptions::{SUBSCRIPTIONS, TEXTED_FILMS};
use super::{FilmError, Links, Settings, Token};
use crate::catalogue::feed::Follower;
use crate::delivery::Queue;
use crate::features::assessment::Standards;
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::CaseBook;
use crate::features::identity::PatientInput;
use crate::store::moving::moves;
use crate::store::tables;
use crate::supervisor::Supervisor;
use crate::{Caller, Result, message};

tables! {
    /// Site: since when it sends cloud films by text message.
    TEXTING_SITES: Table<SiteId, u64> {
        number: 900, scope: Node, key: By(|site| text(site.as_str())), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("the site turns that off"),
    }
}

moves! {
    find [TEXTING_SITES] |packer, site: &SiteId| {
        packer.take(&TEXTING_SITES, site)?;
    }
}

pub trait FilmGateway: Send + Sync {
    /// Makes one attempt to send a film's link in the name of a hospital, and returns whether the gateway accepted it.
    fn send_film<'a>(&'a self, phone: &'a str, hospital: &'a str, token: &'a Token) -> BoxFuture<'a, bool>;
}

pub struct TextedFilms {
    /// `None` while the portal is off.
    pub(crate) settings: Option<Settings>,
    pub(crate) links: Arc<Links>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) cases: Arc<CaseBook>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) queue: Arc<Queue<PendingText>>,
    pub(crate) gateway: OnceLock<Arc<dyn FilmGateway>>,
}

impl TextedFilms {
    /// The first gateway stays.
    pub fn set_gateway(&self, gateway: Arc<dyn FilmGateway>) {
        self.gateway.get_or_init(|| gateway);
    }

    /// Starts the workers, unless the portal is off. They also run without a gateway, so that the desk learns of the
    /// films that subscribers wait for.
    pub fn start(self: &Arc<Self>, supervisor: &Arc<Supervisor>) {
        if self.settings.is_none() {
            return;
        }
        self.links.catalogue.feed.join(Follower::TextedFilms);
        supervisor.spawn("film reports", self, Self::run_follower);
        supervisor.spawn("film texts", self, Self::run_sender);
    }

    /// Whether the node has the portal, and a gateway with a template for films.
    pub fn has_gateway(&self) -> bool {
        self.gateway.get().is_some()
    }

    fn enabled_since(&self, site: &SiteId) -> Result<Option<u64>> {
        TEXTING_SITES.get(&self.links.store, site)
    }

    pub fn is_enabled(&self, site: &SiteId) -> Result<bool> {
        Ok(self.enabled_since(site)?.is_some())
    }

    fn is_enabled_anywhere(&self) -> Result<bool> {
        for site in &self.links.config.sites {
            if self.is_enabled(&site.id)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the site's patients can subscribe.
    pub fn is_offered(&self, site: &SiteId) -> Result<bool> {
        Ok(self.has_gateway() && self.is_enabled(site)?)
    }

    /// Sets the switch of the caller's site. Subscriptions, and the films that were sent, outlast it.
    pub async fn set_enabled(&self, caller: &Caller, is_enabled: bool) -> Result<()> {
        if self.is_enabled(&caller.site)? == is_enabled {
            return Ok(());
        }
        let links = &self.links;
        let since_ms = is_enabled.then(|| links.clock.now().0);
        let detail =
            if is_enabled { message!("films by text turned on") } else { message!("films by text turned off") };
        let mut batch = Batch::new();
        TEXTING_SITES.set(&links.store, &mut batch, &caller.site, since_ms.as_ref());
        links.audit.stage(&mut batch, caller, Action::SettingsChanged, &Concerning::Nobody, detail)?;
        let ticket = links.store.submit(batch)?;
        links.audit.durable(ticket).await
    }

    fn film_days(&self) -> Result<u32> {
        Ok(self.settings.ok_or(FilmError::Disabled)?.film_days)
    }
}
