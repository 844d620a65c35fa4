//! Asks another hospital for the full names behind the user names in this site's records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::wire::DecodeError;
use tessera_federation::machine::contracts::contracts_of;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, Topic};

use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::messages::Messages;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Store, tables};
use crate::{Caller, Result, SiteConfig};

pub(crate) const STAFF_NAMES: Topic = Topic(19);
const NAMES_MAX: usize = 100;
const USER_BYTES_MAX: usize = 256;
const ANSWER_WAIT: Duration = Duration::from_secs(3);

tables! {
    /// Another site, and a user name in lower case: that the user has asked it for images, so it may learn their name.
    INTRODUCED_USERS: Table<(SiteId, String), ()> {
        number: 637, scope: Federation, key: By(encoded), format: Frozen, indexes: [], owner: Account, restore: Backup,
        correction: Impersonal, deletion: Never("that site's records keep naming the user"),
    }
}

/// Lets a holder learn the full name of a user whom its records will name. A failure must not hold up the request.
pub(crate) fn introduce(store: &Store, holder: &SiteId, user: &str) {
    let key = (holder.clone(), user.to_lowercase());
    if !INTRODUCED_USERS.contains(store, &key).unwrap_or(false)
        && let Err(error) = INTRODUCED_USERS.write(store, &key, &())
    {
        tracing::warn!(%error, "failed to note that a holder may learn a user's name");
    }
}

/// Full names by user name. In the question they are empty.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Names(BTreeMap<String, String>);

impl Format for Names {
    const WHAT: &'static str = "names";
    const BYTES_MAX: usize = 64 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        if self.0.len() <= NAMES_MAX { Ok(()) } else { Self::invalid("count") }
    }
}

pub struct StaffNames {
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) messages: Arc<Messages>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl StaffNames {
    /// The names that a site gives for the first 100 of these users. There are none if it cannot be asked.
    pub async fn find(&self, caller: &Caller, site: &SiteId, users: Vec<String>) -> Result<BTreeMap<String, String>> {
        let users = users.into_iter().filter(|it| it.len() <= USER_BYTES_MAX).take(NAMES_MAX);
        let (own, asked) = (self.config.site_of(caller)?, Names(users.map(|it| (it, String::new())).collect()));
        if self.config.is_own(site) {
            return Ok(self.fill_in(site, asked)?.0);
        }
        if !self.ledger.has_protocol_4()? {
            return Ok(BTreeMap::new());
        }
        let question = self.messages.ask::<Names>((own.clone(), site.clone(), STAFF_NAMES), asked.to_bytes());
        Ok(self.runtime.timeout(ANSWER_WAIT, question).await.and_then(Result::ok).unwrap_or_default().0)
    }

    /// A site without a contract learns only of those who have asked it for images, so it cannot list the staff.
    pub(crate) fn answer(&self, question: &Message) -> Result<Names> {
        let directory = self.ledger.directory()?;
        let is_partner = contracts_of(self.ledger.state(), &question.to)?.iter().any(|it| {
            it.holds_since().is_some_and(|since| self.ledger.is_certified(since))
                && (it.terms.not_before..=it.terms.not_after).contains(&self.clock.now())
                && directory.binds(&it.terms, &question.from)
                && directory.binds(&it.terms, &question.to)
        });
        let mut asked = Names::from_bytes(&question.body)?;
        let is_introduced =
            |user: &str| INTRODUCED_USERS.contains(&self.store, &(question.from.clone(), user.to_lowercase()));
        asked.0.retain(|user, _| is_partner || is_introduced(user).unwrap_or(false));
        self.fill_in(&question.to, asked)
    }

    fn fill_in(&self, site: &SiteId, asked: Names) -> Result<Names> {
        let mut found = BTreeMap::new();
        for user in asked.0.into_keys() {
            found.extend(self.accounts.full_name_at(site, &user)?.map(|name| (user, name)));
        }
        Ok(Names(found))
    }
}
