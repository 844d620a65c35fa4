//! De-identifies an image by the Basic Application Level Confidentiality Profile (PS3.15 annex E).
//!
//! Only elements of the allow-list are written, at any depth, and only values that are valid for their dictionary VR.
//! A project may add the makers' listed measurements.
//! The output is uncompressed Explicit VR Little Endian in UTF-8, so no comment inside a codestream survives. The same
//! input gives the same bytes. Memory is the attributes and one piece of the pixels.

mod appearance;
mod content;
mod dates;
mod header;
mod pixels;
mod private;
mod profile;
#[cfg(test)]
mod screening_tests;
mod spare_bits;
mod terms;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod text_tests;
mod texts;

use std::io::{self, Write};

use dicom_dictionary_std::tags;
pub use tessera_clinical::copy_options::{Findings, Options};
use tessera_clinical::deidentification::{KnownValues, Mask};

use self::header::Item;
use crate::charset::CharacterSets;
use crate::identifiers::Uid;
use crate::pixels::{Open, PixelError};
use crate::source::{ReadSource, Source};
use crate::syntax::{EXPLICIT_LITTLE, Encoding};
use crate::transcode::{Target, Transcoded};
use crate::walk::{WalkError, Walker};

const STORAGE_ROOT: &str = "1.2.840.10008.5.1.4.1.1.";
/// The SOP classes below that root whose modules the allow-list covers.
const CLASSES: &str = "1 1.1 1.1.1 1.2 1.2.1 1.3 1.3.1 2 2.1 2.2 3 3.1 4 4.1 4.4 6 6.1 6.2 7 7.1 7.2 7.3 7.4 12.1 \
                       12.1.1 12.2 12.2.1 13.1.1 13.1.3 20 66.4 77.1.1 128 128.1 130";

/// How one patient's objects are de-identified for one project.
pub struct Recipe<'a> {
    pub new_uid: &'a dyn Fn(&str) -> String,
    pub pseudonym: &'a str,
    /// Added to the examination's dates. Times stay, and so do the intervals.
    pub shift_days: i32,
    pub known: &'a KnownValues,
    pub masks: &'a [Mask],
}

/// After an error, whatever was written must be discarded.
#[derive(Debug, thiserror::Error)]
pub enum DeidentifyError {
    #[error("unsupported object")]
    Unsupported,
    #[error("identifier found")]
    IdentifierFound,
    /// A retry may succeed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

fn is_temporary(error: &PixelError) -> bool {
    !matches!(error, PixelError::Unsupported(_) | PixelError::Malformed(_))
}

impl From<PixelError> for DeidentifyError {
    fn from(error: PixelError) -> Self {
        if is_temporary(&error) { Self::Io(io::Error::other(error)) } else { Self::Unsupported }
    }
}

impl From<WalkError> for DeidentifyError {
    fn from(error: WalkError) -> Self {
        let (WalkError::Read(error) | WalkError::Inflate(error)) = error else { return Self::Unsupported };
        let cause = error.get_ref().and_then(|it| it.downcast_ref::<PixelError>());
        if cause.is_none_or(is_temporary) { Self::Io(error) } else { Self::Unsupported }
    }
}

/// Writes the de-identified data set, without a file header. Returns whether the image is a capture, whose text is in no
/// fixed place.
pub fn deidentify<'a>(
    open: Open<'_, 'a>,
    syntax: &Uid,
    charset: &CharacterSets,
    recipe: &Recipe<'_>,
    out: &mut dyn Write,
) -> Result<bool, DeidentifyError> {
    deidentify_with(open, syntax, charset, recipe, &Options::default(), out).map(|it| it.is_capture)
}

/// Like [`deidentify`], with a project's options.
pub fn deidentify_with<'a>(
    open: Open<'_, 'a>,
    syntax: &Uid,
    charset: &CharacterSets,
    recipe: &Recipe<'_>,
    options: &Options,
    out: &mut dyn Write,
) -> Result<Findings, DeidentifyError> {
    let mut findings = Findings::default();
    let source: Box<dyn Source + 'a> = match syntax.as_str() {
        EXPLICIT_LITTLE => open()?,
        _ => Box::new(ReadSource::inflating(Transcoded::open(open, syntax, Target::ExplicitLittle)?, 1 << 33)),
    };
    let mut walker = Walker::new(source, Encoding::EXPLICIT_LITTLE);
    let mut retention = options.retain_safe_private.then(|| private::Retention::new(recipe.known));
    let (mut top, pixel_bytes) = Item::read_to_pixels(&mut walker, retention.as_mut(), &mut findings.dropped_elements)?;
    options.sex.iter().for_each(|it| top.set(tags::PATIENT_SEX, it));
    options.birth_date.iter().for_each(|it| top.set(tags::PATIENT_BIRTH_DATE, it));
    let class = top.text(tags::SOP_CLASS_UID).strip_prefix(STORAGE_ROOT).unwrap_or_default();
    if !CLASSES.split(' ').any(|it| it == class) {
        return Err(DeidentifyError::Unsupported);
    }
    findings.is_capture = appearance::is_capture(&top, class, charset);
    findings.appearance = appearance::read(&top, class, charset);
    let (mut scanner, spare) = (content::Scanner::new(&top, class), spare_bits::SpareBits::of(&top, syntax.as_str()));
    if let Some(retention) = &mut retention {
        retention.set_aside(&mut top);
    }
    let is_unplaced = appearance::is_mosaic(&top) && retention.as_ref().is_none_or(|it| it.has_lost_geometry);
    profile::apply(&mut top, charset, recipe, options, &mut findings);
    let (layout, search) = (pixels::Layout::of(&top, pixel_bytes, recipe.masks)?, pixels::Search::new(recipe.known));
    if top.reveals(recipe.known, &search) {
        return Err(DeidentifyError::IdentifierFound);
    }
    profile::label(&mut top, recipe);
    if let Some(retention) = retention {
        retention.finish(&mut top);
    }
    if is_unplaced {
        findings.removed_values += profile::remove_geometry(&mut top);
    }
    let mut bytes = Vec::new();
    top.write(&mut bytes)?;
    out.write_all(&bytes)?;
    layout.copy(&mut walker, recipe.masks, &search, spare, &mut scanner, out)?;
    scanner.finish(&mut findings.appearance);
    Ok(findings)
}
