//! A study as signed media or as film sheets.

use std::sync::LazyLock;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use tessera_api::Error;
use tessera_api::permission::Permission;
use tessera_archive::access::{Access, AccessError, RequestContext, StudyAccess};
use tessera_archive::internal::objects_to_read;
use tessera_consensus::SiteId;
use tessera_dicom::render::Window;
use tessera_services::Context;
use tessera_services::media::Export;
use tessera_site::catalogue;
use tessera_site::features::reports::Standing;
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::{blocking, invalid_path};
use crate::http::problem::Problem;
use crate::http::{HttpError, Sink, StreamError, Streams, write_media_zip};

const EXPORTS_MAX: usize = 8;
const CLIENT_WAIT: Duration = Duration::from_secs(60);

static EXPORTS: LazyLock<Streams> = LazyLock::new(|| Streams::new(EXPORTS_MAX, CLIENT_WAIT));

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct MediaParameters {
    /// Selects a site, if several hold the study.
    holder: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SheetParameters {
    /// Selects a site, if several hold the study.
    holder: Option<String>,
    /// Only the series with this UID.
    series: Option<String>,
    /// `CENTER,WIDTH` for CT images, instead of their own window.
    window: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct MediaKey {
    /// An Ed25519 public key, in hexadecimal.
    key: String,
}

type Segment = std::result::Result<Path<String>, PathRejection>;
type Parameters<T> = std::result::Result<Query<T>, QueryRejection>;

fn query<T>(parameters: Parameters<T>) -> Result<T> {
    parameters
        .map(|it| it.0)
        .map_err(|it| Problem::new(StatusCode::BAD_REQUEST, "request.invalid_query", it.body_text()))
}

fn failed(error: HttpError) -> Problem {
    Problem::from(("request.failed", error))
}

/// The images, the current reports and the paperwork that was filed with them. Blocks for the disk.
fn export_of(access: &Access, proof: &StudyAccess, site: SiteId) -> tessera_api::Result<Export> {
    let archive = access.archive();
    let mut objects = objects_to_read(access, proof, None)?;
    let standings = archive.report_standings(&objects);
    objects.retain(|it| match standings.get(&it.description.sop_instance) {
        None | Some(Standing::Current) => true,
        Some(Standing::NotAReport) => it.description.device_model == tessera_dicom::wrap::MODEL,
        Some(_) => false,
    });
    let (site, study) = match proof.copy() {
        Some(copy) => (site, copy.study.description.clone()),
        None => {
            let own = catalogue::study(archive.catalogue().view(), proof.study_uid())?.ok_or(AccessError::NotHeld)?;
            (own.site.parse().unwrap_or(site), own.description)
        }
    };
    let (holder, mark) = (proof.copy().map(|it| it.id.holder.clone()), access.sharing_mark(proof, &objects)?);
    Ok(Export { site, study, holder, is_incomplete: access.lacks_images(proof)?, objects, mark })
}

async fn open(context: &Context, path: Segment, holder: Option<String>) -> Result<(StudyAccess, Export)> {
    let study = path.map_err(invalid_path)?.0;
    let (access, site) = (context.access.clone(), context.caller.site.clone());
    let request = RequestContext { holder, user: context.caller.user.clone(), ..RequestContext::default() };
    let proof = access.open_to_send(&study, &request).await?;
    access.record_export(&proof).await?;
    blocking(move || export_of(&access, &proof, site).map(|export| (proof, export))).await
}

/// An own study or a fetched copy as a ZIP archive with DICOMDIR, reports and previews, signed by this site.
#[utoipa::path(get, path = "/media/{study}", extensions(("x-permission" = json!(Permission::Images))),
    params(("study" = String, Path), MediaParameters),
    responses((status = OK, content_type = "application/zip", body = String)))]
pub async fn export_media(
    context: Context,
    path: Segment,
    parameters: Parameters<MediaParameters>,
) -> Result<Response> {
    let holder = query(parameters)?.holder;
    let (proof, export) = open(&context, path, holder).await?;
    let turn = EXPORTS.turn().await.map_err(failed)?;
    // A UID has only digits and dots.
    let disposition = format!("attachment; filename=\"{}.zip\"", proof.study_uid());
    let (access, media) = (context.access.clone(), context.node.media.clone());
    access.note_image_sent(&proof);
    let judge = move || access.recheck_audited(&proof).map_err(StreamError::Closed);
    let write = move |sink: &mut Sink| write_media_zip(&media, &export, sink);
    let body = EXPORTS.body(turn, judge, write).await.map_err(failed)?;
    Ok(([(header::CONTENT_TYPE, "application/zip"), (header::CONTENT_DISPOSITION, disposition.as_str())], body)
        .into_response())
}

/// Up to 120 of a study's images as film sheets on A4 pages.
#[utoipa::path(get, path = "/media/{study}/sheets", extensions(("x-permission" = json!(Permission::Images))),
    params(("study" = String, Path), SheetParameters),
    responses((status = OK, content_type = "application/pdf", body = String)))]
pub async fn film_sheets(context: Context, path: Segment, parameters: Parameters<SheetParameters>) -> Result<Response> {
    let SheetParameters { holder, series, window } = query(parameters)?;
    let invalid = || Error::invalid("window", "give a centre and a positive width, such as 40,400");
    let window = window.map(|text| Window::parse(&text).ok_or_else(invalid)).transpose()?;
    let (proof, export) = open(&context, path, holder).await?;
    let turn = EXPORTS.turn().await.map_err(failed)?;
    let print = move || -> tessera_api::Result<Vec<u8>> {
        let _turn = turn;
        let file = context.node.media.film_sheets(&export, series.as_deref(), window)?;
        context.access.recheck_audited(&proof).map_err(AccessError::CopyClosed)?;
        context.access.note_image_sent(&proof);
        Ok(file)
    };
    let file = blocking(print).await?;
    let disposition = (header::CONTENT_DISPOSITION, "attachment; filename=\"film.pdf\"");
    Ok(([(header::CONTENT_TYPE, "application/pdf"), disposition], file).into_response())
}

/// The key with which this site signs media, for `tessera verify-media --key`.
#[utoipa::path(get, path = "/media-key", extensions(("x-permission" = json!(Permission::Images))),
    responses((status = OK, body = MediaKey)))]
pub async fn media_key(context: Context) -> Json<MediaKey> {
    Json(MediaKey { key: context.node.media.signer.public_key(&context.caller.site) })
}
