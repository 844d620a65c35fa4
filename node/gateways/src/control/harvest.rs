//! The control socket's calls for harvests.

use std::sync::Arc;

use axum::Router;
use tessera_api::harvest::ChangeHarvest;
use tessera_services::Node;

use super::server::route;

pub(super) fn router(node: Arc<Node>) -> Router {
    type M = Arc<Node>;
    let start = |m: M, (by, it): (String, _), _| async move { m.harvests.start(&m.operations.caller(&by), it).await };
    let change = |m: M, (by, it): (String, ChangeHarvest), _| async move {
        m.harvests.change(&m.operations.caller(&by), &it.device, it.change).await
    };
    Router::new()
        .route("/harvest/list", route(|m: M, (): (), _| async move { Ok(m.harvests.list()?) }))
        .route("/harvest/start", route(start))
        .route("/harvest/change", route(change))
        .with_state(node)
}
