//! The SM3 digest that the level-3 profile adds to each day's anchor. It is computed over the records themselves, so it
//! does not rest on the chain's own hash function.

use serde::{Deserialize, Serialize};
use sm3::{Digest, Sm3};
use tessera_consensus::Lane;
use tessera_consensus::wire::encode;
use tessera_federation::machine::audit_digests;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{self, AuditDigestPublic};
use tessera_storage::engine::Batch;

use super::lookup_log::{ANCHORS_MAX, Head};
use super::{ChainCheck, LookupLog};
use crate::Result;
use crate::store::tables;
use crate::submission::CommandContext;

tables! {
    /// The SM3 digest of the audit records that await their anchor.
    AUDIT_DIGEST: Table<(), Running> {
        number: Prefix::AuditDigest, scope: Node, key: Fixed(b"open"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// The digest of the records `first..end`.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Running {
    first: u64,
    end: u64,
    sm3: [u8; 32],
}

impl Running {
    fn starting_at(first: u64) -> Self {
        Self { first, end: first, sm3: [0; 32] }
    }

    pub fn after(self, record: &[u8]) -> Self {
        let sm3 = Sm3::new().chain_update(self.sm3).chain_update(record).finalize().into();
        Self { end: self.end + 1, sm3, ..self }
    }
}

impl LookupLog {
    /// `None` without the profile. It starts again if records were written while the profile was off.
    pub(super) fn open_digest(&self, head: &Head) -> Result<Option<Running>> {
        if !self.config.is_level_3 {
            return Ok(None);
        }
        let stored = AUDIT_DIGEST.get(&self.store, &())?.filter(|it| it.end == head.count);
        Ok(Some(stored.unwrap_or(Running::starting_at(head.count))))
    }

    pub(super) fn put_digest(&self, batch: &mut Batch, digest: Option<Running>) {
        if let Some(digest) = digest {
            AUDIT_DIGEST.put(&self.store, batch, &(), &digest);
        }
    }

    /// The commands that close a day, and the digest that goes on after them. Before protocol 3 the digest stays open,
    /// so the first one in the ledger covers those days too.
    pub(super) fn with_digest(&self, anchor: Draft, head: &Head) -> Result<(Vec<Draft>, Option<Running>)> {
        match self.open_digest(head)? {
            Some(Running { first, end, sm3 }) if first < end && self.ledger.has_protocol_3()? => {
                let site = self.config.default_site().id.clone();
                let public = AuditDigestPublic { version: v3::VERSION, site, from: head.day(), first, end, sm3 };
                let digest = CommandContext::None.draft(Lane::Bulk, v3::AUDIT_DIGEST, public.to_bytes(), None);
                Ok((vec![anchor, digest], Some(Running::starting_at(end))))
            }
            open => Ok((vec![anchor], open)),
        }
    }

    /// Recomputes the ledger's digests of the records from `first` on. The log has `count` records.
    pub(super) fn verify_digests(&self, first: u64, count: u64, check: &mut ChainCheck) -> Result<()> {
        for index in audit_digests::of(self.ledger.state(), &self.ledger.node(), ANCHORS_MAX)? {
            let public = AuditDigestPublic::from_bytes(&self.ledger.leaf(index)?.command.body.public)?;
            let is_reported = check.days_differing.contains(&public.from) || check.days_missing.contains(&public.from);
            if public.first < first || is_reported {
                continue;
            }
            let mut digest = Running::starting_at(public.first);
            while digest.end < public.end.min(count) {
                digest = digest.after(&encode(&self.record(digest.end)?));
            }
            if digest.sm3 == public.sm3 {
                check.days_with_sm3 += 1;
            } else {
                check.days_confirmed = check.days_confirmed.saturating_sub(1);
                check.days_differing.push(public.from);
            }
        }
        check.days_differing.sort();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value is that of `openssl dgst -sm3` for 32 zero bytes and `abc`.
    #[test]
    fn a_step_is_the_sm3_hash_of_the_digest_and_the_record() {
        let digest = Running::starting_at(7).after(b"abc");
        assert_eq!(hex::encode(digest.sm3), "454ad3b7cebd18f2879d672612b4a8e8403584a6d66685009b198429b6819514");
    }
}
