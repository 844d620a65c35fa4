//! The control socket's calls for transfers.

use std::sync::Arc;

use axum::Router;
use tessera_services::operations::Operations;

use super::server::route;

pub fn router(operations: Arc<Operations>) -> Router {
    type O = Arc<Operations>;
    type By = (String, String);
    Router::new()
        .route("/transfer/start", route(|o: O, call, _| async move { o.start_transfer(call).await }))
        .route("/transfer/list", route(|o: O, (by, ()): (String, ()), _| async move { o.transfers(&by, false).await }))
        .route("/transfer/show", route(|o: O, (by, id): By, _| async move { o.transfer(&by, &id).await }))
        .route("/transfer/cancel", route(|o: O, (by, id): By, _| async move { o.cancel_transfer(&by, &id).await }))
        .route("/transfer/retry", route(|o: O, (by, id): By, _| async move { o.retry_transfer(&by, &id).await }))
        .with_state(operations)
}
