//! Setting a node up in the browser: the first account, settings, founding and joining, and the checklist.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::membership::{ChangeDone, NodeRole};
use crate::operation::operations;
use crate::states::states;
use crate::status::PeerShown;
use crate::users::{NewUser, User};

operations! {
    /// The first account, the settings and their tests.
    pub trait SetupApi {
        /// Create the first account, an administrator, with the secret of the link that `tessera init` printed.
        #[http(Post "/setup/account", Public)]
        async fn create_first_account(body: FirstAccount) -> User;

        /// The settings that can be changed here, and the node's federation.
        #[http(Get "/setup", Administration)]
        blocking fn setup_overview() -> SetupOverview;

        /// Validate and save settings. The node restarts, which ends all sessions.
        #[http(Post "/setup/settings", Administration)]
        async fn change_settings(body: SettingsChange) -> Restarting;

        /// Serve the console over HTTPS under a host name. The node restarts.
        #[http(Post "/setup/https", Administration)]
        async fn set_up_https(body: HttpsChange) -> Restarting;

        /// Send a trial message through the SMS gateway.
        #[http(Post "/setup/sms", Administration)]
        async fn try_sms(body: SmsTrial) -> ();

        /// Test one step of the checklist.
        #[http(Post "/setup/checks", Administration)]
        async fn check_setup(body: SetupTest) -> Vec<SetupCheck>;
    }

    /// The templates of text messages.
    pub trait SmsApi {
        /// Send a trial of one kind of text message.
        #[http(Post "/setup/sms-trials", Administration)]
        async fn try_sms_kind(body: SmsKindTrial) -> ();
    }

    /// Founding a federation, joining one and admitting others.
    pub trait FoundingApi {
        /// Write a ticket for the founder of a new federation.
        #[http(Post "/setup/ticket", Administration)]
        blocking fn founding_ticket(body: NewTicket) -> FederationFile;

        /// The ticket with which this node asks for admission, once it has joined with an invitation.
        #[http(Get "/setup/ticket", Administration)]
        blocking fn admission_ticket() -> FederationFile;

        /// Show what a ticket or an invitation says.
        #[http(Post "/setup/inspection", Administration)]
        blocking fn inspect_federation_file(body: ReceivedFile) -> FederationFileContent;

        /// Found a federation, with this node in its core. The node restarts.
        #[http(Post "/setup/founding", Administration)]
        async fn found_federation(body: NewFederation) -> Restarting;

        /// Join a federation with its invitation. The node restarts.
        #[http(Post "/setup/joining", Administration)]
        async fn join_federation(body: Joining) -> Restarting;

        /// The invitation to this node's federation, for the other founders and for later members.
        #[http(Get "/invitation", Administration)]
        blocking fn invitation() -> FederationFile;

        /// Propose or approve admitting the node of a ticket.
        #[http(Post "/admissions", Administration)]
        async fn admit_node(body: ReceivedFile) -> ChangeDone;
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SmsTrial {
    /// A mainland mobile number.
    pub phone: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SmsKindTrial {
    /// A mainland mobile number.
    pub phone: String,
    pub kind: SmsKind,
}

states! {
    /// A critical finding, a waiting emergency, an appointment, a report that is ready or corrected, a follow-up,
    /// or an invited expert's code.
    SmsKind { Critical, Emergency, Appointment, Ready, Corrected, Recheck, Code }
    SetupStep { Federation, Https, Devices, His, Accounts, Recognition, Contracts, Portal, Backups }
    /// What a check tests.
    SetupCondition {
        Joined, Admitted, InContact, PeerReachable, HttpsOn, HttpsAnswers, CertificateTrusted, DicomOpen,
        DeviceRegistered, DeviceAnswers, StudyStored, HisRegistered, Hl7Open, SenderHeard, DestinationReachable,
        DoctorAccount, DeskAccount, ProtocolActive, CatalogueConfirmed, Accredited, EncounterAccess, CrosswalkLoaded,
        ContractInForce, ContractsAnswered, PortalOn, PortalAnswers, PortalTrusted, BackupScheduled,
        BackupMade, BackupDrilled,
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FirstAccount {
    pub secret: String,
    pub user: NewUser,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum SettingValue {
    Flag(bool),
    Number(i64),
    Text(String),
    List(Vec<String>),
}

/// Values by their keys in the configuration, such as `dicom.listen`.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct SettingValues(pub BTreeMap<String, SettingValue>);

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SetupOverview {
    /// Changes with the configuration.
    pub version: String,
    pub values: SettingValues,
    /// The entries of `hl7.sender`.
    pub senders: Vec<SettingValues>,
    /// The entries of `results`.
    pub results: Vec<SettingValues>,
    /// Why the node could not start with the last change, and took it back.
    pub failure: Option<String>,
    pub is_restarting: bool,
    /// Absent while the node is on its own.
    pub federation: Option<String>,
    pub federation_id: String,
    /// The node is on its own, or has never heard from the federation that it chose.
    pub may_join: bool,
    pub is_admitted: bool,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsChange {
    /// The version that was edited.
    pub version: String,
    /// A key that names a file takes the file's content. A node's first `backup.to` also sets up a continuous copy in
    /// that directory. The flag `backup.continuous` declines it or adds it later, and `off_site.*` puts it elsewhere.
    /// `backup.key_file` is the path of a key file to create, as `tessera protect-keys` does.
    pub values: SettingValues,
    /// Keys to remove. `portal` removes that section, and `hl7.sender` or `results` the entry.
    #[serde(default)]
    pub unset: Vec<String>,
    /// For keys of `hl7.sender` and `results`: the entry, from 0. The one after the last is added.
    pub entry: Option<usize>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpsChange {
    /// The name or IP address that browsers open.
    pub host: String,
    /// The chain, as PEM. Without it and the key, the present certificate stays; a node that has none signs its own.
    pub certificate: Option<String>,
    pub key: Option<String>,
    /// Without files, replace the present certificate with a new self-signed one.
    #[serde(default)]
    pub self_signed: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Restarting {
    /// Where the console will be.
    pub origin: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetupTest {
    pub step: SetupStep,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SetupCheck {
    pub condition: SetupCondition,
    pub holds: bool,
    /// The hospital, device or address that was tested, if any.
    pub subject: String,
    /// The technical cause of a failure.
    pub cause: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTicket {
    pub role: NodeRole,
}

/// A ticket or an invitation. The command line reads and writes the same files.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct FederationFile {
    pub name: String,
    /// In base64.
    pub file: String,
    /// The ID of the node or the federation, which sender and recipient compare by telephone.
    pub id: String,
    /// A line for the recipient's `[peer]` section, if this founder has replaced the keys that the invitation names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_address: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReceivedFile {
    /// In base64.
    pub file: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FederationFileContent {
    /// Absent in a ticket.
    pub federation: Option<String>,
    pub id: String,
    pub nodes: Vec<PeerShown>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFederation {
    pub name: String,
    /// Those of the other founders, in base64.
    pub tickets: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Joining {
    /// The invitation, in base64.
    pub file: String,
    /// Ask for admission as a regulator, who only reads.
    #[serde(default)]
    pub observer: bool,
}
