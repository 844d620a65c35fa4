//! The values of the control socket and of `--json`: plain, for programs and for the pages.
//!
//! These are shown to people of this site only; they hold names and numbers of patients. Field names are part of
//! what users script against: they are added, not renamed.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use tessera_table::crosswalk::wire::{CrosswalkDone, CrosswalkLine};

/// One line of an answer.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Line {
    Progress(Progress),
    Done(serde_json::Value),
    Error(String),
}

/// How far a long call is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Progress {
    /// What is being done, in words.
    pub stage: String,
    pub objects_done: u64,
    pub objects_total: u64,
    pub bytes_done: u64,
    pub bytes_total: u64,
    /// An estimate, once there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remaining_s: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ImportCall {
    pub paths: Vec<PathBuf>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ImportDone {
    pub stored: u64,
    pub known_already: u64,
    pub variants: u64,
    pub quarantined: u64,
    pub bytes: u64,
    /// Files that were not taken, with the reason.
    pub refused: Vec<(PathBuf, String)>,
    /// Files that were not tried, or not taken, because the disk has no room; and what was said of the first.
    #[serde(default)]
    pub without_room: u64,
    #[serde(default)]
    pub no_room: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CrosswalkCall {
    /// Rows as CSV text, with the columns of [`CrosswalkLine::fields`].
    pub csv: String,
    /// Rows that the caller has read already. All rows of one patient ID belong in one call.
    pub lines: Vec<CrosswalkLine>,
    /// Remove the rows instead of adding them.
    pub remove: bool,
    /// Report what would happen, and change nothing.
    pub dry_run: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct HistoryCall {
    pub id: String,
    /// In whose name; empty when nobody is named.
    #[serde(default)]
    pub user: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct LookupsCall {
    /// Whose lookups; `None`: only the check.
    pub id: Option<String>,
}

/// Who looked a patient up at this node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LookupsDone {
    /// The identifier, masked; empty when none was asked for.
    pub patient: String,
    /// Newest first.
    pub lookups: Vec<LookupShown>,
    /// There are older ones.
    pub more: bool,
    /// Lookups of all patients at this node, each as it was written down.
    pub checked: u64,
    /// Days whose lookups the ledger confirms.
    pub days_confirmed: u64,
    /// What the ledger has otherwise, in sentences.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LookupShown {
    pub time: String,
    pub occasion: String,
    /// Empty: the request named nobody.
    pub user: String,
    /// Examinations that were found.
    pub studies: u32,
}

/// A patient's examinations at all sites, as this node's replica knows them.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = History)]
pub struct HistoryDone {
    /// The identifier, masked.
    pub patient: String,
    /// Entries of the ledger that this answer rests on.
    pub ledger_size: u64,
    /// Time of the newest certified checkpoint, RFC 3339.
    pub as_of: Option<String>,
    pub freshness_ms: Option<u64>,
    pub studies: Vec<HistoryStudy>,
    /// What could not be told, and why: never silently left out.
    pub missing: Vec<String>,
    /// The images that are here name persons who can hardly be the same.
    #[serde(default)]
    pub names_disagree: bool,
    /// Where no study was found: similar identifiers that may have been meant.
    #[serde(default)]
    pub hints: Vec<String>,
    /// The federation lets an encounter with a patient notice open ordinary studies without a consent code.
    #[serde(default)]
    pub encounter_access: bool,
    /// The signed-in caller's open encounter with the patient.
    #[serde(default)]
    pub encounter: Option<crate::access::Encounter>,
    /// Decisions to accept one of these studies or to repeat it, at all sites, newest first.
    #[serde(default)]
    pub decisions: Vec<crate::recognition::RecognitionDecision>,
}

/// What people are told when names disagree.
pub const NAMES_DISAGREE: &str = "the patient names on the local images disagree: some of these studies may belong to \
                                  another person, because of a wrong identifier or a wrong link";

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HistoryStudy {
    pub study_uid: String,
    pub site: String,
    pub site_name: String,
    pub study_date: String,
    pub modalities: Vec<String>,
    pub body_region: String,
    pub objects: u32,
    pub revision: u32,
    pub state: String,
    /// Held by this very node.
    pub here: bool,
    /// A fetched copy is here.
    pub copy_here: bool,
    /// A copy that can be viewed, although not all of it has arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete_copy: Option<IncompleteCopy>,
    /// A study of another patient is here under the same UID, so this one is not opened by it.
    #[serde(default)]
    pub collides: bool,
    #[serde(default)]
    pub assessment: Option<crate::recognition::StudyAssessment>,
    pub certified: bool,
    pub record: String,
    /// As the images that are here have them; empty when none are: the ledger holds neither.
    #[serde(default)]
    pub patient_name: String,
    #[serde(default)]
    pub description: String,
    /// The number that the record lies under, masked, and the hospitals by whose links it was reached; both are empty
    /// when that is the number that was asked for.
    #[serde(default)]
    pub under: String,
    #[serde(default)]
    pub linked_by: Vec<String>,
    /// `open`; `existence-only`, of which other sites see no details; or `hidden`, which other sites do not list.
    #[serde(default)]
    pub visibility: String,
    /// The sensitive marks of this site's own study.
    #[serde(default)]
    pub marks: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct IncompleteCopy {
    pub objects_here: u32,
    pub objects_total: u32,
    /// False if the transfer is interrupted.
    pub is_arriving: bool,
}

impl HistoryStudy {
    /// By whose links it was reached, for people, with the number as they are to see it. `None`: by none.
    pub fn by_link(&self, under: &str) -> Option<String> {
        let sites = self.linked_by.join(" and ");
        (!sites.is_empty()).then(|| format!("under {under}, linked by {sites}"))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct FetchCall {
    pub study: String,
    pub id: String,
    pub purpose: String,
    pub user: String,
    /// The site to fetch it from, where several hold it.
    #[serde(default)]
    pub holder: Option<String>,
    pub to: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FetchDone {
    pub study: String,
    pub holder: String,
    pub disclosure: String,
    pub objects: u64,
    pub bytes: u64,
    /// Bytes that were here already, from an earlier attempt.
    pub resumed_bytes: u64,
    pub elapsed_ms: u64,
    pub files: Vec<PathBuf>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConsentGrantCall {
    pub id: String,
    pub to_site: String,
    pub purpose: String,
    /// Study Instance UID, where the patient allows one examination only.
    pub study: Option<String>,
    pub patient_code: Option<String>,
    pub days: u32,
    /// The number of a form that the patient signed here.
    #[serde(default)]
    pub form: Option<String>,
}

/// How far a consent or its revocation has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ConsentOutcome)]
pub struct ConsentDone {
    pub consent: String,
    /// Absent: it is kept here and waits for the ledger.
    pub ledger_index: Option<u64>,
    pub certified: bool,
    /// Time of the certified ledger entry, RFC 3339 (revocations only).
    pub recorded_at: Option<String>,
    /// From then on no holder sends anything on it, whether it could be reached or not (revocations only).
    pub effective_at_latest: Option<String>,
    /// What was revoked is a denial: what it forbade may be allowed again.
    #[serde(default)]
    pub denied: bool,
    /// After the revocation of a denial: whether access is open again, as a sentence.
    #[serde(default)]
    pub access: Option<String>,
    /// The denial that was recorded because another site recorded the consent; figures above are the denial's.
    pub denial: Option<String>,
    /// What was not done, and who can do it.
    pub undone: Vec<String>,
    /// After an opt-out: the same denial under the patient's other identity numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_denials: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ConsentRevokeCall {
    pub consent: String,
    /// Whose; needed when another site recorded it.
    pub id: Option<String>,
    /// In whose name; empty when nobody is named.
    #[serde(default)]
    pub user: String,
}

/// A standing contract with other sites.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProposeCall {
    pub with: Vec<String>,
    pub purposes: Vec<String>,
    /// How old the parties' knowledge may be.
    pub hours: u32,
    /// How long the contract lasts.
    pub days: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ContractCall {
    pub contract: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ContractShown {
    pub contract: String,
    pub between: Vec<String>,
    pub purposes: Vec<String>,
    pub hours: u64,
    pub until: String,
    pub state: String,
}

/// A certified checkpoint with the signatures of witnesses.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct WitnessesDone {
    /// The signed note, with the core's signatures and theirs.
    pub note: String,
    /// How many of them signed, of how many who might.
    pub witnesses: u64,
    pub asked: u64,
    pub without: Vec<NoWitness>,
}

/// A member that did not sign, and why.
#[derive(Debug, Serialize, Deserialize)]
pub struct NoWitness {
    pub name: String,
    pub why: String,
}

/// What an operator wants of the membership; nodes by their names.
#[derive(Debug, Serialize, Deserialize)]
pub enum MembershipCall {
    Admit {
        ticket: Vec<u8>,
    },
    /// By its number, as [`ProposalShown::id`].
    Approve {
        proposal: String,
    },
    Suspend {
        node: String,
    },
    Resume {
        node: String,
    },
    Remove {
        node: String,
    },
    /// So many times as much as a node may usually write in a day.
    Quota {
        node: String,
        times: u16,
    },
    /// The version by which entries are applied.
    Protocol {
        version: u32,
    },
    /// Into the core, in the place of another where one is named.
    Promote {
        node: String,
        instead_of: Option<String>,
    },
    /// Out of it.
    Demote {
        node: String,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MembershipChange)]
pub struct ChangeDone {
    pub what: String,
    /// `None`: it is in effect.
    pub waits: Option<ProposalShown>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Members)]
pub struct MembersDone {
    /// The version of the protocol that entries are applied by, and the newest that this program knows.
    pub protocol: u32,
    pub known_protocol: u32,
    pub members: Vec<MemberShown>,
    pub proposals: Vec<ProposalShown>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Member)]
pub struct MemberShown {
    pub name: String,
    pub node: String,
    pub role: String,
    /// `active`, `suspended` or `removed`.
    pub standing: String,
    pub sites: Vec<String>,
    /// How it broke its word, in words.
    pub convicted: Vec<String>,
}

/// A change that waits for approvals.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Proposal)]
pub struct ProposalShown {
    pub id: String,
    pub what: String,
    pub approved_by: Vec<String>,
    pub waits_for: Vec<String>,
}

/// A code for the patient, for what the patient agrees to.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConsentCodeCall {
    pub id: String,
    pub to_site: String,
    pub purpose: String,
    /// As in [`ConsentGrantCall`].
    pub study: Option<String>,
    /// From the recording of the grant.
    pub days: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct IdCall {
    pub id: String,
    /// In whose name; empty when nobody is named.
    #[serde(default)]
    pub user: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ConsentCode {
    pub code: String,
    /// Days within which it must be used.
    pub valid_days: u32,
    pub to_site: String,
    pub purpose: String,
    /// The latest end of what it confirms, RFC 3339.
    pub until: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Consent)]
pub struct ConsentShown {
    pub consent: String,
    pub decision: String,
    pub to_site: String,
    pub purposes: Vec<String>,
    /// Study Instance UIDs; none: all examinations.
    pub studies: Vec<String>,
    pub recorded_by: String,
    pub evidence: String,
    pub until: Option<String>,
    pub state: String,
    /// The state for programs: `in-force`, `unverified` (until the holder checks the code), `ineffective`, `overridden`,
    /// `denial`, `pending`, `rejected`, `expired` or `revoked`.
    #[serde(default)]
    pub state_code: String,
    /// Of the revocation, or of a denial: time of its ledger entry, and from when on no holder acts against it. A
    /// revoked denial has only the first.
    pub recorded_at: Option<String>,
    pub effective_at_latest: Option<String>,
}

/// What the node is and does.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Status)]
pub struct StatusDone {
    pub name: String,
    pub node: String,
    pub role: String,
    pub sites: Vec<String>,
    pub federation: String,
    pub federation_id: String,
    pub ledger_size: u64,
    pub certified_size: u64,
    /// Older entries are not kept here.
    #[serde(default)]
    pub kept_from: u64,
    pub certified_at: Option<String>,
    pub freshness_ms: Option<u64>,
    pub state_digest: String,
    pub leader: Option<String>,
    pub outbox_pending: u64,
    pub studies: u64,
    pub objects: u64,
    pub bytes: u64,
    pub receiving: u64,
    pub quarantined: u64,
    pub copies: u64,
    pub peers: Vec<PeerShown>,
    /// Through which others reach this node, where the operator named some.
    #[serde(default)]
    pub relays: Vec<RelayShown>,
    /// On a relay.
    #[serde(default)]
    pub carried: Option<CarriedShown>,
    /// Absent on a node on its own, and on an observer.
    #[serde(default)]
    pub lookup_budget: Option<LookupBudgetShown>,
    #[serde(default)]
    pub harvests: Vec<crate::harvest::Harvest>,
    /// Entries of the ledger by kind.
    pub entries: Vec<(String, u64)>,
    /// On an observer: what the sites hold, by month, newest first.
    pub volumes: Vec<VolumeShown>,
    /// What needs a person's attention.
    pub warnings: Vec<String>,
}

/// Today's identifier keys, counted under the yearly key that was used most.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = LookupBudget)]
pub struct LookupBudgetShown {
    pub live: PoolShown,
    pub backfill: PoolShown,
    /// For revocations and emergencies, once the live keys are used up.
    pub reserve: PoolShown,
    pub resets_at: String,
    /// Key requests of live work that failed for lack of budget since the node started.
    pub refusals: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = BudgetPool)]
pub struct PoolShown {
    pub used: u64,
    pub allowed: u64,
    pub remaining: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Relay)]
pub struct RelayShown {
    pub name: String,
    /// `held`: others reach this node through it; `spare`: it is there for when another fails; `failed`.
    pub state: String,
    /// And what to do.
    pub why: String,
}

/// What a relay has to do.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Relaying)]
pub struct CarriedShown {
    /// Members that others reach through it.
    pub members: usize,
    /// Connections that it carries.
    pub circuits: usize,
}

/// One site's examinations of one month.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Volume)]
pub struct VolumeShown {
    /// `yyyy-mm` of the examinations.
    pub month: String,
    pub site: String,
    pub site_name: String,
    pub examinations: u64,
    pub objects: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Peer)]
pub struct PeerShown {
    pub node: String,
    pub name: String,
    pub sites: Vec<String>,
    /// The identifiers of `sites`, in the same order.
    #[serde(default)]
    pub site_ids: Vec<String>,
    /// Where it can be dialled (libp2p).
    #[serde(default)]
    pub addresses: Vec<String>,
    pub role: String,
    pub connected: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct EraseCall {
    /// Study Instance UID.
    pub study: String,
    pub reason: String,
    pub by: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EraseDone {
    /// Revisions and amendments.
    pub records: u64,
    /// By node name: the records that only that node can erase.
    #[serde(default)]
    pub remaining: std::collections::BTreeMap<String, u64>,
}

/// Which of what was put aside; without items and title all of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineListCall {
    pub items: Vec<String>,
    pub all_from: Option<String>,
    /// At most so many are shown, the newest.
    pub limit: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineListDone {
    /// How many there are, shown or not.
    pub count: u64,
    pub items: Vec<QuarantineShown>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = QuarantinedObject)]
pub struct QuarantineShown {
    /// The number by which it is named.
    pub item: String,
    pub received: String,
    pub sender: String,
    pub sop_instance: String,
    pub study_uid: String,
    pub why: String,
    pub bytes: u64,
    pub patient: String,
    pub patient_name: String,
    pub study_date: String,
    pub modality: String,
    pub description: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineShowCall {
    pub item: String,
    /// Write it there as a DICOM file.
    pub to: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineShowDone {
    pub item: QuarantineShown,
    pub series_uid: String,
    pub transfer_syntax: String,
    pub hash: String,
    pub called_ae: String,
    /// Of a variant: in what its description differs from that of the object that is in the archive; what, there, here.
    pub differs: Vec<(String, String, String)>,
    /// What a release would do.
    pub release: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineDecideCall {
    pub items: Vec<String>,
    /// Into the archive; otherwise out of the list.
    pub release: bool,
    pub by: String,
    pub reason: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = QuarantineOutcome)]
pub struct QuarantineDecideDone {
    pub filed: u64,
    pub known_already: u64,
    pub variants: u64,
    pub replaced: u64,
    pub discarded: u64,
    /// Items that stay, with the reason.
    pub refused: Vec<(String, String)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineDecisionsCall {
    pub limit: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineDecisionsDone {
    pub count: u64,
    pub decisions: Vec<DecisionShown>,
}

/// What was decided about one item.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DecisionShown {
    pub decided: String,
    pub by: String,
    pub reason: String,
    pub became: String,
    pub item: QuarantineShown,
}
