//! The control socket's calls for HL7 messages and orders. Each takes a pair: the operator's name, and the argument.

use std::sync::Arc;

use axum::Router;
use tessera_services::Node;
use tessera_services::hl7::review::{discard, list, orders, retry, show};

use super::server::route;

type M = Arc<Node>;
type By<T> = (String, T);

pub fn router(node: M) -> Router {
    Router::new()
        .route(
            "/hl7/list",
            route(|m: M, (by, ()): By<()>, _| async move { list(&m.hl7, &m.operations.caller(&by)).await }),
        )
        .route(
            "/hl7/show",
            route(|m: M, (by, id): By<String>, _| async move { show(&m.hl7, &m.operations.caller(&by), &id).await }),
        )
        .route(
            "/hl7/retry",
            route(|m: M, (by, id): By<String>, _| async move { retry(&m.hl7, &m.operations.caller(&by), &id).await }),
        )
        .route(
            "/hl7/discard",
            route(|m: M, (by, id): By<String>, _| async move { discard(&m.hl7, &m.operations.caller(&by), &id).await }),
        )
        .route(
            "/hl7/orders",
            route(|m: M, (by, ()): By<()>, _| async move { orders(&m.hl7, &m.operations.caller(&by)).await }),
        )
        .with_state(node)
}
