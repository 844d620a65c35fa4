//! Every table either moves with its site, or has a reason to stay.

use std::collections::BTreeSet;

use crate::store::moving::{FOLLOWING, Rule, rules};
use crate::store::schema;

const STAYING: &[(&str, &str)] = &[
    ("the audit service gives the new node a copy", "INHERITED_ACCESSES INHERITED_DISCLOSURES"),
    (
        "derived again at the new node",
        "ACTIVE_CONSULTATIONS BUILT_INDEXES CASE_OUTCOMES CONSULTATION_LISTS CONSULTATION_LIST_LENGTHS \
         CROSSWALK_INDEX INDEX_BUILDS ORDERED_ENTRIES OUTCOME_TOTALS RESEARCH_TALLIES \
         CROSSWALK_EDITS DECLINED_PROMPTS DUE_CHECKS POSSIBLE_DENIALS SWEEP_MARKS",
    ),
    (
        "the new node journals what it imports",
        "JOURNAL_SEEDED KNOWN_FILES LAST_PIECE LATEST_RESTORE PIECES_READ RESTRICTIONS UNAPPLIED UNFILED \
         UNPUBLISHED UNSUBMITTED AWAITED_MARK REPLAYED_LOG CHECKED_RECOVERY",
    ),
    (
        "the evidence of what this node did",
        "ACCESSES_INDEXED_SINCE AUDIT_DIGEST AUDIT_EXPORT AUDIT_GAPS AUDIT_INDEX AUDIT_INDEX_PROGRESS \
         DEIDENTIFIED_DISCLOSURES DELETION_PLANS DISCLOSED_PATIENTS DISCLOSURES DISCLOSURE_GROUNDS \
         DISCLOSURE_INDEX LOOKUPS LOOKUP_HEAD PENDING_AUDIT_RECORDS PENDING_RECEIPTS PLANNED_ITEMS \
         RETURNED_DISCLOSURES STAGED_AUDIT_RECORDS STUDY_ACCESSES VIEWED_PATIENTS \
         VIEWED_PATIENTS_NOTED AUDIT_FLAGS FORGETTING_SINCE",
    ),
    ("they serve this node's review for a few weeks", "ATTENDANCES OPEN_LOOKS"),
    (
        "the export waits until they are settled",
        "CARRIED_DENIALS FORMER_FEDERATIONS PENDING_REGISTRATIONS PENDING_UNLINKS",
    ),
    (
        "working copies are fetched again",
        "COPY_GROUNDS COPY_IDS COPY_KEYS COPY_ORIGINS COPY_RECALLS COPY_SIBLINGS COPY_VIEWERS \
         TRANSFERS UNREGISTERED_COPIES",
    ),
    (
        "they belong to this node's devices, programs and sign-ins",
        "BULK_EXPORTS CLOUD_TABLES COMMITMENTS COMMITMENT_OBJECTS DEVICES EXTERNAL_ACCOUNTS HL7_KEPT HL7_KEPT_MESSAGES \
         HL7_EVICTED HL7_RECEIPT_COUNT HL7_RECEIPT_RING ISSUER_DECISIONS LAUNCH_TOKENS NOTICES \
         COUNTED_EXPORTS COUNTS_ASKED FAILED_SIGN_INS FLAGGED_USES REFUSED_USERS INTRODUCED_USERS \
         ROW_VERSION_COUNT ROW_VERSION_RING SMS_NOTICES TOKENS RECEIPT_SITES",
    ),
    (
        "their IDs and pseudonyms depend on this node's key",
        "APPROVED_TEXTS COPY_SCREENINGS COURSES ENROLMENTS RECORDING_PARTS RELEASED_LAYOUTS RESEARCH_SUBJECTS \
         RELEASED_DEVICES SOLVED_CASES TEACHING_ATTEMPTS",
    ),
    (
        "counted from the ledger, or sent again every day",
        "ACTIVITY_TOTALS MONTHLY_ACTIVITY MONTHLY_INDICATORS MONTHLY_REPORTS MONTHLY_REPORT_TABLES MONTHLY_VOLUMES \
         QUALITY_REPORTS RECEIVED_TALLIES REGISTER_CELLS REGISTER_HEAD REGISTER_PERIODS REGULATOR_INDICATORS \
         REGULATOR_VOLUMES COUNTED_VOLUMES REGISTER_MEASURES \
         REPORTED_COUNTS REPORTED_REFERRALS SENT_ROWS STATISTICS_MARKS LAST_REPORT_NUMBER",
    ),
    (
        "the node's own state",
        "ADDED_COUNTS ARRIVALS ASSESSMENT_SCAN UNREAD_STUDY \
         AWAITED_SITES BUDGETS CLOCK_FLOOR DEPARTURES EARLIER_CASES_COUNTED \
         ENFORCED_AFTER EXPIRED_DELIVERIES FALSE_TIME_LOSSES FEDERATION FINDINGS_SINCE_RESTORES IDENTITY_SCAN \
         IS_LEVEL_3 KEYS_EVALUATED KEYS_SPENT LAST_HEARD MISSING_REGISTRATIONS MONTHLY_KEYS \
         OLDER_DISCLOSURES_WATCHED OWED_ANSWERS OWN_ENTRY_BACKFILL OWN_ENTRY_SCAN RECEIVED_BLINDING_KEYS \
         RECEIVED_MESSAGES REMAPPINGS RETURNED_LOGS REWOUND_IN SENSITIVITY_SCAN SET_ASIDE SHARES_EVALUATED \
         COMPRESSION_AGREED COMPRESSION_PROGRESS FOLLOW_UP_PROGRESS EARLIER_REPORTS_INDEXED \
         LOST_FINDINGS UNTALLIED_FINDINGS STAGED_PAGES OFFICES_GIVEN_UP VOTER CLOCK_GUARD MOVED_FIRST_SITE \
         BEGUN_PERIODS CURRENT_PERIOD EXCHANGES JOINT_REQUESTS POINTS PRUNED_PERIOD REFERRAL_TOTALS \
         LOOKS_REPORTED_SINCE",
    ),
];

#[test]
fn every_table_moves_or_has_a_reason_to_stay() {
    let by_rule =
        rules().iter().flat_map(|it| if let Rule::Find(tables, _) = it { tables.to_vec() } else { Vec::new() });
    let moving = BTreeSet::from_iter(by_rule.chain(FOLLOWING.split(' ')));
    let staying = BTreeSet::from_iter(STAYING.iter().flat_map(|(_, names)| names.split(' ')));
    let declared = BTreeSet::from_iter(schema::all().iter().map(|it| it.schema().name));
    assert_eq!(declared.len(), schema::all().len(), "an export names a record's table");
    assert_eq!(&declared ^ &(&moving ^ &staying), BTreeSet::new(), "declare `moves!`, or add the table to STAYING");
    for table in schema::all().iter().filter(|it| FOLLOWING.split(' ').any(|name| name == it.schema().name)) {
        assert_eq!(table.own_deletion(), None, "{} has no owner to follow", table.schema().name);
    }
}
