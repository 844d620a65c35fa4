//! Recovers the last state of a report that release 0.4 filed under a placeholder for one of its numbers.
//!
//! That release kept the state under a key with the placeholder, which several studies or patients may share. So the
//! key is not consulted: the state comes from what the report's own study has received for its patient.

use tessera_api::Result;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_hl7::{Condition, Event, Reading};
use tessera_policy::internal::is_placeholder_number;
use tessera_site::features::orders::{AccessionCache, ReportSubject};
use tessera_site::features::reports::{FeedKind, FeedMessage};
use tessera_site::internal::last_under_placeholder;

use super::messages::{Row, Stage, Writer};
use super::{Version, error_of, profile_of};
use crate::hl7::intake::{Parsed, parse};
use crate::hl7::translate::{Translation, fault_of};
use crate::hl7::{Gateway, Sender};

/// Something was signed, which no row equals. So a signed row corrects it, and any other withdraws it.
const SIGNED: Stage = Stage::Final([0; 32]);

/// The stage after the `filed` message. `arriving` is a row's message, and `first` its stage if nothing preceded it.
pub(super) fn stage_after(filed: &FeedMessage, arriving: &FeedMessage, first: Stage) -> Stage {
    // A correction is dated by its edit, which a row does not repeat.
    let is_same_signature = filed.kind == FeedKind::Correction || filed.issued == arriving.issued;
    let is_resent = is_same_signature && filed.content == arriving.content;
    match (filed.kind, first) {
        (FeedKind::Withdrawal, _) => Stage::Withdrawn,
        (FeedKind::Final, Stage::Final(signed)) if is_resent => Stage::Final(signed),
        (FeedKind::Correction, Stage::Final(signed) | Stage::Corrected(signed, _)) if is_resent => {
            Stage::Corrected(signed, filed.issued.clone())
        }
        _ => SIGNED,
    }
}

/// Whether both have the same order and report numbers but for placeholders. With any other, it is another report.
pub(super) fn has_same_key(filed: &FeedMessage, arriving: &FeedMessage) -> bool {
    let mut numbers = filed.order[1..3].iter().zip(&arriving.order[1..3]);
    numbers.all(|(former, own)| former == own || (is_placeholder_number(former) && own.is_empty()))
}

fn numbers(subject: &ReportSubject) -> [&str; 4] {
    let [filler, placer] = &subject.order_numbers;
    [&subject.study_uid, &subject.accession, filler, placer].map(String::as_str)
}

/// Whether a report that waits for its study differs from the arriving one only by its placeholders.
fn is_former_form(waiting: &ReportSubject, arriving: &ReportSubject) -> bool {
    let stated = numbers(waiting).map(|number| if is_placeholder_number(number) { "" } else { number });
    stated != numbers(waiting)
        && stated == numbers(arriving)
        && waiting.site == arriving.site
        && waiting.patient.issuer == arriving.patient.issuer
        && waiting.patient.patient_id == arriving.patient.patient_id
        && waiting.procedure == arriving.procedure
}

/// For a row whose key has no version. `None` also if the row is faulty, which applying it will report.
pub(super) async fn version(gateway: &Gateway, sender: &Sender, row: &impl Row) -> Result<Option<Version>> {
    if !row.may_have_had_placeholder() {
        return Ok(None);
    }
    let profile = profile_of(gateway, sender)?;
    let mut writer = Writer::new(&profile, now_ms());
    let Ok((kind, first)) = row.write(&mut writer, Stage::Other) else { return Ok(None) };
    let message = writer.finish(&sender.config.application, row.changed(), kind, "1");
    let Parsed { header, reading, .. } = spawn_blocking(move || parse(message.as_bytes(), None, &profile)).await?;
    let Ok(Reading { event: Event::Reports(patient, mut reports), .. }) = reading else { return Ok(None) };
    let Some(mut report) = reports.pop() else { return Ok(None) };
    let translation = Translation::new(gateway, sender, &header, now_ms());
    let subject = translation.subject(&patient, &report);
    let study = match gateway.study_for(&subject, &mut AccessionCache::default()).map_err(fault_of) {
        Ok(study) => study,
        Err(fault) if fault.condition == Condition::Internal => return Err(error_of(&fault)),
        Err(_) => return Ok(None),
    };
    let arriving = translation.message(FeedKind::Final, &report);
    if let Some(study) = study
        && let Some(filed) = last_under_placeholder(&gateway.site.reports, &study, &arriving)?
        && has_same_key(&filed, &arriving)
    {
        let texts =
            translation.recognise_repeat(&study, &filed, &mut report).await.map_err(|fault| error_of(&fault))?;
        let is_same_author = texts.is_empty() || texts.iter().any(|text| text.author == report.author);
        let in_filed_form = translation.message(FeedKind::Final, &report);
        let stage = if is_same_author { stage_after(&filed, &in_filed_form, first) } else { SIGNED };
        return Ok(Some(Version { changed: filed.sent, stage }));
    }
    let kept = gateway.kept.all();
    let own = kept.iter().filter(|entry| entry.application == sender.config.application);
    let is_waiting = own.flat_map(|entry| &entry.subjects).any(|waiting| is_former_form(waiting, &subject));
    Ok(is_waiting.then(|| Version { changed: String::new(), stage: SIGNED }))
}
