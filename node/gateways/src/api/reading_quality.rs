//! The statement of fees, and the evidence of a dispute, as downloads.

use std::sync::LazyLock;
use std::time::Duration;

use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use tessera_api::permission::Permission;
use tessera_services::Context;
use tessera_services::operations::EvidenceFiles;

use super::context::{blocking, invalid_path};
use super::{Result, csv};
use crate::http::problem::Problem;
use crate::http::{HttpError, Sink, Streams, write_checked_zip};

const EXPORTS_MAX: usize = 2;
const CLIENT_WAIT: Duration = Duration::from_secs(60);

static EXPORTS: LazyLock<Streams> = LazyLock::new(|| Streams::new(EXPORTS_MAX, CLIENT_WAIT));

type Segment = std::result::Result<Path<String>, PathRejection>;

/// Each reading of the cases that were requested in a month (YYYY-MM), with its fee and waiver, as CSV.
#[utoipa::path(get, path = "/statements/{month}", extensions(("x-permission" = json!(Permission::Indicators))),
    params(("month" = String, Path)), responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_statement(context: Context, path: Segment) -> Result<Response> {
    let month = path.map_err(invalid_path)?.0;
    csv::download_table("statement", blocking(move || context.operations.statement_table(&month)).await?)
}

/// The record, reports, attachments and images of a disputed case, as a ZIP archive with checksums.
#[utoipa::path(get, path = "/consultations/{id}/evidence", extensions(("x-permission" = json!(Permission::Audit))),
    params(("id" = String, Path)), responses((status = OK, content_type = "application/zip", body = String)))]
pub async fn export_dispute(context: Context, path: Segment) -> Result<Response> {
    let failed = |error: HttpError| Problem::from(("request.failed", error));
    let id = path.map_err(invalid_path)?.0;
    let turn = EXPORTS.turn().await.map_err(failed)?;
    let EvidenceFiles { number, documents, images } = context.operations.dispute_files(&id).await?;
    let archive = context.access.archive().clone();
    let write = move |sink: &mut Sink| write_checked_zip(&archive, &documents, &images, sink);
    let access = context.access.clone();
    let judge = move || access.recheck_credential().map_err(crate::http::StreamError::Closed);
    let body = EXPORTS.body(turn, judge, write).await.map_err(failed)?;
    let disposition = format!("attachment; filename=\"{number}.zip\"");
    Ok(([(header::CONTENT_TYPE, "application/zip"), (header::CONTENT_DISPOSITION, disposition.as_str())], body)
        .into_response())
}
