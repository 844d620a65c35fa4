//! The operator's decisions about patient identities. Each names who made it and why, and is logged.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_policy::{BirthDate, Demographics, Identifier, Issuer, Sex};
use tessera_storage::engine::Batch;

use super::crosswalk::Source;
use super::{CrosswalkReport, IdentityReview, LoadCrosswalk};
use crate::catalogue::corrections::{Corrected, log, patient_line};
use crate::catalogue::moves::{MovedReports, is_document};
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, Description, LocalPatient, ObjectRecord, StudyRecord, holds, summary};
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::patients::{IdentityError, Row, Statement, TEXT_CHARS_MAX};
use crate::features::reports::ReportError;
pub use crate::ports::Attributes;
use crate::ports::{OnProgress, Progress, Stage, StudyCorrection};
use crate::text::Message;
use crate::text::wording;
use crate::{Caller, Result, SiteError, message};

#[derive(Debug)]
pub struct IdentityDecision {
    pub action: IdentityAction,
    pub reason: String,
}

#[derive(Debug)]
pub enum IdentityAction {
    /// These studies, and their patient's crosswalk rows, are of one person although they contradict each other.
    Accept {
        studies: Vec<String>,
    },
    Correct {
        study: String,
        attributes: Attributes,
    },
    Move {
        study: String,
        patient_id: String,
        issuer: Option<String>,
        attributes: Attributes,
    },
    /// The study stays with its patient although it was resent under another.
    Keep {
        study: String,
    },
    /// The patient's document has this identifier, although it breaks the rules of its kind.
    Confirm {
        patient: String,
        identifier: String,
    },
}

#[derive(Debug)]
pub enum Decided {
    /// `still_in_doubt` lists study UIDs.
    Accepted {
        studies: usize,
        still_in_doubt: Vec<String>,
    },
    /// The study was corrected or moved, and is now described so.
    Corrected {
        study: Box<Description>,
        corrected: Corrected,
        needs_review: bool,
    },
    Kept {
        study: String,
        resent_objects: u64,
    },
    Confirmed {
        patient: Identifier,
        identifier: Identifier,
        report: Box<CrosswalkReport>,
    },
}

/// Who makes a decision, and what its log entry and audit record say.
struct Decider {
    caller: Caller,
    why: Justification,
    detail: Message,
    audit: Arc<Audit>,
}

impl Decider {
    /// A batch with the decision's audit record.
    fn record(&self, about: &Concerning) -> Result<Batch> {
        self.audit.batch_about(&self.caller, Action::IdentityDecided, about, &self.detail)
    }
}

pub(super) fn checked_text(what: &'static str, text: &str) -> Result<String, IdentityError> {
    let is_valid =
        |group: &str| group.chars().count() <= TEXT_CHARS_MAX && !group.contains(|c: char| c == '\\' || c.is_control());
    match text.split('=').count() <= 3 && text.split('=').all(is_valid) {
        true => Ok(text.trim().to_owned()),
        false => Err(IdentityError::InvalidText(what)),
    }
}

impl Attributes {
    /// The attributes in their DICOM form.
    fn checked(&self) -> Result<Self, IdentityError> {
        let sex = |text: &str| match Sex::read(text) {
            _ if text.is_empty() => Ok(""),
            Some(Sex::Male) => Ok("M"),
            Some(Sex::Female) => Ok("F"),
            Some(Sex::Other) => Ok("O"),
            None => Err(IdentityError::InvalidSex(text.to_owned())),
        };
        let birth_date = |text: &str| match Demographics::read("", "", text).birth_date().map(BirthDate::reveal) {
            _ if text.is_empty() => Ok(String::new()),
            Some(date) => Ok(format!("{:04}{:02}{:02}", date.year(), date.month(), date.day())),
            None => Err(IdentityError::InvalidBirthDate(text.to_owned())),
        };
        Ok(Self {
            name: self.name.as_deref().map(|name| checked_text("name", name)).transpose()?,
            sex: self.sex.as_deref().map(sex).transpose()?.map(str::to_owned),
            birth_date: self.birth_date.as_deref().map(birth_date).transpose()?,
        })
    }

    /// These attributes, and those of `source` for the rest.
    fn completed_from(self, source: &Description) -> Self {
        Self {
            name: self.name.or_else(|| Some(source.patient_name.clone())),
            sex: self.sex.or_else(|| Some(source.sex.clone())),
            birth_date: self.birth_date.or_else(|| Some(source.birth_date.clone())),
        }
    }
}

impl IdentityReview {
    /// Carries out a decision in the caller's name. It is durable when this returns.
    pub async fn decide(
        self: &Arc<Self>,
        caller: &Caller,
        decision: IdentityDecision,
        progress: OnProgress,
    ) -> Result<Decided> {
        Ok(self.decide_keeping(caller, decision, None, progress).await?.0)
    }

    /// Like [`Self::decide`]. A move takes along the reports whose SOP Instance UIDs are in `keep`. Without that list it
    /// takes none, unless it identifies an unidentified patient, for whom they were written all along.
    pub async fn decide_keeping(
        self: &Arc<Self>,
        caller: &Caller,
        decision: IdentityDecision,
        keep: Option<Vec<String>>,
        progress: OnProgress,
    ) -> Result<(Decided, MovedReports)> {
        let verb = match decision.action {
            IdentityAction::Accept { .. } => "accept",
            IdentityAction::Correct { .. } => "correct",
            IdentityAction::Move { .. } => "move",
            IdentityAction::Keep { .. } => "keep",
            IdentityAction::Confirm { .. } => "confirm",
        };
        let detail = message!("{}: {}", wording(verb), decision.reason);
        self.decide_as(caller, (decision, detail), keep, progress).await
    }

    /// The same, with this detail in the audit trail.
    pub(super) async fn decide_as(
        self: &Arc<Self>,
        caller: &Caller,
        (decision, detail): (IdentityDecision, Message),
        keep: Option<Vec<String>>,
        progress: OnProgress,
    ) -> Result<(Decided, MovedReports)> {
        let (why, audit) = (Justification::new(&caller.user, &decision.reason)?, self.crosswalk.audit()?);
        let by = Decider { caller: caller.clone(), why, detail, audit: audit.clone() };
        self.admit(caller, &decision.action)?;
        if let IdentityAction::Confirm { patient, identifier } = &decision.action {
            return Ok((self.confirm(patient, identifier, &by).await?, MovedReports::default()));
        }
        let corrects_birth_date =
            matches!(&decision.action, IdentityAction::Correct { attributes, .. } if attributes.birth_date.is_some());
        let why = by.why.clone();
        let this = self.clone();
        let work = move || this.decide_on_studies(decision.action, keep, &by, &progress);
        let decided = self.runtime.offload(work).await;
        // Even a decision that failed halfway may have changed a study.
        self.changes.local_change();
        let mut decided = decided?;
        if let Decided::Accepted { still_in_doubt, .. } = &mut decided.0 {
            still_in_doubt.retain(|uid| matches!(self.study_seen_by(caller, uid), Ok(Some(_))));
        }
        if let Decided::Corrected { study, needs_review, .. } = &mut decided.0
            && corrects_birth_date
            && *needs_review
        {
            *needs_review = self.remove_refuted_numbers(caller, &study.study, &why).await?;
        }
        audit.sync().await?;
        Ok(decided)
    }

    fn decide_on_studies(
        &self,
        action: IdentityAction,
        keep: Option<Vec<String>>,
        by: &Decider,
        progress: &OnProgress,
    ) -> Result<(Decided, MovedReports)> {
        let decided = match action {
            IdentityAction::Accept { studies } => self.accept(&studies, by),
            IdentityAction::Keep { study } => {
                let keep = || self.catalogue.keep_with_patient(&study, &by.why, self.runtime.clocks().wall.0);
                match self.catalogue.attaching(by.record(&Concerning::Study(study.clone()))?, &study, &by.why, keep)? {
                    Some((resent_objects, _)) => Ok(Decided::Kept { study, resent_objects }),
                    None => Err(IdentityError::NoResend(study).into()),
                }
            }
            IdentityAction::Correct { attributes, .. } if attributes == Attributes::default() => {
                Err(IdentityError::NothingToCorrect.into())
            }
            IdentityAction::Correct { study, attributes } => {
                let (study, attributes, mut batch) = (self.own_study(&study)?, attributes.checked()?, Batch::new());
                // First, since even a moment of doubt ends the study's readings.
                if self.identities.accept_respelling(&mut batch, &study, &attributes)? {
                    self.store.submit(batch)?;
                }
                self.correct(&study, None, attributes, by, progress)
            }
            IdentityAction::Move { study, patient_id, issuer, attributes } => {
                let study = self.own_study(&study)?;
                let target = self.move_target(&study, &patient_id, issuer.as_deref(), attributes.checked()?)?;
                return self.move_study(&study, target, keep, by, progress);
            }
            IdentityAction::Confirm { .. } => Err(SiteError::inconsistent("a confirmation does not concern a study")),
        };
        Ok((decided?, MovedReports::default()))
    }

    /// The reports on which a move of this study decides. It may block.
    pub fn reports_to_move(&self, caller: &Caller, study: &str) -> Result<Vec<ObjectRecord>> {
        let own = Some(self.own_study(study)?).filter(|it| caller.may_see(&it.site));
        self.documents(&own.ok_or_else(|| IdentityError::StudyNotFound(study.to_owned()))?)
    }

    fn documents(&self, study: &StudyRecord) -> Result<Vec<ObjectRecord>> {
        let objects = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        Ok(objects.into_iter().filter(is_document).collect())
    }

    fn move_study(
        &self,
        study: &StudyRecord,
        (patient, attributes): (LocalPatient, Attributes),
        keep: Option<Vec<String>>,
        by: &Decider,
        progress: &OnProgress,
    ) -> Result<(Decided, MovedReports)> {
        let (uid, reports) = (&study.description.study, self.documents(study)?);
        let sop = |it: &ObjectRecord| it.description.sop_instance.clone();
        let is_unidentified = |it: &Description| summary::demographics(it).is_unidentified();
        let identifies = is_unidentified(&study.description)
            && !Demographics::read(attributes.name.as_deref().unwrap_or_default(), "", "").is_unidentified();
        let own = reports.iter().filter(|it| identifies && is_unidentified(&it.description));
        let keep = keep.unwrap_or_else(|| own.map(sop).collect());
        if let Some(unknown) = keep.iter().find(|kept| reports.iter().all(|it| sop(it) != **kept)) {
            return Err(ReportError::NotFound(unknown.clone()).into());
        }
        if keep.is_empty() && !study.is_declared() && reports.len() == study.objects as usize {
            return Err(ReportError::NothingToMove.into());
        }
        self.catalogue.keep_reports(uid, &patient, &keep)?;
        let decided = self.correct(study, Some(patient), attributes, by, progress)?;
        self.catalogue.restore_reports(uid)?;
        self.identities.note_moved_study(study)?;
        let present = BTreeSet::from_iter(self.documents(study)?.iter().map(sop));
        let (kept, left): (Vec<_>, Vec<_>) = reports.into_iter().partition(|it| present.contains(&sop(it)));
        let (mut batch, now_ms) = (Batch::new(), self.runtime.clocks().wall.0);
        kept.iter()
            .for_each(|it| log(&mut batch, now_ms, &by.why, &sop(it), format!("report kept with moved study {uid}")));
        // A report that is left behind concerns the previous patient too.
        let both = Concerning::Each(vec![Concerning::filed(study), Concerning::Study(uid.clone())]);
        for (all, action, verb, about) in [
            (&kept, Action::ReportAttached, "kept", Concerning::Study(uid.clone())),
            (&left, Action::ReportWithdrawn, "not kept", both),
        ] {
            for it in all {
                by.audit.stage(
                    &mut batch,
                    &by.caller,
                    action,
                    &about,
                    message!("{}: {} in a move", sop(it), wording(verb)),
                )?;
            }
        }
        self.store.submit(batch)?;
        Ok((decided, MovedReports { kept, left }))
    }

    fn own_study(&self, uid: &str) -> Result<StudyRecord> {
        let study = catalogue::study(self.catalogue.view(), uid.trim())?;
        study.ok_or_else(|| IdentityError::StudyNotFound(uid.to_owned()).into())
    }

    /// The patient to move a study to, with the attributes that it gets: those given, else those of a resend under that
    /// patient, else its own. They are never copied from the target's studies, which would hide a mistyped ID.
    fn move_target(
        &self,
        study: &StudyRecord,
        patient_id: &str,
        issuer: Option<&str>,
        given: Attributes,
    ) -> Result<(LocalPatient, Attributes)> {
        let patient_id = checked_text("patient ID", patient_id)?;
        let resends = holds::disputing(self.catalogue.view(), &study.description.study)?;
        let mut resent = resends.iter().rev();
        let resent =
            resent.find(|d| catalogue::patient_of(d) == LocalPatient::of(issuer.unwrap_or(&d.issuer), &patient_id));
        // No patient of this hospital has an upload's issuer.
        let usual = match catalogue::is_uploaded(study) {
            true => &self.config.site_or_default(&study.site).issuer,
            false => &study.patient.issuer,
        };
        let issuer = Issuer::parse(issuer.or(resent.map(|d| d.issuer.as_str())).unwrap_or(usual))?;
        let local = Identifier::hospital(self.identities.issuers.of_study(&study.site, issuer.as_str()), &patient_id)?;
        if let Some(defect) = local.defect() {
            return Err(IdentityError::InvalidMoveTarget(defect).into());
        }
        let patient = LocalPatient::of(issuer.as_str(), &patient_id);
        if patient == study.patient {
            return Err(IdentityError::SamePatientId.into());
        }
        let is_explicit = given != Attributes::default();
        let named = |name: &str| Demographics::read(name, "", "");
        let is_other = |name: &str| !named(name).conflicts(&named(&study.description.patient_name)).is_empty();
        // Under another name, the study's sex and birth date are the wrong person's.
        let unknown = given.name.as_deref().is_some_and(is_other).then(Description::default);
        let attributes = given.completed_from(resent.or(unknown.as_ref()).unwrap_or(&study.description));
        let [name, sex, born] = [&attributes.name, &attributes.sex, &attributes.birth_date]
            .map(|field| field.as_deref().unwrap_or_default());
        let moved = Demographics::read(name, sex, born);
        let contradicts = |other: &StudyRecord| !moved.conflicts(&summary::demographics(&other.description)).is_empty();
        if !is_explicit && let Some(other) = self.identities.studies_of(&local)?.into_iter().find(contradicts) {
            return Err(IdentityError::MoveContradicts(patient_line(&other.description)).into());
        }
        Ok((patient, attributes))
    }

    fn correct(
        &self,
        study: &StudyRecord,
        move_to: Option<LocalPatient>,
        attributes: Attributes,
        by: &Decider,
        progress: &OnProgress,
    ) -> Result<Decided> {
        let correction = StudyCorrection {
            is_move: move_to.is_some(),
            patient: move_to.unwrap_or_else(|| study.patient.clone()),
            // Every object gets all attributes, so that none keeps a value that contradicts the others.
            attributes: attributes.completed_from(&study.description),
            institution: self.config.site_or_default(&study.site).legal_name.clone(),
            justification: by.why.clone(),
        };
        let (before, objects_total) = (self.identities.resolve(study)?.local, study.objects.into());
        let copied =
            |objects_done| progress(Progress { objects_done, objects_total, ..Progress::at(Stage::Correcting) });
        let (uid, mut current) = (&study.description.study, study.clone());
        if correction.is_move && self.is_irretrievable(uid)? {
            self.catalogue.redeclare(uid, self.runtime.clocks().wall.0)?;
            current = self.own_study(uid)?;
        }
        // The first patient's trail shows where a moved study went.
        let moved = StudyRecord { patient: correction.patient.clone(), ..study.clone() };
        let records = by.record(&Concerning::Each([&moved, study].map(Concerning::filed).into()))?;
        let correct = || self.images.correct(&current, &correction, &copied);
        let corrected = self.catalogue.attaching(records, uid, &by.why, correct)?;
        let study = self.own_study(&study.description.study)?;
        let resolution = self.identities.resolve(&study)?;
        self.reconciler.check_patient(&before)?;
        self.reconciler.check_patient(&resolution.local)?;
        let needs_review = self.identities.is_in_doubt(&study, &resolution)?
            || holds::is_disputed(self.catalogue.view(), &study.description.study)?;
        Ok(Decided::Corrected { study: Box::new(study.description), corrected, needs_review })
    }

    /// Whether a study is evicted, and cannot be retrieved because its PACS or a resend names another patient.
    fn is_irretrievable(&self, uid: &str) -> Result<bool> {
        let view = self.catalogue.view();
        let Some(entry) = catalogue::declared::entry(view, uid)? else { return Ok(false) };
        Ok(catalogue::cache::is_evicted(view, uid)?
            && (holds::claims(view, uid)?.iter().any(|(device, _)| *device == entry.device)
                || !holds::resends(view, uid)?.is_empty()))
    }

    fn accept(&self, uids: &[String], by: &Decider) -> Result<Decided> {
        let identities = &self.identities;
        let first = self.own_study(uids.first().ok_or(IdentityError::NoStudies)?)?;
        let local = identities.resolve(&first)?.local;
        let group = identities.group_of(&first, &local)?;
        let with_studies: BTreeSet<_> = group.studies.iter().flat_map(|(_, stated)| stated).collect();
        let mut statements: BTreeSet<_> =
            group.statements.iter().filter(|row| !with_studies.contains(row)).cloned().collect();
        for uid in uids {
            let study = group.studies.iter().find(|(study, _)| study.description.study == uid.trim());
            let (_, stated) = study.ok_or_else(|| IdentityError::OtherPatient(uid.clone()))?;
            statements.extend(stated.iter().cloned());
            if let Some(local) = stated.first().map(|statement| &statement.local) {
                let of_row = |row: &Row| Statement { local: local.clone(), said: row.parsed.demographics().clone() };
                statements.extend(identities.rows.of(local)?.iter().map(of_row));
            }
        }
        let mut batch =
            by.record(&Concerning::Each(uids.iter().map(|it| Concerning::Study(it.trim().into())).collect()))?;
        let mut had_conflict = identities.accept_statements(&mut batch, &statements);
        for uid in uids {
            if identities.lost_conflict(uid.trim())?.is_some() {
                identities.end_journalled_conflict(&mut batch, uid.trim())?;
                had_conflict = true;
            }
        }
        if !had_conflict {
            return Err(IdentityError::NoConflict.into());
        }
        let what = format!("accepted {} studies as one person's, among them {}", uids.len(), uids[0]);
        self.log_and_submit(batch, &by.why, &local, what)?;
        let mut still_in_doubt = Vec::new();
        for (study, _) in &group.studies {
            self.reconciler.check(study)?;
            if identities.is_in_doubt(study, &identities.resolve(study)?)? {
                still_in_doubt.push(study.description.study.clone());
            }
        }
        Ok(Decided::Accepted { studies: uids.len(), still_in_doubt })
    }

    async fn confirm(&self, patient: &str, identifier: &str, by: &Decider) -> Result<Decided> {
        let (local, identifier) =
            (self.input.parse(&self.input.qualify(&by.caller, patient))?, self.input.parse(identifier)?.unified());
        let defect = match identifier.defect() {
            _ if local.kind().is_person_wide() => Err(IdentityError::LocalIdRequired),
            None => Err(IdentityError::NothingToConfirm),
            Some(defect) if !defect.can_be_confirmed() => Err(IdentityError::NotConfirmable(defect)),
            Some(defect) => Ok(defect),
        }?;
        let written = identifier.reveal_command_form();
        let (kind, value) =
            written.split_once(':').ok_or_else(|| SiteError::inconsistent("an identifier has no kind"))?;
        let fields = [local.issuer().as_str(), local.reveal(), kind, value, "", "", ""].map(str::to_owned).to_vec();
        let row = Row::parse(fields.clone(), &self.identities.issuers)?.parsed;
        let mut batch = by.record(&Concerning::Identifiers(vec![local.clone(), identifier.clone()]))?;
        self.identities.rows.confirm(&mut batch, &row);
        self.log_and_submit(batch, &by.why, row.local(), format!("confirmed {written} although {defect}"))?;
        let report = self
            .crosswalk
            .load_from(Source::Decision, &by.caller, LoadCrosswalk { rows: vec![(1, fields)], ..Default::default() })
            .await?;
        match report.refused.first() {
            Some((_, why)) => Err(IdentityError::ConfirmedNotLinked(Box::new(why.clone())).into()),
            None => Ok(Decided::Confirmed { patient: row.local().clone(), identifier, report: Box::new(report) }),
        }
    }

    fn log_and_submit(&self, mut batch: Batch, why: &Justification, patient: &Identifier, what: String) -> Result<()> {
        log(&mut batch, self.runtime.clocks().wall.0, why, &patient.reveal_command_form(), what);
        self.store.submit(batch).map(drop)
    }
}
