//! What must hold of the oversight figures at the end of a run. No simulated hospital misstates them.

use tessera_site::features::overview::{FindingKind, months_needed};
use tessera_site::{Result, Site};

use super::Services;
use crate::journal::Promise;

impl Services {
    /// The regulator judges the last tallies, and the hospital what it would state now.
    pub(super) fn check_oversight(&self) -> Result<()> {
        if let Some(regulator) = &self.regulator {
            self.check_register(&regulator.site)?;
            self.check_findings(&regulator.site, "its regulator")?;
        }
        self.check_findings(&self.site, "its own overview")
    }

    fn check_register(&self, regulator: &Site) -> Result<()> {
        let months = months_needed(regulator.overviews.snapshot([])?.month());
        let kept = regulator.overviews.snapshot(months.clone())?;
        let recomputed = regulator.register.recompute(kept.checkpoint, months)?.map(|it| it.snapshot);
        if recomputed.as_ref() != Some(&kept) {
            self.breach(Promise::OneHistory, format!("its regulator has {kept:?}, and recomputes {recomputed:?}"));
        }
        Ok(())
    }

    fn check_findings(&self, site: &Site, who: &str) -> Result<()> {
        let findings = site.overviews.show(&self.caller(), None, None)?.findings;
        for it in findings.iter().filter(|it| it.kind == FindingKind::Contradiction) {
            self.breach(Promise::OneHistory, format!("{who} accuses {}: {}", it.site, it.text.as_str()));
        }
        Ok(())
    }
}
