//! The control socket's calls for devices.

use std::sync::Arc;

use axum::Router;
use tessera_api::devices::{DeviceShown, SendCall, SendDone};
use tessera_api::progress::Reporter;
use tessera_archive::access::AccessError;
use tessera_services::Node;
use tessera_services::devices::SendError;
use tessera_services::devices::outgoing::ExportError;

use super::server::route;

/// Each call is a pair: the operator's name, and the argument.
pub fn router(node: Arc<Node>) -> Router {
    type M = Arc<Node>;
    type By<T> = (String, T);
    Router::new()
        .route(
            "/ae/add",
            route(|m: M, (by, new): By<_>, _| async move {
                Ok(DeviceShown::from(&m.registry.add(&m.operations.caller(&by), new).await?))
            }),
        )
        .route(
            "/ae/list",
            route(|m: M, (by, ()): By<()>, _| async move {
                Ok(m.registry
                    .list(&m.operations.caller(&by))
                    .iter()
                    .map(|it| DeviceShown::from(&**it))
                    .collect::<Vec<_>>())
            }),
        )
        .route(
            "/ae/remove",
            route(|m: M, (by, title): By<String>, _| async move {
                Ok(m.registry.remove(&m.operations.caller(&by), &title).await?)
            }),
        )
        .route(
            "/ae/echo",
            route(|m: M, (by, title): By<String>, _| async move {
                Ok(m.registry.echo(&m.operations.caller(&by), &title).await?)
            }),
        )
        .route("/send", route(send))
        .with_state(node)
}

async fn send(node: Arc<Node>, (user, call): (String, SendCall), reporter: Reporter) -> anyhow::Result<SendDone> {
    let (access, caller) = (node.access.clone(), node.operations.caller(&user));
    match node.sends.send(&access, caller, call, reporter).await {
        Err(SendError::Export(ExportError::Access(error @ (AccessError::NotHeld | AccessError::CopyClosed(_))))) => {
            anyhow::bail!("{error}; to fetch it from another hospital, name the patient with --id")
        }
        done => Ok(done?),
    }
}
