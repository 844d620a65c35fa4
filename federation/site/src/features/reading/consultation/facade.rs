//! The public face of the services. It decides nothing: each method is described where it is implemented.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock, Weak};

use tessera_consensus::{NodeId, SiteId};
use tessera_federation::ConsultationId;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::findings::DirectFindings;
use super::meetings::wire::Command;
use super::meetings::{Live, MeetingStep};
use super::routing::candidates::Rosters;
use super::signatures::{ReportSignature, Signer};
use super::wire::{Attachment, Person, SigningDisplay, Study, Text};
use super::{
    Alert, Appraisal, Case, CaseBook, CaseExchange, CaseFigures, CaseFilter, CaseImages, CasePage, CaseReports,
    CaseWriter, Cases, Charge, DisplayCheck, DisplayStanding, DisplayState, Draft, Emergencies, Evidence, Experts,
    Figures, File, Group, IssuedReport, List, Mark, Meetings, Monitor, NewCase, NewMaterial, Notice, OutcomeTable,
    ReportFiler, Requests, Routing, Signing, Step, Steps, Submission, Summons, Template, Triage, Warning, Worklists,
    Workstation,
};
use crate::catalogue::{ObjectRecord, StudyGuard, StudyRecord};
use crate::features::accounts::Namesake;
use crate::features::identity::PatientRecord;
use crate::features::laboratory::{Laboratory, Reported};
use crate::features::messages::MessageHandler;
use crate::features::orders::Referral;
use crate::features::prefetch::PrefetchQueue;
use crate::ports::{OnProgress, Priority};
use crate::{Caller, Result};

/// The services of consultations. Each uses only those that are listed before it.
pub struct Consultations {
    pub book: Arc<CaseBook>,
    pub writer: CaseWriter,
    pub laboratory: Arc<Laboratory>,
    /// Takes the prefetches. [`Site::start`](crate::Site::start) sets the site's own queue, unless another was set.
    pub queue: OnceLock<Weak<dyn PrefetchQueue>>,
    /// The time between tallies to regulators; a day unless it is set before the site starts.
    pub tally_interval_ms: OnceLock<u64>,
    /// Unless it is set, this node's doctors sign with their accounts only.
    pub signer: OnceLock<Arc<dyn Signer>>,
    pub(crate) cases: Arc<Cases>,
    pub(crate) experts: Arc<Experts>,
    pub(crate) routing: Arc<Routing>,
    pub(crate) images: Arc<CaseImages>,
    pub(crate) signing: Arc<Signing>,
    pub(crate) reports: Arc<CaseReports>,
    pub(crate) steps: Arc<Steps>,
    pub(crate) findings: Arc<DirectFindings>,
    pub(crate) triage: Arc<Triage>,
    pub(crate) worklists: Arc<Worklists>,
    pub(crate) requests: Arc<Requests>,
    pub(crate) meetings: Arc<Meetings>,
    pub(crate) exchange: Arc<CaseExchange>,
    pub(crate) figures: Arc<CaseFigures>,
    pub(crate) monitor: Arc<Monitor>,
}

/// Each method takes `&self`, and calls the service's method of the same name.
macro_rules! forward {
    ($($service:ident {
        $(fn $name:ident($($argument:ident: $type:ty),*) -> $output:ty;)*
        $(async fn $async_name:ident($($async_argument:ident: $async_type:ty),*) -> $async_output:ty;)*
    })*) => {
        impl Consultations {$(
            $(pub fn $name(&self, $($argument: $type),*) -> $output {
                self.$service.$name($($argument),*)
            })*
            $(pub async fn $async_name(&self, $($async_argument: $async_type),*) -> $async_output {
                self.$service.$async_name($($async_argument),*).await
            })*
        )*}
    };
}

forward! {
    cases {
        fn concealed(caller: &Caller, case: &Case) -> Option<Arc<Case>>;
        fn has_attachment(case: &Case, attachment: &Attachment) -> Result<bool>;
        fn study_of(case: &Case) -> Result<Option<StudyRecord>>;
        fn are_reported(studies: &[String]) -> Result<bool>;
        fn revalidate(id: &ConsultationId) -> Result<Option<Arc<Case>>>;
        fn moved_study(case: &Case) -> Result<Option<StudyRecord>>;
        fn is_misattributed(case: &Case) -> Result<bool>;
        fn admit(caller: &Caller, id: &str) -> Result<()>;
        fn find(caller: &Caller, id: &str) -> Result<Arc<Case>>;
        fn steps_open_to(caller: &Caller, case: &Case) -> Vec<&'static str>;
        async fn attachment(caller: &Caller, id: &str, name: &str) -> Result<File>;
        async fn take_results(program: &Caller, patient: &PatientRecord, reported: Vec<Reported>)
            -> Result<Vec<&'static str>>;
        async fn read(caller: &Caller, id: &str) -> Result<Arc<Case>>;
    }
    experts {
        fn partners(site: &SiteId) -> Result<BTreeSet<SiteId>>;
        fn rosters() -> Result<Rosters>;
        fn minute_of_week() -> Result<u16>;
    }
    images {
        fn is_here(caller: &Caller, study: &Study) -> Result<bool>;
        fn is_current(caller: &Caller, study: &Study) -> Result<bool>;
        fn study(caller: &Caller, id: &str, uid: &str) -> Result<Study>;
        fn note_image_sent(caller: &Caller, study: &str, holder: Option<&SiteId>) -> Result<()>;
        async fn fetch(caller: &Caller, id: &str, uid: &str, progress: OnProgress) -> Result<()>;
        async fn fetch_locked(caller: &Caller, id: &str, priority: Priority, progress: OnProgress, lock: &StudyGuard)
            -> Result<()>;
    }
    signing {
        fn signature(case: &Case, report: &IssuedReport) -> Result<Option<ReportSignature>>;
        fn awaits_signature(case: &Case, version: u32) -> bool;
        fn signing_awaits_protocol() -> bool;
        fn may_sign(caller: &Caller, case: &Case, report: &IssuedReport, present: &ReportSignature) -> bool;
        fn overdue_signatures(caller: &Caller) -> Result<usize>;
        async fn sign_again(caller: &Caller, id: &str, version: u32) -> Result<Arc<Case>>;
    }
    reports {
        fn draft(caller: &Caller, case: &Case) -> Result<Option<Draft>>;
        fn marks(caller: &Caller, case: &Case) -> Result<Vec<Mark>>;
        fn check_report(caller: &Caller, id: &str, text: &Text, is_viewed: bool) -> Result<Vec<Warning>>;
        fn templates(caller: &Caller, is_shared: bool) -> Result<Vec<Template>>;
        fn may_share_templates(caller: &Caller) -> Result<bool>;
        fn display_checks(caller: &Caller) -> Result<Vec<(DisplayState, DisplayCheck)>>;
        fn display_standing(caller: &Caller, at: &Workstation, case: Option<&Case>) -> Result<DisplayStanding>;
        fn signing_display(case: &Case, report: &IssuedReport) -> Result<Option<SigningDisplay>>;
        async fn check_display(caller: &Caller, at: &Workstation, name: &str, digits: [&str; 2], is_clear: bool)
            -> Result<()>;
        async fn submit_at(caller: &Caller, id: &str, report: Submission, revision: Option<u32>, at: Option<&Workstation>)
            -> Result<(bool, Vec<Warning>)>;
        async fn dispute_evidence(caller: &Caller, id: &str) -> Result<Evidence>;
        async fn save_draft(caller: &Caller, id: &str, edited: Draft) -> Result<Draft>;
        async fn evidence_copies(caller: &Caller, id: &str) -> Result<Vec<Vec<ObjectRecord>>>;
        async fn change_marks(caller: &Caller, id: &str, saved: Option<Mark>, removed: Option<&str>)
            -> Result<Vec<Mark>>;
        async fn submit(caller: &Caller, id: &str, submission: Submission) -> Result<(bool, Vec<Warning>)>;
        async fn submit_from(caller: &Caller, id: &str, submission: Submission, revision: Option<u32>)
            -> Result<(bool, Vec<Warning>)>;
        async fn change_template(caller: &Caller, is_shared: bool, old: Option<Template>, new: Option<Template>)
            -> Result<()>;
    }
    steps {
        async fn act(caller: &Caller, id: &str, step: Step) -> Result<Arc<Case>>;
        async fn appraise(caller: &Caller, id: &str, appraisal: Appraisal, text: &str) -> Result<Arc<Case>>;
    }
    worklists {
        fn waiting_for(caller: &Caller) -> super::WaitingCases;
        fn workload(caller: &Caller) -> Result<super::Workload>;
        fn summons(notice: &Notice) -> Result<Option<Summons>>;
        fn alarm_ticket(caller: &Caller) -> String;
        fn alarm(ticket: &str) -> Result<Option<usize>>;
        fn emergencies(ticket: &str) -> Result<Emergencies>;
        fn alerts(caller: &Caller, case: &Case) -> BTreeSet<Alert>;
        fn row_alerts(caller: &Caller, case: &Case) -> BTreeSet<Alert>;
        fn alerting(caller: &Caller) -> Vec<Arc<Case>>;
        fn first_alerting(caller: &Caller, limit: usize) -> (Vec<Arc<Case>>, [u32; 2]);
        fn pressing(caller: &Caller, list: List) -> Vec<Arc<Case>>;
        fn page(caller: &Caller, list: List, is_all: bool, cursor: Option<u64>) -> Result<CasePage>;
        fn search(caller: &Caller, list: List, is_all: bool, cursor: Option<u64>, filter: &CaseFilter)
            -> Result<CasePage>;
        fn pooled(caller: &Caller) -> Result<Vec<Arc<Case>>>;
        fn pooled_count(caller: &Caller) -> Result<usize>;
        fn assigned_count(caller: &Caller) -> usize;
        async fn await_details(caller: &Caller, case: Arc<Case>) -> Result<Arc<Case>>;
        async fn claim(caller: &Caller, id: &ConsultationId) -> Result<()>;
        async fn take(caller: &Caller, id: &str) -> Result<Arc<Case>>;
        async fn next_case(caller: &Caller, after: Option<&str>, filter: &CaseFilter, is_ahead: bool)
            -> Result<Option<Arc<Case>>>;
    }
    requests {
        fn held(caller: &Caller) -> Result<Vec<StudyRecord>>;
        fn unsent(caller: &Caller) -> Result<Vec<StudyRecord>>;
        fn sites_without_hosting(caller: &Caller) -> Vec<SiteId>;
        async fn read_own(caller: &Caller, uid: &str) -> Result<Arc<Case>>;
        async fn referral(caller: &Caller, uid: &str) -> Result<(Referral, String)>;
        async fn request(caller: &Caller, new: NewCase) -> Result<Arc<Case>>;
        async fn supplement(caller: &Caller, id: &str, new: NewMaterial) -> Result<Arc<Case>>;
    }
    meetings {
        fn may_contribute(caller: &Caller, case: &Case) -> bool;
        fn guest_sites(caller: &Caller, case: &Case) -> Result<Vec<SiteId>>;
        fn steer_meeting(caller: &Caller, id: &str, command: Command) -> Result<()>;
        fn take_signal(from: NodeId, bytes: &[u8]) -> Result<()>;
        async fn find_guest(caller: &Caller, id: &str, site: &SiteId, user: &str) -> Result<Person>;
        async fn find_namesakes(caller: &Caller, id: &str, site: &SiteId, name: &str) -> Result<Option<Vec<Namesake>>>;
        async fn invite(caller: &Caller, id: &str, site: &SiteId, user: &str) -> Result<Arc<Case>>;
        async fn watch_meeting(caller: &Caller, id: &str, after: Option<u32>) -> Result<Live>;
        async fn meet(caller: &Caller, id: &str, step: MeetingStep) -> Result<Arc<Case>>;
    }
    exchange {
        fn is_undelivered(case: &Case) -> Result<bool>;
    }
    figures {
        fn figures(caller: &Caller) -> Result<Figures>;
        fn waived(caller: &Caller) -> Result<BTreeMap<Group, u64>>;
        fn outcomes(caller: &Caller) -> Result<OutcomeTable>;
        fn statement(caller: &Caller, month: u32) -> Result<Vec<Charge>>;
    }
}

impl Consultations {
    pub fn findings(&self) -> &DirectFindings {
        &self.findings
    }

    pub async fn obtain_signatures(self: Arc<Self>) -> Result<()> {
        self.signing.clone().obtain_signatures().await
    }

    pub async fn file_reports(self: Arc<Self>, filer: Arc<dyn ReportFiler>) -> Result<()> {
        self.reports.clone().file_reports(filer).await
    }
}

impl MessageHandler for Consultations {
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool> {
        self.exchange.receive(message, batch)
    }
}
