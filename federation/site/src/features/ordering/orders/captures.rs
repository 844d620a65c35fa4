//! Decides under which patient and study a picture, video or PDF file is stored. Only what the user states counts.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::capture::CaptureKind;
use tessera_consensus::wire::encode;
use tessera_policy::{Demographics, Role, Sex};

use super::service::is_open;
use super::{Order, Orders, worklist_accession};
use crate::catalogue::renditions::derived_uid;
use crate::catalogue::{self, Description, LocalPatient, StudyRecord};
use crate::features::reports::CaptureRefusal;
use crate::{Caller, Result};

/// What a patient's files can be added to, at the caller's site.
pub struct CaptureTargets {
    pub person: Demographics,
    pub orders: Vec<Arc<Order>>,
    /// The newest first, without those whose identity is under review.
    pub studies: Vec<StudyRecord>,
    local: Option<LocalPatient>,
}

pub struct NewCapture {
    pub patient: String,
    /// The Study Instance UID or accession number of a study or an open order. If empty, the file goes into a study of
    /// its kind and day.
    pub study: String,
    pub kind: CaptureKind,
    /// Of a new study. If empty, today.
    pub date: String,
}

fn only<T>(all: impl IntoIterator<Item = T>) -> Option<T> {
    let mut all = all.into_iter();
    all.next().filter(|_| all.next().is_none())
}

fn ordered_study(order: &Order, kind: CaptureKind, day: Day) -> Result<Description, CaptureRefusal> {
    let it = order.details.clone();
    let fulfils = match kind {
        // Some devices, such as electrocardiographs, produce nothing but a report.
        CaptureKind::Report => !["CT", "MR", "CR", "DX", "MG"].contains(&it.modality.as_str()),
        _ => !kind.is_document() && (it.suits(kind.modality()) || it.suits("OT")),
    };
    let study = Description {
        study: order.study_uid.clone(),
        issuer: it.patient.issuer,
        patient_id: it.patient.patient_id,
        patient_name: it.patient.name,
        sex: it.patient.sex,
        birth_date: it.patient.birth_date,
        study_date: day.compact(),
        study_description: order.details.description().to_owned(),
        accession: worklist_accession(&it.accession),
        referring_physician: it.referring_physician,
        ..Description::default()
    };
    if fulfils { Ok(study) } else { Err(CaptureRefusal::OpenOrder) }
}

impl Orders {
    /// The operation that shows them audits that. It may block.
    pub fn capture_targets(&self, caller: &Caller, patient: &str) -> Result<CaptureTargets> {
        let text = self.input.qualify(caller, patient);
        let typed = self.input.parse(&text)?;
        let mut aliases = self.input.aliases(&typed)?;
        // Strangers share a placeholder.
        aliases.retain(|it| it.defect().is_none());
        let (mut orders, mut studies) = (Vec::new(), Vec::new());
        for order in self.book.of_patient(&aliases).into_iter().filter(|it| is_open(it) && it.site == caller.site) {
            if catalogue::study(self.catalogue.view(), &order.study_uid)?.is_none() {
                orders.push(order);
            }
        }
        for study in self.studies_of(&caller.site, &aliases)? {
            if !self.input.identities.has_noted_doubt(&study.description.study)? {
                studies.push(study);
            }
        }
        studies.sort_by(|one, other| other.description.study_date.cmp(&one.description.study_date));
        let ordered =
            orders.iter().map(|it| &it.details.patient).map(|it| LocalPatient::of(&it.issuer, &it.patient_id));
        let local = only(self.input.local_patients(&caller.site, &aliases, Some(&text))?)
            .or_else(|| only(BTreeSet::from_iter(studies.iter().map(|it| it.patient.clone()))))
            .or_else(|| only(BTreeSet::from_iter(ordered)));
        Ok(CaptureTargets { person: self.patient_details(caller, &typed)?, orders, studies, local })
    }

    /// The patient and study attributes that a file gets. It may block.
    pub fn place_capture(&self, caller: &Caller, new: &NewCapture) -> Result<Result<Description, CaptureRefusal>> {
        if new.kind == CaptureKind::Report
            && !matches!(caller.role, Role::Physician | Role::Radiologist | Role::Service)
        {
            return Ok(Err(CaptureRefusal::Report));
        }
        let today = self.standards.today()?;
        let day = if new.date.is_empty() { Some(today) } else { Day::parse(&new.date.replace('-', "")) };
        let Some(day) = day.filter(|it| *it <= today) else { return Ok(Err(CaptureRefusal::Date)) };
        let targets = self.capture_targets(caller, &new.patient)?;
        if new.study.is_empty() {
            return Ok(self.separate_study(caller, &targets, new.kind, day)?.ok_or(CaptureRefusal::UnknownPatient));
        }
        if new.kind == CaptureKind::Film {
            return Ok(Err(CaptureRefusal::Film));
        }
        let is_named = |uid: &str, accession: &str| uid == new.study || accession == new.study;
        let studies = targets.studies.iter().map(|it| &it.description).filter(|it| is_named(&it.study, &it.accession));
        let orders = targets.orders.iter().filter(|it| is_named(&it.study_uid, &it.details.accession));
        let named = orders.map(|it| ordered_study(it, new.kind, day)).chain(studies.cloned().map(Ok));
        Ok(only(named).unwrap_or(Err(CaptureRefusal::UnknownStudy)))
    }

    /// The patient's study of this kind and day. Its UID is keyed, so that it does not give the patient ID away.
    fn separate_study(
        &self,
        caller: &Caller,
        targets: &CaptureTargets,
        kind: CaptureKind,
        day: Day,
    ) -> Result<Option<Description>> {
        let (Some(local), Some(name)) = (&targets.local, targets.person.name()) else { return Ok(None) };
        let seed = encode(&("capture", &caller.site, &local.patient_id, kind.title(), day));
        let secret = self.audit.store.vault().name_hash(&seed).to_be_bytes();
        let mut study = derived_uid(&[secret.as_slice(), seed.as_slice()]);
        // A study that was moved to another patient takes no more of this one's files.
        while let Some(known) = catalogue::study(self.catalogue.view(), &study)? {
            if targets.studies.iter().any(|it| it.description.study == study) {
                return Ok(Some(known.description));
            }
            study = derived_uid(&[study.as_bytes()]);
        }
        let sex = targets.person.sex().map_or("", |sex| match sex {
            Sex::Male => "M",
            Sex::Female => "F",
            Sex::Other => "O",
        });
        Ok(Some(Description {
            study,
            issuer: local.issuer.clone(),
            patient_id: local.patient_id.clone(),
            patient_name: name.reveal().to_owned(),
            sex: sex.to_owned(),
            birth_date: targets.person.birth_date().map(|it| it.reveal().to_string()).unwrap_or_default(),
            study_date: day.compact(),
            study_description: kind.title().to_owned(),
            ..Description::default()
        }))
    }
}
