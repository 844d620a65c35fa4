//! Recognition and quality figures, which name no patient.

use axum::Json;
use axum::response::Response;
use tessera_api::recognition::RecognitionStatistics;
use tessera_services::operations::{quality_table, recognition_table};

use super::context::{Context, blocking};
use super::{Result, csv};

/// This hospital's figures, or the federation's on a regulator's node.
#[utoipa::path(get, path = "/recognition/statistics", responses((status = OK, body = RecognitionStatistics)))]
pub async fn recognition_statistics(context: Context) -> Result<Json<RecognitionStatistics>> {
    blocking(move || context.operations.recognition_statistics()).await.map(Json)
}

/// The recognition figures as CSV, with a column for each reason.
#[utoipa::path(get, path = "/recognition/statistics/recognition.csv", responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_recognition(context: Context) -> Result<Response> {
    let table = blocking(move || Ok(recognition_table(&context.operations.recognition_statistics()?))).await?;
    csv::download_table("recognition", table)
}

/// The quality figures as CSV.
#[utoipa::path(get, path = "/recognition/statistics/quality.csv", responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_quality(context: Context) -> Result<Response> {
    let table = blocking(move || Ok(quality_table(&context.operations.recognition_statistics()?))).await?;
    csv::download_table("quality", table)
}
