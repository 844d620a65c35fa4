//! Wraps the items of a response as the parts of `multipart/related` (RFC 2387), or leaves a single one bare.

use std::fmt::Write;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};

use crate::http::negotiation::Packing;

#[derive(Clone)]
pub struct Packaging {
    /// `None` for a single item.
    boundary: Option<String>,
    media: String,
}

impl Packaging {
    pub fn new(packing: Packing) -> Self {
        match packing {
            Packing::Single(media) => Self { boundary: None, media },
            // 128 random bits do not occur in what is sent.
            Packing::Multipart(media) => {
                Self { boundary: Some(format!("tessera-{:032x}", rand::random::<u128>())), media }
            }
        }
    }

    pub fn is_single(&self) -> bool {
        self.boundary.is_none()
    }

    fn item_type(&self, transfer_syntax: Option<&str>) -> String {
        transfer_syntax.map_or_else(|| self.media.clone(), |syntax| format!("{}; transfer-syntax={syntax}", self.media))
    }

    /// What precedes item `index`, counted from 0.
    pub fn head(&self, index: usize, transfer_syntax: Option<&str>, location: &str, length: Option<u64>) -> Vec<u8> {
        let Some(boundary) = &self.boundary else { return Vec::new() };
        let (line_break, kind) = (if index == 0 { "" } else { "\r\n" }, self.item_type(transfer_syntax));
        let mut head = format!("{line_break}--{boundary}\r\nContent-Type: {kind}\r\n");
        if let Some(length) = length {
            let _ = write!(head, "Content-Length: {length}\r\n");
        }
        format!("{head}Content-Location: {location}\r\n\r\n").into_bytes()
    }

    pub fn end(&self) -> String {
        self.boundary.as_ref().map_or_else(String::new, |boundary| format!("\r\n--{boundary}--\r\n"))
    }

    /// `transfer_syntax` is that of a single item. `length` counts the items with their heads.
    pub fn respond(&self, transfer_syntax: Option<&str>, length: Option<u64>, body: Body) -> Response {
        let content_type = match &self.boundary {
            Some(boundary) => format!("multipart/related; type=\"{}\"; boundary={boundary}", self.media),
            None => self.item_type(transfer_syntax),
        };
        let length = length.map(|length| [(header::CONTENT_LENGTH, length + self.end().len() as u64)]);
        ([(header::CONTENT_TYPE, content_type)], length, body).into_response()
    }
}
