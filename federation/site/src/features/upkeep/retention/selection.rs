//! Selects the items of a deletion plan. It reads only what is about as old as the period, and holds only what it lists.

use std::collections::BTreeSet;

use tessera_consensus::UnixMillis;

use super::holds::LEGAL_HOLDS;
use super::survey::{Verdict, evidence_of_prompt};
use super::{Item, Listed, Plan, Retention};
use crate::catalogue::removal;
use crate::features::recognition::PromptUse;
use crate::{DAY_MS, Result};

const ITEMS_MAX: usize = 10_000;

impl Retention {
    /// Lists what is due, and enters the totals in the plan. It blocks.
    pub(super) fn select(&self, plan: &mut Plan) -> Result<Vec<Listed>> {
        let holds = LEGAL_HOLDS.all(&self.store)?;
        let mut listed = Vec::new();
        // Several cases and prompts may lead to one evidence copy.
        let mut counted_evidence = BTreeSet::new();
        for item in self.candidates(plan.years)? {
            let item = item?;
            if counted_evidence.contains(&item) {
                continue;
            }
            match self.judge(&holds, (&plan.site, plan.years), item.clone())? {
                Verdict::NotDue => continue,
                Verdict::Due(_) if listed.len() == ITEMS_MAX => {
                    plan.has_more = true;
                    break;
                }
                Verdict::Due(due) => listed.push(due),
                Verdict::Held => plan.held += 1,
                Verdict::InUse => plan.in_use += 1,
            }
            if matches!(item, Item::Evidence(..)) {
                counted_evidence.insert(item);
            }
        }
        plan.items = listed.len() as u32;
        plan.bytes = listed.iter().map(|due| due.bytes).sum();
        Ok(listed)
    }

    /// All that may be due. Evidence comes first, because it is found through its case, and a case before its studies.
    fn candidates(&self, years: u16) -> Result<impl Iterator<Item = Result<Item>>> {
        // Without leap days, this is a little later than the end of the period.
        let before = UnixMillis(self.clock.lower_bound().0.saturating_sub(u64::from(years) * 365 * DAY_MS));
        let of_cases = self.cases.older_than(before)?.map(|case| self.evidence_of_case(&*case?));
        let prompts = PromptUse::with_old_evidence(&self.store, before)?;
        let of_prompts = prompts.map(|prompt| Ok(evidence_of_prompt(&prompt?)));
        let cases = self.cases.older_than(before)?.map(|case| Ok(Item::Case(case?.id())));
        let referrals = self.cases.referrals_older_than(before)?.map(|referral| Ok(Item::Referral(referral?.id())));
        let evidence = one_by_one(of_cases.chain(of_prompts));
        Ok(evidence.chain(cases).chain(referrals).chain(one_by_one(self.old_studies(years))))
    }

    /// The studies that are undated or dated before the end of the period, a page at a time.
    fn old_studies(&self, years: u16) -> impl Iterator<Item = Result<Vec<Item>>> {
        let until = self.cutoff(years).to_string();
        let mut cursor = Vec::new();
        std::iter::from_fn(move || match removal::next_dated_before(self.catalogue.view(), &until, &mut cursor) {
            Ok(page) if page.is_empty() => None,
            Ok(page) => Some(Ok(page.into_iter().map(Item::Study).collect())),
            Err(error) => Some(Err(error.into())),
        })
    }
}

fn one_by_one(groups: impl Iterator<Item = Result<Vec<Item>>>) -> impl Iterator<Item = Result<Item>> {
    groups.flat_map(|group| match group {
        Ok(items) => items.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    })
}
