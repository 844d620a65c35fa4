//! Tells an approver what a change to a governed document does, from the two parsed versions.

use std::collections::BTreeSet;

use tessera_clinical::directory::{group_label, group_name};
use tessera_consensus::kernel;
use toml::{Table, Value};

use super::{AccessSettings, Change, PolicyDocument as D, Revision};
use crate::ledger::{Ledger, PrivacySettings};
use crate::patient_keys::LookupAllowances;
use crate::text::Message;
use crate::{Result, message};

/// The rest is only in the comparison of the texts.
const CHANGES_MAX: usize = 30;

const fn subject(document: D) -> &'static str {
    match document {
        D::NationalRules | D::ProvincialRules | D::FederationRules => {
            "the access rules change for every hospital: they decide who may look patients up and open images"
        }
        D::SiteRules => "one hospital's own access rules change",
        D::AccessSettings => "the access settings change for every hospital",
        D::Catalogue => "the catalogue changes: it decides which examinations are recognised, and for how long",
        D::Accreditation => "the accreditation list changes: it decides which hospitals' examinations are recognised",
        D::RecognitionSettings => "the recognition settings change: the reasons for a repeat, and the time zone",
        D::NationalQualityRules | D::AllianceQualityRules | D::SiteQualityRules => {
            "the quality rules change: they decide which studies are good enough for recognition"
        }
        D::ExpertRoster => "a hospital's roster changes: its experts may be given other hospitals' cases and images",
        D::ConsultationSettings => "the consultation settings change: deadlines, fees, critical findings and templates",
        D::Hosting => "a hospital's hosting changes: it decides who reads its studies",
        D::LookupAllowances => {
            "the lookup allowances change: a larger one lets a hospital look up more patients, and so allows \
             more misuse"
        }
        D::SignatureTrust => {
            "the trusted certificates change: they decide which signatures on reports count. Confirm the \
             fingerprints with their issuer"
        }
        D::Directory => {
            "the directory changes: hospitals' names, telephone numbers and areas. A hospital's area decides \
             which regulators get its figures"
        }
        D::RegulatorScopes => "the regulators' scopes change: they decide who gets which counties' figures",
    }
}

fn label(key: &str) -> Message {
    Message::from(match key {
        "encounter_access" => "opening images during an encounter without a consent code",
        "encounter_groups" => "groups within which an encounter opens images",
        "assignment_priors" => "opening a third hospital's priors for an assigned reader",
        "encounter_hours_max" => "longest encounter in hours",
        "break_glass_budget" => "unreviewed emergency accesses for each hospital",
        "strict_privacy" => "stricter privacy",
        "self_declared_budget" => "patients a day for each user without a visit, order, case or referral",
        "utc_offset_hours" => "hours ahead of UTC",
        "reason" => "reason for a repeat",
        "critical_minutes" => "minutes for telling a critical finding",
        "report_minutes" => "minutes for a report, by service",
        "report_minutes_by_urgency" => "minutes for a report, by urgency",
        "answer_minutes" => "minutes for accepting a case",
        "fees" => "fees in yuan",
        "critical" => "listed critical finding",
        "template" => "listed report template",
        "emergency" => "emergency cases",
        "urgent" => "urgent cases",
        "routine" => "routine cases",
        "public-welfare" => "public welfare cases",
        "hosted" => "hosted cases",
        "difficult" => "difficult cases",
        "special" => "special cases",
        "write" => "writing the report",
        "audit" => "auditing the report",
        "advise" => "advising in a panel",
        _ => return Message::verbatim(key),
    })
}

fn shown(value: Option<&Value>) -> Message {
    match value {
        None => "no value".into(),
        Some(Value::Boolean(true)) => "switched on".into(),
        Some(Value::Boolean(false)) => "switched off".into(),
        Some(Value::String(text)) if group_name(text).is_some() => Message::verbatim(group_label(text)),
        Some(Value::String(text)) => Message::verbatim(text),
        Some(value) => Message::verbatim(value),
    }
}

fn entry_name(entry: &Value) -> Option<&Value> {
    if entry.is_str() { Some(entry) } else { entry.get("name") }
}

/// Compares two versions of a setting. One that a version leaves out has its default.
fn compare(path: &[Message], [default, old, new]: [Option<&Value>; 3], lines: &mut Vec<Message>) {
    let (old, new, name) = (old.or(default), new.or(default), Message::join(path, ", "));
    match (old, new) {
        _ if old == new => {}
        (Some(Value::Table(before)), Some(Value::Table(after))) => {
            for key in BTreeSet::from_iter(before.keys().chain(after.keys())) {
                compare(&[path, &[label(key)]].concat(), [default, old, new].map(|it| it?.get(key.as_str())), lines);
            }
        }
        (Some(Value::Array(before)), Some(Value::Array(after))) => {
            for it in after.iter().filter(|it| !before.contains(it)) {
                lines.push(message!("{name}: {} is new or altered", shown(it.get("name").or(Some(it)))));
            }
            for it in before.iter().filter(|it| after.iter().all(|other| entry_name(other) != entry_name(it))) {
                lines.push(message!("{name}: {} is taken off the list", shown(entry_name(it))));
            }
        }
        _ => lines.push(message!("{name}: was {}, becomes {}", shown(old), shown(new))),
    }
}

/// `None` if one of the texts is not TOML.
fn changed_settings(defaults: &str, before: &str, after: &str) -> Option<Vec<Message>> {
    let parsed = [defaults, before, after].map(|text| text.parse::<Table>().ok().map(Value::Table));
    if parsed.contains(&None) {
        return None;
    }
    let mut lines = Vec::new();
    compare(&[], parsed.each_ref().map(Option::as_ref), &mut lines);
    Some(lines)
}

impl Revision {
    /// What the document governs, then what changes in it.
    pub fn briefing(&self, ledger: &Ledger) -> Result<Vec<Message>> {
        if let Some(change) = self.released() {
            return change.briefing(ledger);
        }
        let mut lines = vec![message!(
            "the privacy settings change for every hospital: stricter privacy limits looks without a reason, and hides \
             the details of an opted-out patient's studies"
        )];
        let defaults = PrivacySettings::default().to_text();
        lines.extend(changed_settings(&defaults, &self.before, &self.after).unwrap_or_default());
        Ok(lines)
    }
}

impl Change {
    /// What the document governs, then what changes in it.
    pub fn briefing(&self, ledger: &Ledger) -> Result<Vec<Message>> {
        let mut lines = vec![subject(self.document).into()];
        lines.extend(match self.document {
            D::AccessSettings => self.settings(&format!(
                "{}assignment_priors = false\nencounter_groups = []",
                AccessSettings::default().to_text_with(false)
            )),
            D::ConsultationSettings => self.settings(tessera_clinical::consultation::settings::DEFAULT),
            D::RecognitionSettings => self.settings(""),
            D::LookupAllowances => self.allowances(ledger)?,
            D::Directory if ledger.has_protocol_4()? => [self.rows(), self.group_changes()].concat(),
            _ => self.rows(),
        });
        if lines.len() > CHANGES_MAX {
            let more = lines.split_off(CHANGES_MAX).len();
            lines.push(message!("{more} further changes are in the comparison of the texts"));
        }
        Ok(lines)
    }

    fn settings(&self, defaults: &str) -> Vec<Message> {
        changed_settings(defaults, &self.before, &self.after).unwrap_or_else(|| self.rows())
    }

    fn rows(&self) -> Vec<Message> {
        let [mut before, after] = [&self.before, &self.after].map(|it| Vec::from_iter(it.lines()));
        // A first version replaces the template, whose instructions were never in force.
        before.retain(|it| self.replaces > 0 || !it.starts_with('#') || after.contains(it));
        let lacking = |all: &[&str], other: &[&str]| {
            let mut surplus = std::collections::BTreeMap::<&str, usize>::new();
            all.iter().for_each(|it| *surplus.entry(it).or_default() += 1);
            other.iter().for_each(|it| _ = surplus.entry(it).and_modify(|count| *count = count.saturating_sub(1)));
            surplus.values().sum::<usize>()
        };
        let (added, removed) = (lacking(&after, &before), lacking(&before, &after));
        vec![message!("{added} lines come and {removed} go: read them in the comparison of the texts")]
    }

    fn allowances(&self, ledger: &Ledger) -> Result<Vec<Message>> {
        let [Ok(before), Ok(after)] = [&self.before, &self.after].map(|it| LookupAllowances::parse(it)) else {
            return Ok(self.rows());
        };
        let (mut ended, mut granted) = (before.allowance, after.allowance);
        // One at a time, because equal allowances add up.
        granted.retain(|new| ended.iter().position(|it| it == new).map(|at| ended.remove(at)).is_none());
        let (nodes, mut lines) = (kernel::nodes(ledger.state())?, Vec::new());
        for (it, is_new) in granted.iter().map(|it| (it, true)).chain(ended.iter().map(|it| (it, false))) {
            let node = nodes.iter().find(|node| node.is_active() && node.join.join.name == it.node);
            let who = node.map_or_else(|| Ok(it.node.clone()), |node| ledger.node_label(&node.join.node_id()))?;
            let end = it.until.map_or_else(|| "with no last day".into(), |day| message!("with {day} as the last day"));
            let amount = message!("{} keys a day for lookups and {} for old studies, {end}", it.live, it.backfill);
            lines.push(match is_new {
                true => message!("{who} gets an allowance of {amount}"),
                false => message!("{who} loses its allowance of {amount}"),
            });
        }
        Ok(lines)
    }
}
