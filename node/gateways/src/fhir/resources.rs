//! Describes a study as ImagingStudy and DiagnosticReport. Empty values are removed when the response is encoded.

use data_encoding::BASE64;
use serde_json::{Value, json};
use tessera_api::quality::{Report, ReportFormat, ReportStanding};
use tessera_archive::query::{LocalStudy, StudyMatch};
use tessera_dicom::charset::display_name;
use tessera_services::reporting::fhir::{IDENTIFIER_TYPES, SERVICE_SECTIONS};
use tessera_services::reporting::iso_date;
use tessera_site::catalogue::{Description, SeriesRecord};

use super::capability::ENDPOINT;
use super::identifier::system_of;

const DICOM_CODES: &str = "http://dicom.nema.org/resources/ontology/DCM";
const OBSERVATION_VALUES: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationValue";
const LOCATION_SYSTEM: &str = "urn:tessera:location";
const NOTICE_SYSTEM: &str = "urn:tessera:report-notice";
/// A longer report is only in the resource's own URL.
const CONCLUSION_BYTES_MAX: usize = 64 << 10;

pub struct Study {
    pub description: Description,
    modalities: Vec<String>,
    series: Option<u32>,
    objects: u32,
    holders: Vec<String>,
    /// Whether only other sites hold it, so that nothing is known but what the ledger says.
    pub is_remote: bool,
    /// Whether its UID opens another patient's study here.
    pub collides: bool,
    is_unavailable: bool,
}

impl From<StudyMatch> for Study {
    fn from(study: StudyMatch) -> Self {
        match study {
            StudyMatch::Local(study) => Self::local(study),
            StudyMatch::Remote(it) => Self {
                description: it.description,
                modalities: it.modalities,
                series: None,
                objects: it.objects,
                holders: it.holders,
                is_remote: true,
                collides: it.collides,
                is_unavailable: it.is_unavailable,
            },
        }
    }
}

impl Study {
    pub fn local(study: LocalStudy) -> Self {
        Self {
            description: study.description,
            modalities: study.modalities.into_iter().collect(),
            series: Some(study.series),
            objects: study.objects,
            holders: vec![study.holder],
            is_remote: false,
            collides: false,
            is_unavailable: false,
        }
    }

    /// Without all series and instances, the resource is marked as a subset.
    pub fn imaging_study(&self, series: &[SeriesRecord], instances: &[Description]) -> Value {
        let it = &self.description;
        let uid = json!({"system": "urn:dicom:uid", "value": format!("urn:oid:{}", it.study)});
        json!({
            "resourceType": "ImagingStudy",
            "id": it.study,
            "meta": self.meta(instances.is_empty() || instances.len() < self.objects as usize),
            "identifier": [uid, self.accession()],
            "status": if self.is_unavailable { "registered" } else { "available" },
            "modality": self.modalities.iter().map(|code| modality(code)).collect::<Value>(),
            "subject": self.subject(),
            "started": iso_date(&it.study_date),
            "referrer": {"display": display_name(&it.referring_physician)},
            "endpoint": [(!self.collides && !self.is_unavailable).then(|| json!({"reference": ENDPOINT}))],
            "numberOfSeries": self.series,
            "numberOfInstances": (self.objects > 0).then_some(self.objects),
            "location": {"display": self.holders.join(", ")},
            "description": it.study_description,
            "series": series.iter().map(|series| series_of(series, instances)).collect::<Value>(),
        })
    }

    /// All of the study's reports as one resource.
    pub fn diagnostic_report(&self, reports: &[Report]) -> Value {
        self.report(reports, conclusion(reports).as_deref(), reports.iter().map(attachment).collect())
    }

    /// The same without the documents.
    pub fn report_summary(&self, reports: &[Report]) -> Value {
        let conclusion = conclusion(reports).filter(|text| text.len() <= CONCLUSION_BYTES_MAX);
        self.report(reports, conclusion.as_deref(), Vec::new())
    }

    fn report(&self, reports: &[Report], conclusion: Option<&str>, documents: Vec<Value>) -> Value {
        let mut meta = self.meta(documents.is_empty());
        if let Some(tags) = meta["tag"].as_array_mut() {
            tags.extend(notices(reports));
        }
        let it = &self.description;
        json!({
            "resourceType": "DiagnosticReport",
            "id": it.study,
            "meta": meta,
            "basedOn": [self.accession().map(|identifier| json!({"type": "ServiceRequest", "identifier": identifier}))],
            // A stored document need not say whether it is final.
            "status": "unknown",
            "category": [{"coding": [{"system": SERVICE_SECTIONS, "code": "RAD", "display": "Radiology"}]}],
            "code": {"coding": [{"system": "http://loinc.org", "code": "18748-4"}], "text": it.study_description},
            "subject": self.subject(),
            "effectiveDateTime": iso_date(&it.study_date),
            "performer": self.holders.iter().map(|name| json!({"type": "Organization", "display": name})).collect::<Value>(),
            "imagingStudy": [(!self.collides).then(|| json!({"reference": format!("ImagingStudy/{}", it.study)}))],
            "conclusion": conclusion,
            "presentedForm": documents,
        })
    }

    fn meta(&self, is_subset: bool) -> Value {
        json!({"tag": [
            is_subset.then(|| json!({"system": OBSERVATION_VALUES, "code": "SUBSETTED"})),
            self.is_remote.then(|| json!({"system": LOCATION_SYSTEM, "code": "remote"})),
        ]})
    }

    fn subject(&self) -> Value {
        let it = &self.description;
        let identifier = json!({"system": system_of(&it.issuer), "value": it.patient_id});
        let identifier = (!it.patient_id.is_empty()).then_some(identifier);
        json!({"type": "Patient", "identifier": identifier, "display": display_name(&it.patient_name)})
    }

    fn accession(&self) -> Option<Value> {
        let kind = json!({"coding": [{"system": IDENTIFIER_TYPES, "code": "ACSN"}]});
        let (value, assigner) = (&self.description.accession, self.holders.first());
        (!value.is_empty()).then(|| json!({"type": kind, "value": value, "assigner": {"display": assigner}}))
    }
}

/// The current reports' texts, oldest first. `None` if the newest is only a PDF, which older texts would misrepresent.
fn conclusion(reports: &[Report]) -> Option<String> {
    let current = || reports.iter().filter(|it| it.standing == Some(ReportStanding::Current));
    let is_text = |it: &Report| it.format == ReportFormat::Text;
    let has_text = |file: &Report| {
        current().any(|it| is_text(it) && (&it.title, &it.author, &it.time) == (&file.title, &file.author, &file.time))
    };
    let parts = Vec::from_iter(current().filter(|&it| is_text(it) || !has_text(it)));
    let newest = parts.first().copied().filter(|&it| is_text(it))?;
    if parts.len() == 1 {
        return newest.text.clone();
    }
    let titled = |it: &Report| {
        let text = it.text.as_deref().filter(|_| is_text(it)).unwrap_or("见附件 (see the attachment)");
        format!("【{} {}】\n{text}", it.title, it.time)
    };
    Some(Vec::from_iter(parts.into_iter().rev().map(titled)).join("\n\n"))
}

fn notices(reports: &[Report]) -> Vec<Value> {
    let all = [
        (reports.iter().any(Report::lacks_author), "no-author", "报告医师以文中签名为准 (see the signature)"),
        (Report::are_several(reports), "several", "有多份报告，请全部查看 (read all the reports)"),
    ];
    let due = all.into_iter().filter(|it| it.0);
    due.map(|(_, code, display)| json!({"system": NOTICE_SYSTEM, "code": code, "display": display})).collect()
}

fn modality(code: &str) -> Value {
    json!({"system": DICOM_CODES, "code": if code.is_empty() { "OT" } else { code }})
}

/// FHIR's unsignedInt.
fn number(text: &str) -> Option<i32> {
    text.parse().ok().filter(|number| *number >= 0)
}

fn series_of(series: &SeriesRecord, instances: &[Description]) -> Value {
    let it = &series.description;
    let instance = |it: &Description| {
        let class = json!({"system": "urn:ietf:rfc:3986", "code": format!("urn:oid:{}", it.sop_class)});
        json!({"uid": it.sop_instance, "sopClass": class, "number": number(&it.instance_number)})
    };
    json!({
        "uid": it.series,
        "number": number(&it.series_number),
        "modality": modality(&it.modality),
        "description": it.series_description,
        "numberOfInstances": (series.objects > 0).then_some(series.objects),
        "bodySite": {"display": it.body_part},
        "started": iso_date(&it.series_date),
        "instance": instances.iter().filter(|instance| instance.series == it.series).map(instance).collect::<Value>(),
    })
}

fn attachment(report: &Report) -> Value {
    let (text, date) = (report.text.as_deref().unwrap_or_default(), report.time.get(..10).unwrap_or_default());
    let title = [report.title.as_str(), &report.author].into_iter().filter(|part| !part.is_empty());
    let (title, creation) = (title.collect::<Vec<_>>().join(" · "), iso_date(&date.replace('-', "")));
    let (media_type, data) = match &report.pdf {
        Some(pdf) => ("application/pdf", pdf.clone()),
        None if report.format == ReportFormat::Text => ("text/plain; charset=utf-8", BASE64.encode(text.as_bytes())),
        None => return json!({"title": format!("unreadable report {}: {text}", report.sop_instance_uid)}),
    };
    json!({"contentType": media_type, "data": data, "title": title, "creation": creation})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(time: &str, text: Option<&str>) -> Report {
        Report {
            sop_instance_uid: String::new(),
            format: if text.is_some() { ReportFormat::Text } else { ReportFormat::Pdf },
            standing: Some(ReportStanding::Current),
            stamp: None,
            person: None,
            title: "R".into(),
            author: String::new(),
            time: time.into(),
            text: text.map(str::to_owned),
            pdf: None,
        }
    }

    #[test]
    fn only_authorless_and_several_reports_have_a_notice() {
        let (description, modalities, series, objects, holders) = Default::default();
        let [is_remote, collides, is_unavailable] = [false; 3];
        let study = Study { description, modalities, series, objects, holders, is_remote, collides, is_unavailable };
        let signed = |time: &str| Report { author: "A".into(), ..report(time, Some("a")) };
        for (other, expected) in
            [(signed("1"), json!([])), (signed("2"), json!(["several"])), (report("1", None), json!(["no-author"]))]
        {
            let summary = study.report_summary(&[signed("1"), other]);
            let tags = summary["meta"]["tag"].as_array().expect("tags").iter();
            let codes = Value::from_iter(tags.filter(|it| it["system"] == NOTICE_SYSTEM).map(|it| it["code"].clone()));
            assert_eq!(codes, expected);
        }
    }

    #[test]
    fn the_conclusion_has_every_current_text() {
        let replaced = Report { standing: Some(ReportStanding::Replaced), ..report("1", Some("a")) };
        for (reports, expected) in [
            ([report("2", Some("b")), report("1", Some("a"))], Some("【R 1】\na\n\n【R 2】\nb")),
            ([report("2", Some("b")), report("1", None)], Some("【R 1】\n见附件 (see the attachment)\n\n【R 2】\nb")),
            ([report("2", Some("b")), replaced], Some("b")),
            ([report("1", None), report("1", Some("a"))], Some("a")),
            ([report("2", None), report("1", Some("a"))], None),
        ] {
            assert_eq!(conclusion(&reports).as_deref(), expected);
        }
    }
}
