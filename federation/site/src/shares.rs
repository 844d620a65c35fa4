//! Keeps one site from using up a limit that the sites of its node share.
//!
//! The last tenth of each limit is reserved for the sites in equal parts. The rest goes to whoever comes first.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_consensus::SiteId;

use crate::ports::Runtime;
use crate::text::Message;
use crate::{InputError, Result, lock, message};

const RESERVED_PERCENT: usize = 10;
/// How long the status shows a refusal.
const SHOWN_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Limit {
    Accounts,
    Tokens,
    Devices,
    Harvests,
    PortalSessions,
    /// The live pool of the lookup budget.
    Keys,
    /// The write quota or the outbox, whichever has less room.
    Entries,
}

impl Limit {
    fn consequence(self) -> Message {
        Message::from(match self {
            Self::Accounts => "further accounts are refused",
            Self::Tokens => "further tokens are refused",
            Self::Devices => "further devices are refused",
            Self::Harvests => "further harvests are refused",
            Self::PortalSessions => "further sign-ins to the patient portal are refused",
            Self::Keys => "new patients wait for the lookup budget (`tessera allowance`)",
            Self::Entries => "new studies wait for the outbox or the write quota (`tessera quota`)",
        })
    }
}

/// How much of a limit all sites together have used.
#[derive(Clone, Copy)]
pub(crate) struct Level {
    pub limit: Limit,
    pub used: usize,
    pub max: usize,
}

pub struct Shares {
    sites: usize,
    runtime: Arc<dyn Runtime>,
    /// What each site has drawn since a renewing limit's common part ran out.
    drawn: Mutex<BTreeMap<Limit, BTreeMap<SiteId, usize>>>,
    /// The monotonic time of each site's last refusal.
    refused: Mutex<BTreeMap<Limit, BTreeMap<SiteId, u64>>>,
}

impl Shares {
    pub fn new(sites: usize, runtime: Arc<dyn Runtime>) -> Self {
        Self { sites, runtime, drawn: Mutex::default(), refused: Mutex::default() }
    }

    fn reserved_each(&self, max: usize) -> usize {
        (max * RESERVED_PERCENT / 100 / self.sites).max(1)
    }

    /// Whether this total leaves the reserve untouched.
    pub(crate) fn is_common(&self, total: usize, max: usize) -> bool {
        self.sites <= 1 || total + self.reserved_each(max) * self.sites <= max
    }

    /// Checks that a site may come to hold `own` of the node's `total`. The caller enforces `max` itself.
    pub fn require(&self, limit: Limit, site: &SiteId, own: usize, total: usize, max: usize) -> Result<()> {
        if self.is_common(total, max) || own <= self.reserved_each(max) {
            return Ok(());
        }
        lock(&self.refused).entry(limit).or_default().insert(site.clone(), self.runtime.monotonic().0);
        Err(InputError::ShareUsed.into())
    }

    /// Whether the common part of a limit that renews is used up. If not, every site has its whole part again.
    pub(crate) fn is_on_reserve(&self, level: Level) -> bool {
        let is_common = self.is_common(level.used + 1, level.max);
        if is_common {
            lock(&self.drawn).remove(&level.limit);
        }
        !is_common
    }

    /// Whether a site may use more of a limit that renews. If it then does, call [`Self::draw`].
    pub(crate) fn may_draw(&self, site: &SiteId, level: Level) -> bool {
        let own = lock(&self.drawn).get(&level.limit).and_then(|it| it.get(site)).copied().unwrap_or(0);
        !self.is_on_reserve(level) || self.require(level.limit, site, own + 1, level.used + 1, level.max).is_ok()
    }

    pub(crate) fn draw(&self, site: &SiteId, before: Level, amount: usize) {
        if !self.is_common(before.used + amount, before.max) {
            *lock(&self.drawn).entry(before.limit).or_default().entry(site.clone()).or_default() += amount;
        }
    }

    /// One for each limit at which sites were refused lately.
    pub fn warnings(&self) -> Vec<Message> {
        let (now_ms, mut refused) = (self.runtime.monotonic().0, lock(&self.refused));
        refused.values_mut().for_each(|sites| sites.retain(|_, at_ms| now_ms < *at_ms + SHOWN_MS));
        let warnings = refused.iter().filter(|it| !it.1.is_empty()).map(|(limit, sites)| {
            let sites = Vec::from_iter(sites.keys().map(SiteId::as_str)).join(", ");
            message!("in the last hour, {sites} reached a site's share of this node: {}", limit.consequence())
        });
        warnings.collect()
    }
}
