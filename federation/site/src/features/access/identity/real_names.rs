//! Confirms that a name which reads as a newborn's, such as 王之子, is the one on the patient's own document.
//! It also overrules an infant's age in the studies that the patient has by then, and a child's in the messages so far.
//!
//! Accepting a conflict never does this: it takes one click, and most such names are newborns'.

use std::sync::Arc;

use tessera_policy::{CrosswalkRow, Disagreement};

use super::crosswalk::Source;
use super::decisions::checked_text;
use super::{Decided, IdentityAction, IdentityReview, LoadCrosswalk};
use crate::catalogue::corrections::log;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{infants, summary};
use crate::features::audit::{Action, Concerning};
use crate::features::patients::IdentityError;
use crate::{Caller, Result, message};

impl IdentityReview {
    /// Links a patient ID to a document, given as its number and the name on it. It is durable when this returns.
    pub async fn confirm_name(
        self: &Arc<Self>,
        caller: &Caller,
        patient: &str,
        (number, name): (&str, &str),
        reason: &str,
    ) -> Result<Decided> {
        let (why, name) = (Justification::new(&caller.user, reason)?, checked_text("name", name)?);
        self.admit(caller, &IdentityAction::Confirm { patient: patient.to_owned(), identifier: number.to_owned() })?;
        let local = self.input.parse(&self.input.qualify(caller, patient))?;
        if local.kind().is_person_wide() {
            return Err(IdentityError::LocalIdRequired.into());
        }
        let identifier = self.input.parse(number)?.unified();
        let written = identifier.reveal_command_form();
        let (kind, value) = written.split_once(':').unwrap_or_default();
        let fields =
            [local.issuer().as_str(), local.reveal(), kind, value, name.as_str(), "", ""].map(str::to_owned).to_vec();
        let row = self.crosswalk.parse_row(fields.clone(), false)?.parsed;
        let (this, user, patient) = (self.clone(), caller.clone(), row.local().clone());
        self.runtime.offload(move || this.store_name(&user, &row, &why)).await?;
        let request = LoadCrosswalk { rows: vec![(1, fields)], ..Default::default() };
        let report = self.crosswalk.load_from(Source::Decision, caller, request).await?;
        match report.refused.first() {
            Some((_, why)) => Err(IdentityError::ConfirmedNotLinked(Box::new(why.clone())).into()),
            None => Ok(Decided::Confirmed { patient, identifier, report: Box::new(report) }),
        }
    }

    fn store_name(&self, caller: &Caller, row: &CrosswalkRow, why: &Justification) -> Result<()> {
        let (said, local, number) = (row.demographics(), row.local(), row.identifier());
        let mut marked = Vec::new();
        for study in self.identities.studies_of(local)? {
            if infants::is_marked(self.catalogue.view(), &study.description.study)? {
                marked.push(study.description.study);
            }
        }
        let is_by_name = said.may_borrow(number, None);
        let mut edit = self.identities.rows.edit();
        let is_by_message = self.identities.overrule_age(edit.batch(), local, number)?;
        let is_doubted = is_by_name || is_by_message || !marked.is_empty();
        let name = said.name().filter(|_| is_doubted).ok_or(IdentityError::NoNameToConfirm)?;
        self.ensure_holder(row)?;
        let about = Concerning::Identifiers(vec![local.clone(), number.clone()]);
        let detail = message!("real name confirmed: {}", why.reason);
        self.crosswalk.audit()?.stage(edit.batch(), caller, Action::IdentityDecided, &about, detail)?;
        let doubt = if is_by_name {
            "the real name reads as a newborn's"
        } else if is_by_message {
            "a message states a child's age"
        } else {
            "the images state an infant's age"
        };
        let what = format!("confirmed {} although {doubt}", number.reveal_command_form());
        log(edit.batch(), self.runtime.clocks().wall.0, why, &local.reveal_command_form(), what);
        edit.confirm_name(row, name.clone());
        marked.iter().for_each(|study| infants::dismiss(edit.batch(), study));
        edit.submit()?;
        self.changes.local_change();
        Ok(())
    }

    /// Fails if a row or study gives the holder another name, or the patient the birth date of the holder's child.
    fn ensure_holder(&self, row: &CrosswalkRow) -> Result<()> {
        let identities = &self.identities;
        let mut joined = identities.joined_by_rows(row.local().clone())?;
        joined.extend(identities.joined_by_rows(row.identifier().clone())?);
        for id in &joined {
            let (rows, studies) = (identities.rows.of(id)?, identities.studies_of(id)?);
            let in_rows = rows.iter().map(|it| it.parsed.demographics().clone());
            for said in in_rows.chain(studies.iter().map(|it| summary::demographics(&it.description))) {
                let is_child = id == row.local() && joined.iter().any(|number| said.is_generation_after(number));
                let is_named = !said.is_unidentified() && !identities.rows.is_newborn(id, &said)?;
                if is_child || (is_named && said.disagreements(row.demographics()).contains(&Disagreement::Name)) {
                    return Err(IdentityError::NotHolder.into());
                }
            }
        }
        Ok(())
    }
}
