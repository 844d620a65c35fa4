//! The control socket, through which the command line calls the running node on the same machine.
//!
//! HTTP/1.1 over a Unix socket of mode 0600 in the node's directory, so only the node's owner can open it. Each call
//! is a POST with JSON, and is answered with JSON lines: any number of `{"progress": ...}`, then one `{"done": ...}`
//! or `{"error": "what to do"}`. [`tessera_api`] defines the paths and values, which users script against.

use std::os::unix::fs::PermissionsExt;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use futures::{FutureExt, StreamExt};
use tessera_api::operation::{self, Operation, SocketPath};
use tessera_api::progress::{Line, Progress, Reporter, UNCOPIED_STAGE};
use tessera_api::quality::FILE_BODY_BYTES_MAX;
use tessera_services::{Context, Node};
use tokio::net::UnixListener;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Lines that wait for a slow reader.
const LINES_WAITING_MAX: usize = 64;
const IDLE_WAIT: Duration = Duration::from_secs(2);

pub fn router(node: Arc<Node>) -> Router {
    let mut router = Router::new().route("/internal/idle", post(await_idle));
    for operation in tessera_services::operations().into_iter().map(Arc::new) {
        let Some(socket) = operation.socket else { continue };
        let handler = move |State(node), headers: axum::http::HeaderMap, Json(request)| async move {
            run(&operation, socket, node, request, headers.contains_key(tessera_api::client::CODED_ERRORS))
                .map_err(|error| (StatusCode::UNPROCESSABLE_ENTITY, error.message))
        };
        router = router.route(socket.path, post(handler));
    }
    router.layer(DefaultBodyLimit::max(FILE_BODY_BYTES_MAX)).with_state(node)
}

/// For the tests only: waits until the workers have handled what is due, and names those that stay busy.
async fn await_idle(State(node): State<Arc<Node>>) -> Json<serde_json::Value> {
    let idleness = tessera_site::internal::idleness(&node.site.supervisor);
    // Read first, so that idle workers have handled at least this much.
    let certified_size = node.site.base.ledger.progress().certified_size;
    let messages = idleness.messages();
    let busy = match tokio::time::timeout(IDLE_WAIT, idleness.idle()).await {
        Ok(()) => Vec::new(),
        Err(_) => idleness.busy_workers(),
    };
    Json(serde_json::json!({"done": {"busy": busy, "certified_size": certified_size, "messages": messages}}))
}

/// Runs an operation to its end, also if the caller goes away. Fails if the request is malformed.
fn run(
    operation: &Operation<Context>,
    socket: SocketPath,
    node: Arc<Node>,
    request: operation::Json,
    wants_codes: bool,
) -> tessera_api::Result<Response> {
    let (sender, receiver) = mpsc::channel(LINES_WAITING_MAX);
    let (operator, arguments) = socket.unpack(request, operation.arguments.len())?;
    let store = node.site.base.store.clone();
    let answering = (operation.start)(Context::of_operator(node, &operator, Reporter::new(sender.clone())), arguments)?;
    tokio::spawn(async move {
        let _call = tessera_base::restart::Call::begin();
        let (answer, is_copied) = store.acknowledge(AssertUnwindSafe(answering).catch_unwind()).await;
        if !is_copied {
            drop(sender.send(Line::Progress(Progress { stage: UNCOPIED_STAGE.into(), ..Progress::default() })).await);
        }
        let last = match answer {
            Ok(Ok(answer)) => Line::Done(answer),
            Ok(Err(error)) if wants_codes => Line::CodedError(tessera_site::text::Message::of(&error)),
            Ok(Err(error)) => Line::Error(error.to_string()),
            Err(_) => Line::Error("internal error; see the node's log".into()),
        };
        let gone = sender.send(last).await.is_err();
        tracing::trace!(gone, "control call ended");
    });
    let lines = ReceiverStream::new(receiver).map(|line| serde_json::to_string(&line).map(|text| text + "\n"));
    Ok(([("content-type", "application/x-ndjson")], Body::from_stream(lines)).into_response())
}

/// Binds the socket and serves until the program ends. The caller holds the directory's database lock, so a file that
/// is already there belongs to no running node.
pub fn serve(socket: &Path, router: Router) -> std::io::Result<tokio::task::JoinHandle<std::io::Result<()>>> {
    if socket.exists() {
        std::fs::remove_file(socket)?;
    }
    let listener = UnixListener::bind(socket)?;
    std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o600))?;
    tessera_base::restart::finish(socket);
    Ok(tokio::spawn(async move { axum::serve(listener, router).await }))
}
