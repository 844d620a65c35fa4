//! The figures of recognition and quality as CSV.

use axum::response::Response;
use tessera_api::permission::Permission;
use tessera_api::recognition::IndicatorApi;
use tessera_services::Context;
use tessera_services::operations::{quality_table, recognition_table};

use super::context::blocking;
use super::{Result, csv};

/// The recognition figures as CSV, with a column for each reason.
#[utoipa::path(get, path = "/recognition/statistics/recognition.csv",
    extensions(("x-permission" = json!(Permission::Indicators))),
    responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_recognition(context: Context) -> Result<Response> {
    let table = blocking(move || Ok(recognition_table(&context.operations.recognition_statistics()?))).await?;
    csv::download_table("recognition", table)
}

/// The quality figures as CSV.
#[utoipa::path(get, path = "/recognition/statistics/quality.csv",
    extensions(("x-permission" = json!(Permission::Indicators))),
    responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_quality(context: Context) -> Result<Response> {
    let table = blocking(move || Ok(quality_table(&context.operations.recognition_statistics()?))).await?;
    csv::download_table("quality", table)
}
