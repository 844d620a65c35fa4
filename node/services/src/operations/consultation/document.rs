//! Makes a report's PDF with its key images: for the study, for a download, and for the patient.

use std::sync::Arc;

use tessera_api::{Error, Result};
use tessera_archive::Archive;
use tessera_archive::reports::consultation_report_uids;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_dicom::frames::FrameTable;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::pixels::PixelError;
use tessera_dicom::render::{Format, Legend, Options, Renderer, Viewport, Window};
use tessera_dicom::report::typeset::{Figure, TypesetError};
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::{self, ObjectRecord};
use tessera_site::features::audit::Action;
use tessera_site::features::consultation::{Case, SeenImage};
use tessera_site::message;
use tessera_site::text::Message;

use super::super::Operations;
use crate::reporting::{FilmCode, Issued};

const JPEG_QUALITY: u8 = 90;
/// Of a key image's longer side, which gives over 300 dots an inch.
const PIXELS_MAX: u32 = 768;
/// The status warns of a report that has waited this long to be filed.
const FILING_DELAY_MS: u64 = 60_000;

/// A JPEG file with the reader's window. Blocks.
fn render(archive: &Archive, object: &ObjectRecord, seen: &SeenImage) -> anyhow::Result<(Vec<u8>, Legend)> {
    let (syntax, frame) = (Uid::parse(&object.receipt.transfer_syntax)?, seen.frame as usize);
    let source = || archive.source(object, &syntax);
    let table = FrameTable::locate(source(), &TransferSyntax::of(&syntax))?;
    table.start(frame)?;
    let is_larger = object.description.rows.max(object.description.columns) > PIXELS_MAX;
    let options = Options {
        format: Format::Jpeg(JPEG_QUALITY),
        window: seen.window.and_then(|(width, centre)| Window::parse(&format!("{centre},{width}"))),
        viewport: Viewport::parse(&format!("{PIXELS_MAX},{PIXELS_MAX}")).filter(|_| is_larger),
    };
    let image = Renderer::open(&|| Ok(source()), &syntax)?.render(&table, &mut *source(), frame, &options)?;
    Ok((image.as_ref().to_vec(), image.legend))
}

/// The picture is taken only from `study`, whatever object the reader's node has named. Blocks.
fn figure(archive: &Archive, study: Option<&str>, number: usize, seen: &SeenImage) -> Result<Figure> {
    let object = catalogue::object(archive.catalogue().view(), seen.image.instance.as_str())?;
    let Some(object) = object.filter(|it| Some(it.description.study.as_str()) == study) else {
        return Ok(Figure { caption: format!("图{number}\n{}", seen.text), ..Figure::default() });
    };
    let rendered = render(archive, &object, seen)
        .inspect_err(|error| tracing::warn!(error = say::whole(error), "failed to render a key image"));
    // These faults are temporary, and a filed document cannot be completed later.
    let is_temporary =
        |it: &anyhow::Error| matches!(it.downcast_ref::<PixelError>(), Some(PixelError::Busy | PixelError::Worker(_)));
    let (jpeg, legend) = match rendered {
        Err(error) if is_temporary(&error) => return Err(error.into()),
        rendered => rendered.ok().unzip(),
    };
    let (edges, side) = legend.map(|it| (it.edges, it.laterality)).unwrap_or_default();
    let side = side.map_or("", |it| if it == "L" { "，左侧" } else { "，右侧" });
    let it = &object.description;
    let caption = format!("图{number}（序列{}，图像{}{side}）\n{}", it.series_number, it.instance_number, seen.text);
    Ok(Figure { jpeg, caption, lines: seen.lines.clone(), edges })
}

impl Operations {
    pub(super) async fn document(
        &self,
        case: &Case,
        issued: Issued,
        with_pixels: bool,
        film: Option<FilmCode>,
    ) -> Result<Vec<u8>> {
        let images = case.state.version(issued.version).map(|it| case.submitted_images(it)).unwrap_or_default();
        let study = self.answer(self.consultations().study_of(case))?.filter(|_| with_pixels);
        let (archive, study) = (self.archive.clone(), study.map(|it| it.description.study));
        let write = move || -> Result<Vec<u8>> {
            let figures = images.iter().enumerate().map(|(at, it)| figure(&archive, study.as_deref(), at + 1, it));
            issued.pdf(figures.collect::<Result<Vec<_>>>()?, film).map_err(|error| match error {
                TypesetError::NoFont => {
                    Error::refused("the node has no Chinese font for PDF reports; install fonts-wqy-microhei")
                }
                error => Error::internal(error),
            })
        };
        spawn_blocking(write).await?
    }

    /// One version with its present notices, and a name for the file. An expert's access to the images ends with the
    /// reading, so only the requester gets the key images' pixels.
    pub async fn report_document(&self, id: &str, version: Option<u32>) -> Result<(String, Vec<u8>)> {
        let (caller, issued) = (self.caller(), self.issued_report(id, version).await?);
        let case = self.answer(self.consultations().read(&caller, id).await)?;
        let name = format!("{}-{}.pdf", issued.number, issued.version);
        Ok((name, self.document(&case, issued, case.is_requested_by(&caller), None).await?))
    }

    /// The study's present report with the film's secrets. It is never stored.
    pub(crate) async fn patient_printout(&self, study: &str, film: FilmCode) -> Result<Vec<u8>> {
        let Some((case, version)) = self.printable_report(study).await? else {
            return Err(Error::refused("there is no current report to print; it was withdrawn or is not filed yet"));
        };
        let (audit, caller) = (&self.site.users.audit, self.caller());
        let (issued, detail) = (self.issued(&case, version)?, message!("consultation {}", case.id()));
        self.answer(audit.log_access(&caller, Action::ConsultationRead, case.subject(), detail).await)?;
        self.document(&case, issued, true, Some(film)).await
    }

    /// The case and version of the newest signed report that a study's film shows.
    pub(crate) async fn printable_report(&self, study: &str) -> Result<Option<(Arc<Case>, u32)>> {
        let mut cases = self.answer(self.consultations().book.with_study(study))?;
        if cases.is_empty() {
            return Ok(None);
        }
        let objects = catalogue::objects_of(self.archive.catalogue().view(), study, None)?;
        let archive = self.archive.clone();
        let shown = spawn_blocking(move || archive.with_current_reports(objects)).await?;
        cases.sort_by_key(|it| std::cmp::Reverse(it.state.signed().map(|it| it.at)));
        for case in cases {
            let Some(version) = case.state.signed().and_then(|it| it.version) else { continue };
            let (_, sop) = consultation_report_uids(case.id(), version);
            // After a move, the case still names the first patient.
            let stands = self.answer(self.consultations().study_of(&case))?.is_some();
            if stands && shown.iter().any(|it| it.description.sop_instance == sop) {
                return Ok(Some((case, version)));
            }
        }
        Ok(None)
    }

    pub(super) fn filing_warning(&self) -> Option<Message> {
        let (service, now) = (self.consultations(), self.site.base.clock.now());
        let filings = service.writer.filings.all().ok()?;
        let mut signed = filings.iter().filter_map(|it| {
            let case = service.book.get(&it.case).ok()??;
            case.state.version(it.version).map(|it| it.at)
        });
        let text = "signed reports wait for their PDF; check that fonts-wqy-microhei is installed, and see the log";
        signed.any(|at| now.since(at) > FILING_DELAY_MS).then(|| text.into())
    }
}
