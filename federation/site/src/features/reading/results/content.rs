//! What a queued result says and whose it is, by the present facts.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_federation::{ConsultationId, RecognitionId};
use tessera_policy::Identifier;

use super::Results;
use crate::Result;
use crate::catalogue::{self, LocalPatient, StudyRecord, retired};
use crate::features::consultation::findings::FindingChange;
use crate::features::consultation::result_queue::{
    Addressee, Cause, Destination, Outgoing, Queued, Restatement, ResultKind, Section, Subject, ids_of, is_void,
    with_patient_ids,
};
use crate::features::consultation::wire::{EntryId, Person};
use crate::features::consultation::{Case, Identity, Remark, report_uids};
use crate::features::identity::PatientRecord;
use crate::features::orders::Order;
use crate::features::provenance::Ground;
use crate::features::validity::Viewer;

const WITHDRAWN: &str = "报告已撤回，请勿再作为诊疗依据。";
const MOVED: &str = "该检查不属于此患者，其报告及危急值已撤回，请勿再作为诊疗依据。";
const DELETED: &str = "该检查已在 PACS 中删除或改归其他患者，其报告及危急值已撤回，请勿再作为诊疗依据。";
const LATE_DELETION: &str =
    "报告内容未改动。该检查在报告签发后被 PACS 删除，可能已改归其他患者，引用前请向影像科核实。";
const FOLLOWED: &str = "该检查原登记在其他患者名下，现已改归此患者，请立即处理此危急值。";
const INCOMPLETE: &str = "图像不完整：该检查缺少部分图像，本结果仅依据已收到的图像。";
const RECALLED: &str = "所互认的检查已撤回或可能不属于此患者，互认记录已撤回，请重新评估。";
const UNDER_REVIEW: &str = "患者身份待核实，经医师确认后送出。";
const FINDING_WITHDRAWN: &str = "【此危急值已撤回】";
const FINDING_DISPUTED: &str = "【上级医师复核不同意】";

impl Outgoing {
    fn add(&mut self, code: &'static str, title: &'static str, text: &str) {
        match self.sections.iter().position(|it| it.code == code) {
            _ if text.is_empty() => {}
            Some(at) => self.sections[at].text.push_str(text),
            None => self.sections.push(Section { code, title, text: text.to_owned() }),
        }
    }
}

pub(super) enum Prepared {
    Ready(Box<Outgoing>),
    Held(Cause),
    /// There is nothing to tell any more.
    Obsolete,
}

fn addressed(to: Option<Addressee>, out: Outgoing) -> Prepared {
    to.map_or(Prepared::Held(Cause::NoPatientId), |to| Prepared::Ready(Box::new(Outgoing { to, ..out })))
}

fn has_issuer_of(to: &Destination, addressee: &Addressee) -> bool {
    LocalPatient::of(&to.issuer, "") == LocalPatient::of(&addressee.patient.issuer, "")
}

pub(super) fn patient_of(case: &Case) -> PatientRecord {
    let it = case.state.patient.clone();
    PatientRecord { issuer: it.issuer, patient_id: it.id, name: it.name, sex: it.sex, birth_date: it.birth_date }
}

impl Results {
    /// A withdrawal goes to the ID that got the report, which is somebody else's once the destination has another issuer.
    pub(super) fn prepare(&self, to: &Destination, result: &Queued) -> Result<Prepared> {
        let mut out = match self.compose(to, result)? {
            Prepared::Ready(out) => out,
            other => return Ok(other),
        };
        if to.transport.states_confidentiality() && self.may_be_sensitive(&result.study)? {
            out.add("sensitive", "保密级别", "受限");
        }
        // A later result has overtaken it and changed the addressee. That result must not be withdrawn.
        let is_overtaken = self.queue.stranded(result)?.is_some_and(|it| it != out.to);
        if !is_overtaken && has_issuer_of(to, &out.to) {
            return Ok(Prepared::Ready(out));
        }
        if result.kind == ResultKind::Withdrawal {
            self.queue.strand(result, &out.to)?;
        }
        Ok(Prepared::Held(Cause::NoPatientId))
    }

    fn may_be_sensitive(&self, uid: &str) -> Result<bool> {
        let Some(study) = catalogue::study(self.cases.catalogue.view(), uid)? else { return Ok(true) };
        self.cases.holder.is_confidential(&study)
    }

    /// After a change log, care goes on. Only what was queued before a long tail, in which it may have been corrected,
    /// waits for the operator, and only while it holds up no new result.
    fn awaits_confirmation(&self, result: &Queued) -> Result<bool> {
        let store = &self.queue.store;
        let Some(restore) = store.restored().filter(|_| store.may_lack_restrictions()) else { return Ok(false) };
        let Some(log) = restore.log.filter(|_| !matches!(result.subject, Subject::Decision(..))) else {
            return Ok(true);
        };
        let is_new = |it: &Queued| it.study == result.study && it.at > log.until;
        Ok(!restore.has_short_tail() && self.queue.waiting.select(is_new)?.is_empty())
    }

    fn compose(&self, to: &Destination, result: &Queued) -> Result<Prepared> {
        if self.awaits_confirmation(result)? {
            return Ok(Prepared::Held(Cause::Restored));
        }
        let out = Outgoing {
            result: result.clone(),
            to: Addressee::default(),
            version: None,
            by: String::new(),
            study_date: String::new(),
            utc_offset_hours: self.standards.settings()?.value.utc_offset_hours,
            sections: Vec::new(),
        };
        match &result.subject {
            Subject::Case(case, entry) => self.of_case(to, case, *entry, out),
            Subject::Restated(case, count, entry, why) => self.of_restated(to, case, (*count, *entry), *why, out),
            Subject::Direct(finding, revision) => self.of_direct(to, finding, *revision, out),
            Subject::Move(case, count) => self.of_move(to, case, *count, None, out),
            Subject::MovedFinding(case, count, finding) => self.of_move(to, case, *count, Some(*finding), out),
            Subject::Decision(prompt, _) if result.kind == ResultKind::RecognitionWithdrawal => {
                self.of_recall(to, prompt, out)
            }
            Subject::Decision(prompt, grounds) => self.of_decision(to, prompt, grounds, out),
        }
    }

    fn holds(&self, grounds: &[Ground]) -> Result<bool> {
        Ok(self.cases.holder.validity.check(Viewer::Node, grounds)?.is_none())
    }

    /// Whether an identifier is in the destination's numbering. In another, the same digits are somebody else's.
    fn is_known_at(&self, to: &Destination, id: &Identifier) -> bool {
        self.orders.input.filed_as(to.site.as_str(), &LocalPatient::of(&to.issuer, id.reveal())).as_ref() == Some(id)
    }

    /// By the order, or else by the first of the patient's identifiers, or else by the only other one that fits.
    fn addressee(&self, to: &Destination, ids: &[Identifier], orders: &[Arc<Order>]) -> Option<Addressee> {
        if let Some(order) = orders.iter().find(|it| it.site == to.site && self.is_known_at(to, &it.patient)) {
            let it = order.details.clone();
            return Some(Addressee {
                patient: PatientRecord { issuer: to.issuer.clone(), ..it.patient },
                visit: it.visit,
                placer_number: it.placer_number,
                filler_number: it.filler_number,
                accession: it.accession,
                procedure_code: it.procedure_code,
                procedure_text: it.procedure_text,
            });
        }
        let known = BTreeSet::from_iter(ids.iter().filter(|it| self.is_known_at(to, it)));
        let only = known.first().copied().filter(|_| known.len() == 1);
        let patient_id = ids.first().filter(|it| self.is_known_at(to, it)).or(only)?.reveal().to_owned();
        let patient = PatientRecord { issuer: to.issuer.clone(), patient_id, ..PatientRecord::default() };
        Some(Addressee { patient, ..Addressee::default() })
    }

    fn study_addressee(
        &self,
        to: &Destination,
        study: &StudyRecord,
        before: Option<Addressee>,
    ) -> Result<Option<Addressee>> {
        let (resolved, it) = (self.orders.input.identities.resolve(study)?, &study.description);
        let ids =
            with_patient_ids(&self.orders.input, &Vec::from_iter([resolved.local].into_iter().chain(resolved.linked)))?;
        let Some(mut now) = self.addressee(to, &ids, &self.orders.fulfilled_by(study, &ids)?) else { return Ok(None) };
        if now.accession.is_empty() {
            // An order may expire between a report and its correction.
            let before = before.filter(|it| has_issuer_of(to, it) && it.patient.patient_id == now.patient.patient_id);
            // A new HIS may have given the old one's accession number to another patient's order.
            let is_former = study.patient.issuer != LocalPatient::of(&to.issuer, "").issuer
                && catalogue::numberings::is_former(self.cases.catalogue.view(), &study.site, &study.patient.issuer)?;
            let accession = if is_former { String::new() } else { it.accession.clone() };
            let procedure_text = it.study_description.clone();
            let (name, sex, birth_date) = (it.patient_name.clone(), it.sex.clone(), it.birth_date.clone());
            let patient = PatientRecord { name, sex, birth_date, ..now.patient };
            let unordered = Addressee { accession, procedure_text, ..Addressee::default() };
            now = Addressee { patient, ..before.unwrap_or(unordered) };
        }
        Ok(Some(now))
    }

    /// Naming an unidentified patient is no move, unless the report was left behind.
    fn has_moved(&self, case: &Case, study: &StudyRecord) -> Result<bool> {
        let then = patient_of(case);
        if then.issuer == study.patient.issuer && then.patient_id == study.patient.patient_id {
            return Ok(false);
        }
        let report = case.state.signed().and_then(|it| it.version).map(|it| report_uids(case.id(), it).1);
        let left = report.map(|it| retired::get(self.cases.catalogue.view(), &study.description.study, &it));
        Ok(left.transpose()?.flatten().is_some() || !then.demographics().is_unidentified())
    }

    fn of_case(&self, to: &Destination, id: &ConsultationId, entry: EntryId, mut out: Outgoing) -> Result<Prepared> {
        let Some(case) = self.cases.revalidate(id)? else { return Ok(Prepared::Obsolete) };
        let study = catalogue::study(self.cases.catalogue.view(), &out.result.study)?;
        let has_moved = study.as_ref().map_or(Ok(false), |it| self.has_moved(&case, it))?;
        let before = self.queue.addressees(id.as_bytes())?.remove(&to.name);
        out.study_date.clone_from(&case.state.study().date);
        if !self.describe(&case, entry, &mut out) {
            return Ok(Prepared::Obsolete);
        }
        let is_finding = out.result.kind == ResultKind::CriticalFinding;
        let addressee = if out.result.kind == ResultKind::Withdrawal {
            return Ok(self.withdrawal(to, &case, before, out));
        } else if self.queue.is_deleted(id)? {
            // Somebody has this finding, so it stays listed.
            return Ok(if is_finding { Prepared::Held(Cause::Moved) } else { Prepared::Obsolete });
        } else if let Some(study) = study.as_ref().filter(|_| has_moved && is_finding) {
            return self.queue.redirect(&case, study, entry, self.clock.now()).map(|()| Prepared::Obsolete);
        } else if has_moved {
            return Ok(Prepared::Held(Cause::Moved));
        } else {
            // A move that a restore has lost outweighs the clinician's earlier confirmation.
            let store = &self.queue.store;
            let may_have_moved = (store.last_rollback().is_some()
                || store.restored().is_some_and(|it| it.replayed > 0))
                && catalogue::holds::is_disputed(self.cases.catalogue.view(), &out.result.study)?;
            let is_confirmed = case.state.identity == Identity::Confirmed && !may_have_moved;
            let is_certain = is_confirmed || self.holds(&[Ground::Undoubted(out.result.study.clone())])?;
            let Some(study) = study.filter(|_| is_certain) else { return Ok(Prepared::Held(Cause::InDoubt)) };
            out.add("warning", "提示", if is_confirmed { UNDER_REVIEW } else { "" });
            self.study_addressee(to, &study, before)?
        };
        Ok(addressed(addressee, out))
    }

    fn withdrawal(&self, to: &Destination, case: &Case, before: Option<Addressee>, out: Outgoing) -> Prepared {
        // Nothing was sent, unless a restore has lost the record of it.
        if before.is_none() && self.queue.store.restored().is_none_or(|it| it.at < case.state.requested) {
            return Prepared::Obsolete;
        }
        addressed(before.or_else(|| self.as_requested(to, case)), out)
    }

    /// The withdrawal from the patient before a move, or the finding or report that has followed the study.
    fn of_move(
        &self,
        to: &Destination,
        id: &ConsultationId,
        count: u64,
        finding: Option<EntryId>,
        mut out: Outgoing,
    ) -> Result<Prepared> {
        let Some(case) = self.cases.revalidate(id)? else { return Ok(Prepared::Obsolete) };
        let view = self.cases.catalogue.view();
        let study = catalogue::study(view, &out.result.study)?;
        let has_moved = study.as_ref().map_or(Ok(true), |it| self.has_moved(&case, it))?;
        let before = self.queue.addressees(id.as_bytes())?.remove(&to.name);
        out.study_date.clone_from(&case.state.study().date);
        if out.result.kind == ResultKind::Withdrawal {
            let is_deleted = self.queue.is_deleted(id)?;
            out.add("withdrawal", "撤回说明", if is_deleted { DELETED } else { MOVED });
            return Ok(if has_moved || is_deleted || count > 1 {
                self.withdrawal(to, &case, before, out)
            } else {
                Prepared::Obsolete
            });
        }
        let report = case.state.signed();
        let Some((study, entry)) = study.zip(finding.or_else(|| report.map(|it| it.id))) else {
            return Ok(Prepared::Obsolete);
        };
        let version = report.and_then(|it| it.version);
        let filed = version.map(|it| catalogue::object(view, &report_uids(*id, it).1)).transpose()?.flatten();
        let is_last = self.queue.moves(id)?.is_some_and(|it| it.0 == count && it.1 == study.patient);
        if !is_last || (has_moved && filed.is_none() && finding.is_none()) || !self.describe(&case, entry, &mut out) {
            return Ok(Prepared::Obsolete);
        }
        if !self.holds(&[Ground::Undoubted(out.result.study.clone())])? {
            return Ok(Prepared::Held(Cause::InDoubt));
        }
        out.add("warning", "提示", if has_moved && finding.is_some() { FOLLOWED } else { "" });
        Ok(addressed(self.study_addressee(to, &study, before)?, out))
    }

    /// The present report again, for the patient ID that got it. A later move or version has a result of its own.
    fn of_restated(
        &self,
        to: &Destination,
        id: &ConsultationId,
        (count, entry): (u64, EntryId),
        why: Restatement,
        mut out: Outgoing,
    ) -> Result<Prepared> {
        let (view, uid) = (self.cases.catalogue.view(), out.result.study.clone());
        let Some((case, study)) = self.cases.revalidate(id)?.zip(catalogue::study(view, &uid)?) else {
            return Ok(Prepared::Obsolete);
        };
        let version = case.state.signed().filter(|it| it.id == entry).and_then(|it| it.version);
        let before = self.queue.addressees(id.as_bytes())?.remove(&to.name);
        let Some((version, before)) = version.zip(before) else { return Ok(Prepared::Obsolete) };
        let has_moved = self.has_moved(&case, &study)?;
        let is_last = self.queue.moves(id)?.map_or(!has_moved, |it| it.0 == count && it.1 == study.patient);
        let was_left = has_moved && catalogue::object(view, &report_uids(*id, version).1)?.is_none();
        let is_deleted = catalogue::declared::is_deleted(view, &uid)?;
        let is_due = match why {
            Restatement::Restriction => self.may_be_sensitive(&uid)? && self.may_show_unrestricted(id, to)?,
            Restatement::LateDeletion => is_deleted,
        };
        if !is_due || !is_last || was_left || !self.describe(&case, entry, &mut out) {
            return Ok(Prepared::Obsolete);
        }
        out.study_date.clone_from(&case.state.study().date);
        out.add("warning", "提示", if case.state.identity == Identity::Confirmed { UNDER_REVIEW } else { "" });
        out.add("warning", "提示", if is_deleted { LATE_DELETION } else { "" });
        Ok(addressed(Some(before), out))
    }

    /// A mistaken finding is corrected by another one, because a withdrawal would also remove the order's report.
    fn of_direct(&self, to: &Destination, id: &ConsultationId, revision: u64, mut out: Outgoing) -> Result<Prepared> {
        // Read first, so that a later move makes this revision obsolete.
        let study = catalogue::study(self.cases.catalogue.view(), &out.result.study)?;
        let Some((it, study)) = self.findings.current(id)?.zip(study) else { return Ok(Prepared::Obsolete) };
        let before = self.queue.addressees(id.as_bytes())?.remove(&to.name);
        out.study_date.clone_from(&study.description.study_date);
        if out.result.kind == ResultKind::Withdrawal {
            out.add("withdrawal", "撤回说明", if it.is_study_deleted() { DELETED } else { MOVED });
            // Nothing was sent, unless a restore has lost the record of it.
            let is_unsent = before.is_none() && self.queue.store.restored().is_none_or(|restore| restore.at < it.at);
            return Ok(if is_unsent { Prepared::Obsolete } else { addressed(before, out) });
        }
        if it.revision != revision || it.is_study_deleted() {
            return Ok(Prepared::Obsolete);
        }
        if self.findings.is_in_doubt(&it)? {
            return Ok(Prepared::Held(Cause::InDoubt));
        }
        let mut lines = Vec::new();
        lines.extend(it.last(FindingChange::Withdrawn).map(|entry| format!("{FINDING_WITHDRAWN}{}", entry.note)));
        lines.extend(it.last(FindingChange::Disagreed).map(|entry| format!("{FINDING_DISPUTED}{}", entry.note)));
        let has_followed = lines.is_empty() && it.last(FindingChange::Moved).is_some();
        lines.extend([it.name, it.text]);
        out.add("critical", "危急值", &lines.join("\n"));
        self.attribute(&mut out, &it.by);
        out.add("warning", "提示", if has_followed { FOLLOWED } else { "" });
        Ok(addressed(self.study_addressee(to, &study, before)?, out))
    }

    fn of_recall(&self, to: &Destination, id: &RecognitionId, mut out: Outgoing) -> Result<Prepared> {
        let before = self.queue.addressees(id.as_bytes())?.remove(&to.name);
        let Some((prompt, before)) = self.alerts.book.get(id)?.zip(before) else { return Ok(Prepared::Obsolete) };
        if !is_void(&self.orders.input, &prompt, &before)? {
            return Ok(Prepared::Obsolete);
        }
        out.add("withdrawal", "撤回说明", RECALLED);
        Ok(addressed(Some(before), out))
    }

    /// The patient that the case names, wherever its study is now.
    fn as_requested(&self, to: &Destination, case: &Case) -> Option<Addressee> {
        let (patient, accession) = (patient_of(case), case.state.study().accession.clone());
        let filed = LocalPatient::of(&patient.issuer, &patient.patient_id);
        self.orders.input.filed_as(to.site.as_str(), &filed).filter(|it| self.is_known_at(to, it))?;
        let patient = PatientRecord { issuer: to.issuer.clone(), ..patient };
        Some(Addressee { patient, accession, ..Addressee::default() })
    }

    fn attribute(&self, out: &mut Outgoing, by: &Person) {
        out.by.clone_from(&by.name);
        out.add("hospital", "诊断机构", &self.cases.ledger.site_name(&by.site));
    }

    /// Adds what an entry says, and returns whether that still needs telling.
    fn describe(&self, case: &Case, id: EntryId, out: &mut Outgoing) -> bool {
        let Some(entry) = case.entries().find(|it| it.id == id) else { return false };
        if let Some(it) = case.state.reports.iter().find(|it| it.id == id) {
            let Some(signer) = it.signer.as_ref().filter(|_| !it.is_withdrawn) else { return false };
            out.version = it.version;
            out.add("findings", "影像所见", &it.report.text.findings);
            out.add("impression", "诊断意见", &it.report.text.impression);
            out.add("advice", "建议", &it.report.text.advice);
            out.add("reason", "更正原因", &it.report.reason);
            out.add("author", "报告医师", &it.author.name);
            self.attribute(out, signer);
        } else if let Some(it) = case.state.critical.iter().find(|it| it.id == id) {
            out.add("critical", "危急值", format!("{}\n{}", it.name, it.text).trim());
            self.attribute(out, &it.by);
        } else if let Some(Remark::ReportWithdrawn(version)) = Remark::of(entry) {
            out.version = Some(version);
            out.add("withdrawal", "撤回说明", WITHDRAWN);
        }
        if out.result.kind != ResultKind::Withdrawal && !out.sections.is_empty() && case.was_incomplete(id) {
            out.add("warning", "提示", INCOMPLETE);
        }
        !out.sections.is_empty()
    }

    fn of_decision(
        &self,
        to: &Destination,
        id: &RecognitionId,
        grounds: &[Ground],
        mut out: Outgoing,
    ) -> Result<Prepared> {
        let Some(prompt) = self.alerts.book.get(id)? else { return Ok(Prepared::Obsolete) };
        let Some(decision) = &prompt.decision else { return Ok(Prepared::Obsolete) };
        let (study, is_acceptance) = (&decision.study, decision.reason.is_none());
        if !self.holds(grounds)? || (is_acceptance && !self.alerts.changes.may_cite(&prompt, study)?) {
            return Ok(Prepared::Held(Cause::InDoubt));
        }
        let ids = ids_of(&self.orders.input, &prompt)?;
        let (orders, is_part) = self.orders.prompted(id, &ids)?;
        let Some(to) = self.addressee(to, &ids, &orders) else {
            return Ok(Prepared::Held(Cause::NoPatientId));
        };
        // A HIS that cancels an accepted order must not cancel its other examinations.
        let accepted = if is_part { "部分互认" } else { "互认" };
        out.add("decision", "互认结果", if is_acceptance { accepted } else { "不互认" });
        out.add("item_code", "项目编码", &prompt.item.code);
        out.add("item", "项目名称", &prompt.item.name);
        if let Some(code) = &decision.reason {
            let settings = self.standards.settings()?;
            out.add("reason_code", "不互认原因编码", code);
            out.add("reason", "不互认原因", settings.value.reason(code).map_or("", |it| it.name.as_str()));
        } else {
            out.add("hospital", "检查机构", &self.cases.ledger.site_name(&study.site));
            out.add("study_date", "检查日期", &study.date.map(|it| it.compact()).unwrap_or_default());
            out.add("study_uid", "检查实例号", study.uid.as_str());
        }
        out.add("note", "备注", &decision.note);
        if self.alerts.book.all_decisions(id)?.len() > 1 {
            out.add("warning", "提示", "医师已更正此前的互认结果，请以本条为准。");
        }
        Ok(Prepared::Ready(Box::new(Outgoing { to, by: decision.by.clone(), ..out })))
    }
}
