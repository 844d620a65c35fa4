//! Warns programs of a study that its PACS has deleted, since the original objects cannot say so.

use axum::extract::{Extension, Request};
use axum::http::{HeaderValue, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use tessera_archive::access::AccessError;
use tessera_site::catalogue::declared;

use crate::http::Shared;
use crate::http::error::HttpError;

const WARNING: &str = "299 tessera \"The study was deleted in the PACS and may be another patient's\"";
/// A browser shows it as it is.
pub(super) const NO_DOWNLOAD: &str =
    "该检查已在 PACS 中删除，可能属于其他患者，只能查看，不能下载 (deleted in the PACS: view only)";

fn study_of(uri: &Uri) -> Option<&str> {
    uri.path().split('/').skip_while(|it| *it != "studies").nth(1).or_else(|| {
        let mut pairs = uri.query()?.split('&').filter_map(|it| it.split_once('='));
        pairs.find(|it| it.0.eq_ignore_ascii_case("studyUID")).map(|it| it.1)
    })
}

pub(super) async fn warn(
    Extension(service): Extension<Shared>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let uri = request.uri().clone();
    let mut response = next.run(request).await;
    if response.status().is_success()
        && let Some(study) = study_of(&uri)
        && declared::is_deleted(service.archive.catalogue().view(), study).map_err(AccessError::from)?
    {
        response.headers_mut().append(header::WARNING, HeaderValue::from_static(WARNING));
    }
    Ok(response)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_study_is_named_by_the_path_or_a_parameter() {
        for (uri, expected) in [
            ("/studies/1.2/series/3/metadata", Some("1.2")),
            ("/wado?requestType=WADO&studyUid=1.2", Some("1.2")),
            ("/studies?limit=1", None),
        ] {
            assert_eq!(super::study_of(&axum::http::Uri::from_static(uri)), expected);
        }
    }
}
