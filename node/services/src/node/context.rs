//! The node as one caller uses it, and the list of all operations.

use std::sync::Arc;

use tessera_api::operation::Operation;
use tessera_api::progress::Reporter;
use tessera_api::{self as api, Error, Kind, Result};
use tessera_archive::access::Access;
use tessera_site::features::accounts::SignedIn;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::text::Message;
use tessera_site::{Caller, Site, catalogue};

use super::Node;
use crate::operations::Operations;

/// Every operation. Those that need only the site and the archive are implemented by [`Operations`].
pub fn operations() -> Vec<Operation<Context>> {
    let features: Vec<Vec<Operation<Context>>> = vec![
        <Operations as api::access::EncounterApi>::operations(),
        <Operations as api::access::BreakGlassApi>::operations(),
        <Context as api::algorithms::AlgorithmApi>::operations(),
        <Operations as api::archive::ArchiveApi>::operations(),
        <Context as api::archive::QuarantineApi>::operations(),
        <Operations as api::archive::RegistrationApi>::operations(),
        <Context as api::audit::AuditApi>::operations(),
        <Context as api::captures::CaptureApi>::operations(),
        <Operations as api::consent::ConsentApi>::operations(),
        <Operations as api::consent::ConsentDeskApi>::operations(),
        <Operations as api::succession::SuccessionApi>::operations(),
        <Operations as api::contracts::ContractApi>::operations(),
        <Context as api::contracts::ContractAdminApi>::operations(),
        <Operations as api::directory::DirectoryApi>::operations(),
        <Operations as api::namesakes::NamesakeApi>::operations(),
        <Operations as api::delivery::DeliveryApi>::operations(),
        <Context as api::devices::DeviceApi>::operations(),
        <Operations as api::evidence::PinnedEvidenceApi>::operations(),
        <Context as api::film::FilmApi>::operations(),
        <Context as api::patient_archive::PatientArchiveApi>::operations(),
        <Context as api::internal::TextedFilmApi>::operations(),
        <Context as api::cloud::CloudApi>::operations(),
        <Operations as api::internal::CloudImportApi>::operations(),
        <Context as api::internal::IssuerApi>::operations(),
        <Context as api::harvest::HarvestApi>::operations(),
        <Context as api::harvest::ReplacementApi>::operations(),
        <Operations as api::history::HistoryApi>::operations(),
        <Context as api::hl7::Hl7Api>::operations(),
        <Context as api::internal::KeptMessageApi>::operations(),
        <Operations as api::identity::IdentityApi>::operations(),
        <Operations as api::identity::RealNameApi>::operations(),
        <Operations as api::internal::NewbornApi>::operations(),
        <Context as api::identity::IdentityReviewApi>::operations(),
        <Operations as api::identity::CrosswalkApi>::operations(),
        <Operations as api::laboratory::LaboratoryApi>::operations(),
        <Context as api::insurance::InsuranceApi>::operations(),
        <Context as api::intake::IntakeApi>::operations(),
        <Context as api::internal::IntakeAgeApi>::operations(),
        <Context as api::ledger::LedgerApi>::operations(),
        <Context as api::examinations::ExaminationApi>::operations(),
        <Context as api::follow_ups::FollowUpApi>::operations(),
        <Context as api::lists::ListApi>::operations(),
        <Context as api::membership::MembershipApi>::operations(),
        <Context as api::merges::MergeApi>::operations(),
        <Context as api::retention::RetentionApi>::operations(),
        <Context as api::monthly_reports::MonthlyReportApi>::operations(),
        <Operations as api::oversight::OversightApi>::operations(),
        <Context as api::partners::PartnerApi>::operations(),
        <Context as api::patients::HistoryWatchApi>::operations(),
        <Context as api::patients::PatientApi>::operations(),
        <Operations as api::backlog::BacklogApi>::operations(),
        <Operations as api::policy::PolicyApi>::operations(),
        <Operations as api::reception::ReceptionApi>::operations(),
        <Operations as api::internal::BookingListApi>::operations(),
        <Operations as api::screening::ScreeningApi>::operations(),
        <Operations as api::internal::ScreeningFormsApi>::operations(),
        <Operations as api::internal::ScreeningVersionsApi>::operations(),
        <Operations as api::recognition::RecognitionApi>::operations(),
        <Operations as api::internal::OrderMeaningApi>::operations(),
        <Operations as api::recognition::DecisionCorrectionApi>::operations(),
        <Operations as api::recognition::CatalogueApi>::operations(),
        <Operations as api::recognition::MappingApi>::operations(),
        <Operations as api::recognition::IndicatorApi>::operations(),
        <Operations as api::referrals::ReferralApi>::operations(),
        <Operations as api::appointments::AppointmentApi>::operations(),
        <Operations as api::results::ResultApi>::operations(),
        <Operations as api::sensitivity::SensitivityApi>::operations(),
        <Context as api::statistics::StatisticsApi>::operations(),
        <Operations as api::staff::StaffApi>::operations(),
        <Operations as api::transfers::FetchApi>::operations(),
        <Operations as api::transfers::TransferApi>::operations(),
        <Context as api::transfers::ViewerFetchApi>::operations(),
        <Operations as api::users::UserApi>::operations(),
    ];
    [features, reading_operations(), copy_operations(), upkeep_operations()].into_iter().flatten().flatten().collect()
}

/// Those of reading, reporting and their quality.
fn reading_operations() -> Vec<Vec<Operation<Context>>> {
    vec![
        <Operations as api::critical_wording::CriticalWordingApi>::operations(),
        <Operations as api::critical_findings::CriticalFindingApi>::operations(),
        <Operations as api::internal::ResponsibleDoctorApi>::operations(),
        <Operations as api::internal::OutsideFindingApi>::operations(),
        <Operations as api::safety::SafetyApi>::operations(),
        <Operations as api::internal::ReportAdviceApi>::operations(),
        <Operations as api::consultation::ConsultationApi>::operations(),
        <Operations as api::consultation::RosterApi>::operations(),
        <Operations as api::pool::PoolApi>::operations(),
        <Operations as api::priors::PriorApi>::operations(),
        <Operations as api::marks::ReadingMarkApi>::operations(),
        <Operations as api::meetings::MeetingApi>::operations(),
        <Operations as api::consultation::ConsultationFigureApi>::operations(),
        <Operations as api::displays::DisplaysApi>::operations(),
        <Operations as api::editor::EditorApi>::operations(),
        <Operations as api::work::WorkApi>::operations(),
        <Context as api::internal::RowApi>::operations(),
        <Operations as api::reading_quality::ReadingQualityApi>::operations(),
        <Operations as api::report_data::ReportDataApi>::operations(),
        <Operations as api::quality::QualityApi>::operations(),
        <Operations as api::internal::OriginApi>::operations(),
        <Context as api::quality::ReportApi>::operations(),
        <Operations as api::internal::MissingReportApi>::operations(),
        <Operations as api::quality::PeerReviewApi>::operations(),
    ]
}

/// Those of research, teaching and their de-identified copies.
fn copy_operations() -> Vec<Vec<Operation<Context>>> {
    vec![
        <Operations as api::deidentified::CopyAdvisoryApi>::operations(),
        <Operations as api::deidentified::CopyReviewApi>::operations(),
        <Operations as api::research::SafePrivateApi>::operations(),
        <Operations as api::research::ResearchApi>::operations(),
        <Operations as api::research_texts::ResearchTextsApi>::operations(),
        <Operations as api::teaching::TeachingApi>::operations(),
    ]
}

/// Those that set the node up and keep it running.
fn upkeep_operations() -> Vec<Vec<Operation<Context>>> {
    vec![
        <Context as api::internal::RestorableApi>::operations(),
        <Context as api::checks::CheckApi>::operations(),
        <Context as api::clock::ClockApi>::operations(),
        <Context as api::compression::CompressionApi>::operations(),
        <Context as api::expiries::ExpiryApi>::operations(),
        <Context as api::false_time::FalseTimeApi>::operations(),
        <Context as api::handover::HandoverApi>::operations(),
        <Context as api::restrictions::RestrictionApi>::operations(),
        <Context as api::restrictions::CarriedApi>::operations(),
        <Context as api::security::SecurityApi>::operations(),
        <Context as api::security::FlaggedUseApi>::operations(),
        <Context as api::internal::LookApi>::operations(),
        <Operations as api::internal::RuleProposalApi>::operations(),
        <Context as api::setup::SetupApi>::operations(),
        <Context as api::internal::SwitchApi>::operations(),
        <Context as api::setup::SmsApi>::operations(),
        <Context as api::setup::FoundingApi>::operations(),
        <Context as api::standby::StandbyApi>::operations(),
        <Context as api::status::StatusApi>::operations(),
        <Context as api::storage::StorageApi>::operations(),
    ]
}

/// The node, as an admitted request may use it.
#[derive(Clone)]
pub struct Context {
    pub node: Arc<Node>,
    pub operations: Arc<Operations>,
    pub access: Arc<Access>,
    /// Unless somebody has signed in, the user that the request names.
    pub caller: Caller,
    pub session: Option<SignedIn>,
}

impl From<Context> for Operations {
    fn from(context: Context) -> Self {
        Arc::unwrap_or_clone(context.operations)
    }
}

impl Context {
    /// For a call on the control socket.
    pub fn of_operator(node: Arc<Node>, name: &str, reporter: Reporter) -> Self {
        let operations = node.operations.for_user(name, reporter);
        Self { caller: operations.caller(), operations, access: node.access.clone(), node, session: None }
    }

    pub fn site(&self) -> &Site {
        &self.node.site
    }

    /// The context of the clinician of a patient's encounter, if a program names one.
    pub async fn acting_in(self, encounter: Option<&str>, patient: &str) -> Result<Self> {
        let Some(encounter) = encounter else { return Ok(self) };
        let patient = self.operations.patient(patient);
        let caller = self.site().access.encounters.act_for(&self.caller, encounter, &patient).await?;
        let (operations, access) = (self.operations.for_caller(&caller), self.access.for_caller(&caller));
        Ok(Self { operations, access, caller, ..self })
    }

    /// Refuses a site's user a change of the whole node, if it has several sites.
    pub fn require_single_site(&self) -> Result<()> {
        if self.caller.is_confined && self.site().base.config.sites.len() > 1 {
            let message = "this node serves several sites, so only its operator can do this, on the command line";
            return Err(Error::new(Kind::Forbidden, "auth.shared_node", message));
        }
        Ok(())
    }

    /// Whether a list of the whole node may name this study to the caller.
    pub(super) fn may_name(&self, study: &str) -> bool {
        let base = &self.site().base;
        !base.config.hides_sites_from(&self.caller)
            || matches!(catalogue::study(base.catalogue.view(), study), Ok(Some(it)) if self.caller.may_see(&it.site))
    }

    /// Records a read of patient data before it is answered.
    pub async fn record(&self, action: Action, about: Concerning, detail: impl Into<String>) -> Result<()> {
        self.log(action, about, Message::from(detail.into())).await
    }

    pub(crate) async fn log(&self, action: Action, about: Concerning, detail: Message) -> Result<()> {
        Ok(self.site().users.audit.log_access(&self.caller, action, about, detail).await?)
    }
}
