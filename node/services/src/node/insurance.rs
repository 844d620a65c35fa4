//! Describes a study in the fields of the insurance interface's transaction 4501.

use std::collections::BTreeSet;

use tessera_api::insurance::{InsuranceApi, InsuranceImageRow, InsuranceImageRows, InsuranceImageSearch};
use tessera_api::{Error, Kind, Result};
use tessera_archive::access::RequestContext;
use tessera_archive::query::{self, Query};
use tessera_base::internal::spawn_blocking;
use tessera_policy::CalendarDate;
use tessera_site::catalogue::{self, Phase, SeriesRecord, StudyRecord, declared};
use tessera_site::{Site, message};

use super::Context;
use crate::hl7::rows::find_study;

/// The transaction's limit for numbers and names.
const TEXT_CHARS_MAX: usize = 30;

fn not_found() -> Error {
    Error::new(Kind::NotFound, "intake.study_not_found", "this hospital has no such study of this patient")
}

/// The Chinese spelling if there is one, without DICOM's separators.
fn plain_name(name: &str) -> String {
    match name.split('=').find(|it| it.chars().any(|letter| letter >= '\u{2E80}')) {
        Some(chinese) => chinese.replace('^', ""),
        None => name.split('=').find(|it| !it.is_empty()).unwrap_or_default().replace('^', " ").trim().to_owned(),
    }
}

fn row_of(study: &StudyRecord, mut series: Vec<SeriesRecord>) -> InsuranceImageRow {
    let (mut row, stated) = (InsuranceImageRow::default(), &study.description);
    let is_listed = !series.is_empty() && series.len() >= study.series as usize;
    series.retain(SeriesRecord::has_images);
    let mut modalities = BTreeSet::from_iter(series.iter().map(|it| it.description.modality.as_str()));
    if is_listed {
        row.series_count = u32::try_from(series.len()).ok();
        row.image_count =
            series.iter().try_fold(0_u32, |sum, it| sum.checked_add(it.objects).filter(|_| it.objects > 0));
    } else {
        modalities.extend(study.modalities.iter().map(String::as_str));
    }
    row.study_uid.clone_from(&stated.study);
    row.patient_id.clone_from(&stated.patient_id);
    row.patient_name = plain_name(&stated.patient_name);
    row.acession_no.clone_from(&stated.accession);
    let date = CalendarDate::parse(&stated.study_date).ok();
    row.study_time = date.map(|it| format!("{:04}-{:02}-{:02}", it.year(), it.month(), it.day()));
    row.modality = Vec::from_iter(modalities).join(",");
    row.store_path = format!("/dicom-web/studies/{}", stated.study);
    row
}

fn rows_of(site: &Site, study: &StudyRecord, report_number: String, is_part: bool) -> Result<InsuranceImageRows> {
    let (view, uid) = (site.base.catalogue.view(), &study.description.study);
    if declared::is_deleted(view, uid)? {
        return Err(not_found());
    }
    let (mut rows, mut row) = (InsuranceImageRows::default(), row_of(study, catalogue::series_of(view, uid)?));
    let is_long =
        [&row.patient_id, &row.patient_name, &row.acession_no].iter().any(|it| it.chars().count() > TEXT_CHARS_MAX);
    let is_open = matches!(study.phase, Phase::Receiving { .. }) || declared::is_incomplete(view, uid)?;
    let warnings = [
        (is_part, "another item of this order has no images yet; check that this study is the report's"),
        (is_open, "the study may still lack images; ask again later"),
        (row.image_count.is_none(), "the PACS does not state the number of images; open the study, and ask again"),
        (site.identity.identities.is_under_review(study)?, "the identity of the study's patient awaits review"),
        (is_long, "a name or number in the images is longer than the transaction allows"),
    ];
    rows.warnings.extend(warnings.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()));
    row.rpotc_no = report_number;
    rows.imageinfo.push(row);
    Ok(rows)
}

impl InsuranceApi for Context {
    async fn find_insurance_image_rows(&self, body: InsuranceImageSearch) -> Result<InsuranceImageRows> {
        let number = body.rpotc_no.trim().to_owned();
        if !(1..=TEXT_CHARS_MAX).contains(&number.chars().count()) {
            return Err(Error::invalid("rpotc_no", message!("a report number has 1 to {TEXT_CHARS_MAX} characters")));
        }
        let (gateway, caller, site) = (self.node.hl7.clone(), self.caller.clone(), self.node.site.clone());
        let study = spawn_blocking(move || find_study(&gateway, &caller, &body)).await??;
        let ((study, is_part), mut query) = (study.ok_or_else(not_found)?, Query::default());
        // The search decides whether the caller may see the study, and audits that.
        query.add_condition("StudyInstanceUID", &study.description.study, false)?;
        let (found, _) = query::studies(&self.access, query, &RequestContext::default()).await?;
        if found.matches.is_empty() {
            return Err(not_found());
        }
        spawn_blocking(move || rows_of(&site, &study, number, is_part)).await?
    }
}
