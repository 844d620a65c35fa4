//! The lookup budget in `tessera status`.

use tessera_api::status::{LookupBudgetShown, PoolShown};
use tessera_base::time::rfc3339;
use tessera_site::features::registration::BackfillPause;
use tessera_site::internal::pause_to_report;
use tessera_site::patient_keys::PoolUsage;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::Operations;

/// The status warns when less than this part of the live pool is left.
const LOW_PERCENT: u64 = 10;

impl Operations {
    pub fn lookup_budget(&self) -> anyhow::Result<Option<LookupBudgetShown>> {
        let shown = |pool: PoolUsage| PoolShown { used: pool.used, allowed: pool.allowed, remaining: pool.remaining() };
        let budget = &self.site.base.budget;
        Ok(budget.usage()?.map(|usage| LookupBudgetShown {
            live: shown(usage.live),
            backfill: shown(usage.backfill),
            reserve: shown(usage.reserve),
            resets_at: rfc3339(usage.resets_at.0),
            refusals: budget.refusals(),
        }))
    }

    pub fn coded_lookup_budget_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let low = self.site.base.budget.usage()?.filter(|it| it.live.remaining() * 100 < it.live.allowed * LOW_PERCENT);
        let low = low.map(|usage| {
            message!(
                "{} of the lookup budget's {} live keys are left until {}. Without them, new patients cannot be looked \
                 up or registered; revocations and break-glass continue. The core can approve more (`tessera allowance`)",
                usage.live.remaining(),
                usage.live.allowed,
                rfc3339(usage.resets_at.0)
            )
        });
        let paused = pause_to_report(&self.site.registration.registrar).map(|pause| match pause {
            BackfillPause::LookupBudget { allowed, resets_at } => message!(
                "the registration of old studies is paused until {}, because today's {allowed} backfill keys are used \
                 up; new studies are registered. The core can approve more (`tessera allowance`)",
                rfc3339(resets_at.0)
            ),
            BackfillPause::WriteQuota => Message::from(
                "the registration of old studies is paused until midnight UTC, to keep the rest \
                                          of the write quota for new studies. The core can raise it (`tessera quota`)",
            ),
        });
        Ok(low.into_iter().chain(paused).collect())
    }

    in_english!(lookup_budget_warnings(&self) -> anyhow::Result<Vec<String>> = coded_lookup_budget_warnings);
}
