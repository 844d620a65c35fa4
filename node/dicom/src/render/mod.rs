//! Renders a frame as JPEG or PNG (PS3.18 section 8.3.5): greys or colours, shutters, overlays, a viewport.
//!
//! Presentation states and ICC profiles are not applied.

pub(crate) mod attributes;
mod bitmap;
mod display;
mod legend;
mod measures;
mod overlay;
mod placement;
mod samples;
mod scaling;
mod shutter;
#[cfg(test)]
mod tests;

use dicom_pixeldata::{VoiLutFunction, WindowLevel};

use self::bitmap::Bitmap;
pub(crate) use self::display::Display;
pub use self::legend::Legend;
pub(crate) use self::measures::Spacing;
pub use self::placement::{Placement, Plane};
pub use self::scaling::Viewport;
use crate::frames::FrameTable;
use crate::identifiers::Uid;
use crate::pixels::{FRAME_BYTES_MAX, Image, Lease, Open, PixelError};
use crate::source::Source;
use crate::syntax::TransferSyntax;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// With a quality from 1 to 100.
    Jpeg(u8),
    Png,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Window {
    level: WindowLevel,
    function: VoiLutFunction,
}

impl Window {
    /// Parses `center,width` or `center,width,function`.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(',').map(str::trim);
        let mut number = || parts.next()?.parse().ok().filter(|number: &f64| number.is_finite());
        let (center, width) = (number()?, number().filter(|width| *width > 0.0)?);
        let function = parts.next().unwrap_or("linear").to_uppercase().replace('-', "_").as_str().try_into().ok()?;
        parts.next().is_none().then_some(Self { level: WindowLevel { center, width }, function })
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Options {
    pub format: Format,
    /// Replaces the object's own. It does not apply to colour.
    pub window: Option<Window>,
    pub viewport: Option<Viewport>,
}

/// An encoded image. It counts against the memory budget until it is dropped.
pub struct Rendered {
    bytes: Vec<u8>,
    pub legend: Legend,
    _lease: Lease,
}

impl AsRef<[u8]> for Rendered {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// What is needed to render any frame of one object.
pub struct Renderer {
    image: Image,
    display: Display,
}

impl Renderer {
    pub fn open(open: Open<'_, '_>, transfer_syntax: &Uid) -> Result<Self, PixelError> {
        let open = || open().map_err(PixelError::Read);
        let image = Image::read(open()?, transfer_syntax)?;
        Ok(Self { image, display: Display::read(open()?, &TransferSyntax::of(transfer_syntax))? })
    }

    /// An upper estimate, for caches.
    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.display.memory_bytes()
    }

    /// Draws the shutter and the overlays of frame `number`, whose samples are `stored`.
    fn cover(&self, bitmap: &mut Bitmap, stored: &[u8], number: usize) {
        if let Some(shutter) = self.display.shutter(number) {
            shutter.apply(bitmap, self.display.aspect(number));
        }
        self.display.overlays.draw(bitmap, &self.image, stored, number);
    }

    /// Whether the viewport's region lies within the image.
    pub fn fits(&self, viewport: &Viewport) -> bool {
        viewport.plan(self.image.columns.into(), self.image.rows.into(), 1.0).is_some()
    }

    /// Renders frame `number`, counted from 1. `source` must not be past it. Waits for memory.
    pub fn render(
        &self,
        table: &FrameTable,
        source: &mut dyn Source,
        number: usize,
        options: &Options,
    ) -> Result<Rendered, PixelError> {
        let image = &self.image;
        let channels = if image.photometric.starts_with("MONO") { 1 } else { 3 };
        if image.pixels() * channels > FRAME_BYTES_MAX {
            return Err(PixelError::Unsupported(format!("a frame of more than {} MiB", FRAME_BYTES_MAX >> 20)));
        }
        let (width, height, aspect) =
            (usize::from(image.columns), usize::from(image.rows), self.display.aspect(number));
        let viewport = options.viewport.or_else(|| Viewport::with_square_pixels(width, height, aspect));
        let plan = viewport.and_then(|viewport| viewport.plan(width, height, aspect));
        let scaled = plan.as_ref().map_or(0, scaling::Plan::pixels);
        let frame = image.frame_with_room(table, source, number, 2 * channels * image.pixels().max(scaled))?;
        let legend = Legend::of(
            &self.display,
            number,
            image.columns,
            Bitmap::default_window(image, &frame, &self.display, number),
        );
        let mut bitmap = Bitmap::of(image, &frame, &self.display, number, options.window)?;
        self.cover(&mut bitmap, &frame.bytes, number);
        drop(frame.bytes);
        if let Some(plan) = plan {
            bitmap = plan.apply(&bitmap);
        }
        let failed = |error| PixelError::Unsupported(format!("the image into this format ({error})"));
        Ok(Rendered { bytes: encode(&bitmap, options.format).map_err(failed)?, legend, _lease: frame.lease })
    }
}

fn encode(bitmap: &Bitmap, format: Format) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
    let (mut out, is_grey) = (Vec::new(), bitmap.channels == 1);
    let (width, height) = (u16::try_from(bitmap.width)?, u16::try_from(bitmap.height)?);
    match format {
        Format::Jpeg(quality) => {
            let colour = if is_grey { jpeg_encoder::ColorType::Luma } else { jpeg_encoder::ColorType::Rgb };
            jpeg_encoder::Encoder::new(&mut out, quality).encode(&bitmap.bytes, width, height, colour)?;
        }
        Format::Png => {
            let mut encoder = png::Encoder::new(&mut out, width.into(), height.into());
            encoder.set_color(if is_grey { png::ColorType::Grayscale } else { png::ColorType::Rgb });
            encoder.set_compression(png::Compression::Fast);
            let mut writer = encoder.write_header()?;
            writer.write_image_data(&bitmap.bytes)?;
            writer.finish()?;
        }
    }
    Ok(out)
}
