//! What each event is expected to do to each thing. The tables of docs/reference/corrections.md are written from this.

use self::Cell::{Alerted, Ends, Idle, Kept, Recalled, Renewed, Returns, Stays, Text, Waits};

#[derive(Clone, Copy)]
enum Cell {
    Stays,
    Ends,
    /// It ends, with a notice.
    Recalled,
    Kept,
    /// It is kept, with a recognition alert.
    Alerted,
    Renewed,
    Returns,
    Waits,
    Idle,
    Text(&'static str),
}

impl Cell {
    fn text(self) -> &'static str {
        match self {
            Stays => "stays",
            Ends => "ends",
            Recalled => "ends !",
            Kept => "kept",
            Alerted => "kept !",
            Renewed => "renewed",
            Returns => "returns",
            Waits => "waits",
            Idle => "idle",
            Text(text) => text,
        }
    }
}

pub(in crate::tests) struct Grid {
    title: &'static str,
    events: &'static [&'static str],
    rows: &'static [(&'static str, &'static [Cell])],
}

impl Grid {
    /// Each event, with every thing and its outcome.
    pub fn columns(&self) -> impl Iterator<Item = (&'static str, Vec<(&'static str, &'static str)>)> {
        let column = |at: usize| self.rows.iter().map(|(thing, cells)| (*thing, cells[at].text())).collect();
        self.events.iter().enumerate().map(move |(at, event)| (*event, column(at)))
    }

    fn markdown(&self) -> String {
        let rows = self.rows.iter().map(|(thing, cells)| [*thing].into_iter().chain(cells.iter().map(|it| it.text())));
        super::markdown(&[&[self.title], self.events].concat(), rows.map(Vec::from_iter))
    }
}

const CORRECTIONS: &[&str] = &[
    "Move",
    "Undone merge",
    "Removed row",
    "Identity conflict",
    "Deletion in the PACS",
    "Withdrawn report",
    "Restore",
];
const RESTRICTIONS: &[&str] =
    &["Erasure", "Hiding", "Marking", "Revocation", "Opt-out", "Rule change", "Disabled account"];

pub(in crate::tests) static DERIVED: [Grid; 2] = [
    Grid {
        title: "Derived thing",
        events: CORRECTIONS,
        rows: &[
            ("Working copy", &[Recalled, Recalled, Recalled, Recalled, Recalled, Recalled, Stays]),
            ("Copy for devices", &[Ends, Ends, Ends, Ends, Ends, Ends, Stays]),
            ("Break-glass copy", &[Ends, Ends, Ends, Ends, Ends, Ends, Stays]),
            ("Cloud film", &[Ends, Ends, Ends, Ends, Ends, Stays, Waits]),
            ("Consent credential", &[Stays, Ends, Ends, Stays, Stays, Stays, Waits]),
            ("Archive credential", &[Stays, Ends, Ends, Stays, Stays, Stays, Waits]),
            ("Study in an archive", &[Ends, Ends, Ends, Ends, Ends, Stays, Waits]),
            ("Request for a reading", &[Ends, Ends, Ends, Ends, Ends, Stays, Waits]),
            ("Order", &[Stays, Returns, Stays, Stays, Stays, Stays, Stays]),
            ("Recognition offer", &[Ends, Ends, Ends, Ends, Ends, Ends, Stays]),
            ("Acceptance and evidence", &[Alerted, Alerted, Alerted, Alerted, Alerted, Alerted, Kept]),
            ("Expert's access", &[Ends, Stays, Stays, Ends, Ends, Renewed, Stays]),
            ("Peer review", &[Ends, Ends, Ends, Ends, Ends, Ends, Stays]),
            ("Filed report", &[Ends, Stays, Stays, Stays, Stays, Ends, Stays]),
        ],
    },
    Grid {
        title: "Derived thing",
        events: RESTRICTIONS,
        rows: &[
            ("Working copy", &[Ends, Ends, Ends, Ends, Ends, Ends, Ends]),
            ("Copy for devices", &[Ends, Ends, Ends, Ends, Ends, Ends, Stays]),
            ("Break-glass copy", &[Ends, Ends, Stays, Stays, Stays, Stays, Ends]),
            ("Cloud film", &[Ends, Ends, Ends, Stays, Stays, Stays, Stays]),
            ("Consent credential", &[Stays, Stays, Stays, Stays, Stays, Stays, Stays]),
            ("Archive credential", &[Stays, Stays, Stays, Stays, Stays, Stays, Stays]),
            ("Study in an archive", &[Ends, Ends, Ends, Stays, Stays, Stays, Stays]),
            ("Request for a reading", &[Ends, Ends, Ends, Stays, Stays, Stays, Stays]),
            ("Order", &[Stays, Stays, Stays, Stays, Stays, Stays, Idle]),
            ("Recognition offer", &[Ends, Ends, Stays, Stays, Ends, Stays, Stays]),
            ("Acceptance and evidence", &[Alerted, Alerted, Kept, Kept, Kept, Kept, Kept]),
            ("Expert's access", &[Ends, Ends, Ends, Stays, Ends, Ends, Ends]),
            ("Peer review", &[Ends, Ends, Ends, Stays, Ends, Ends, Ends]),
            ("Filed report", &[Stays, Stays, Stays, Stays, Stays, Stays, Stays]),
        ],
    },
];

pub(in crate::tests) static RESEARCH: [Grid; 2] = [
    Grid {
        title: "De-identified thing",
        events: CORRECTIONS,
        rows: &[(
            "[Research copy](../clinical/research.md#recalls)",
            &[Recalled, Recalled, Recalled, Recalled, Recalled, Stays, Stays],
        )],
    },
    Grid {
        title: "De-identified thing",
        events: RESTRICTIONS,
        rows: &[("Research copy", &[Recalled, Recalled, Stays, Recalled, Recalled, Recalled, Ends])],
    },
];

pub(in crate::tests) static READING: Grid = Grid {
    title: "Record of a reading",
    events: &["Undone merge", "Revocation", "Erasure", "Restore"],
    rows: &[
        ("Place in a pool", &[Stays, Stays, Ends, Stays]),
        ("Draft and its revision", &[Stays, Stays, Ends, Stays]),
        ("News for a reader on the same node", &[Stays, Stays, Stays, Stays]),
        ("SMS about a critical finding", &[Stays, Stays, Stays, Stays]),
        ("Registration", &[Returns, Stays, Stays, Stays]),
        ("Measurements and key images", &[Stays, Stays, Ends, Stays]),
        ("Filed PDF", &[Stays, Stays, Stays, Stays]),
        ("Certificate signature", &[Stays, Stays, Stays, Stays]),
        ("Figures of reading quality", &[Stays, Stays, Stays, Stays]),
        ("Dispute and its holds", &[Stays, Stays, Stays, Stays]),
        ("Working copy of a second site on the node", &[Ends, Ends, Ends, Stays]),
    ],
};

pub(in crate::tests) static REFERRAL: Grid = Grid {
    title: "Record of a referral",
    events: &["Merge", "Undone merge", "Identity conflict", "Erasure", "Opt-out", "Restore"],
    rows: &[
        ("Letter, appointment and result", &[Stays, Stays, Stays, Stays, Stays, Stays]),
        ("Referred study", &[Stays, Ends, Ends, Ends, Ends, Stays]),
    ],
};

// No test runs the next three cell by cell.
static MEETING: Grid = Grid {
    title: "Record of a [meeting](../clinical/consultations.md)",
    events: &["Erasure", "Restore", "Other events"],
    rows: &[
        ("Invitation and live view", &[Ends, Ends, Text("as an expert's access")]),
        ("Attendance and minutes", &[Stays, Stays, Stays]),
        (
            "Annotations and key images",
            &[Text("ends; an identity conflict only hides it"), Stays, Text("ends if its study leaves the case")],
        ),
    ],
};

static TEACHING: Grid = Grid {
    title: "[Teaching](../clinical/research.md) record",
    events: &[
        "Its de-identified copy closes: move, erasure, marking, opt-out",
        "Withdrawn, corrected or further report",
        "Restore",
    ],
    rows: &[
        (
            "Case's text and key images",
            &[
                Ends,
                Text("Unpublished until it is checked again"),
                Text("As in the backup, and unpublished until it is checked again; a withdrawal stays"),
            ],
        ),
        (
            "Learner's report",
            &[
                Text("ends, but outlasts an identity conflict; the time of completion stays"),
                Stays,
                Text("As in the backup"),
            ],
        ),
        (
            "Course, enrolment and recording",
            &[Text("stays, and shows the case as unavailable"), Stays, Text("As in the backup")],
        ),
    ],
};

static ALGORITHMS: Grid = Grid {
    title: "Beside a study",
    events: &["Move or new name", "Revocation, erasure", "Deletion of the study", "Restore"],
    rows: &[
        (
            "An [algorithm's](../integrate/algorithms.md) job, results and suspicion",
            &[
                Text("ends, and the algorithm runs again"),
                Text("stays: it was never shared"),
                Ends,
                Text("As in the backup, with the later [decisions and settings](restores.md#a-lost-tail)"),
            ],
        ),
        (
            "A series of [uncertain origin](../integrate/algorithms.md#results-that-come-through-a-pacs)",
            &[
                Text("stays held with a warning, and is corrected if a doctor adds it"),
                Text("stays: it was never shared"),
                Ends,
                Text("The same, and it is held if it comes again"),
            ],
        ),
    ],
};

#[test]
fn the_manual_has_the_expected_outcomes() {
    let grids = DERIVED.iter().chain(&RESEARCH).chain([&READING, &REFERRAL, &MEETING, &TEACHING, &ALGORITHMS]);
    super::check_tables("corrections", grids.map(Grid::markdown));
}
