//! Film sheets: a study's images on A4 pages, as a PDF file.

use std::io;

use qrcode::{Color, QrCode};
use tessera_api::{Error, Result};
use tessera_dicom::media::Geometry;
use tessera_dicom::render::Window;
use tessera_dicom::report::typeset::{Block, Style, Tile, typeset};
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::ObjectRecord;

use super::pictures::{render, select};
use super::{Export, Media, pages, series_of, syntax_of};
use crate::reporting::installed_fonts;

/// They are shared among the series.
const IMAGES_MAX: usize = 120;
const ACROSS: usize = 3;
/// A series of so few images, such as a radiograph's, is printed at the page's width.
const LARGE_MAX: usize = 2;
/// 300 dots an inch.
const PIXELS_ACROSS: u32 = 2048;
const CODE_NOTE: &str = "扫码可核验签发医院、签发时间，以及报告此后是否更正。\n二维码不显示影像和患者信息。";

impl Media {
    /// `window` replaces that of CT images. Blocks for the disk.
    pub fn film_sheets(&self, export: &Export, only: Option<&str>, window: Option<Window>) -> Result<Vec<u8>> {
        let mut series = series_of(&export.objects);
        series.retain(|it| only.is_none_or(|uid| it[0].description.series == uid) && select(it, 1).is_some());
        if !(1..=IMAGES_MAX).contains(&series.len()) {
            return Err(Error::refused(
                "there is no still image to print, or over 120 series; download the study instead",
            ));
        }
        let it = self.statement(export).map_err(Error::internal)?;
        let patient = format!("{} {}", it.patient_name, export.study.patient_id);
        let study = format!("{patient} · {} {} {}", it.study_date, it.description, export.study.accession);
        let mut blocks = vec![Block::Text(Style::Title, it.hospital.clone()), Block::Text(Style::Body, study.clone())];
        blocks.extend(pages::notes(&it).into_iter().map(|note| Block::Text(Style::Warning, note)));
        for selection in series.iter().filter_map(|one| select(one, IMAGES_MAX / series.len())) {
            let across = if selection.frames.len() <= LARGE_MAX { 1 } else { ACROSS };
            blocks.push(Block::Text(Style::Heading, selection.heading));
            for row in selection.frames.chunks(across) {
                let tiles = row.iter().map(|frame| self.tile(*frame, &patient, PIXELS_ACROSS / across as u32, window));
                blocks.push(Block::Film(tiles.collect::<io::Result<_>>().map_err(Error::internal)?, across));
            }
        }
        if let Some(code) = it.url.as_ref().and_then(|url| QrCode::new(url).ok()) {
            let modules = code.to_colors().into_iter().map(|it| it == Color::Dark).collect();
            blocks.push(Block::Code { modules, text: CODE_NOTE.to_owned() });
        }
        let shared = export.mark.as_ref().and_then(|it| it.sharing_id.as_ref()).map(|id| format!(" · GX {id}"));
        let footer = format!("{study} · 非等大打印，诊断以原始影像为准{}", shared.unwrap_or_default());
        typeset(&installed_fonts(), &blocks, &footer).map_err(Error::refused)
    }

    fn tile(
        &self,
        frame: (&ObjectRecord, usize),
        patient: &str,
        side: u32,
        window: Option<Window>,
    ) -> io::Result<Tile> {
        let (it, syntax) = (&frame.0.description, syntax_of(frame.0)?);
        let geometry = Geometry::of_frame(self.archive.source(frame.0, &syntax), &TransferSyntax::of(&syntax), frame.1);
        let Geometry { sides, column_mm } = geometry.unwrap_or_default();
        let within = if it.frames > 1 { format!("-{}", frame.1) } else { String::new() };
        Ok(Tile {
            jpeg: render(&self.archive, frame, side, window.filter(|_| it.modality == "CT"))?.unwrap_or_default(),
            corners: [patient.to_owned(), format!("Se {} Im {}{within}", it.series_number, it.instance_number)],
            sides,
            width_mm: column_mm.map(|mm| (mm * f64::from(it.columns)) as f32),
        })
    }
}
