//! Files signed reports as catalogue records without bytes.

use std::sync::{Arc, Mutex};

use futures::future::{self, BoxFuture};

use super::{Node, object, ok};
use crate::catalogue::renditions::pdf_uid;
use crate::catalogue::{Catalogue, Description};
use crate::features::consultation::{Case, ReportFiler, SignedReport, report_uids};
use crate::lock;
use crate::ports::ImageError;

struct Filer {
    catalogue: Arc<Catalogue>,
    now_ms: u64,
    has_font: bool,
    stored: Mutex<Vec<String>>,
}

impl ReportFiler for Filer {
    fn render<'a>(&'a self, _: &'a Case, _: u32) -> BoxFuture<'a, Result<Vec<u8>, ImageError>> {
        Box::pin(future::ready(self.has_font.then(Vec::new).ok_or(ImageError("no font".into()))))
    }

    fn store<'a>(&'a self, report: &'a SignedReport, pdf: Option<Vec<u8>>) -> BoxFuture<'a, Result<(), ImageError>> {
        let (series, sop) = report_uids(report.case.id(), report.version);
        let (class, modality, series, sop_instance) = match pdf {
            Some(_) => ("104.1", "DOC", pdf_uid(&series), pdf_uid(&sop)),
            None => ("88.11", "SR", series, sop),
        };
        let (sop_class, study) = (format!("1.2.840.10008.5.1.4.1.1.{class}"), &report.study);
        let filed =
            Description { sop_class, modality: modality.into(), series, sop_instance, ..study.description.clone() };
        self.catalogue.record_object(&object(&study.site, filed, self.now_ms), self.now_ms).expect("a working disk");
        let replaced = report.predecessor.map(|it| format!(" for {it}")).unwrap_or_default();
        lock(&self.stored).push(format!("{modality} {}{replaced}", report.version));
        Box::pin(future::ok(()))
    }
}

impl Node {
    /// One round of report filing. Returns the modality and version of each object that it stored.
    pub fn file_reports(&self, has_font: bool) -> String {
        let (service, catalogue) = (&self.exchange.consultations, self.base.catalogue.clone());
        let filer = Filer { catalogue, now_ms: self.base.clock.wall().0, has_font, stored: Mutex::default() };
        ok(service.writer.filings.queue.round(|_| true, |it| service.reports.file_report(&filer, it)));
        lock(&filer.stored).join(", ")
    }
}
