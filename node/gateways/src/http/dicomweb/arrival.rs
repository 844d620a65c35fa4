//! Tells a page how much of a study has arrived, and whether it may still show it. It is not part of DICOMweb.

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
    let context = target.context(&service, &headers, &pairs)?;
    Ok(Json(match pairs.iter().find(|(name, _)| name == "stamp") {
        Some((_, stamp)) => service.access.watch(&target.study, &context, stamp).await?,
        None => service.access.arrival_status(&target.study, &context).await?,
    }))
}
