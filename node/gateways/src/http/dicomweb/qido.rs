//! The QIDO-RS handlers (PS3.18 section 10.6).

use axum::extract::{Extension, Path};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use tessera_archive::access::StudyAccess;
use tessera_archive::query::attributes::{Level, SERIES_INSTANCE_UID};
use tessera_archive::query::{self, Coverage, Found, Query, Warning};

use super::items::{self, Endpoint, Item};
use super::{Pairs, Target, must_take_json, open_preview, parameters, request_context, root};
use crate::http::error::HttpError;
use crate::http::{Service, Shared, blocking};

/// The most Warning headers in a response, and the most characters in one. Clients limit the size of headers.
const WARNINGS_MAX: usize = 16;
const WARNING_CHARS_MAX: usize = 400;
/// So few results are encoded sooner than another thread would wake.
const INLINE_MATCHES_MAX: usize = 8;
const AS_OF: HeaderName = HeaderName::from_static("tessera-as-of");

pub async fn studies(
    Extension(service): Extension<Shared>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    must_take_json(&headers)?;
    let (mut query, context) = (parameters::parse(&pairs.0)?, request_context(&service, &headers, &pairs.0));
    let clinician = headers.get("tessera-user").map(|name| String::from_utf8_lossy(name.as_bytes()).into_owned());
    query.for_clinician = Some(clinician.unwrap_or_default());
    let (found, coverage) = query::studies(&service.access, query, &context).await?;
    let mut response = respond(&service, &headers, found, items::study).await?;
    if let Coverage::Federation { as_of } = coverage {
        let as_of = as_of.and_then(|time| HeaderValue::from_str(&time).ok());
        response.headers_mut().insert(AS_OF, as_of.unwrap_or(HeaderValue::from_static("never")));
    }
    Ok(response)
}

pub async fn series(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let (query, within) = prepare(&service, &target, &headers, &pairs, Level::Series).await?;
    respond(&service, &headers, query::series(&service.access, query, within).await?, items::series).await
}

pub async fn instances(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let (query, within) = prepare(&service, &target, &headers, &pairs, Level::Instance).await?;
    respond(&service, &headers, query::instances(&service.access, query, within).await?, items::instance).await
}

/// Parses a search below study level, and opens the study if the path names one.
async fn prepare(
    service: &Service,
    target: &Target,
    headers: &HeaderMap,
    pairs: &Pairs,
    level: Level,
) -> Result<(Query, Option<StudyAccess>), HttpError> {
    must_take_json(headers)?;
    let mut query = parameters::parse(&pairs.0)?;
    if query.asks_for_priors() {
        return Err(HttpError::BadRequest("priorsOf applies only to a search for studies; use /studies".into()));
    }
    if let Some(series) = &target.series {
        query.restrict_to(SERIES_INSTANCE_UID, series);
    }
    if target.study.is_empty() {
        return Ok((query, None));
    }
    if level == Level::Instance {
        return Ok((query, Some(open_preview(service, target, headers, pairs).await?)));
    }
    let context = target.context(service, headers, pairs)?;
    Ok((query, Some(service.access.open_preview_listing(&target.study, &context).await?)))
}

/// Encodes many results on a blocking thread, because a full page has tens of thousands of values.
async fn respond<T: Send + 'static>(
    service: &Service,
    headers: &HeaderMap,
    found: Found<T>,
    encode: fn(&T, &Endpoint) -> Item,
) -> Result<Response, HttpError> {
    let Found { matches, warnings } = found;
    let endpoint = Endpoint { root: root(headers), ae_title: service.archive.config().dicom.ae_title.clone() };
    let is_short = matches.len() <= INLINE_MATCHES_MAX;
    let write = move || {
        let items: Vec<Item> = matches.iter().map(|found| encode(found, &endpoint)).collect();
        serde_json::to_vec(&items).map_err(|error| HttpError::Internal(error.to_string()))
    };
    let body = if is_short { write()? } else { blocking(write).await? };
    let mut response = (StatusCode::OK, [(header::CONTENT_TYPE, "application/dicom+json")], body).into_response();
    for text in warning_headers(warnings) {
        if let Ok(value) = HeaderValue::from_str(&text) {
            response.headers_mut().append(header::WARNING, value);
        }
    }
    Ok(response)
}

/// A long history can have a warning for each study, and those must not displace the news that the list is incomplete.
fn warning_headers(mut warnings: Vec<Warning>) -> Vec<String> {
    let mut omission = None;
    if warnings.len() > WARNINGS_MAX {
        warnings.sort_by_key(|it| match it {
            Warning::Linked { .. } => 3,
            Warning::Collision { .. } => 2,
            Warning::HistoryIncomplete(_) => 1,
            _ => 0,
        });
        let count = warnings.split_off(WARNINGS_MAX - 1).len();
        omission = Some(format!("299 tessera \"{count} further warnings were omitted\""));
    }
    warnings.iter().map(warning_header).chain(omission).collect()
}

/// A Warning header (RFC 7234 section 5.5). Headers are ASCII: other characters are percent-encoded.
fn warning_header(warning: &Warning) -> String {
    let mut plain = String::new();
    for c in warning.to_string().chars().take(WARNING_CHARS_MAX) {
        match c {
            '"' | '\\' => plain.push('\''),
            ' '..='~' => plain.push(c),
            c if c.is_control() => plain.push(' '),
            c => plain.extend(c.encode_utf8(&mut [0; 4]).bytes().map(|byte| format!("%{byte:02X}"))),
        }
    }
    format!("299 tessera \"{plain}\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_about_single_studies_do_not_hide_that_a_list_is_incomplete() {
        let linked = (0..20).map(|number| Warning::Linked { study: format!("1.{number}"), link: "a row".into() });
        let gaps = [Warning::HistoryIncomplete("no keys".into()), Warning::MoreResults { next_offset: 10 }];
        let headers = warning_headers(linked.chain(gaps.clone()).collect());
        assert!(gaps.iter().all(|it| headers.contains(&warning_header(it))), "{headers:?}");
        assert_eq!(headers[WARNINGS_MAX - 1..], ["299 tessera \"7 further warnings were omitted\""]);
    }
}
