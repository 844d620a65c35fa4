//! The command line's side of the control socket.
//!
//! One connection a call. Answers are read line by line and bounded: the node is our own, but a damaged socket
//! must not fill the memory.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, bail};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;

use crate::operation::{Call, Json};
use crate::progress::{Line, Progress, UNCOPIED_STAGE};

use tessera_site::message;

/// The header with which a client asks for errors that it can translate.
pub const CODED_ERRORS: &str = "tessera-coded-errors";
/// One line of an answer (a long history is the largest).
const LINE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Calls the node whose control socket is `socket`; `progress` sees each step.
pub async fn call<R: DeserializeOwned>(
    socket: &Path,
    call: Call<R>,
    mut progress: impl FnMut(Progress) + Send,
) -> anyhow::Result<R> {
    let (path, body) = call.pack()?;
    Ok(serde_json::from_str(exchange(socket, path, body, &mut progress).await?.get())?)
}

fn warn_uncopied() {
    let warning =
        message!("warning: the change is in force, but not yet in the continuous copy; see `tessera off-site status`");
    tessera_base::say::error(&tessera_base::say::localised(&warning));
}

async fn exchange(
    socket: &Path,
    path: &str,
    body: String,
    progress: &mut (dyn FnMut(Progress) + Send),
) -> anyhow::Result<Json> {
    tessera_base::restart::wait(socket).await;
    socket.parent().map(|root| tessera_base::home::Home::new(root).check_not_replaced()).transpose()?;
    let stream = UnixStream::connect(socket).await.map_err(|error| {
        let why = match error.kind() {
            ErrorKind::NotFound | ErrorKind::ConnectionRefused => {
                "no node is running: start it with `tessera node --dir ...`"
            }
            ErrorKind::PermissionDenied => "permission denied: run this command as the user that runs the node",
            _ => "cannot connect to the node",
        };
        anyhow::Error::from(error).context(message!("{}: {why}", socket.display()))
    })?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let driver = tokio::spawn(connection);
    let request = hyper::Request::post(path)
        .header("host", "node")
        .header(CODED_ERRORS, "1")
        .header("content-type", "application/json")
        .body(Full::new(Bytes::from(body)))?;
    let response = sender.send_request(request).await.context("the node did not answer")?;
    let status = response.status();
    let mut body = response.into_body();
    let mut buffer = Vec::new();
    while let Some(frame) = body.frame().await {
        let broken = "the node closed the connection before it answered; the request may have been carried out, and \
                      can be retried";
        if let Some(data) = frame.context(broken)?.data_ref() {
            buffer.extend_from_slice(data);
        }
        while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = buffer.drain(..=end).collect();
            match serde_json::from_slice(&line).context("cannot parse the node's response")? {
                Line::Progress(step) if step.stage == UNCOPIED_STAGE => warn_uncopied(),
                Line::Progress(step) => progress(step),
                Line::Done(value) => return Ok(value),
                Line::Error(message) => bail!(message),
                Line::CodedError(message) => bail!(message),
            }
        }
        if buffer.len() > LINE_BYTES_MAX {
            bail!("the node's response is too large");
        }
    }
    driver.abort();
    bail!(message!("the node's response is incomplete (HTTP {status}); see its log"))
}
