//! What an operator is told about each thing that a restore replays. docs/restores.md gets its table from this.

use tessera_consensus::wire::decode;

use self::Source::{Entry, Table};
use crate::store::journal::wire::Kind;
use crate::store::schema::{self, OnRestore};

/// What brings a change back.
#[derive(Debug, PartialEq)]
enum Source {
    Entry(Kind),
    Table(&'static str),
}

struct Row {
    change: &'static str,
    outcome: &'static str,
    sources: &'static [Source],
}

const REPLAYED: &[Row] = &[
    Row {
        change: "Marks, hidings, their rules, legal holds and deletions",
        outcome: "In force",
        sources: &[Entry(Kind::Rule), Table("SENSITIVITY_OVERRIDES"), Table("LEGAL_HOLDS"), Table("DELETIONS")],
    },
    Row {
        change: "Erasures, revocations and opt-outs",
        outcome: "In force, and submitted again if the ledger lacks them",
        sources: &[Entry(Kind::Denial), Table("ERASURES"), Table("LOCAL_REVOCATIONS")],
    },
    Row {
        change: "Revoked films, expert links, credentials and tokens",
        outcome: "Revoked. Those that were issued after the backup are unknown",
        sources: &[Entry(Kind::RevokedLink), Table("TOKENS")],
    },
    Row {
        change: "New, disabled and changed accounts, passwords, authenticators and devices",
        outcome: "As they last were. Sign-in stays required",
        sources: &[Entry(Kind::Account), Table("EXTERNAL_ACCOUNTS"), Table("DEVICES")],
    },
    Row {
        change: "Switching the [level-3 profile](level-3.md) on or off",
        outcome: "As it last was",
        sources: &[Table("IS_LEVEL_3")],
    },
    Row {
        change: "Decisions on bulk exports, and their use",
        outcome: "As they last were",
        sources: &[Table("BULK_EXPORTS")],
    },
    Row {
        change: "Removed or corrected crosswalk rows, and undone merges",
        outcome: "Removed or undone again. Load new rows again",
        sources: &[Entry(Kind::Rows), Table("UNDONE_MERGES"), Table("SEPARATIONS"), Table("FORMER_IDENTIFIERS")],
    },
    Row {
        change: "Closed encounters",
        outcome: "Closed. So are all that the HIS or another user opened for a doctor, because discharges \
            are not journalled. The doctor opens one again, or the next admission or transfer \
            message does",
        sources: &[Entry(Kind::ClosedEncounter)],
    },
    Row {
        change: "Withdrawn reports and [files](captures.md#withdraw-a-file), and deletions in the PACS",
        outcome: "Withdrawn",
        sources: &[Entry(Kind::WithdrawnReport), Entry(Kind::Deleted)],
    },
    Row {
        change: "Corrected reports",
        outcome: "The correction is lost, and the report that it replaced is withdrawn. `tessera \
            restrictions status` and the console name the study until its signer corrects it again \
            in the case, or the RIS sends it again",
        sources: &[Entry(Kind::ReplacedReport)],
    },
    Row {
        change: "Disputes",
        outcome: "Their holds are in force. Unless another node has the case, a clinician records the \
            dispute again before the evidence can be exported, which places a second hold. Until \
            then, `tessera restrictions status` and the console name the case, and the first hold \
            covers the whole patient. If the case is lost too, that lasts until the hold is released",
        sources: &[Table("LEGAL_HOLDS"), Table("DISPUTES")],
    },
    Row {
        change: "Moves, and corrections to another person's name, sex or birth date",
        outcome: "The corrected images are lost. The study is [in doubt](corrections.md#a-study-in-doubt), \
            is not disclosed and gets no new record until it is moved, corrected or kept",
        sources: &[Entry(Kind::Patient), Entry(Kind::ReplacedRecord)],
    },
    Row {
        change: "Settings of algorithms",
        outcome: "As they last were. Algorithms get no study until the node has read the ledger or is \
            confirmed",
        sources: &[Entry(Kind::Algorithm)],
    },
    Row {
        change: "Studies sent to an algorithm that also sends to a PACS",
        outcome: "Their results, pictures and documents are \
            [held](algorithms.md#results-that-come-through-a-pacs) when they come again, and \
            rejected series stay out",
        sources: &[Entry(Kind::AlgorithmInput)],
    },
    Row {
        change: "Decisions on algorithms' results",
        outcome: "A rejection stands, and that version does not get the same images again. An acceptance \
            stands if the backup has exactly those results",
        sources: &[Entry(Kind::AlgorithmVerdict)],
    },
    Row {
        change: "Cancelled and declined referrals, and completed ones within one node",
        outcome: "Closed",
        sources: &[Entry(Kind::EndedReferral)],
    },
    Row {
        change: "Referrals sent within one node",
        outcome: "Their doctors send them again. For 14 days, `tessera restrictions status` and the \
            console name the time, doctor and sites of each",
        sources: &[Entry(Kind::SentReferral)],
    },
    Row {
        change: "Withdrawn releases of devices from [review](deidentification.md#review)",
        outcome: "Withdrawn",
        sources: &[Table("RELEASED_DEVICES")],
    },
    Row {
        change: "Decisions on single series in that review",
        outcome: "The series is reviewed again",
        sources: &[Table("DEVICE_MASKS")],
    },
    Row {
        change: "Ended and declined [research projects](research.md)",
        outcome: "Ended or declined",
        sources: &[Table("RESEARCH_PROJECTS")],
    },
    Row {
        change: "Applications of this node's researchers",
        outcome: "The project returns, and other nodes repeat its deliveries and recalls",
        sources: &[Table("RESEARCH_PROJECTS")],
    },
    Row {
        change: "Deliveries to researchers",
        outcome: "[Recalled](research.md#recalls), and repeated if they are still permitted",
        sources: &[Table("LOST_DELIVERIES")],
    },
    Row {
        change: "Withdrawn [teaching cases](teaching.md)",
        outcome: "Withdrawn",
        sources: &[Table("TEACHING_CASES")],
    },
    Row {
        change: "Teaching images that another hospital fetched",
        outcome: "Deleted there when the case closes, or at once if the backup lacks it",
        sources: &[Table("LOST_DELIVERIES")],
    },
    Row {
        change: "Recalls from other hospitals",
        outcome: "The copy is closed, and the notice is back without the patient's name",
        sources: &[Table("COPY_RECALLS"), Table("RECALL_NOTICES")],
    },
];

#[test]
fn the_manual_has_a_row_for_everything_that_is_journalled() {
    let named = Vec::from_iter(REPLAYED.iter().flat_map(|it| it.sources));
    let kinds = (0..=u8::MAX).map_while(|number| decode::<Kind>("kind", &[number], 1).ok());
    let mut journalled = Vec::from_iter(kinds.filter(|it| *it != Kind::Record).map(Entry));
    let mut recovered = Vec::new();
    for table in schema::all().iter().map(|it| it.schema()) {
        match table.restore {
            OnRestore::Restriction | OnRestore::Removal(_) => journalled.push(Table(table.name)),
            OnRestore::Recovered(_) => recovered.push(Table(table.name)),
            OnRestore::Backup => {}
        }
    }
    let missing = Vec::from_iter(journalled.iter().filter(|it| !named.contains(it)));
    assert!(missing.is_empty(), "no row names {missing:?}");
    let lost = Vec::from_iter(named.iter().filter(|it| !journalled.contains(it) && !recovered.contains(it)));
    assert!(lost.is_empty(), "a restore does not bring back {lost:?}");

    let rows = REPLAYED.iter().map(|it| vec![it.change, it.outcome]);
    super::check_tables("restores", [super::markdown(&["Made after the backup", "After the restore"], rows)]);
}
