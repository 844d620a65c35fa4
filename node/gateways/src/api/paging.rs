//! The query parameters that select a page of a list.

use axum::extract::Query;
use axum::http::Uri;
use serde::Deserialize;
use tessera_api::paging::Paging;
use utoipa::IntoParams;

use super::Result;
use crate::http::problem::Problem;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 500;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageParameters {
    /// The `next` of the previous page.
    cursor: Option<String>,
    /// Items in a page: 1 to 500, by default 50.
    #[param(value_type = Option<u32>)]
    limit: Option<String>,
}

pub fn paging(uri: &Uri) -> Result<Paging> {
    let parameters = Query::try_from_uri(uri).map_err(|error| Problem::invalid("cursor", error))?;
    let Query(PageParameters { cursor, limit }) = parameters;
    let cursor = cursor.map(|text| text.parse().map_err(|_| Problem::invalid("cursor", "invalid cursor")));
    let limit = limit.map_or(Some(LIMIT_DEFAULT), |text| text.parse().ok()).filter(|n| (1..=LIMIT_MAX).contains(n));
    let limit = limit.ok_or_else(|| Problem::invalid("limit", format!("limit must be 1 to {LIMIT_MAX}")))?;
    Ok(Paging { cursor: cursor.transpose()?, limit })
}
