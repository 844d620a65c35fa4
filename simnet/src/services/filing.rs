//! Runs the site's report filing, and checks that every signed report is filed once, with its own study.
//!
//! A simulated study has only generated images, so the filed objects go to the witness and not to the catalogue.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tessera_site::Result;
use tessera_site::features::consultation::{Case, ReportFiler, SignedReport};
use tessera_site::ports::ImageError;

use super::Services;
use crate::journal::Promise;
use crate::plan::Fault;

/// Long enough for a crash or a correction to come in between.
const RENDERING: Duration = Duration::from_millis(200);

impl ReportFiler for Services {
    fn render<'a>(&'a self, _: &'a Case, _: u32) -> BoxFuture<'a, Result<Vec<u8>, ImageError>> {
        Box::pin(async {
            self.site.base.ports.runtime.sleep(RENDERING).await;
            Ok(Vec::new())
        })
    }

    fn store<'a>(&'a self, report: &'a SignedReport, pdf: Option<Vec<u8>>) -> BoxFuture<'a, Result<(), ImageError>> {
        let SignedReport { case, version, study, .. } = report;
        let object = (self.host, case.id(), *version, pdf.is_some());
        let earlier_run = self.witness.casebook().cases.filed.insert(object, self.started);
        // A crash, a restore or a full disk repeats a filing. On a real node it then finds the object in the catalogue.
        let may_repeat =
            self.is_restored() || self.world.plan.faults.iter().any(|it| matches!(it.fault, Fault::FullDisk { .. }));
        if earlier_run == Some(self.started) && !may_repeat {
            self.breach(Promise::NoCaseLost, format!("filed version {version} of consultation {} twice", case.id()));
        }
        if study.description.study != case.state.study().uid.as_str() {
            self.breach(Promise::RightPerson, format!("filed consultation {} with another study", case.id()));
        }
        self.note("signed report filed");
        Box::pin(async { Ok(()) })
    }
}

impl Services {
    pub(super) fn start_filing(self: &Arc<Self>) {
        self.site.supervisor.spawn("report filing", self, |it| it.site.exchange.consultations.clone().file_reports(it));
    }

    /// At the end, each signed report of a study that still stands is filed as text and as PDF.
    pub(super) fn check_filed(&self, case: &Case) -> Result<()> {
        let stands = self.consultations().study_of(case)?.is_some();
        let signed = case.state.reports.iter().filter(|it| stands && it.signer.is_some() && !it.is_withdrawn);
        for version in signed.filter_map(|it| it.version) {
            let has =
                |is_pdf| self.witness.casebook().cases.filed.contains_key(&(self.host, case.id(), version, is_pdf));
            if !(has(false) && has(true)) {
                self.breach(
                    Promise::NoCaseLost,
                    format!("never filed version {version} of consultation {}", case.id()),
                );
            }
        }
        Ok(())
    }
}
