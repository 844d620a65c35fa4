//! The control socket's and the web pages' calls into the site.
//!
//! Each operation parses a wire request into a typed one, calls the service, and words the result or the error for
//! people. Nothing here decides anything.

mod consent;
mod contracts;
mod crosswalk;
mod errors;
mod history;
mod identity;
mod registration;
mod retrieval;
#[cfg(test)]
mod tests;
mod warnings;

use std::sync::Arc;

use anyhow::anyhow;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Purpose, Role};
use tessera_site::ports::{OnProgress, Stage};
use tessera_site::{Caller, Site};

use crate::archive::Archive;
use crate::config::Config;
use crate::control::server::Reporter;
use crate::control::wire::Progress;
use crate::member::rfc3339;

pub struct Operations {
    site: Arc<Site>,
    archive: Arc<Archive>,
    /// Users do not sign in, so all have the configured role. Without one they count as unattended programs.
    role: Role,
}

fn users_role(config: &Config) -> anyhow::Result<Role> {
    Ok(config.people.role.as_deref().map_or(Ok(Role::Service), str::parse)?)
}

fn parse_purpose(text: &str) -> anyhow::Result<Purpose> {
    text.parse().map_err(|_| anyhow!("unknown purpose {text}"))
}

fn time_text(time: Option<UnixMillis>) -> Option<String> {
    time.map(|time| rfc3339(time.0))
}

fn joined<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

impl Operations {
    pub fn new(site: Arc<Site>, archive: Arc<Archive>) -> anyhow::Result<Arc<Self>> {
        Ok(Arc::new(Self { role: users_role(archive.config())?, site, archive }))
    }

    /// The named user of the default site. The name is the request's own claim.
    fn caller(&self, user: &str) -> Caller {
        Caller { site: self.site.base.config.default_site().id.clone(), user: user.to_owned(), role: self.role }
    }

    fn site_name(&self, site: &SiteId) -> String {
        self.site.base.ledger.site_name(site)
    }

    fn report_to(&self, reporter: Reporter) -> OnProgress {
        let ledger = self.site.base.ledger.clone();
        Arc::new(move |progress| {
            let stage = match &progress.stage {
                Stage::Contacting(site) => format!("asking {}", ledger.site_name(site)),
                Stage::Fetching => "fetching".to_owned(),
                Stage::Correcting => "correcting".to_owned(),
            };
            reporter.step(Progress {
                stage,
                objects_done: progress.objects_done,
                objects_total: progress.objects_total,
                bytes_done: progress.bytes_done,
                bytes_total: progress.bytes_total,
            });
        })
    }
}
