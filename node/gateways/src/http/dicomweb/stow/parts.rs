//! Reads the files of a STOW-RS request's body as they arrive.

use std::io::{self, Read};
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::{HeaderMap, header};
use bytes::{Buf, Bytes};
use futures::StreamExt;
use tessera_dicom::multipart::{self, Event, MultipartError, Parser};
use tokio::sync::mpsc;

use crate::http::dicomweb::retrieve::DICOM;
use crate::http::error::HttpError;

/// How long a client may send nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Chunks between the connection and the thread that writes a large file.
const QUEUE_CHUNKS: usize = 16;

pub struct Parts {
    body: BodyDataStream,
    /// `None` if the body is one file.
    parser: Option<Parser>,
    has_begun: bool,
    /// Data of the current part that was read and not taken.
    surplus: Option<Bytes>,
    /// The files of a series are about equally long.
    last_bytes: usize,
}

fn media_type(content_type: &str) -> String {
    content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

fn malformed(error: MultipartError) -> HttpError {
    HttpError::BadRequest(error.to_string())
}

impl Parts {
    /// Neither media type is one that a form on another site could send.
    pub fn of(headers: &HeaderMap, body: Body) -> Result<Self, HttpError> {
        let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let has_files = multipart::parameter(content_type, "type").is_none_or(|kind| media_type(kind) == DICOM);
        let parser = match media_type(content_type).as_str() {
            DICOM => None,
            "multipart/related" if has_files => {
                Some(Parser::new(&multipart::boundary(content_type).map_err(malformed)?))
            }
            _ => {
                let text = format!("send multipart/related; type=\"{DICOM}\", or one file as {DICOM}");
                return Err(HttpError::UnsupportedMedia(text));
            }
        };
        Ok(Self { body: body.into_data_stream(), parser, has_begun: false, surplus: None, last_bytes: 0 })
    }

    /// Moves to the next part, if there is one. Its content decides what it is, since clients mislabel parts.
    pub async fn next(&mut self) -> Result<bool, HttpError> {
        if self.parser.is_none() {
            return Ok(!std::mem::replace(&mut self.has_begun, true));
        }
        Ok(self.event().await?.is_some())
    }

    /// Up to `bytes_max` bytes of the part, and whether they are all of it.
    pub async fn beginning(&mut self, bytes_max: usize) -> Result<(Vec<u8>, bool), HttpError> {
        let mut bytes = Vec::with_capacity((self.last_bytes + 4096).min(bytes_max));
        while let Some(mut data) = self.data().await? {
            let taken = data.split_to(data.len().min(bytes_max - bytes.len()));
            if bytes.capacity() < bytes.len() + taken.len() {
                bytes.reserve_exact((bytes.len() + taken.len()).min(bytes_max - bytes.len()));
            }
            bytes.extend_from_slice(&taken);
            if !data.is_empty() {
                self.surplus = Some(data);
                return Ok((bytes, false));
            }
        }
        self.last_bytes = bytes.len();
        Ok((bytes, true))
    }

    /// Passes the rest of the part on. It is read to its end even if the file has been refused.
    pub async fn forward(&mut self, to: mpsc::Sender<Option<Bytes>>) -> Result<(), HttpError> {
        while let Some(data) = self.data().await? {
            drop(to.send(Some(data)).await);
        }
        drop(to.send(None).await);
        Ok(())
    }

    async fn data(&mut self) -> Result<Option<Bytes>, HttpError> {
        if let Some(data) = self.surplus.take() {
            return Ok(Some(data));
        }
        Ok(if let Some(Event::Data(data)) = self.event().await? { Some(data) } else { None })
    }

    async fn event(&mut self) -> Result<Option<Event>, HttpError> {
        loop {
            if let Some(event) = self.parser.as_mut().map_or(Ok(None), Parser::next_event).map_err(malformed)? {
                return Ok(Some(event));
            }
            let interrupted = || HttpError::BadRequest("the request's body stalled or broke off; send it again".into());
            let chunk = tokio::time::timeout(IDLE_TIMEOUT, self.body.next()).await.map_err(|_| interrupted())?;
            match (chunk.transpose().map_err(|_| interrupted())?, &mut self.parser) {
                (Some(chunk), Some(parser)) => parser.push(chunk),
                (None, Some(parser)) => return parser.finish().map(|()| None).map_err(malformed),
                (chunk, None) => return Ok(chunk.map(Event::Data)),
            }
        }
    }
}

/// What [`Parts::forward`] sends, for a blocking thread. It fails unless the part ends properly.
pub struct Rest {
    chunks: mpsc::Receiver<Option<Bytes>>,
    /// `None` at the end.
    current: Option<Bytes>,
}

impl Rest {
    pub fn channel() -> (mpsc::Sender<Option<Bytes>>, Self) {
        let (sender, chunks) = mpsc::channel(QUEUE_CHUNKS);
        (sender, Self { chunks, current: Some(Bytes::new()) })
    }
}

impl Read for Rest {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.current.as_ref().is_some_and(Bytes::is_empty) {
            self.current = self.chunks.blocking_recv().ok_or(io::ErrorKind::ConnectionAborted)?;
        }
        self.current.as_mut().map_or(Ok(0), |chunk| chunk.reader().read(out))
    }
}
