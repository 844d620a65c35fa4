//! Orders the reports, corrections and withdrawals that a reporting system sends, however they arrive.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_policy::internal::is_placeholder_number;

use super::{Reports, current};
use crate::catalogue::{self, ObjectRecord, Retirement, StudyRecord, retired};
use crate::store::{OwnStudy, tables};
use crate::{Caller, Result, lock};

/// The title of a report that states none. A correction's begins with it.
pub const DEFAULT_TITLE: &str = "影像检查报告";
/// Messages that are remembered for one study.
const MESSAGES_MAX: usize = 1_000;

tables! {
    /// Study UID and patient ID: a reporting system's messages, without their text.
    REPORT_FEED: Table<StudyRecord, Vec<FeedMessage>> {
        number: Prefix::ReportFeed, scope: Node, key: By(name), format: Frozen, indexes: [], owner: Study,
        restore: Awaited, correction: Checked,
        deletion: With(|store, study: &OwnStudy| under_each_patient(&**store.engine(), &study.0)?),
    }
}

/// A study as it is filed, and as it was before each move.
fn under_each_patient(view: &dyn tessera_storage::engine::View, uid: &str) -> Result<Vec<StudyRecord>> {
    let mut all = Vec::from_iter(catalogue::study(view, uid)?);
    for (_, original) in catalogue::removal::other_versions(view, uid)? {
        let patient = catalogue::patient_of(&original.description);
        if all.iter().all(|it| it.patient != patient) {
            all.extend(all.first().cloned().map(|it| StudyRecord { patient, ..it }));
        }
    }
    Ok(all)
}

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedKind {
    Final,
    Correction,
    Withdrawal,
}

/// What a message says about one order's report. The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct FeedMessage {
    pub kind: FeedKind,
    /// The accession, filler and placer numbers and the procedure, since a study can have several orders. Further
    /// lines of the procedure tell reports with one code apart: its text, and then any IDs.
    pub order: [String; 4],
    /// When the report got its status, and when the message was made: `YYYYMMDDHHMMSS` or empty.
    pub issued: String,
    pub sent: String,
    pub received_ms: u64,
    /// A hash of the report's contents.
    pub content: [u8; 32],
    /// The SOP Instance UIDs under which they are stored.
    pub objects: Vec<String>,
}

/// What to do with an arriving report.
#[derive(Debug, PartialEq)]
pub enum Admission {
    Attach {
        replaces: Vec<ObjectRecord>,
        /// The same text was signed again, so an earlier withdrawal does not apply to it.
        is_reissued: bool,
    },
    Withdrawn,
    /// Its correction arrived first.
    Replaced,
}

/// A placeholder states nothing, although releases up to 0.4 stored it as a number.
fn agree((one, other): (&str, &str)) -> bool {
    one == other || is_placeholder_number(one) || is_placeholder_number(other)
}

impl FeedMessage {
    fn has_placeholder(&self) -> bool {
        let mut numbers = self.order.iter().flat_map(|part| part.lines());
        numbers.any(|number| !number.is_empty() && is_placeholder_number(number))
    }

    fn has_same_numbers(&self, other: &Self) -> bool {
        self.order.iter().zip(&other.order).all(|(one, other)| one.lines().zip(other.lines()).take(1).all(agree))
    }

    fn is_same_order(&self, other: &Self) -> bool {
        let mut parts = self.order[3].lines().zip(other.order[3].lines()).skip(1);
        // A text begins with its side, which not every message states.
        let is_same_text = parts.next().is_none_or(|(one, other)| one.ends_with(other) || other.ends_with(one));
        self.has_same_numbers(other) && is_same_text && parts.all(agree)
    }

    /// Whether it is about another report with the same code and numbers.
    fn is_twin(&self, other: &Self) -> bool {
        self.has_same_numbers(other) && !self.is_same_order(other)
    }

    /// By the first of their times that both state and that differs.
    fn precedes(&self, other: &Self) -> bool {
        let mut times = [(&self.issued, &other.issued), (&self.sent, &other.sent)].into_iter();
        let telling = times.find(|(one, other)| !one.is_empty() && !other.is_empty() && one != other);
        telling.map_or(self.received_ms <= other.received_ms, |(one, other)| one < other)
    }

    /// Whether nothing shows that this report was signed after the other message.
    fn may_precede(&self, other: &Self) -> bool {
        match self.issued.is_empty() || other.issued.is_empty() {
            true => self.sent <= other.sent,
            false => self.issued <= other.issued,
        }
    }
}

fn is_written_here(object: &ObjectRecord) -> bool {
    object.description.manufacturer == "Tessera"
}

/// A message has at most one text, beside its files.
fn is_text(object: &ObjectRecord) -> bool {
    object.description.modality != "DOC"
}

/// Of these final reports, each with its time, the SOP Instance UIDs of those that a correction of release 0.2 replaced.
/// It named neither its order nor its predecessors, so it replaces a report only if that was the feed's only one.
pub(super) fn corrected_without_reference(mut reports: Vec<(&ObjectRecord, String)>) -> Vec<String> {
    let suffix = |it: &ObjectRecord| it.description.series_description.strip_prefix(DEFAULT_TITLE).map(str::to_owned);
    let is_correction = |it: &ObjectRecord| suffix(it).is_some_and(|it| it.starts_with("（更正 "));
    reports.retain(|(it, _)| is_written_here(it) && it.description.device_model.is_empty());
    reports.retain(|(it, _)| is_correction(it) || it.description.series_description == DEFAULT_TITLE);
    let mut issues = BTreeMap::<_, Vec<&ObjectRecord>>::new();
    for (object, issued) in reports {
        issues.entry((issued, suffix(object))).or_default().push(object);
    }
    let (mut standing, mut replaced) = (Vec::<Vec<&ObjectRecord>>::new(), Vec::new());
    for issue in issues.into_values() {
        let is_only = standing.len() == 1 && standing[0].iter().filter(|it| is_text(it)).count() <= 1;
        if is_only && issue.iter().copied().any(is_correction) {
            replaced.extend(standing.remove(0).iter().map(|it| it.description.sop_instance.clone()));
        }
        standing.push(issue);
    }
    replaced
}

/// The messages about one patient do not apply after a move to another.
fn name(study: &StudyRecord) -> Vec<u8> {
    [&*study.description.study, &study.patient.issuer, &study.patient.patient_id].join("\0").into_bytes()
}

/// The stored texts, withdrawn or not, that a report may repeat. A correction with another time is a new version.
pub fn texts_before(reports: &Reports, study: &StudyRecord, report: &FeedMessage) -> Result<Vec<ObjectRecord>> {
    let mut alike = reports.messages(study)?;
    alike.retain(|earlier| earlier.kind == report.kind && earlier.is_same_order(report));
    alike.retain(|earlier| earlier.kind == FeedKind::Final || earlier.issued == report.issued);
    let view = reports.catalogue.view();
    let mut objects = Vec::new();
    for sop in alike.iter().flat_map(|earlier| &earlier.objects) {
        match retired::get(view, &study.description.study, sop)? {
            Some(retired) => objects.push(retired.object),
            None => objects.extend(catalogue::object(view, sop)?),
        }
    }
    objects.retain(is_text);
    Ok(objects)
}

/// The study's last message about the same report, if that was filed under a placeholder for one of its numbers.
pub fn last_under_placeholder(
    reports: &Reports,
    study: &StudyRecord,
    report: &FeedMessage,
) -> Result<Option<FeedMessage>> {
    let mut alike = reports.messages(study)?;
    alike.retain(|earlier| earlier.has_placeholder() && earlier.is_same_order(report));
    Ok(alike.into_iter().max_by_key(|earlier| (earlier.sent.clone(), earlier.received_ms)))
}

impl Reports {
    /// A study's messages. Reports with the default title that came before any of them count as one of any order.
    fn messages(&self, study: &StudyRecord) -> Result<Vec<FeedMessage>> {
        if let Some(messages) = REPORT_FEED.get(&self.store, study)? {
            return Ok(messages);
        }
        let mut earlier = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        earlier.retain(|it| is_written_here(it) && it.description.series_description.starts_with(DEFAULT_TITLE));
        let message = |it: ObjectRecord| FeedMessage {
            kind: if it.description.series_description.contains("（更正") {
                FeedKind::Correction
            } else {
                FeedKind::Final
            },
            order: Default::default(),
            issued: String::new(),
            sent: String::new(),
            received_ms: it.receipt.received_ms,
            content: it.hash,
            objects: vec![it.description.sop_instance],
        };
        Ok(earlier.into_iter().map(message).collect())
    }

    /// Remembers a message, after [`Self::admit`], with the objects that were stored for it.
    pub fn note(&self, study: &StudyRecord, message: FeedMessage) -> Result<()> {
        let _noting = lock(&self.noting);
        let mut all = self.messages(study)?;
        all.retain(|it| {
            it.order.iter().any(|it| !it.is_empty()) || !it.objects.iter().any(|it| message.objects.contains(it))
        });
        let identity =
            |it: &FeedMessage| (it.kind, it.content, it.order.clone(), it.issued.clone(), it.objects.clone());
        let is_repeat = |it: &FeedMessage| {
            identity(it) == identity(&message)
                && (it.kind != FeedKind::Withdrawal || it.received_ms == message.received_ms)
        };
        if !all.iter().any(is_repeat) {
            all.drain(..all.len().saturating_sub(MESSAGES_MAX - 1));
            all.push(message);
        }
        REPORT_FEED.write(&self.store, study, &all).map(drop)
    }

    /// The objects that a message replaces. `None` for a correction that fits several reports, or only nearly fits one.
    fn corrected(&self, study: &StudyRecord, message: &FeedMessage) -> Result<Option<Vec<ObjectRecord>>> {
        if message.kind != FeedKind::Correction {
            return Ok(Some(Vec::new()));
        }
        let all = self.messages(study)?;
        let earlier = all.iter().filter(|it| it.kind != FeedKind::Withdrawal && it.precedes(message));
        let (meant, mut others): (Vec<&FeedMessage>, Vec<&FeedMessage>) =
            earlier.partition(|it| it.is_same_order(message));
        let is_near_miss = meant.is_empty() && others.iter().any(|it| it.is_twin(message));
        others.retain(|own| {
            !all.iter().any(|it| {
                it.kind != FeedKind::Final && it.content != own.content && it.is_same_order(own) && own.precedes(it)
            })
        });
        let (view, mut objects, mut unnumbered) = (self.catalogue.view(), Vec::<ObjectRecord>::new(), 0_usize);
        // Withdrawn reports count too, or withdrawing the one that was meant would turn the correction on the other.
        let has_twins = meant.iter().any(|one| meant.iter().any(|other| one.is_twin(other)));
        for report in meant {
            let is_of_release_0_2 = report.sent.is_empty() && report.order.iter().all(String::is_empty);
            for sop in &report.objects {
                let object = catalogue::object(view, sop)?;
                unnumbered += usize::from(
                    is_of_release_0_2 && report.kind == FeedKind::Final && object.as_ref().is_none_or(is_text),
                );
                objects.extend(object);
            }
        }
        // Two reports with the same text are one object, which stays while either stands.
        let had_objects = !objects.is_empty();
        objects.retain(|object| !others.iter().any(|it| it.objects.contains(&object.description.sop_instance)));
        let is_shared = had_objects && objects.is_empty();
        Ok((!is_near_miss && !is_shared && !has_twins && unnumbered <= 1).then_some(objects))
    }

    /// Whether a person must say which report a correction replaces. Until then it replaces none.
    pub fn is_ambiguous(&self, study: &StudyRecord, message: &FeedMessage) -> Result<bool> {
        Ok(self.corrected(study, message)?.is_none())
    }

    /// The UIDs of the versions before a correction. It needs its own, even where it restores their text.
    pub fn outdated_by(&self, study: &StudyRecord, report: &FeedMessage) -> Result<Vec<String>> {
        let mut earlier = if report.kind == FeedKind::Correction { self.messages(study)? } else { Vec::new() };
        earlier.retain(|it| !it.objects.is_empty() && it.is_same_order(report) && it.precedes(report));
        let is_outdated =
            |own: &&FeedMessage| earlier.iter().any(|it| it.content != report.content && own.precedes(it));
        Ok(earlier.iter().filter(is_outdated).flat_map(|it| it.objects.clone()).collect())
    }

    /// Whether a correction that counts as withdrawn may be meant to stand, because no withdrawal was sent after it.
    pub fn may_reinstate(&self, study: &StudyRecord, report: &FeedMessage) -> Result<bool> {
        let is_later =
            |it: &FeedMessage| it.kind == FeedKind::Withdrawal && it.is_same_order(report) && it.sent > report.sent;
        Ok(report.kind == FeedKind::Correction
            && (report.sent.is_empty() || !self.messages(study)?.iter().any(is_later)))
    }

    /// Whether a report with this text may be a withdrawn one that is sent again. Releases before 0.4 read tables and
    /// runs of blanks differently, so their hashes do not tell.
    pub fn may_repeat_withdrawn(&self, study: &StudyRecord, report: &FeedMessage, text: &str) -> Result<bool> {
        let has_layout = text.contains(['\t', '│']) || text.lines().any(|line| line.trim().contains("  "));
        let mut alike = if has_layout { self.messages(study)? } else { Vec::new() };
        alike.retain(|it| it.kind == report.kind && it.issued == report.issued && it.is_same_order(report));
        if alike.iter().any(|it| it.content == report.content) {
            return Ok(false);
        }
        alike.iter().flat_map(|it| &it.objects).try_fold(false, |any, sop| {
            Ok(any || retired::get(self.catalogue.view(), &study.description.study, sop)?.is_some())
        })
    }

    /// Decides on a final or corrected report.
    pub fn admit(&self, study: &StudyRecord, report: &FeedMessage) -> Result<Admission> {
        let messages = self.messages(study)?.into_iter().filter(|it| it.is_same_order(report));
        let (withdrawals, reports): (Vec<_>, Vec<_>) = messages.partition(|it| it.kind == FeedKind::Withdrawal);
        let mut same = reports.iter().filter(|it| it.content == report.content);
        // A repeat is judged as its original, whenever it was sent.
        let original = same.clone().find(|it| it.kind == report.kind && it.issued == report.issued);
        let judged = original.unwrap_or(report);
        for sop in &judged.objects {
            if retired::get(self.catalogue.view(), &study.description.study, sop)?
                .is_some_and(|it| it.why == Retirement::Withdrawn)
            {
                return Ok(Admission::Withdrawn);
            }
        }
        // A withdrawal or correction that came before any report has overtaken the first one.
        let first = reports.iter().find(|it| it.kind == FeedKind::Final || it.precedes(judged));
        let is_first = judged.kind == FeedKind::Final && first.is_none_or(|it| std::ptr::eq(it, judged));
        if withdrawals.iter().any(|it| judged.precedes(it) || (is_first && judged.may_precede(it))) {
            return Ok(Admission::Withdrawn);
        }
        let is_correction = |it: &&FeedMessage| it.kind == FeedKind::Correction && it.content != report.content;
        // Without a time of its own, a correction may restore an earlier text.
        let latest = if report.kind == FeedKind::Correction { report } else { judged };
        if reports.iter().filter(is_correction).any(|it| latest.precedes(it) && latest.received_ms != it.received_ms) {
            return Ok(Admission::Replaced);
        }
        let replaces = self.corrected(study, report)?.unwrap_or_default();
        let is_later = |it: &FeedMessage| !it.issued.is_empty() && it.issued < report.issued;
        Ok(Admission::Attach { replaces, is_reissued: same.any(is_later) || withdrawals.iter().any(is_later) })
    }

    /// Withdraws an order's reports, including those that have yet to arrive. Returns whether a person must look at
    /// the study, because a report remains that the sender may have meant.
    pub async fn withdraw_order(&self, caller: &Caller, study: &StudyRecord, withdrawal: FeedMessage) -> Result<bool> {
        let (uid, mut meant) = (&study.description.study, self.messages(study)?);
        meant.retain(|it| it.kind != FeedKind::Withdrawal && it.is_same_order(&withdrawal) && it.precedes(&withdrawal));
        self.note(study, withdrawal)?;
        let sops = meant.iter().flat_map(|it| it.objects.clone()).collect();
        self.retire(caller, uid, sops, "withdrawn by the reporting system".into()).await?;
        let (objects, images) = (catalogue::objects_of(self.catalogue.view(), uid, None)?, self.images.clone());
        let remains =
            move || Ok(current(&*images, &objects)?.iter().any(|it| meant.is_empty() || !is_written_here(it)));
        self.runtime.offload(remains).await
    }

    /// A report's UID, with those of its message's other formats and of the reports that the message corrected.
    pub(super) fn sent_with(&self, study: &StudyRecord, report: &ObjectRecord) -> Result<Vec<String>> {
        let (all, sop) = (self.messages(study)?, &report.description.sop_instance);
        let Some(own) = all.iter().find(|it| it.objects.contains(sop)) else { return Ok(vec![sop.clone()]) };
        let corrected = self.corrected(study, own)?.unwrap_or_default();
        Ok(corrected.into_iter().map(|it| it.description.sop_instance).chain(own.objects.clone()).collect())
    }
}
