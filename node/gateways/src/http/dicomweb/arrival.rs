//! Tells a viewer how much of a study has arrived. It is not part of DICOMweb.

use axum::Json;
use axum::extract::{Extension, Path};
use axum::http::HeaderMap;
use tessera_archive::access::ArrivalStatus;

use super::{Pairs, Target};
use crate::http::Shared;
use crate::http::error::HttpError;

pub async fn status(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Json<ArrivalStatus>, HttpError> {
    Ok(Json(service.access.arrival_status(&target.study, &target.context(&service, &headers, &pairs)?).await?))
}
