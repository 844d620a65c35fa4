//! The keys under which a patient's records lie in the ledger, one for each identifier and year.
//!
//! The core computes them blindly (RFC 9497). The keys of this site's own patients are cached, so that registering
//! and looking them up needs no core. Other keys stay in memory for the visit, so a stranger cannot be looked up
//! while the core is unreachable. Every key that comes from the core is charged to the [`LookupBudget`].

mod allowances;
mod batch;
mod budget;
mod cooldown;
mod dealer;
mod evaluator;
mod key_counts;
mod need;
mod recent;
mod site_share;
mod threshold;

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

use futures::{FutureExt, future};
use strum::{IntoStaticStr, VariantNames};
use tessera_clinical::Day;
use tessera_consensus::raft::admission::CLOCK_SKEW_MS_MAX;
use tessera_consensus::{NodeId, UnixMillis, kernel};
use tessera_federation::blind::{BlindError, Chain, IdentifierKey, KeyAsk, asks, blind};
use tessera_federation::machine::{self, index_keys};
use tessera_federation::wire::v1::{BlindAnswer, BlindRefusal, BlindRequest, OprfSuite};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;
use zeroize::Zeroizing;

pub(crate) use allowances::Allowances;
pub use allowances::{ExtraAllowance, LookupAllowances};
pub use budget::{BudgetUsage, LookupBudget, PoolUsage};
use cooldown::{Cooldown, Cooldowns};
pub use dealer::KeyDealer;
pub use evaluator::KeyEvaluator;
pub(crate) use key_counts::KeyCount;
pub(crate) use need::Need;
use recent::RecentKeys;
pub use tessera_federation::blind::Priority;

use crate::catalogue::StudyRecord;
use crate::clock::{Clock, year_of};
use crate::ledger::{Ledger, PrunedEntries};
use crate::ports::{Peers, Runtime};
use crate::shares::Shares;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::text::Message;
use crate::{Result, SiteError, lock, message};

/// A study that is older than this, or undated, is registered as backfill.
const LIVE_DAYS: i32 = 7;

tables! {
    /// Identifier and year: the key under which the ledger has that identifier's records.
    pub(crate) PATIENT_KEYS: Table<(Identifier, u16), Vec<u8>> {
        number: Prefix::PatientKeys, scope: Federation, key: By(cache_name), format: Frozen, indexes: [],
        owner: Patient, restore: Recovered, correction: Kept, deletion: Never("revocations must work without the core"),
    }
}

moves! {
    find [PATIENT_KEYS] |packer, key: &(Identifier, u16)| {
        packer.take(&PATIENT_KEYS, key)?;
    }
}

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "keys.", serialize_all = "snake_case")]
pub enum KeyError {
    #[error("a regulator's node only collects statistics and cannot look up patients")]
    Observer,
    #[error("{}", message!("cannot look up a patient whose key is not cached: too few core nodes answered: {last}"))]
    CoreUnreachable { last: String },
    /// `retry_in_ms` is set if the core refused, and not this node's own count. `allowed` is then one core node's share.
    #[error("{}", message!(
        "cannot look up a patient whose key is not cached: the lookup budget of {allowed} keys a day is used up"
    ))]
    BudgetExhausted { allowed: u64, resets_at: UnixMillis, retry_in_ms: Option<u64> },
    #[error("{}", message!("old studies must wait: the lookup budget's {allowed} backfill keys a day are used up"))]
    BackfillPaused { allowed: u64, resets_at: UnixMillis },
    #[error(transparent)]
    Blinding(#[from] BlindError),
}

impl KeyError {
    /// Whether the core may supply the key later.
    pub(crate) const fn is_temporary(&self) -> bool {
        matches!(self, Self::CoreUnreachable { .. } | Self::BudgetExhausted { .. })
    }

    fn not_known() -> Self {
        Self::CoreUnreachable { last: "this node has not heard from the core this year".to_owned() }
    }

    fn not_generated() -> Self {
        Self::CoreUnreachable { last: "the core has not generated the index key yet".to_owned() }
    }
}

/// Whether keys that come from the core are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caching {
    /// For this site's own patients.
    Store,
    /// For anybody who is merely looked up. The keys stay in memory for the visit.
    Forget,
}

pub struct PatientKeys {
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) pruned: Arc<PrunedEntries>,
    pub(crate) evaluator: Arc<KeyEvaluator>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) budget: Arc<LookupBudget>,
    pub(crate) shares: Arc<Shares>,
    pub(crate) cooldowns: Mutex<Cooldowns>,
    /// A core node counts protected years separately.
    pub(crate) share_cooldowns: Mutex<Cooldowns>,
    pub(crate) recent: Mutex<RecentKeys>,
}

/// Why one core node supplied no keys.
enum NoKeys {
    OverBudget(Cooldown),
    Failed(Message),
}

impl NoKeys {
    fn out_of_step() -> Self {
        Self::Failed("its index keys differ from the others; retry when it has caught up".into())
    }
}

/// Why the nodes that were asked so far supplied no keys.
#[derive(Default)]
struct Failures {
    last: Option<Message>,
    exhausted: Option<Cooldown>,
}

impl Failures {
    fn add(&mut self, ledger: &Ledger, node: &NodeId, why: NoKeys) {
        match why {
            NoKeys::OverBudget(cooldown) => self.exhausted = self.exhausted.or(Some(cooldown)),
            NoKeys::Failed(why) => self.last = Some(message!("{}: {why}", Message::verbatim(ledger.node_name(node)))),
        }
    }
}

fn cache_name((identifier, year): &(Identifier, u16)) -> Vec<u8> {
    [identifier.canonical_bytes(), year.to_be_bytes().to_vec()].concat()
}

/// Rebuilds a key from its stored secret.
pub(crate) fn stored_key(year: u16, secret: Vec<u8>) -> Result<IdentifierKey> {
    let secret = Zeroizing::new(secret);
    let secret =
        secret.as_slice().try_into().map_err(|_| SiteError::inconsistent("a stored identifier key is corrupt"));
    Ok(IdentifierKey::new(OprfSuite::Ristretto255Sha512, year, Zeroizing::new(secret?)))
}

impl PatientKeys {
    /// The years from the founding to now, or to a false year that may have records.
    pub fn years(&self) -> RangeInclusive<u16> {
        self.ledger.domain().founding_year..=self.this_year().max(false_year(&self.ledger).unwrap_or(0))
    }

    pub fn this_year(&self) -> u16 {
        year_of(self.clock.now()).max(self.ledger.domain().founding_year)
    }

    /// The last year in which the local ledger can have records. A year that begins while the core is unreachable has
    /// none here, and its keys cannot be obtained.
    pub(crate) fn last_year_in_ledger(&self) -> Result<u16> {
        last_year_in(&self.ledger)
    }

    /// How the keys for registering a study are charged.
    pub(crate) fn priority_of(&self, study: &StudyRecord) -> Priority {
        let oldest = Day::at(self.clock.now().0, 0).plus(-LIVE_DAYS);
        let is_live = Day::parse(&study.description.study_date).is_some_and(|date| date >= oldest);
        if is_live { Priority::Live } else { Priority::Backfill }
    }

    /// Keeps the keys that a lookup has obtained in memory for at least this long.
    pub(crate) fn keep(&self, identifiers: &[Identifier], for_ms: u64) {
        let (until_ms, mut recent) = (self.runtime.monotonic().0.saturating_add(for_ms), lock(&self.recent));
        identifiers.iter().for_each(|identifier| recent.keep(identifier, until_ms));
    }

    /// [`Self::for_reading_as`] for live work.
    pub async fn for_reading(&self, identifier: &Identifier, caching: Caching) -> Result<Vec<IdentifierKey>> {
        self.for_reading_as(identifier, caching, Priority::Live).await
    }

    /// The keys to read an identifier's records with. Pruned entries under them are downloaded.
    pub async fn for_reading_as(
        &self,
        identifier: &Identifier,
        caching: Caching,
        priority: Priority,
    ) -> Result<Vec<IdentifierKey>> {
        let years = self.ledger.domain().founding_year..=self.last_year_in_ledger()?;
        self.of_years(identifier, years, caching, priority.into()).await
    }

    /// [`Self::for_reading_as`] for one of this site's patients, when nobody waits for the answer.
    pub(crate) async fn for_background(&self, identifier: &Identifier, need: Need) -> Result<Vec<IdentifierKey>> {
        let years = self.ledger.domain().founding_year..=self.last_year_in_ledger()?;
        self.of_years(identifier, years, Caching::Store, need).boxed().await
    }

    /// [`Self::for_reading_as`] for a pass over the archive. Without the core, all keys must be cached.
    pub(crate) async fn for_survey(&self, identifier: &Identifier, may_ask_core: bool) -> Result<Vec<IdentifierKey>> {
        for year in self.ledger.domain().founding_year..=self.last_year_in_ledger()? {
            if !may_ask_core && self.cached(identifier, year)?.is_none() {
                return Err(KeyError::not_known().into());
            }
        }
        self.for_background(identifier, Need::Survey).await
    }

    /// [`Self::for_writing_as`] for live work.
    pub async fn for_writing(&self, identifier: &Identifier) -> Result<IdentifierKey> {
        self.for_writing_as(identifier, Priority::Live).await
    }

    /// The key to write a record under: this year's, or else the newest cached one. Readers look under all years.
    pub async fn for_writing_as(&self, identifier: &Identifier, priority: Priority) -> Result<IdentifierKey> {
        self.for_writing_with(identifier, priority.into()).await
    }

    /// [`Self::for_writing_as`] for work that has its own place in the order of need.
    pub(crate) async fn for_writing_with(&self, identifier: &Identifier, need: Need) -> Result<IdentifierKey> {
        if self.may_have_missed_protection()? {
            return self.key_in_use(identifier)?.ok_or_else(|| KeyError::not_known().into());
        }
        let protected_from = index_keys::protected_from(self.ledger.state())?;
        let year = match protected_from {
            Some(_) => newest_year_with_key(&self.ledger, self.this_year())?,
            None => self.this_year().min(self.last_known_year()?),
        };
        let error = match self.of_years(identifier, year..=year, Caching::Store, need).await {
            Ok(keys) => return keys.into_iter().next().ok_or_else(|| SiteError::inconsistent("no key for this year")),
            Err(paused @ SiteError::Keys(KeyError::BackfillPaused { .. })) => return Err(paused),
            Err(error) => error,
        };
        for earlier in (self.ledger.domain().founding_year..year).rev() {
            let Some(key) = self.cached(identifier, earlier)? else { continue };
            // Only a denial may fall back from a protected key, and only to one that already reveals the patient.
            let is_weaker = protected_from.is_some_and(|first| earlier < first && first <= year);
            if !is_weaker || (need == Need::Urgent && self.has_records(&key)?) {
                return Ok(key);
            }
        }
        Err(error)
    }

    fn has_records(&self, key: &IdentifierKey) -> Result<bool> {
        Ok(machine::presence(self.ledger.state(), &key.tag(Chain::Presence, 0))?.is_some())
    }

    /// The newest cached key that already has records, and so reveals no further patient.
    fn key_in_use(&self, identifier: &Identifier) -> Result<Option<IdentifierKey>> {
        for year in self.years().rev() {
            if let Some(key) = self.cached(identifier, year)?
                && self.has_records(&key)?
            {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// The year of the last news from the core, which may have replaced the founding's key of any later one.
    fn last_known_year(&self) -> Result<u16> {
        Ok(year_of(self.ledger.known_until()?.plus_ms(CLOCK_SKEW_MS_MAX)).max(self.ledger.domain().founding_year))
    }

    /// Whether this year may be protected although the replica does not show it. That holds under any protocol,
    /// because the core can activate protocol 3 while this node is cut off.
    fn may_have_missed_protection(&self) -> Result<bool> {
        Ok(self.last_known_year()? < self.this_year() && index_keys::protected_from(self.ledger.state())?.is_none())
    }

    pub fn cached(&self, identifier: &Identifier, year: u16) -> Result<Option<IdentifierKey>> {
        let secret: Option<Vec<u8>> = PATIENT_KEYS.get(&self.store, &(identifier.clone(), year))?;
        secret.map(|secret| stored_key(year, secret)).transpose()
    }

    pub(crate) fn all_cached(&self, identifier: &Identifier) -> Result<Vec<IdentifierKey>> {
        self.years().filter_map(|year| self.cached(identifier, year).transpose()).collect()
    }

    /// The keys that this node has without asking the core, stored or in memory.
    pub(crate) fn at_hand(&self, identifier: &Identifier) -> Result<Vec<IdentifierKey>> {
        let mut keys = self.all_cached(identifier)?;
        let mut recent = lock(&self.recent).get(identifier, self.runtime.monotonic().0);
        recent.retain(|key| keys.iter().all(|stored| stored.year() != key.year()));
        keys.extend(recent);
        Ok(keys)
    }

    /// Whether [`Self::at_hand`] has the key of each year in which the local ledger can have records.
    pub(crate) fn has_all_at_hand(&self, identifier: &Identifier) -> Result<bool> {
        let keys = self.at_hand(identifier)?;
        for year in self.ledger.domain().founding_year..=self.last_year_in_ledger()? {
            let is_generated = newest_year_with_key(&self.ledger, year)? == year;
            if is_generated && keys.iter().all(|key| key.year() != year) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn of_years(
        &self,
        identifier: &Identifier,
        years: RangeInclusive<u16>,
        caching: Caching,
        need: Need,
    ) -> Result<Vec<IdentifierKey>> {
        if self.ledger.is_observer() {
            return Err(KeyError::Observer.into());
        }
        let now_ms = self.runtime.monotonic().0;
        let recent = lock(&self.recent).get(identifier, now_ms);
        let mut keys = Vec::new();
        for batch in asks(identifier, *years.start(), *years.end()) {
            let (mut missing, mut unstored) = (Vec::new(), Vec::new());
            for ask in batch {
                match (self.cached(identifier, ask.year)?, recent.iter().find(|key| key.year() == ask.year)) {
                    (Some(key), _) => keys.push(key),
                    (None, Some(key)) => unstored.push(key.clone()),
                    (None, None) => missing.push(ask),
                }
            }
            if !missing.is_empty() {
                unstored.extend(self.request(missing, need).await?);
            }
            if !unstored.is_empty() {
                self.remember(identifier, &unstored, caching)?;
            }
            keys.extend(unstored);
        }
        self.pruned.restore_for(&keys).await?;
        Ok(keys)
    }

    /// Obtains keys from the core within the budget. A request that fails costs nothing.
    async fn request(&self, mut wanted: Vec<KeyAsk>, need: Need) -> Result<Vec<IdentifierKey>> {
        let sharings = self.sharings_for(&mut wanted)?;
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let years: Vec<u16> = wanted.iter().map(|ask| ask.year).collect();
        let pool = self.budget.charge(&years, need)?;
        let keys = self.ask(wanted, &sharings, need.priority()).await;
        if let Some(pool) = pool.filter(|_| keys.is_err()) {
            self.budget.refund(&years, pool, need);
        }
        keys
    }

    /// The keys by ascending year, and within a year as they were asked for.
    async fn ask(
        &self,
        wanted: Vec<KeyAsk>,
        sharings: &threshold::Sharings,
        priority: Priority,
    ) -> Result<Vec<IdentifierKey>> {
        let (protected, exposed): (Vec<KeyAsk>, Vec<KeyAsk>) =
            wanted.into_iter().partition(|ask| sharings.contains_key(&ask.year));
        // Boxed, because every workflow that needs a key contains this future.
        let (old, new) =
            (self.ask_core(exposed, priority).boxed(), self.ask_holders(protected, sharings, priority).boxed());
        future::try_join(old, new).await.map(|(old, new)| old.into_iter().chain(new).collect())
    }

    /// Asks one holder of the founding's keys after another, this node first, until an answer's proof verifies. A node
    /// that lies or refuses only costs time.
    async fn ask_core(&self, wanted: Vec<KeyAsk>, priority: Priority) -> Result<Vec<IdentifierKey>> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let (request, blinding) = blind(wanted, &mut self.runtime.rng()).map_err(KeyError::from)?;
        let (own, mut failures) = (self.evaluator.has_keys().then(|| self.ledger.node()), Failures::default());
        for node in own.into_iter().chain(self.evaluator.other_key_holders()?) {
            let why = match self.request_from(node, &request, priority, &self.cooldowns).await {
                Ok(BlindAnswer::Evaluated(reply)) => match blinding.finalize(&reply, self.ledger.domain()) {
                    Ok(keys) => return Ok(keys),
                    Err(error) => self.accuse(node, &error),
                },
                Ok(_) => NoKeys::out_of_step(),
                Err(why) => why,
            };
            failures.add(&self.ledger, &node, why);
        }
        Err(self.error_of(failures, priority))
    }

    /// One node's evaluation. Only urgent work asks a node that has refused recently.
    async fn request_from(
        &self,
        node: NodeId,
        request: &BlindRequest,
        priority: Priority,
        cooldowns: &Mutex<Cooldowns>,
    ) -> Result<BlindAnswer, NoKeys> {
        let now_ms = self.runtime.monotonic().0;
        let cooldown = lock(cooldowns).active(&node, now_ms);
        if let Some(cooldown) = cooldown.filter(|_| priority != Priority::Urgent) {
            return Err(NoKeys::OverBudget(cooldown));
        }
        let answer = match node == self.ledger.node() {
            true => self.evaluator.evaluate(node, request).await.map_err(|error| Message::of(&error)),
            false => self.peers.evaluate(node, request.clone()).await.map_err(|error| Message::of(&error)),
        };
        match answer.map_err(NoKeys::Failed)? {
            BlindAnswer::Refused(BlindRefusal::OverBudget { allowed, resets_at, .. }) => {
                let resets_in_ms = resets_at.since(self.clock.now());
                Err(NoKeys::OverBudget(lock(cooldowns).start(node, now_ms, allowed, resets_at, resets_in_ms)))
            }
            BlindAnswer::Refused(refusal) => Err(NoKeys::Failed(message!("the core refused the lookup: {refusal:?}"))),
            evaluated => Ok(evaluated),
        }
    }

    fn accuse(&self, node: NodeId, error: &BlindError) -> NoKeys {
        self.peers.report_fault(node, &message!("invalid blind evaluation: {error}"));
        NoKeys::Failed(Message::of(error))
    }

    fn error_of(&self, Failures { last, exhausted }: Failures, priority: Priority) -> SiteError {
        let last = last.unwrap_or_else(|| "no core node is known".into()).carried();
        let refused = |cooldown: Cooldown| self.budget.refused(priority, cooldown.error(self.runtime.monotonic().0));
        exhausted.map_or(KeyError::CoreUnreachable { last }, refused).into()
    }

    fn remember(&self, identifier: &Identifier, keys: &[IdentifierKey], caching: Caching) -> Result<()> {
        if caching == Caching::Forget {
            lock(&self.recent).insert(identifier, keys, self.runtime.monotonic().0);
            return Ok(());
        }
        let mut batch = Batch::new();
        for key in keys {
            let secret = Zeroizing::new(key.secret_bytes().to_vec());
            PATIENT_KEYS.put(&self.store, &mut batch, &(identifier.clone(), key.year()), &secret);
        }
        self.store.submit(batch).map(drop)
    }
}

/// See [`PatientKeys::last_year_in_ledger`].
pub(crate) fn last_year_in(ledger: &Ledger) -> Result<u16> {
    Ok(present_year_in(ledger)?.max(false_year(ledger)?))
}

/// The last year whose key a false time may have used; long past if there was none.
fn false_year(ledger: &Ledger) -> Result<u16> {
    let year = year_of(kernel::rewinds::highest(ledger.state())?.plus_ms(CLOCK_SKEW_MS_MAX));
    match index_keys::protected_from(ledger.state())? {
        Some(first) if first <= year => newest_year_with_key(ledger, year),
        _ => Ok(year.min(ledger.domain().founding_year + tessera_federation::wire::v1::INDEX_YEARS as u16 - 1)),
    }
}

/// The newest year whose key is in use by the ledger's present time.
pub(crate) fn present_year_in(ledger: &Ledger) -> Result<u16> {
    let newest = kernel::time(ledger.state())?.plus_ms(CLOCK_SKEW_MS_MAX);
    newest_year_with_key(ledger, year_of(newest).max(ledger.domain().founding_year))
}

/// Skips back over the protected years whose key the core has yet to generate.
fn newest_year_with_key(ledger: &Ledger, mut year: u16) -> Result<u16> {
    let Some(first) = index_keys::protected_from(ledger.state())? else { return Ok(year) };
    while year > first && index_keys::sharing(ledger.state(), year)?.is_none() {
        year -= 1;
    }
    Ok(year)
}
