//! The federation's figures, which name no patient.

use std::collections::BTreeMap;

use axum::Json;
use serde::Serialize;
use tessera_api::permission::Permission;
use tessera_api::status::VolumeShown;
use tessera_policy::{BasisKind, Purpose};
use tessera_services::Context;
use tessera_site::features::activity::{CaseCounts, DisclosureGroup, Flow};
use utoipa::ToSchema;

use super::Result;
use super::context::blocking;
use super::patients::{SiteName, hospitals};

#[derive(Serialize, ToSchema)]
pub struct Statistics {
    /// The time up to which the ledger is certified here.
    as_of: Option<String>,
    sites: Vec<SiteName>,
    /// By month and site. Only a regulator's node can read them.
    volumes: Vec<VolumeShown>,
    /// The ledger's records by kind, such as `study`, `consent` and `disclosure`.
    totals: BTreeMap<String, u64>,
    /// Counted only on a regulator's node, like `break_glass`.
    disclosures: Vec<DisclosureCount>,
    break_glass: Vec<BreakGlassCount>,
}

#[derive(Serialize, ToSchema)]
pub struct DisclosureCount {
    /// YYYY-MM, in UTC.
    month: String,
    holder: String,
    requester: String,
    purpose: &'static str,
    /// For example `patient-consent`, `encounter` or `break-glass`; `unrecorded` before protocol 2.
    basis: &'static str,
    count: u64,
}

#[derive(Serialize, ToSchema)]
pub struct BreakGlassCount {
    /// YYYY-MM, in UTC.
    month: String,
    holder: String,
    requester: String,
    cases: u64,
    /// The cases that the holder has reviewed.
    reviewed: u64,
    /// Of those, the ones that it found unjustified.
    unjustified: u64,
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

/// The sites, their volumes, and the federation's totals.
#[utoipa::path(get, path = "/statistics", extensions(("x-permission" = json!(Permission::Statistics))),
    responses((status = OK, body = Statistics)))]
pub async fn statistics(context: Context) -> Result<Json<Statistics>> {
    blocking(move || {
        let (status, sites) = (context.node.status()?, hospitals(&context)?);
        let totals = status.entries.into_iter().collect();
        let activity = context.site().activity.totals();
        Ok(Json(Statistics {
            as_of: status.certified_at,
            sites,
            volumes: status.volumes,
            totals,
            disclosures: activity.disclosures.into_iter().map(disclosure_count).collect(),
            break_glass: activity.break_glass.into_iter().map(break_glass_count).collect(),
        }))
    })
    .await
}
