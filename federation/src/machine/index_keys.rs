//! Threshold index keys (protocol 3): the core generates each year's key jointly, and reshares it when it changes.
//!
//! Nobody opens a round: one is due whenever a year has no key, its holders are not the core, or a holder has reported
//! an invalid share. The old holders keep answering until the round has a result.
//!
//! State keys: `W` first protected year, `X` sharing, `Y` open round, `Z` a node's backup.

mod round;

use std::ops::RangeInclusive;

pub use round::{Holders, Round, Sharing};
use tessera_consensus::kernel::{self, Rejection, StateRead, custody};
use tessera_consensus::state::Transaction;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::wire::{encode, own};
use tessera_consensus::{FederationId, NodeId, UnixMillis};
use tessera_storage::engine::EngineError;

use super::rejections::ENDED_BEFORE;
use super::{Done, Step, key, node_key};
use crate::blind::budget::DAY_MS;
use crate::wire::v3::{self, KeyBackupPublic, KeyConfirmationPublic, KeyDealingPublic};

/// A year's key is generated this long before it is needed.
const LEAD_MS: u64 = 90 * DAY_MS;
/// The first protected year is fixed at least this long before it begins, so that nobody has used its founding key.
const NOTICE_MS: u64 = DAY_MS;

fn year_of(at: UnixMillis) -> u16 {
    let date = i64::try_from(at.0 / 1000).ok().and_then(|it| time::OffsetDateTime::from_unix_timestamp(it).ok());
    date.and_then(|it| u16::try_from(it.year()).ok()).unwrap_or(1970)
}

fn year_key(family: u8, year: u16) -> Vec<u8> {
    key(family, &year.to_be_bytes())
}

/// The year from which the index uses shared keys, and no longer those of the founding.
pub fn protected_from(state: &(impl StateRead + ?Sized)) -> Result<Option<u16>, EngineError> {
    state.value(&key(b'W', &[]))
}

pub fn sharing(state: &(impl StateRead + ?Sized), year: u16) -> Result<Option<Sharing>, EngineError> {
    state.value(&year_key(b'X', year))
}

/// All shared keys, by year.
pub fn sharings(state: &(impl StateRead + ?Sized)) -> Result<Vec<Sharing>, EngineError> {
    Ok(state.read_prefix(&key(b'X', &[]), u16::MAX.into())?.iter().map(|(_, value)| own(value)).collect())
}

/// What a node last reported.
pub fn has_backup(state: &(impl StateRead + ?Sized), node: &NodeId) -> Result<bool, EngineError> {
    Ok(state.value(&key(b'Z', &node_key(node)))?.unwrap_or(false))
}

/// The years that should have a shared key at this time, provided that sharing is approved.
pub fn years_due(state: &(impl StateRead + ?Sized), now: UnixMillis) -> Result<RangeInclusive<u16>, EngineError> {
    // A false year may have records under the founding's key, which a shared key would hide.
    let next = year_of(now.max(kernel::rewinds::highest(state)?).plus_ms(NOTICE_MS)) + 1;
    Ok(protected_from(state)?.map_or(next..=next, |first| first..=year_of(now.plus_ms(LEAD_MS)).max(first)))
}

/// Who should hold the keys: the core. A single seat would hold them whole, so then they stay with those of the last
/// holders that are still active.
fn intended_holders(state: &(impl StateRead + ?Sized)) -> Result<Option<Holders>, EngineError> {
    let mut nodes: Vec<NodeId> = kernel::core(state)?.seats.iter().map(|seat| seat.node).collect();
    if nodes.len() == 1
        && let Some(last) = sharings(state)?.pop()
    {
        nodes = last.round.holders().iter().map(|(node, _)| *node).collect();
    }
    let mut holders = Holders::new();
    for node in nodes {
        holders.extend(kernel::node(state, &node)?.filter(|it| it.is_active()).map(|it| (node, it.keys.sealing)));
    }
    holders.sort();
    Ok((holders.len() > 1).then_some(holders))
}

/// The round that is due for a year, with its dealings so far.
pub fn open_round(
    state: &(impl StateRead + ?Sized),
    federation: FederationId,
    year: u16,
    now: UnixMillis,
) -> Result<Option<Round>, EngineError> {
    if !custody::is_approved(state)? || !years_due(state, now)?.contains(&year) {
        return Ok(None);
    }
    let (Some(holders), present) = (intended_holders(state)?, sharing(state, year)?) else { return Ok(None) };
    if present.as_ref().is_some_and(|it| *it.round.holders() == holders && !it.round.has_complaint()) {
        return Ok(None);
    }
    let due = Round::new(federation, year, holders, present.as_ref());
    let stored: Option<Round> = state.value(&year_key(b'Y', year))?;
    Ok(stored.filter(|it| it.id() == due.id()).or(Some(due)))
}

/// Sets up a federation whose genesis has no keys.
pub(super) fn found(year: u16, state: &mut Transaction<'_>) {
    state.put(key(b'W', &[]), encode(&year));
    custody::set_custodians(&Default::default(), state);
}

impl Step<'_, '_, '_> {
    /// Before the approval these kinds are unknown, exactly as to earlier releases. Those cannot read a genesis without
    /// keys, so such a federation need not wait for protocol 3.
    pub(super) fn index_key_entry(&mut self, kind: Kind) -> Done {
        if !custody::is_approved(self.state)? {
            return Ok(Err(Rejection::UNKNOWN_KIND));
        }
        let done = match kind {
            _ if self.entry.body.sealed.is_some() => Err(Rejection::MALFORMED),
            v3::KEY_DEALING => self.parsed(Self::key_dealing)?,
            v3::KEY_CONFIRMATION => self.parsed(Self::key_confirmation)?,
            _ => self.parsed(Self::key_backup)?,
        };
        if done.is_ok() {
            self.count()?;
        }
        Ok(done)
    }

    fn key_dealing(&mut self, public: KeyDealingPublic) -> Done {
        let Some(mut round) = open_round(self.state, self.entry.federation, public.year, self.entry.time)? else {
            return Ok(Err(ENDED_BEFORE));
        };
        let added = round.add(&self.entry.node, public);
        if added.is_ok() {
            self.state.put(year_key(b'Y', round.year), encode(&round));
        }
        Ok(added)
    }

    fn key_confirmation(&mut self, KeyConfirmationPublic { year, verdicts, .. }: KeyConfirmationPublic) -> Done {
        let (node, mut present) = (self.entry.node, sharing(self.state, year)?);
        // A holder that was not in the quorum checks its share later.
        let mut has_changed = present.as_mut().is_some_and(|it| it.round.record(&node, &verdicts));
        if let Some(mut round) = open_round(self.state, self.entry.federation, year, self.entry.time)?
            && round.record(&node, &verdicts)
        {
            has_changed = true;
            match round.result(present.as_ref().map_or(self.entry.index, |it| it.created)) {
                Some(next) => {
                    self.state.delete(year_key(b'Y', year));
                    present = Some(next);
                }
                None => self.state.put(year_key(b'Y', year), encode(&round)),
            }
        }
        match present {
            _ if !has_changed => Ok(Err(ENDED_BEFORE)),
            Some(present) => self.store_sharing(&present).map(Ok),
            None => Ok(Ok(())),
        }
    }

    fn store_sharing(&mut self, sharing: &Sharing) -> Result<(), EngineError> {
        self.state.put(year_key(b'X', sharing.round.year), encode(sharing));
        if protected_from(self.state)?.is_none() {
            self.state.put(key(b'W', &[]), encode(&sharing.round.year));
        }
        let custodians = sharings(self.state)?.iter().map(Sharing::custodians).collect();
        custody::set_custodians(&custodians, self.state);
        Ok(())
    }

    fn key_backup(&mut self, public: KeyBackupPublic) -> Done {
        self.state.put(key(b'Z', &node_key(&self.entry.node)), encode(&public.has_backup));
        Ok(Ok(()))
    }
}
