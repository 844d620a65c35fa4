//! The files of consultations.

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tessera_api::consultation::ConsultationFigureApi;
use tessera_api::permission::Permission;
use tessera_base::internal::spawn_blocking;
use tessera_services::Context;
use tessera_services::operations::settlement_table;
use tessera_services::reporting::PAGE_POLICY;
use utoipa::IntoParams;

use super::context::{blocking, invalid_path};
use super::{Result, csv};
use crate::http::problem::Problem;

type Parameters<T> = std::result::Result<Query<T>, QueryRejection>;
type Pair<T> = std::result::Result<Path<(String, T)>, PathRejection>;

fn query<T>(parameters: Parameters<T>) -> Result<T> {
    parameters
        .map(|it| it.0)
        .map_err(|it| Problem::new(StatusCode::BAD_REQUEST, "request.invalid_query", it.body_text()))
}

fn pair<T>(path: Pair<T>) -> Result<(String, T)> {
    path.map(|it| it.0).map_err(invalid_path)
}

/// A file that the browser saves and never shows, whatever its name or content.
fn download(name: &str, media_type: &str, bytes: Vec<u8>) -> Response {
    let escaped = |byte: u8| match byte.is_ascii_alphanumeric() || b".-_".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    let disposition = format!("attachment; filename*=UTF-8''{}", name.bytes().map(escaped).collect::<String>());
    ([(header::CONTENT_TYPE, media_type), (header::CONTENT_DISPOSITION, &disposition)], bytes).into_response()
}

/// Download an attachment.
#[utoipa::path(get, path = "/consultations/{id}/attachments/{attachment}",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("attachment" = String, Path)),
    responses((status = OK, content_type = "application/octet-stream", body = String)))]
pub async fn case_attachment(context: Context, path: Pair<String>) -> Result<Response> {
    let (id, attachment) = pair(path)?;
    let file = context.operations.case_attachment(&id, &attachment).await?;
    Ok(download(&file.name, "application/octet-stream", file.bytes))
}

/// One version of the report, as a printable page in Chinese.
#[utoipa::path(get, path = "/consultations/{id}/reports/{version}/page",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("version" = u32, Path)),
    responses((status = OK, content_type = "text/html", body = String)))]
pub async fn report_page(context: Context, path: Pair<u32>) -> Result<Response> {
    let (id, version) = pair(path)?;
    let issued = context.operations.issued_report(&id, Some(version)).await?;
    let page = spawn_blocking(move || issued.page()).await.map_err(anyhow::Error::from)?;
    Ok(([(header::CONTENT_TYPE, "text/html; charset=utf-8"), (header::CONTENT_SECURITY_POLICY, PAGE_POLICY)], page)
        .into_response())
}

/// One version of the report, as a PDF document.
#[utoipa::path(get, path = "/consultations/{id}/reports/{version}/pdf",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("version" = u32, Path)),
    responses((status = OK, content_type = "application/pdf", body = String)))]
pub async fn report_pdf(context: Context, path: Pair<u32>) -> Result<Response> {
    let (id, version) = pair(path)?;
    let (name, file) = context.operations.report_document(&id, Some(version)).await?;
    Ok(download(&name, "application/pdf", file))
}

/// One version's certificate signature, as a ZIP archive with all that verifies it.
#[utoipa::path(get, path = "/consultations/{id}/reports/{version}/signature",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("version" = u32, Path)),
    responses((status = OK, content_type = "application/zip", body = String)))]
pub async fn report_signature(context: Context, path: Pair<u32>) -> Result<Response> {
    let (id, version) = pair(path)?;
    let (name, file) = context.operations.signature_archive(&id, Some(version)).await?;
    Ok(download(&name, "application/zip", file))
}

/// One version of the report, as a FHIR R4 DiagnosticReport.
#[utoipa::path(get, path = "/consultations/{id}/reports/{version}/fhir",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("version" = u32, Path)),
    responses((status = OK, content_type = "application/fhir+json", body = Object)))]
pub async fn report_fhir(context: Context, path: Pair<u32>) -> Result<Response> {
    let (id, version) = pair(path)?;
    let issued = context.operations.issued_report(&id, Some(version)).await?;
    Ok(download(
        &format!("{}-{version}.json", issued.case),
        "application/fhir+json",
        issued.fhir().to_string().into_bytes(),
    ))
}

/// One signed version of the report, as the DICOM structured report that the requester filed with the study.
#[utoipa::path(get, path = "/consultations/{id}/reports/{version}/dicom",
    extensions(("x-permission" = json!(Permission::Consultations))),
    params(("id" = String, Path), ("version" = u32, Path)),
    responses((status = OK, content_type = "application/dicom", body = String)))]
pub async fn report_dicom(context: Context, path: Pair<u32>) -> Result<Response> {
    let (id, version) = pair(path)?;
    let file = context.operations.filed_report(&id, Some(version)).await?;
    Ok(download(&format!("{}-{version}.dcm", id.trim()), "application/dicom", file))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SettlementParameters {
    /// Only the cases that were requested in this month, as YYYY-MM.
    month: Option<String>,
}

/// Readings and fees by month, requester, provider, service and expert, as CSV.
#[utoipa::path(get, path = "/consultations/settlement", extensions(("x-permission" = json!(Permission::Indicators))),
    params(SettlementParameters), responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_settlement(context: Context, parameters: Parameters<SettlementParameters>) -> Result<Response> {
    let month = query(parameters)?.month;
    let table =
        blocking(move || Ok(settlement_table(&context.operations.consultation_statistics()?, month.as_deref())?));
    csv::download_table("settlement", table.await?)
}
