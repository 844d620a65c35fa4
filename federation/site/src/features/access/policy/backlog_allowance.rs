//! The lookup allowance that goes with admitting a hospital that has an archive.

use std::num::NonZeroU32;

use tessera_clinical::Day;

use super::{Change, Draft, PolicyDocument, PolicyEditor};
use crate::features::governance::{DocumentError, Standing, short_id};
use crate::ledger::quota::OLD_STUDIES_A_DAY;
use crate::patient_keys::{ExtraAllowance, LookupAllowances};
use crate::{Caller, Result};

/// For the approvals, and for connecting the PACS.
const SPARE_DAYS: i32 = 30;

/// Two keys for each study that the usual write quota takes in a day, for twice as many days as that needs. It
/// reduces nothing that the node has.
fn with_backlog(mut all: LookupAllowances, node: &str, studies: u32, today: Day) -> LookupAllowances {
    let daily = studies.min(OLD_STUDIES_A_DAY as u32);
    let needed = today.plus(2 * studies.div_ceil(daily).cast_signed());
    let (live, backfill, until) =
        all.temporary(node, today).map_or((0, 0, None), |it| (it.live, it.backfill, it.until));
    if backfill < 2 * daily || until < Some(needed) {
        let (backfill, until) = (backfill.max(2 * daily), until.max(Some(needed.plus(SPARE_DAYS))));
        all.set(ExtraAllowance { node: node.to_owned(), live, backfill, until }, today);
    }
    all
}

impl PolicyEditor {
    /// Proposes the allowance for a node's earlier studies, or approves another node's proposal of exactly that.
    pub async fn allow_backlog(&self, caller: &Caller, node: &str, studies: NonZeroU32) -> Result<Change> {
        let document = PolicyDocument::LookupAllowances;
        let subject = self.subject(caller, document, None)?;
        let (replaces, today) = (self.documents.newest(&subject)?, Day::at(self.documents.runtime.clocks().wall.0, 0));
        let before = self.text(document, &subject, replaces)?;
        let present = LookupAllowances::parse(&before).map_err(DocumentError::InvalidText)?;
        let on = |day| with_backlog(present.clone(), node, studies.get(), day);
        if on(today) == present {
            let proposal = Some((self.documents.version(&subject, replaces)?.id, Standing::InForce));
            return Ok(Change { document, subject, replaces: replaces - 1, after: before.clone(), before, proposal });
        }
        for open in self.documents.proposals()? {
            let text = if open.header.subject == subject { self.documents.text(&open).ok() } else { None };
            let proposed = text.and_then(|it| LookupAllowances::parse(&it).ok());
            let is_same =
                proposed.is_some_and(|it| it != present && (0..SPARE_DAYS).any(|ago| on(today.plus(-ago)) == it));
            if is_same && self.documents.ledger.is_core()? {
                return self.approve(caller, &short_id(&open.id)).await;
            }
        }
        let (text, replaces) = (on(today).to_text(), Some(replaces));
        self.propose(caller, &Draft { document, site: None, text, note: String::new(), replaces }).await
    }
}
