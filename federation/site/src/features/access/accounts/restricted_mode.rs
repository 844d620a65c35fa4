//! What a credential may do while a restored node cannot tell whether it was revoked. Every gateway asks
//! [`Accounts::admit`], which also flags the credential for review.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};

use super::directory::key_of;
use super::redaction::fingerprint;
use super::tokens::{TOKENS, USER_SUFFIX};
use super::{AccountError, Accounts};
use crate::caller::CARE_ROLES;
use crate::finding::Finding;
use crate::store::journal::wire::Kind;
use crate::store::node_tables::DEVICES;
use crate::store::tables;
use crate::{Caller, DAY_MS, Result, lock, message};

/// Precedes a device's title wherever a user name is recorded.
const DEVICE_PREFIX: &str = "AE ";
/// A viewer sends hundreds of requests, so the time of the last use is only this exact.
const RESOLUTION_MS: u64 = 60_000;
/// How long the status names a revoked credential that was used.
const WARNING_MS: u64 = 14 * DAY_MS;

tables! {
    /// Restore, site and user: what the account, token or device did in restricted mode.
    FLAGGED_USES: Table<(UnixMillis, SiteId, String), FlaggedUse> {
        number: 592, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Account, restore: Backup,
        correction: Impersonal, deletion: Never("a restore adds at most one for each credential"),
    }
}

/// What a request is for. The order is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Work {
    /// Beginning, keeping and ending a session.
    SignIn,
    /// Sending images and orders, and a scanner's worklist and storage commitment.
    Ingest,
    /// Finding a patient, and viewing this site's images and reports.
    Viewing,
    /// Break-glass access, emergency consultations and critical findings.
    Emergency,
    Other,
}

/// The order of fields is part of the disk format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FlaggedUse {
    restore: UnixMillis,
    pub site: SiteId,
    /// As the audit trail names it.
    pub user: String,
    pub first: UnixMillis,
    pub last: UnixMillis,
    pub work: BTreeSet<Work>,
    /// The fingerprint of the credential and its rights at the first use.
    standing: [u8; 8],
    /// The credential or its rights proved to have been revoked or changed.
    pub is_revoked: bool,
}

impl Accounts {
    pub fn is_restricted(&self) -> bool {
        self.store.may_lack_revocations()
    }

    /// Whether there is any account, token or device that could have been revoked.
    pub(crate) fn has_credentials(&self) -> Result<bool> {
        Ok(self.exist() || !TOKENS.is_empty(&self.store)? || !DEVICES.is_empty(&self.store)?)
    }

    /// Refuses what must wait in restricted mode. `caller` is absent if no credential has been checked.
    pub fn admit(&self, caller: Option<&Caller>, work: Work) -> Result<()> {
        let Some(restore) = self.store.restored().filter(|_| self.is_restricted()) else { return Ok(()) };
        let is_clinician = |it: &Caller| CARE_ROLES.contains(&it.role);
        let goes_on = match work {
            Work::SignIn | Work::Ingest => true,
            Work::Viewing | Work::Emergency => caller.is_none_or(is_clinician),
            Work::Other => false,
        };
        if !goes_on {
            return Err(AccountError::RestrictedMode.into());
        }
        match caller.map_or(Ok(()), |caller| self.flag(restore.at, caller, work)) {
            // As with the audit trail, care goes on.
            Err(error) if error.is_disk_full() => Ok(()),
            flagged => flagged,
        }
    }

    /// The audit record that follows makes it durable.
    fn flag(&self, restore: UnixMillis, Caller { site, user, .. }: &Caller, work: Work) -> Result<()> {
        let (_writing, now) = (lock(&self.writing), self.runtime.clocks().wall);
        let key = (restore, site.clone(), user.clone());
        let mut flagged = match FLAGGED_USES.get(&self.store, &key)? {
            Some(known) => known,
            None => {
                let (site, user, standing, work) = (site.clone(), user.clone(), self.standing(user)?, BTreeSet::new());
                FlaggedUse { restore, site, user, first: now, last: now, work, standing, is_revoked: false }
            }
        };
        if flagged.work.insert(work) || now.since(flagged.last) >= RESOLUTION_MS {
            FLAGGED_USES.write(&self.store, &key, &FlaggedUse { last: now, ..flagged })?;
        }
        Ok(())
    }

    fn standing(&self, user: &str) -> Result<[u8; 8]> {
        let store = &self.store;
        let state = if let Some(name) = user.strip_suffix(USER_SUFFIX) {
            encode(&TOKENS.select(store, |it| it.name == name)?.first().map(|it| it.id()))
        } else if let Some(title) = user.strip_prefix(DEVICE_PREFIX) {
            encode(&store.newest_entry(&Kind::Record.name_of(&DEVICES.vault_key(store, title)))?.map(|it| it.value))
        } else {
            let account = self.get(&key_of(user))?.map(|it| it.redacted());
            encode(&account.map(|it| (it.is_disabled, it.site, it.roles, it.password_hash, it.second_factor)))
        };
        Ok(fingerprint(&state))
    }

    /// Marks the flagged credentials that a replay has revoked, or the operator before confirming.
    pub(crate) fn mark_revoked_uses(&self) -> Result<()> {
        let (_writing, restore) = (lock(&self.writing), self.store.restored().map(|it| it.at));
        for it in FLAGGED_USES.select(&self.store, |it| Some(it.restore) == restore && !it.is_revoked)? {
            if self.standing(&it.user)? != it.standing {
                let key = (it.restore, it.site.clone(), it.user.clone());
                FLAGGED_USES.write(&self.store, &key, &FlaggedUse { is_revoked: true, ..it })?;
            }
        }
        Ok(())
    }

    /// Those of the caller's sites: the latest restore's first, and of each restore the revoked ones first.
    pub fn flagged_uses(&self, caller: &Caller) -> Result<Vec<FlaggedUse>> {
        let mut all = FLAGGED_USES.select(&self.store, |it| caller.may_see(it.site.as_str()))?;
        all.sort_by_cached_key(|it| (Reverse(it.restore), !it.is_revoked, it.user.clone()));
        Ok(all)
    }

    /// What a restore has left to do about credentials.
    pub fn restore_findings(&self) -> Result<Vec<Finding>> {
        if self.store.restored().is_none() {
            return Ok(Vec::new());
        }
        let (mut all, now) = (self.lost_credential_findings()?, self.runtime.clocks().wall);
        if self.is_restricted() {
            let text = "restricted mode, because the restored node cannot tell which credentials were revoked";
            let remedy = match self.store.restored().is_some_and(|it| it.awaits_ledger) {
                true => {
                    "connect it to the federation, or repeat the revocations and run `tessera restrictions \
                     confirm --without-ledger --reason TEXT` on this server"
                }
                false => {
                    "the backup's journal is missing or damaged: repeat the revocations made since the backup, and run \
                     `tessera restrictions confirm --reason TEXT` on this server"
                }
            };
            all.push(Finding::error("credentials.restricted_mode", text).remedy(remedy));
        }
        for it in FLAGGED_USES.select(&self.store, |it| it.is_revoked && now.since(it.last) < WARNING_MS)? {
            let text = message!("{} was used in restricted mode, and proved to be revoked or changed", it.user);
            let remedy = "ask the privacy officer to check its accesses in the audit trail";
            all.push(Finding::warning("credentials.revoked_use", text).remedy(remedy).at(&it.site));
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_is_frozen() {
        let ([restore, first, last], site) = ([1, 2, 3].map(UnixMillis), "county-a".parse().unwrap());
        let work = [Work::SignIn, Work::Emergency].into();
        let it = FlaggedUse {
            restore,
            site,
            user: "li".into(),
            first,
            last,
            work,
            standing: *b"standing",
            is_revoked: true,
        };
        assert_eq!(encode(&it), b"\x01\x08county-a\x02li\x02\x03\x02\x00\x03standing\x01");
    }
}
