//! The control socket's calls for cloud films.

use std::sync::Arc;

use axum::Router;
use tessera_services::operations::Operations;

use super::server::route;
use crate::portal::Desk;

/// Each call is a pair: the operator's name, and the argument.
pub fn router(operations: Arc<Operations>, desk: Arc<Desk>) -> Router {
    type M = (Arc<Operations>, Arc<Desk>);
    type By<T> = (String, T);
    Router::new()
        .route(
            "/film/issue",
            route(|m: M, (by, new): By<_>, _| async move { Ok(m.1.issue_film(&m.0.caller(&by), new).await?) }),
        )
        .route(
            "/film/list",
            route(|m: M, (by, study): By<String>, _| async move { Ok(m.1.films(&m.0.caller(&by), &study)?) }),
        )
        .route(
            "/film/reissue",
            route(|m: M, (by, id): By<String>, _| async move { Ok(m.1.reissue(&m.0.caller(&by), &id).await?) }),
        )
        .route(
            "/film/revoke",
            route(|m: M, (by, id): By<String>, _| async move { Ok(m.1.revoke(&m.0.caller(&by), &id, None).await?) }),
        )
        .route(
            "/film/unlock",
            route(|m: M, (by, id): By<String>, _| async move { Ok(m.1.unlock(&m.0.caller(&by), &id, None).await?) }),
        )
        .route(
            "/film/issue-credential",
            route(|m: M, (by, new): By<_>, _| async move { Ok(m.1.issue_credential(&m.0.caller(&by), new).await?) }),
        )
        .route(
            "/film/credentials",
            route(|m: M, (by, patient): By<String>, _| async move {
                Ok(m.1.credentials(&m.0.caller(&by), &patient).await?)
            }),
        )
        .with_state((operations, desk))
}
