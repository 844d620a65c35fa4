//! The federation's figures, which name no patient.

use std::collections::BTreeMap;

use axum::Json;
use serde::Serialize;
use utoipa::ToSchema;

use super::Result;
use super::context::{Context, blocking};
use super::patients::{SiteName, hospitals};
use crate::control::wire::VolumeShown;

#[derive(Serialize, ToSchema)]
pub struct Statistics {
    /// The time up to which the ledger is certified here.
    as_of: Option<String>,
    sites: Vec<SiteName>,
    /// By month and site. Only a regulator's node can read them.
    volumes: Vec<VolumeShown>,
    /// The ledger's records by kind, such as `study`, `consent` and `disclosure`.
    totals: BTreeMap<String, u64>,
}

/// The sites, their volumes, and the federation's totals.
#[utoipa::path(get, path = "/statistics", responses((status = OK, body = Statistics)))]
pub async fn statistics(context: Context) -> Result<Json<Statistics>> {
    blocking(move || {
        let (status, sites) = (context.member.status()?, hospitals(&context)?);
        let totals = status.entries.into_iter().collect();
        Ok(Json(Statistics { as_of: status.certified_at, sites, volumes: status.volumes, totals }))
    })
    .await
}
