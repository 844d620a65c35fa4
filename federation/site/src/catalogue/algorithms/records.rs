//! The records of algorithms. They are stored as postcard, so the order of fields and variants is frozen.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;

use crate::catalogue::{LocalPatient, ObjectRecord, StudyRecord};

/// Whose work the results support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    Diagnosis,
    Quality,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    Visible,
    /// Its results are counted, and shown to nobody.
    Shadow,
    Stopped,
}

/// Which series an algorithm gets. An empty list of words matches everything.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Rule {
    /// One or several, in upper case.
    pub modality: String,
    /// One of them is in the study's description or the body part.
    pub study_words: Vec<String>,
    pub series_words: Vec<String>,
    pub images_min: u32,
    pub thickness_max_um: Option<u32>,
}

impl Rule {
    pub fn modalities(&self) -> impl Iterator<Item = &str> {
        self.modality.split([',', '，', '、', ';', '/', '\\', ' ']).filter(|it| !it.is_empty())
    }

    /// Hospitals say DR and MRI, which devices do not send.
    pub fn takes(&self, modality: &str) -> bool {
        self.modalities().any(|it| it == modality || matches!((it, modality), ("DR", "DX" | "CR") | ("MRI", "MR")))
    }
}

/// One version of an algorithm at one site.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Algorithm {
    pub site: SiteId,
    pub name: String,
    pub version: String,
    /// Its number as a medical device.
    pub registration: String,
    pub task: Task,
    pub mode: Mode,
    /// The AE title of a registered device.
    pub device: String,
    /// The path of STOW-RS at the device's address. Empty for C-STORE.
    pub stow_path: String,
    /// The name of the token with which it uploads results, if it does.
    pub token: String,
    pub rule: Rule,
    pub deadline_s: u32,
    /// The code values in a structured report that flag its job.
    pub alert_codes: Vec<String>,
    /// Its results may also reach this node through a PACS.
    pub sends_to_pacs: bool,
    /// AE titles, model names and series descriptions that never stand for a result.
    pub trusted_sources: Vec<String>,
    /// Words, series numbers and UID roots that tell its images from the scanner's.
    pub result_marks: Vec<String>,
}

impl Algorithm {
    pub fn id(&self) -> String {
        let name = [self.site.as_str(), self.name.as_str(), self.version.as_str()].join("\0");
        hex::encode(&blake3::hash(name.as_bytes()).as_bytes()[..8])
    }

    pub fn label(&self) -> String {
        format!("{} {}", self.name, self.version)
    }

    /// Whether a site's user is this algorithm's token.
    pub fn has_token(&self, site: &str, user: &str) -> bool {
        self.site.as_str() == site && user.strip_suffix("@token") == Some(self.token.as_str())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    Undelivered,
    Refused,
    Unanswered,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub is_accepted: bool,
    pub by: String,
    pub at_ms: u64,
}

/// One run of an algorithm on a study. It holds a name, so there is no `Debug`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub study: String,
    /// Counts a study's jobs from 1.
    pub number: u32,
    pub site: SiteId,
    pub patient: LocalPatient,
    pub patient_name: String,
    /// The algorithm's ID. Empty for a series of uncertain origin.
    pub algorithm: String,
    pub label: String,
    pub task: Task,
    pub is_shadow: bool,
    /// A hash of the images' hashes.
    pub input: [u8; 32],
    /// When the study was complete.
    pub created_ms: u64,
    pub due_ms: u64,
    pub attempts: u32,
    pub retry_ms: u64,
    pub sent_ms: Option<u64>,
    pub answered_ms: Option<u64>,
    pub results: u32,
    /// Its images have changed, or its algorithm was stopped. That is no failure.
    pub is_cancelled: bool,
    pub failure: Option<Failure>,
    /// A suspected critical finding, or a quality defect.
    pub is_flagged: bool,
    pub verdict: Option<Verdict>,
    /// The AE titles and token users that the algorithm had at the attempts. They outlast its settings.
    pub senders: Vec<String>,
}

impl Job {
    /// The job that follows `earlier` others, as yet without an algorithm.
    pub(crate) fn new(
        site: SiteId,
        study: &StudyRecord,
        earlier: usize,
        task: Task,
        input: [u8; 32],
        now_ms: u64,
    ) -> Self {
        Self {
            study: study.description.study.clone(),
            number: earlier as u32 + 1,
            site,
            patient: study.patient.clone(),
            patient_name: study.description.patient_name.clone(),
            algorithm: String::new(),
            label: String::new(),
            task,
            is_shadow: false,
            input,
            created_ms: now_ms,
            due_ms: now_ms,
            attempts: 0,
            retry_ms: 0,
            sent_ms: None,
            answered_ms: None,
            results: 0,
            is_cancelled: false,
            failure: None,
            is_flagged: false,
            verdict: None,
            senders: Vec::new(),
        }
    }

    /// It holds a series that may or may not be an algorithm's.
    pub fn is_uncertain(&self) -> bool {
        self.algorithm.is_empty()
    }

    pub fn is_open(&self) -> bool {
        !self.is_cancelled && self.failure.is_none() && (self.sent_ms.is_none() || self.answered_ms.is_none())
    }

    /// A decision is final, except that a doctor's document which was taken for a result can still be added.
    pub fn may_become(&self, is_accepted: bool) -> bool {
        self.verdict.is_none() || (self.is_uncertain() && is_accepted && !self.is_accepted())
    }

    pub fn is_accepted(&self) -> bool {
        self.verdict.as_ref().is_some_and(|it| it.is_accepted)
    }

    /// Whether the study still has the patient whom the results name. Nothing would make a held series again, so it stays.
    pub fn fits(&self, study: &StudyRecord) -> bool {
        self.is_uncertain() || (self.patient == study.patient && self.patient_name == study.description.patient_name)
    }
}

/// What a result says. A picture or a segmentation says nothing.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Content {
    pub text: String,
    /// Another node could take it for a doctor's report.
    pub resembles_report: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Output {
    pub job: u32,
    pub object: ObjectRecord,
    /// `None` until it has been read.
    pub content: Option<Content>,
    /// It was added to its study.
    pub is_filed: bool,
}

/// The totals of one version. Times count from a study's completion.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Figures {
    pub jobs: u64,
    pub sent: u64,
    pub sending_ms: u64,
    pub answered: u64,
    pub answering_ms: u64,
    pub failed: u64,
    pub last_failure: Option<Failure>,
    pub flagged: u64,
    pub accepted: u64,
    pub rejected: u64,
}

impl Figures {
    /// Counts what has happened to a job between two of its states.
    pub(super) fn add(&mut self, old: &Job, new: &Job) {
        if let (None, Some(at_ms)) = (old.sent_ms, new.sent_ms) {
            self.sent += 1;
            self.sending_ms += at_ms.saturating_sub(new.created_ms);
        }
        if let (None, Some(at_ms)) = (old.answered_ms, new.answered_ms) {
            self.answered += 1;
            self.answering_ms += at_ms.saturating_sub(new.created_ms);
        }
        if old.failure.is_none() && new.failure.is_some() {
            self.failed += 1;
            self.last_failure = new.failure;
        }
        if let (None, Some(verdict)) = (&old.verdict, &new.verdict) {
            self.accepted += u64::from(verdict.is_accepted);
            self.rejected += u64::from(!verdict.is_accepted);
        }
        self.flagged += u64::from(new.is_flagged && !old.is_flagged);
    }
}
