//! The operator's decisions about patient identities. Each names who made it and why, and is logged.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context, anyhow, bail, ensure};
use tessera_policy::{BirthDate, Defect, Demographics, Identifier, Issuer, Sex};
use tessera_site::catalogue::corrections::{log, patient_line};
use tessera_site::catalogue::quarantine::Justification;
use tessera_site::catalogue::{self, Description, LocalPatient, StudyRecord, holds, summary};
use tessera_storage::engine::{Batch, wait_durable};

use super::conflicts::Statement;
use super::rows::Row;
use crate::archive::ingest::now_ms;
use crate::control::identity::{Attributes, IdentityAction, IdentityDecideCall, IdentityDecideDone};
use crate::control::server::Reporter;
use crate::control::wire::{CrosswalkCall, CrosswalkLine, Progress};
use crate::dicom::correction::Correction;
use crate::member::{Member, rfc3339};

/// DICOM's limit for a patient ID and for each group of a name (PS3.5 table 6.2-1).
const TEXT_CHARS_MAX: usize = 64;

fn checked_text(what: &str, text: &str) -> anyhow::Result<String> {
    let is_valid =
        |group: &str| group.chars().count() <= TEXT_CHARS_MAX && !group.contains(|c: char| c == '\\' || c.is_control());
    let is_valid = text.split('=').count() <= 3 && text.split('=').all(is_valid);
    ensure!(is_valid, "invalid {what}: it must have at most {TEXT_CHARS_MAX} characters and no backslash");
    Ok(text.trim().to_owned())
}

/// The attributes in their DICOM form. An empty one clears the attribute.
fn checked(given: &Attributes) -> anyhow::Result<Attributes> {
    let sex = |text: &str| match Sex::read(text) {
        _ if text.is_empty() => Ok(""),
        Some(Sex::Male) => Ok("M"),
        Some(Sex::Female) => Ok("F"),
        Some(Sex::Other) => Ok("O"),
        None => Err(anyhow!("invalid sex {text:?}: enter M, F or O")),
    };
    let birth_date = |text: &str| match Demographics::read("", "", text).birth_date().map(BirthDate::reveal) {
        _ if text.is_empty() => Ok(String::new()),
        Some(date) => Ok(format!("{:04}{:02}{:02}", date.year(), date.month(), date.day())),
        None => Err(anyhow!("invalid birth date {text:?}: enter it as YYYY-MM-DD")),
    };
    Ok(Attributes {
        name: given.name.as_deref().map(|name| checked_text("name", name)).transpose()?,
        sex: given.sex.as_deref().map(sex).transpose()?.map(str::to_owned),
        birth_date: given.birth_date.as_deref().map(birth_date).transpose()?,
    })
}

/// The given attributes, and those of `source` for the rest.
fn completed(given: Attributes, source: &Description) -> Attributes {
    Attributes {
        name: given.name.or_else(|| Some(source.patient_name.clone())),
        sex: given.sex.or_else(|| Some(source.sex.clone())),
        birth_date: given.birth_date.or_else(|| Some(source.birth_date.clone())),
    }
}

impl Member {
    pub async fn decide_identity(
        self: &Arc<Self>,
        call: IdentityDecideCall,
        reporter: Reporter,
    ) -> anyhow::Result<IdentityDecideDone> {
        let ground = Justification::new(&call.by, &call.reason)?;
        if let IdentityAction::Confirm { patient, id } = &call.action {
            return self.confirm(patient, id, &ground).await;
        }
        let member = self.clone();
        let decided =
            tokio::task::spawn_blocking(move || member.decide_on_studies(call.action, &ground, &reporter)).await?;
        // Running transfers are decided again.
        self.refuses_more();
        decided
    }

    fn decide_on_studies(
        &self,
        action: IdentityAction,
        ground: &Justification,
        reporter: &Reporter,
    ) -> anyhow::Result<IdentityDecideDone> {
        match action {
            IdentityAction::Accept { studies } => self.accept(&studies, ground),
            IdentityAction::Keep { study } => {
                let resent = self.archive.keep_with_patient(&study, ground)?;
                let outcome = format!(
                    "study {study} stays with its patient and can be disclosed again; {resent} resent objects remain in the quarantine"
                );
                Ok(IdentityDecideDone { outcome, ..IdentityDecideDone::default() })
            }
            IdentityAction::Correct { study, attributes } => {
                ensure!(attributes != Attributes::default(), "nothing to correct: give --name, --sex or --birth-date");
                self.apply(&self.own_study(&study)?, None, checked(&attributes)?, ground, reporter)
            }
            IdentityAction::Move { study, patient_id, issuer, attributes } => {
                let study = self.own_study(&study)?;
                let (patient, attributes) =
                    self.move_target(&study, &patient_id, issuer.as_deref(), checked(&attributes)?)?;
                self.apply(&study, Some(patient), attributes, ground, reporter)
            }
            IdentityAction::Confirm { .. } => bail!("a confirmation does not concern a study"),
        }
    }

    fn own_study(&self, uid: &str) -> anyhow::Result<StudyRecord> {
        let study = catalogue::study(&**self.archive.engine(), uid.trim())?;
        study.with_context(|| {
            format!("this archive has no study {uid}; only the hospital that holds a study can change it")
        })
    }

    /// The patient to move a study to, with the attributes that it gets: those given, else those of a resend under that
    /// patient, else its own. They are never copied from the target's studies, which would hide a mistyped ID.
    fn move_target(
        &self,
        study: &StudyRecord,
        patient_id: &str,
        issuer: Option<&str>,
        given: Attributes,
    ) -> anyhow::Result<(LocalPatient, Attributes)> {
        let patient_id = checked_text("patient ID", patient_id)?;
        let resends = holds::resends(&**self.archive.engine(), &study.description.study)?;
        let mut resent = resends.iter().rev().map(|item| &item.record.description);
        let resent =
            resent.find(|d| catalogue::patient_of(d) == LocalPatient::of(issuer.unwrap_or(&d.issuer), &patient_id));
        let issuer = Issuer::parse(issuer.or(resent.map(|d| d.issuer.as_str())).unwrap_or(&study.patient.issuer))?;
        let local = Identifier::hospital(self.identities.issuers.of_study(&study.site, issuer.as_str()), &patient_id)?;
        if let Some(defect) = local.defect() {
            bail!("cannot move the study to this patient ID: {defect}");
        }
        let patient = LocalPatient::of(issuer.as_str(), &patient_id);
        ensure!(
            patient != study.patient,
            "the study already has this patient ID; use `tessera identity correct` for its other data"
        );
        let is_explicit = given != Attributes::default();
        let attributes = completed(given, resent.unwrap_or(&study.description));
        let [name, sex, born] = [&attributes.name, &attributes.sex, &attributes.birth_date]
            .map(|field| field.as_deref().unwrap_or_default());
        let moved = Demographics::read(name, sex, born);
        let contradicts = |other: &StudyRecord| !moved.conflicts(&summary::demographics(&other.description)).is_empty();
        if !is_explicit && let Some(other) = self.studies_of(&local)?.into_iter().find(contradicts) {
            bail!(
                "the study's name, sex or birth date contradict those of {}. If that is the right patient, repeat the \
                 command with --name, --sex and --birth-date",
                patient_line(&other.description)
            );
        }
        Ok((patient, attributes))
    }

    fn apply(
        &self,
        study: &StudyRecord,
        move_to: Option<LocalPatient>,
        attributes: Attributes,
        ground: &Justification,
        reporter: &Reporter,
    ) -> anyhow::Result<IdentityDecideDone> {
        let site = self.config.site.iter().find(|site| site.id.as_str() == study.site);
        // Every object gets all attributes, so that none keeps a value that contradicts the others.
        let Attributes { name, sex, birth_date } = completed(attributes, &study.description);
        let is_move = move_to.is_some();
        let LocalPatient { issuer, patient_id } = move_to.unwrap_or_else(|| study.patient.clone());
        let correction = Correction {
            patient_id: Some(patient_id),
            issuer: Some(issuer),
            name,
            sex,
            birth_date,
            is_move,
            time: format!("{}+0000", rfc3339(now_ms()).replace(|c: char| !c.is_ascii_digit(), "")),
            institution: site.unwrap_or_else(|| self.config.default_site()).legal_name.clone(),
        };
        let (before, objects_total) = (self.resolve(study)?.local, study.objects.into());
        let step = |objects_done| {
            reporter.step(Progress { stage: "correcting".into(), objects_done, objects_total, ..Progress::default() })
        };
        let corrected = self.archive.correct(study, &correction, ground, step)?;
        let study = self.own_study(&study.description.study)?;
        let resolution = self.resolve(&study)?;
        self.revisit_patient(&before)?;
        self.revisit_patient(&resolution.local)?;
        let mut notes = Vec::new();
        if corrected.released + corrected.variants > 0 {
            notes.push(format!(
                "{} resent objects were added to the study; {} duplicate its objects and remain in the quarantine as variants",
                corrected.released, corrected.variants
            ));
        }
        if self.is_in_doubt(&study, &resolution)?
            || !holds::resends(&**self.archive.engine(), &study.description.study)?.is_empty()
        {
            notes.push("the study still needs review; see `tessera identity`".to_owned());
        }
        let outcome = format!(
            "{} objects now belong to {}. The originals are kept. The old ledger record will be withdrawn, which closes \
             working copies at other hospitals, and the study registered again",
            corrected.objects,
            patient_line(&study.description)
        );
        Ok(IdentityDecideDone { outcome, notes })
    }

    /// Records that the given studies, and their patient's crosswalk rows, are of one person.
    fn accept(&self, uids: &[String], ground: &Justification) -> anyhow::Result<IdentityDecideDone> {
        let first = self.own_study(uids.first().context("name the studies that are of one person")?)?;
        let local = self.resolve(&first)?.local;
        let group = self.group_of(&first, &local)?;
        let with_studies: BTreeSet<_> = group.studies.iter().flat_map(|(_, stated)| stated).collect();
        let mut statements: BTreeSet<_> =
            group.statements.iter().filter(|row| !with_studies.contains(row)).cloned().collect();
        for uid in uids {
            let study = group.studies.iter().find(|(study, _)| study.description.study == uid.trim());
            let (_, stated) =
                study.with_context(|| format!("study {uid} is not filed under the same patient as the first"))?;
            statements.extend(stated.iter().cloned());
            if let Some(local) = stated.first().map(|statement| &statement.local) {
                let of_row = |row: &Row| Statement { local: local.clone(), said: row.parsed.demographics().clone() };
                statements.extend(self.rows_of(local)?.iter().map(of_row));
            }
        }
        let mut batch = Batch::new();
        let contradict = self.accept_statements(&mut batch, &statements);
        ensure!(
            contradict,
            "these studies do not contradict each other; name all studies of the conflict that are of one person"
        );
        log(
            &mut batch,
            now_ms(),
            ground,
            &local.reveal_command_form(),
            format!("accepted {} studies as one person's, among them {}", uids.len(), uids[0]),
        );
        wait_durable(&**self.archive.engine(), self.archive.engine().submit(batch)?)?;
        let mut notes = Vec::new();
        for (study, _) in &group.studies {
            self.revisit(study)?;
            if self.is_in_doubt(study, &self.resolve(study)?)? {
                notes.push(format!("study {} still needs review; see `tessera identity`", study.description.study));
            }
        }
        Ok(IdentityDecideDone { outcome: format!("{} studies are accepted as one person's", uids.len()), notes })
    }

    /// Links a patient ID to a number that breaks the rules of its kind and is on the patient's document all the same.
    async fn confirm(
        self: &Arc<Self>,
        patient: &str,
        id: &str,
        ground: &Justification,
    ) -> anyhow::Result<IdentityDecideDone> {
        let (local, identifier) = (self.parse_patient(patient)?, self.parse_patient(id)?.unified());
        ensure!(!local.kind().is_person_wide(), "--patient must be a patient ID of this hospital");
        let defect = identifier.defect().context("this number is valid; load it with `tessera crosswalk`")?;
        ensure!(Defect::can_be_confirmed(defect), "this number cannot be confirmed: {defect}");
        let written = identifier.reveal_command_form();
        let (kind, value) = written.split_once(':').context("an identifier has a kind")?;
        let fields = [local.issuer().as_str(), local.reveal(), kind, value, "", "", ""].map(str::to_owned);
        let row = Row::parse(fields.to_vec(), &self.identities.issuers)?.parsed;
        let mut batch = Batch::new();
        self.store_confirmation(&mut batch, &row);
        log(
            &mut batch,
            now_ms(),
            ground,
            &row.local().reveal_command_form(),
            format!("confirmed {written} although {defect}"),
        );
        self.archive.submit(batch)?;
        let lines = vec![CrosswalkLine { line: 1, fields }];
        let loaded = self.extend_crosswalk(CrosswalkCall { lines, ..CrosswalkCall::default() }).await?;
        if let Some((_, why)) = loaded.refused.first() {
            bail!("the number is confirmed, but not linked: {why}");
        }
        let notes = loaded.contradicted.into_iter().chain(loaded.doubtful).map(|(_, why)| why).collect();
        Ok(IdentityDecideDone {
            outcome: format!("{written} is confirmed for {}", row.local().reveal_command_form()),
            notes,
        })
    }
}
