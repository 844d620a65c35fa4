//! Previews and loads an uploaded crosswalk file.

use std::time::Duration;

use axum::Json;
use axum::body::HttpBody;
use axum::extract::{Query, Request};
use axum::http::StatusCode;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use tessera_api::identity::{CrosswalkDone, CrosswalkLine};
use tessera_api::permission::Permission;
use tessera_services::Context;
use tessera_site::message;
use tessera_table::Skipped;
use tessera_table::crosswalk::upload::{self, FILE_BYTES_MAX, Upload};
use tessera_table::crosswalk::{Cause, Class, Finding, Options, Outline, Report};
use tokio::sync::{Semaphore, SemaphorePermit};
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::blocking;
use crate::http::problem::Problem;

/// Uploads that are being received, read or applied.
const UPLOADS_MAX: usize = 2;
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(120);
const ROWS_SHOWN: usize = 10;
/// Findings of one class that are listed.
const FINDINGS_MAX: usize = 1_000;

static UPLOADS: Semaphore = Semaphore::const_new(UPLOADS_MAX);

/// An empty parameter counts as absent.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct FileParameters {
    /// Comma-separated `ROLE=COLUMN`, by header or number, such as `patient-id=2,ignore=5`.
    columns: Option<String>,
    /// The issuer of all patient IDs. By default the issuer column, or else the site's issuer.
    issuer: Option<String>,
    /// The kind of the identifiers for which the file states none.
    kind: Option<String>,
    /// The country of the passports for which the file states none.
    country: Option<String>,
    /// The region of the insurance numbers for which the file states none.
    region: Option<String>,
    /// `dmy` or `mdy`: the meaning of a date such as 01/02/1988.
    date_order: Option<String>,
    /// A workbook's sheet, by name or number. By default the only one with patient data.
    sheet: Option<String>,
    /// The encoding of a text file, such as `gbk`. By default it is detected.
    encoding: Option<String>,
    /// The character between the fields of a text file. By default it is detected.
    separator: Option<String>,
    /// Remove these rows, and the links that rest on them.
    remove: Option<bool>,
}

/// A CSV, xlsx or xls file of at most 16 MiB and 200,000 rows.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
pub struct CrosswalkFile(Vec<u8>);

#[derive(Serialize, ToSchema)]
pub struct CrosswalkPreview {
    outline: Outline,
    /// The first rows that could be read, in the form in which they would be loaded.
    rows: Vec<CrosswalkRow>,
    /// What loading would do. Null if there is a `problem`.
    result: Option<CrosswalkResult>,
    /// Why the file cannot be loaded with these options.
    problem: Option<Problem>,
}

#[derive(Serialize, ToSchema)]
struct CrosswalkRow {
    line: u64,
    /// Empty for the site's issuer.
    issuer: String,
    patient_id: String,
    kind: String,
    value: String,
    name: String,
    sex: String,
    birth_date: String,
}

#[derive(Serialize, ToSchema)]
pub struct CrosswalkResult {
    /// Each identifier in a line of the file counts as a row.
    rows: u64,
    new: u64,
    /// Rows that can link studies: accepted, and not contradicted by all of the patient's images.
    usable: u64,
    /// Accepted rows whose patient ID has no study in the archive yet.
    without_studies: u64,
    /// Patients whose registered studies get a new link.
    linked_patients: u64,
    removed: u64,
    /// Rows that are refused because a spreadsheet has changed their digits.
    damaged_by_excel: usize,
    refused: CrosswalkFindings,
    /// Rows that are stored, but do not link the studies that they contradict.
    contradicted: CrosswalkFindings,
    warnings: CrosswalkFindings,
    #[schema(required = false)]
    skipped: Skipped,
}

#[derive(Serialize, ToSchema)]
struct CrosswalkFindings {
    count: usize,
    /// The first 1,000, in line order.
    items: Vec<CrosswalkFinding>,
}

#[derive(Serialize, ToSchema)]
struct CrosswalkFinding {
    /// The line of a text file, or the row of a sheet.
    line: u64,
    /// Stable, for programs and translations. Example: `crosswalk.rounded`.
    code: &'static str,
    /// In English. The wording may change.
    message: String,
    /// The roles of the columns concerned, where the code leaves them open.
    roles: Vec<String>,
    /// The value that the message names.
    value: Option<String>,
}

impl From<&CrosswalkLine> for CrosswalkRow {
    fn from(row: &CrosswalkLine) -> Self {
        let [issuer, patient_id, kind, value, name, sex, birth_date] = row.fields.clone();
        Self { line: row.line, issuer, patient_id, kind, value, name, sex, birth_date }
    }
}

impl From<&Finding> for CrosswalkFinding {
    fn from(finding: &Finding) -> Self {
        let Cause { text, code, roles, value } = Cause::clone(&finding.cause);
        Self { line: finding.line, code, message: text, roles, value }
    }
}

impl CrosswalkResult {
    fn new(mut report: Report, skipped: Skipped) -> Self {
        report.sort();
        let findings = |class| CrosswalkFindings {
            count: report.of(class).count(),
            items: report.of(class).take(FINDINGS_MAX).map(CrosswalkFinding::from).collect(),
        };
        let CrosswalkDone { rows, new, usable, without_studies, linked_patients, removed, .. } = report.totals;
        Self {
            rows,
            new,
            usable,
            without_studies,
            linked_patients,
            removed,
            damaged_by_excel: report.damaged_by_excel(),
            refused: findings(Class::Refused),
            contradicted: findings(Class::Contradicted),
            warnings: findings(Class::Warning),
            skipped,
        }
    }
}

/// The problem of a whole file, at the parameter that can correct it.
fn problem_of(cause: Cause) -> Problem {
    let field = match cause.code.trim_start_matches("crosswalk.") {
        "too_large" => return Problem::new(StatusCode::PAYLOAD_TOO_LARGE, cause.code, cause.text).with_field("file"),
        "invalid_columns" | "ambiguous_columns" | "no_header" | "no_patient_id_column" | "no_identifier_column" => {
            "columns"
        }
        "invalid_issuer" => "issuer",
        "invalid_kind" | "kind_required" => "kind",
        "invalid_country" => "country",
        "invalid_region" => "region",
        "invalid_date_order" => "date_order",
        "no_such_sheet" | "several_sheets" => "sheet",
        "unknown_encoding" => "encoding",
        _ => "file",
    };
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, cause.code, cause.text).with_field(field)
}

fn options_of(request: &Request) -> Result<Options> {
    let invalid = |message| Problem::new(StatusCode::BAD_REQUEST, "request.invalid_query", message);
    let Query(given) = Query::<FileParameters>::try_from_uri(request.uri()).map_err(|it| invalid(it.body_text()))?;
    let stated = |text: Option<String>| text.filter(|text| !text.trim().is_empty());
    let separator = given.separator.filter(|text| !text.is_empty()).map(|text| text.parse::<char>()).transpose();
    let separator = separator.map_err(|_| Problem::invalid("separator", "the separator must be one character"))?;
    Ok(Options {
        columns: stated(given.columns).iter().flat_map(|list| list.split(',')).map(str::to_owned).collect(),
        issuer: stated(given.issuer),
        kind: stated(given.kind),
        country: stated(given.country),
        region: stated(given.region),
        sheet: stated(given.sheet),
        date_order: stated(given.date_order),
        format: tessera_table::Options { encoding: stated(given.encoding), separator },
        remove: given.remove.unwrap_or(false),
    })
}

fn check_size(bytes: u64) -> Result<()> {
    if bytes <= FILE_BYTES_MAX as u64 {
        return Ok(());
    }
    let text = message!("the file exceeds {} MiB; split it, or load it with `tessera crosswalk`", FILE_BYTES_MAX >> 20)
        .carried();
    Err(problem_of(Cause::new("crosswalk.too_large", text)))
}

impl CrosswalkFile {
    async fn receive(request: Request) -> Result<Self> {
        let interrupted = |status| Problem::new(status, "crosswalk.interrupted", "the file did not arrive completely");
        let (mut chunks, mut file) = (request.into_body().into_data_stream(), Vec::new());
        let receiving = async move {
            while let Some(chunk) = chunks.next().await {
                let chunk = chunk.map_err(|_| interrupted(StatusCode::BAD_REQUEST))?;
                check_size((file.len() + chunk.len()) as u64)?;
                file.extend_from_slice(&chunk);
            }
            Result::Ok(Self(file))
        };
        tokio::time::timeout(RECEIVE_TIMEOUT, receiving).await.map_err(|_| interrupted(StatusCode::REQUEST_TIMEOUT))?
    }
}

/// A file that has been read, and holds one of the places for uploads.
struct Received {
    upload: Upload,
    remove: bool,
    place: SemaphorePermit<'static>,
}

/// Refuses what it can before it takes the body.
async fn receive(request: Request) -> Result<Received> {
    let options = options_of(&request)?;
    check_size(request.body().size_hint().lower())?;
    let place = UPLOADS.try_acquire().map_err(|_| {
        Problem::new(StatusCode::TOO_MANY_REQUESTS, "crosswalk.busy", "other files are being read; retry shortly")
    })?;
    let (CrosswalkFile(file), remove) = (CrosswalkFile::receive(request).await?, options.remove);
    let upload = blocking(move || Ok(upload::read(file, &options))).await?.map_err(problem_of)?;
    Ok(Received { upload, remove, place })
}

/// Show how a crosswalk file is read and what loading it would do. Nothing is changed.
#[utoipa::path(post, path = "/crosswalk/preview", extensions(("x-permission" = json!(Permission::Desk))),
    params(FileParameters), request_body(content = CrosswalkFile, content_type = "application/octet-stream"),
    responses((status = OK, body = CrosswalkPreview)))]
pub async fn preview_crosswalk(context: Context, request: Request) -> Result<Json<CrosswalkPreview>> {
    let Received { upload: Upload { outline, rows }, remove, place: _place } = receive(request).await?;
    Ok(Json(match rows {
        Ok(rows) => {
            let first = rows.first(ROWS_SHOWN).into_iter().map(CrosswalkRow::from).collect();
            let skipped = rows.skipped.clone();
            let report = context.operations.upload_crosswalk(rows, remove, true).await?;
            CrosswalkPreview {
                outline,
                rows: first,
                result: Some(CrosswalkResult::new(report, skipped)),
                problem: None,
            }
        }
        Err(cause) => CrosswalkPreview { outline, rows: Vec::new(), result: None, problem: Some(problem_of(cause)) },
    }))
}

/// Load or remove the rows of a crosswalk file. Refused rows are reported; the others take effect.
#[utoipa::path(post, path = "/crosswalk", extensions(("x-permission" = json!(Permission::Desk))),
    params(FileParameters), request_body(content = CrosswalkFile, content_type = "application/octet-stream"),
    responses((status = OK, body = CrosswalkResult)))]
pub async fn load_crosswalk(context: Context, request: Request) -> Result<Json<CrosswalkResult>> {
    let Received { upload, remove, place: _place } = receive(request).await?;
    let rows = upload.rows.map_err(problem_of)?;
    let skipped = rows.skipped.clone();
    let report = context.operations.upload_crosswalk(rows, remove, false).await?;
    Ok(Json(CrosswalkResult::new(report, skipped)))
}
