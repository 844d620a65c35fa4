//! Chooses and renders the frames for previews and film sheets.

use std::io;

use tessera_archive::Archive;
use tessera_dicom::frames::FrameTable;
use tessera_dicom::pixels::PixelError;
use tessera_dicom::render::{Format, Options, Renderer, Viewport, Window};
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::ObjectRecord;

use super::syntax_of;

const JPEG_QUALITY: u8 = 90;

/// Some of a series' frames, each with its object and its number there.
pub(super) struct Selection<'a> {
    pub frames: Vec<(&'a ObjectRecord, usize)>,
    pub heading: String,
}

/// At most `most` frames at even distances. `None` if the series has no still image.
pub(super) fn select<'a>(series: &[&'a ObjectRecord], most: usize) -> Option<Selection<'a>> {
    let mut images = series.to_vec();
    images.retain(|it| it.description.rows > 0 && syntax_of(it).is_ok_and(|it| !TransferSyntax::of(&it).is_video()));
    let (mut starts, mut total) = (Vec::<usize>::new(), 0_usize);
    for image in &images {
        starts.push(total);
        total += image.description.frames.max(1) as usize;
    }
    let (first, count) = (&images.first()?.description, total.min(most));
    let frames = (0..count).map(|step| (2 * step + 1) * total / (2 * count)).map(|position| {
        let at = starts.partition_point(|start| *start <= position) - 1;
        (images[at], position - starts[at] + 1)
    });
    let name = format!("{} {} {}", first.series_number, first.modality, first.series_description);
    Some(Selection { frames: frames.collect(), heading: format!("{name}（共 {total} 幅，选取 {count} 幅）") })
}

/// A JPEG file, or `None` if the frame cannot be decoded. Blocks.
pub(super) fn render(
    archive: &Archive,
    (object, number): (&ObjectRecord, usize),
    side_max: u32,
    window: Option<Window>,
) -> io::Result<Option<Vec<u8>>> {
    let syntax = syntax_of(object)?;
    let source = || archive.source(object, &syntax);
    let is_larger = object.description.rows.max(object.description.columns) > side_max;
    let viewport = Viewport::parse(&format!("{side_max},{side_max}")).filter(|_| is_larger);
    let options = Options { format: Format::Jpeg(JPEG_QUALITY), window, viewport };
    let image = Renderer::open(&|| Ok(source()), &syntax).and_then(|renderer| {
        let table = FrameTable::locate(source(), &TransferSyntax::of(&syntax))?;
        renderer.render(&table, &mut *source(), number, &options)
    });
    match image {
        Ok(image) => Ok(Some(image.as_ref().to_vec())),
        Err(PixelError::Unsupported(_) | PixelError::Malformed(_)) => Ok(None),
        Err(error) => Err(io::Error::other(error)),
    }
}
