//! The federation's figures, which name no patient.

use tessera_api::Result;
use tessera_api::patients::PatientApi;
use tessera_api::statistics::{BreakGlassCount, DisclosureCount, Statistics, StatisticsApi};
use tessera_policy::{BasisKind, Purpose};
use tessera_site::features::activity::{CaseCounts, DisclosureGroup, Flow};

use super::Context;

impl StatisticsApi for Context {
    fn statistics(&self) -> Result<Statistics> {
        let (status, activity) = (self.node.status()?, self.site().activity.try_totals()?);
        Ok(Statistics {
            as_of: status.certified_at,
            sites: self.sites()?,
            volumes: self.node.operations.volumes_shown(self.site().statistics.try_volumes()?),
            totals: status.entries.into_iter().collect(),
            disclosures: activity.disclosures.into_iter().map(disclosure_count).collect(),
            break_glass: activity.break_glass.into_iter().map(break_glass_count).collect(),
        })
    }
}

fn month_text(month: u32) -> String {
    format!("{}-{:02}", month / 100, month % 100)
}

fn disclosure_count((key, count): (DisclosureGroup, u64)) -> DisclosureCount {
    DisclosureCount {
        month: month_text(key.flow.month),
        holder: key.flow.holder.to_string(),
        requester: key.flow.requester.to_string(),
        purpose: Purpose::try_from(key.purpose).map_or("unknown", Purpose::as_str),
        basis: key.basis.map_or("unrecorded", |basis| BasisKind::try_from(basis).map_or("unknown", BasisKind::as_str)),
        count,
    }
}

fn break_glass_count((flow, CaseCounts { cases, reviewed, unjustified }): (Flow, CaseCounts)) -> BreakGlassCount {
    let (holder, requester) = (flow.holder.to_string(), flow.requester.to_string());
    BreakGlassCount { month: month_text(flow.month), holder, requester, cases, reviewed, unjustified }
}
