//! Reads, checks and generates DICOM data sets.
//!
//! `walk` parses the bytes, `dataset` extracts the indexed attributes and `charset` decodes text. `json`, `bulk` and
//! `frames` produce DICOMweb responses, `part10` reads and writes file headers, and `phantom` generates studies.
//! `inspection` extracts what the quality rules need, and `report` reads and writes reports.
//! `pixels` decodes frames for `transcode` and `render`, and `multipart` splits STOW-RS requests.
//! `sink` and `status` are the interface between the C-STORE gateway and the archive.
//!
//! Invariants: stored bytes are never changed, no input causes a panic, and every length that a sender controls is
//! bounded by a named constant.

pub mod bulk;
pub mod charset;
pub mod correction;
pub mod dataset;
pub mod deidentify;
pub mod dicomdir;
pub mod dimse;
mod element_writer;
pub mod elements;
pub mod facts;
pub mod frames;
pub mod identifiers;
pub mod inspection;
#[doc(hidden)]
pub mod internal;
pub mod json;
pub mod json_values;
pub mod media;
pub mod multipart;
pub mod part10;
pub mod phantom;
pub mod pixels;
pub mod render;
pub mod report;
pub mod sink;
pub mod source;
pub mod status;
pub mod syntax;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod transcode;
pub mod values;
pub mod walk;
pub mod wrap;
