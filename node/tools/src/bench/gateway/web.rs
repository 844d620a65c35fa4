//! The benchmark's HTTP client. It keeps its connection, and leaves answers unparsed until the clock has stopped.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures::stream::{Iter, iter};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::multipart::{self, Event, Parser};
use tessera_dicom::part10::file_head;
use tessera_dicom::syntax::EXPLICIT_LITTLE;
use tokio::net::TcpStream;

use super::objects::{CT_IMAGE, Study};

pub const JSON: &str = "application/dicom+json";
pub const OBJECTS: &str = "multipart/related; type=\"application/dicom\"; transfer-syntax=*";
pub const FRAMES: &str = "multipart/related; type=\"application/octet-stream\"; transfer-syntax=*";
const BOUNDARY: &str = "7d1b6c0e-52a4-4f0b-9c38-e1f2a3b4c5d6";
const TIMEOUT: Duration = Duration::from_secs(300);

type Body = StreamBody<Iter<std::vec::IntoIter<Result<Frame<Bytes>, Infallible>>>>;

pub struct Client {
    server: SocketAddr,
    token: Option<String>,
    connection: Option<SendRequest<Body>>,
    /// The bodies of all answers, one after another.
    received: Vec<u8>,
}

pub struct Answer {
    content_type: String,
    body: Range<usize>,
}

impl Answer {
    pub fn bytes(&self) -> usize {
        self.body.len()
    }
}

impl Client {
    /// Prepares memory for `bytes` of answers, so that page faults are not timed.
    pub fn new(server: SocketAddr, token: Option<String>, bytes: usize) -> Self {
        let mut received = vec![1; bytes];
        received.clear();
        Self { server, token, connection: None, received }
    }

    pub async fn get(&mut self, path: &str, accept: &str) -> anyhow::Result<Answer> {
        self.send(hyper::Request::get(path).header("accept", accept), Vec::new()).await
    }

    pub async fn get_json(&mut self, path: &str) -> anyhow::Result<Value> {
        let answer = self.get(path, "application/json").await?;
        self.json(&answer)
    }

    pub async fn post(&mut self, path: &str, content_type: &str, body: Vec<u8>) -> anyhow::Result<Answer> {
        let request =
            hyper::Request::post(path).header("content-type", content_type).header("content-length", body.len());
        self.send(request, vec![body.into()]).await
    }

    /// Sends a study in one STOW-RS request.
    pub async fn store(&mut self, study: &Study) -> anyhow::Result<Answer> {
        let (syntax, mut pieces) = (Uid::parse(EXPLICIT_LITTLE)?, Vec::new());
        for object in &study.objects {
            let file = file_head(&CT_IMAGE, &object.uid, &syntax, None);
            let length = file.len() + object.head.len() + object.pixels.len();
            let part = format!("--{BOUNDARY}\r\nContent-Type: application/dicom\r\nContent-Length: {length}\r\n\r\n");
            pieces.extend([part.into(), file.into(), object.head.clone(), object.pixels.clone(), "\r\n".into()]);
        }
        pieces.push(format!("--{BOUNDARY}--\r\n").into());
        let request = hyper::Request::post("/dicom-web/studies")
            .header("accept", JSON)
            .header("content-type", format!("multipart/related; type=\"application/dicom\"; boundary={BOUNDARY}"))
            .header("content-length", pieces.iter().map(Bytes::len).sum::<usize>());
        self.send(request, pieces).await
    }

    async fn send(&mut self, mut request: Builder, pieces: Vec<Bytes>) -> anyhow::Result<Answer> {
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let frames: Vec<_> = pieces.into_iter().map(|piece| Ok(Frame::data(piece))).collect();
        let request = request.header("host", self.server.to_string()).body(StreamBody::new(iter(frames)))?;
        let target = format!("{} {}", request.method(), request.uri());
        let exchanged = tokio::time::timeout(TIMEOUT, self.exchange(request)).await;
        exchanged.unwrap_or_else(|elapsed| Err(elapsed.into())).context(target)
    }

    async fn exchange(&mut self, request: hyper::Request<Body>) -> anyhow::Result<Answer> {
        let mut connection = self.connect().await?;
        let (head, mut body) = connection.send_request(request).await?.into_parts();
        let start = self.received.len();
        while let Some(frame) = body.frame().await {
            self.received.extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
        let text = || String::from_utf8_lossy(&self.received[start..]).chars().take(500).collect::<String>();
        ensure!(head.status == 200, "the server answered {}: {}", head.status, text());
        self.connection = Some(connection);
        let content_type = head.headers.get("content-type").context("the answer has no type")?.to_str()?.to_owned();
        Ok(Answer { content_type, body: start..self.received.len() })
    }

    /// The last connection, unless the server has closed it.
    async fn connect(&mut self) -> anyhow::Result<SendRequest<Body>> {
        if let Some(mut connection) = self.connection.take()
            && connection.ready().await.is_ok()
        {
            return Ok(connection);
        }
        let stream = TcpStream::connect(self.server).await?;
        stream.set_nodelay(true)?;
        let (connection, driver) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(driver);
        Ok(connection)
    }

    pub fn json(&self, answer: &Answer) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.received[answer.body.clone()])?)
    }

    /// One attribute's first value in each element of a DICOM JSON array.
    pub fn values(&self, answer: &Answer, tag: &str) -> anyhow::Result<Vec<String>> {
        let value = |item: &Value| item[tag]["Value"][0].as_str().unwrap_or_default().to_owned();
        Ok(self.json(answer)?.as_array().context("the answer is not an array")?.iter().map(value).collect())
    }

    pub fn parts(&self, answer: &Answer) -> anyhow::Result<Vec<Vec<u8>>> {
        let mut parser = Parser::new(&multipart::boundary(&answer.content_type)?);
        let (mut parts, mut part) = (Vec::new(), Vec::new());
        for chunk in self.received[answer.body.clone()].chunks(64 << 10) {
            parser.push(Bytes::copy_from_slice(chunk));
            while let Some(event) = parser.next_event()? {
                match event {
                    Event::PartStart { .. } => {}
                    Event::Data(bytes) => part.extend_from_slice(&bytes),
                    Event::PartEnd => parts.push(std::mem::take(&mut part)),
                }
            }
        }
        parser.finish()?;
        Ok(parts)
    }
}
