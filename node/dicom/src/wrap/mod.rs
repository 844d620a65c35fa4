//! Makes DICOM objects of pictures (PS3.3 A.8.1), videos (A.32.5, A.32.7) and PDF files (A.45.1).
//!
//! A file is recognised by its content. Nothing of a picture's or a video's metadata is kept, and no pixel spacing is invented.

mod pdf;
mod picture;
mod video;

use dicom_core::header::VR;
use dicom_dictionary_std::{tags, uids};
use tessera_clinical::capture::CaptureKind;
pub use tessera_clinical::capture::MODEL;

use self::picture::Picture;
use self::video::Video;
use crate::element_writer::{Elements, framed_item};
use crate::identifiers::Uid;
use crate::part10::file_head;
use crate::pixels::PixelError;
use crate::report::writer::{concept_name, encapsulated_pdf, series};
use crate::report::{ENCAPSULATED_PDF, Pictures, ReportError, Subject};
use crate::syntax::EXPLICIT_LITTLE;

pub const FILE_BYTES_MAX: usize = 128 << 20;
const DOCUMENT_BYTES_MAX: usize = 16 << 20;
/// After a device's series, and before the reports.
const FIRST_SERIES_NUMBER: i64 = 8001;

#[derive(Debug, thiserror::Error)]
pub enum WrapError {
    #[error(
        "this file format is not supported; save it as JPEG, PNG, BMP, PDF or MP4 with H.264, and turn off HEIC in a phone's camera"
    )]
    Format,
    #[error("this is already a DICOM file; send it with the image upload")]
    Dicom,
    #[error("the file exceeds 128 MiB; split the video, or lower its resolution")]
    TooLarge,
    #[error("the picture is damaged, unusual or too large; save it as an RGB JPEG of at most 65 megapixels")]
    Picture,
    #[error("the document is incomplete or exceeds 16 MiB; scan it again at a lower resolution")]
    Document,
    #[error(
        "the video is damaged, mirrored or not plain H.264 up to level 4.2; convert it to an H.264 MP4 of at most 1080p"
    )]
    Video,
    #[error(
        "the kind does not suit the file; a PDF is a request form, laboratory result or report, and a video is none of these nor a film"
    )]
    Kind,
    #[error(transparent)]
    Decoder(PixelError),
    #[error(transparent)]
    Attributes(#[from] ReportError),
}

enum Content {
    Picture(Picture),
    Video(Video),
    Pdf(Vec<u8>),
}

/// A checked file.
pub struct Capture {
    kind: CaptureKind,
    content: Content,
}

/// Where an object stands in its study.
pub struct Instance {
    pub series_uid: String,
    pub uid: String,
    pub number: i64,
    /// When it is filed, as DA and TM values.
    pub date: String,
    pub time: String,
}

fn document(mut file: Vec<u8>) -> Result<Content, WrapError> {
    // Some scanners pad the file to a whole block.
    let is_whole = file
        .windows(5)
        .rev()
        .skip_while(|it| it[4] == 0 || it[4].is_ascii_whitespace())
        .take(2048)
        .any(|it| it == b"%%EOF");
    if !is_whole || file.len() > DOCUMENT_BYTES_MAX {
        return Err(WrapError::Document);
    }
    pdf::blank_metadata(&mut file);
    Ok(Content::Pdf(file))
}

impl Capture {
    /// A picture of a document becomes a PDF file. Blocks for the decoder.
    pub fn read(file: Vec<u8>, kind: CaptureKind) -> Result<Self, WrapError> {
        let has = |at: usize, magic: &str| file.get(at..).is_some_and(|it| it.starts_with(magic.as_bytes()));
        let content = if file.len() > FILE_BYTES_MAX {
            return Err(WrapError::TooLarge);
        } else if has(128, "DICM") {
            return Err(WrapError::Dicom);
        } else if file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&file).trim_ascii_start().starts_with(b"%PDF-") {
            document(file)?
        } else if has(4, "ftyp") && !["hei", "mif1", "avif"].into_iter().any(|brand| has(8, brand)) {
            Content::Video(Video::read(file).ok_or(WrapError::Video)?)
        } else {
            Content::Picture(Picture::read(&file)?)
        };
        let content = match (content, kind.is_document()) {
            (Content::Picture(it), true) => {
                document(Pictures::default().pdf(&[it.into_jpeg()?]).map_err(|_| WrapError::Picture)?)?
            }
            (Content::Pdf(_), false) | (Content::Video(_), true) => return Err(WrapError::Kind),
            (Content::Video(_), _) if kind == CaptureKind::Film => return Err(WrapError::Kind),
            (content, _) => content,
        };
        Ok(Self { kind, content })
    }

    pub fn is_picture(&self) -> bool {
        matches!(self.content, Content::Picture(_))
    }

    /// What would be stored, as a media type and a file that a browser shows.
    pub fn into_preview(self) -> Result<(&'static str, Vec<u8>), WrapError> {
        Ok(match self.content {
            Content::Picture(it) => ("image/jpeg", it.into_jpeg()?),
            Content::Video(it) => ("video/mp4", it.file),
            Content::Pdf(file) => ("application/pdf", file),
        })
    }

    /// A DICOM file in UTF-8.
    pub fn into_file(self, subject: &Subject, instance: &Instance) -> Result<Vec<u8>, WrapError> {
        let (kind, mut out) = (self.kind, series(subject, &instance.series_uid, &instance.uid)?);
        out.text(tags::MODALITY, kind.modality())
            .text(tags::SERIES_DESCRIPTION, kind.title())
            .integer(tags::SERIES_NUMBER, FIRST_SERIES_NUMBER + kind as i64)
            .integer(tags::INSTANCE_NUMBER, instance.number)
            .text(tags::MANUFACTURER_MODEL_NAME, MODEL)
            .text(tags::CONTENT_DATE, &instance.date)
            .text(tags::CONTENT_TIME, &instance.time)
            .text(tags::BURNED_IN_ANNOTATION, "YES");
        let (class, syntax, coded) = match self.content {
            Content::Picture(it) => {
                let coded = picture_modules(&mut out, it, kind);
                let syntax = if coded.is_some() { "1.2.840.10008.1.2.4.50" } else { EXPLICIT_LITTLE };
                (uids::SECONDARY_CAPTURE_IMAGE_STORAGE, syntax, coded)
            }
            Content::Video(it) => (video_modules(&mut out, &it, kind), it.syntax, Some(it.file)),
            Content::Pdf(file) => {
                encapsulated_pdf(&mut out, kind.title(), "", &file)?;
                match kind {
                    CaptureKind::RequestForm => concept_name(&mut out, "57133-1", "LN", "Referral Note"),
                    CaptureKind::LaboratoryResult => concept_name(&mut out, "11502-2", "LN", "Laboratory Report"),
                    _ => {}
                }
                (ENCAPSULATED_PDF, EXPLICIT_LITTLE, None)
            }
        };
        let syntax = Uid::parse(syntax).expect("a standard UID");
        let mut file = file_head(&class, &instance.uid, &syntax, None);
        file.extend(out.text(tags::SOP_CLASS_UID, class).write(true));
        if let Some(coded) = coded {
            append_fragment(&mut file, coded);
        }
        Ok(file)
    }
}

/// Encapsulated Pixel Data with an empty offset table (PS3.5 A.4).
fn append_fragment(file: &mut Vec<u8>, mut coded: Vec<u8>) {
    coded.resize(coded.len().next_multiple_of(2), 0);
    file.extend(b"\xe0\x7f\x10\x00OB\x00\x00\xff\xff\xff\xff");
    file.extend(framed_item(&[]));
    file.extend(framed_item(&coded));
    file.extend(b"\xfe\xff\xdd\xe0\x00\x00\x00\x00");
}

fn image_modules(out: &mut Elements, [columns, rows]: [u16; 2], photometric: &str, lossy_method: Option<&str>) {
    out.text(tags::IMAGE_TYPE, "DERIVED\\SECONDARY")
        .empty(tags::PATIENT_ORIENTATION)
        .empty(tags::LATERALITY)
        .text(tags::PHOTOMETRIC_INTERPRETATION, photometric)
        .short(tags::SAMPLES_PER_PIXEL, 1)
        .short(tags::ROWS, rows)
        .short(tags::COLUMNS, columns)
        .short(tags::BITS_ALLOCATED, 8)
        .short(tags::BITS_STORED, 8)
        .short(tags::HIGH_BIT, 7)
        .short(tags::PIXEL_REPRESENTATION, 0);
    if photometric == "MONOCHROME2" {
        out.integer(tags::WINDOW_CENTER, 128).integer(tags::WINDOW_WIDTH, 256);
    } else {
        out.short(tags::SAMPLES_PER_PIXEL, 3).short(tags::PLANAR_CONFIGURATION, 0);
    }
    if let Some(method) = lossy_method {
        out.text(tags::LOSSY_IMAGE_COMPRESSION, "01").text(tags::LOSSY_IMAGE_COMPRESSION_METHOD, method);
    }
}

/// Returns the JPEG data, unless the pixels are written uncompressed.
fn picture_modules(out: &mut Elements, picture: Picture, kind: CaptureKind) -> Option<Vec<u8>> {
    let photometric = match (picture.is_grey, picture.is_coded) {
        (true, _) => "MONOCHROME2",
        (false, true) => "YBR_FULL_422",
        (false, false) => "RGB",
    };
    image_modules(out, picture.size, photometric, picture.is_lossy.then_some("ISO_10918_1"));
    out.text(tags::CONVERSION_TYPE, if kind == CaptureKind::Film { "DF" } else { "DI" });
    if let Some([width, height]) = picture.reduced_from {
        out.text(tags::DERIVATION_DESCRIPTION, format!("由 {width}×{height} 像素的原图缩小"));
    }
    if picture.is_coded {
        return Some(picture.bytes);
    }
    out.pixels(VR::OB, picture.bytes);
    None
}

/// Returns the SOP class.
fn video_modules(out: &mut Elements, video: &Video, kind: CaptureKind) -> &'static str {
    image_modules(out, video.size, "YBR_PARTIAL_420", Some("ISO_14496_10"));
    out.integer(tags::NUMBER_OF_FRAMES, video.frames.into())
        .pointer(tags::FRAME_INCREMENT_POINTER, tags::FRAME_TIME)
        .decimal(tags::FRAME_TIME, video.frame_ms)
        .integer(tags::CINE_RATE, (1000.0 / video.frame_ms).round() as i64)
        .no_items(tags::ACQUISITION_CONTEXT_SEQUENCE)
        .item(tags::ANATOMIC_REGION_SEQUENCE, |code| {
            code.text(tags::CODE_VALUE, "261665006")
                .text(tags::CODING_SCHEME_DESIGNATOR, "SCT")
                .text(tags::CODE_MEANING, "Unknown");
        });
    if kind == CaptureKind::Endoscopy {
        return uids::VIDEO_ENDOSCOPIC_IMAGE_STORAGE;
    }
    out.text(tags::MODALITY, "XC");
    uids::VIDEO_PHOTOGRAPHIC_IMAGE_STORAGE
}
