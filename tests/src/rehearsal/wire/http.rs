//! HTTP/1.1 with persistent connections.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};
use std::sync::Mutex;

use memchr::memmem;
use serde_json::Value;

use super::{Connection, connect, read_bytes};
use crate::rehearsal::lock;

pub struct Request<'a> {
    pub method: &'a str,
    pub path: &'a str,
    /// Each ends with CRLF.
    pub headers: &'a str,
    pub body: &'a [u8],
}

impl Request<'_> {
    /// Sends the request, and returns the response's status and headers.
    pub fn begin(&self, connection: &mut Connection) -> io::Result<(u16, BTreeMap<String, String>)> {
        let (Request { method, path, headers, body }, host) = (self, connection.get_ref().peer_addr()?);
        let head =
            format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
        connection.get_mut().write_all(&[head.as_bytes(), body].concat())?;
        let status = line(connection)?.split(' ').nth(1).unwrap_or_default().parse().map_err(io::Error::other)?;
        let mut headers = BTreeMap::new();
        while let Some((name, value)) = line(connection)?.split_once(':') {
            headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
        }
        Ok((status, headers))
    }
}

pub struct Reply {
    pub status: u16,
    pub body: Vec<u8>,
    pub set_cookie: String,
}

impl Reply {
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    /// The error code, or nothing if the body has none.
    pub fn code(&self) -> String {
        let body: Value = self.text().parse().unwrap_or_default();
        body["code"].as_str().unwrap_or_default().to_owned()
    }

    /// The content of a multipart body that has one part.
    pub fn only_part(&self) -> Option<&[u8]> {
        let start = memmem::find(&self.body, b"\r\n\r\n")? + 4;
        let end = memmem::rfind(&self.body, b"\r\n--")?;
        self.body.get(start..end)
    }
}

fn line(connection: &mut Connection) -> io::Result<String> {
    let mut line = String::new();
    match connection.read_line(&mut line)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(line),
    }
}

/// The next part of a chunked body, or `None` at its end.
pub fn chunk(connection: &mut Connection) -> io::Result<Option<Vec<u8>>> {
    let length = usize::from_str_radix(line(connection)?.trim(), 16).map_err(io::Error::other)?;
    let bytes = read_bytes(connection, length)?;
    line(connection)?;
    Ok((length > 0).then_some(bytes))
}

/// Connections to one server, shared as a reverse proxy shares them.
pub struct Pool {
    pub port: u16,
    idle: Mutex<Vec<Connection>>,
}

impl Pool {
    pub fn new(port: u16) -> Pool {
        Pool { port, idle: Mutex::default() }
    }

    /// Like a browser, it tries a new connection if the server has closed an idle one.
    pub fn send(&self, request: &Request) -> io::Result<Reply> {
        let idle = lock(&self.idle).pop();
        match idle.map(|connection| self.exchange(connection, request)) {
            Some(Ok(reply)) => Ok(reply),
            _ => self.exchange(connect(self.port)?, request),
        }
    }

    fn exchange(&self, mut connection: Connection, request: &Request) -> io::Result<Reply> {
        let (status, mut headers) = request.begin(&mut connection)?;
        let length = headers.get("content-length").map_or(Ok(0), |it| it.parse()).map_err(io::Error::other)?;
        let mut body = read_bytes(&mut connection, length)?;
        if headers.contains_key("transfer-encoding") {
            while let Some(bytes) = chunk(&mut connection)? {
                body.extend(bytes);
            }
        }
        lock(&self.idle).push(connection);
        Ok(Reply { status, body, set_cookie: headers.remove("set-cookie").unwrap_or_default() })
    }
}
