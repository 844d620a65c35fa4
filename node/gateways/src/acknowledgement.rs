//! Holds an HTTP answer until the continuous copy has the request's reports, critical findings and restrictions.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use tessera_site::store::Store;

/// Says that the change is in force, but in no copy.
const UNCOPIED_HEADER: &str = "tessera-uncopied";
/// A long poll, which changes nothing and carries alarms.
const CHANGES_PATH: &str = "/changes";

pub(crate) async fn await_copy(State(store): State<Arc<Store>>, request: Request, next: Next) -> Response {
    if request.method().is_safe() || request.uri().path() == CHANGES_PATH {
        return next.run(request).await;
    }
    let (mut response, is_copied) = store.acknowledge(next.run(request)).await;
    if !is_copied && response.status().is_success() {
        response.headers_mut().insert(UNCOPIED_HEADER, HeaderValue::from_static("1"));
    }
    response
}
