//! What is stored of a report, and the code in its workbook from which it is recomputed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{LedgerSize, SiteId, UnixMillis};

use super::document::Packed;
use crate::features::measures::Measures;
use crate::features::overview::{month_text, parse_month};
use crate::features::register::Checkpoint;
use crate::store::{Ordered, tables};

const CODE_PREFIX: &str = "tessera-report-1:";
const CODE_BYTES_MAX: usize = 8 << 10;

tables! {
    /// Number: a monthly report's area, month, checkpoint and issuer.
    pub(super) MONTHLY_REPORTS: Table<u64, Report> {
        number: 500, scope: Federation, key: By(encoded), format: Frozen, indexes: [NEWEST_FIRST],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("an issued report is a record"),
    }
    /// The number of the last monthly report that was issued.
    pub(super) LAST_REPORT_NUMBER: Table<(), u64> {
        number: 602, scope: Federation, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Number: a monthly report's tables.
    pub(super) MONTHLY_REPORT_TABLES: Table<u64, Packed> {
        number: 501, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("an issued report is a record"),
    }
    /// Area and month: each site's counts as they were last reported or restated.
    pub(super) REPORTED_COUNTS: Table<(String, u32), Counts> {
        number: 502, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("later reports are compared with them"),
    }
}

/// By area, and all under the empty term.
pub(super) static NEWEST_FIRST: Ordered<Report> = Ordered {
    name: "newest",
    terms: |it| vec![Vec::new(), it.basis.area.as_bytes().to_vec()],
    position: |it| !it.basis.number,
};

pub(super) type Counts = BTreeMap<SiteId, Measures>;

/// With the ledger, it determines the whole report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Basis {
    /// Counted from 1 at each node. A preview has 0.
    pub number: u64,
    /// An [`Area`](crate::features::overview::Area).
    pub area: String,
    pub month: u32,
    pub checkpoint: Checkpoint,
    pub issued: UnixMillis,
    pub issued_by: String,
    /// The version of the program.
    pub release: String,
    pub(super) previous: Option<Previous>,
}

/// The area's report before this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Previous {
    pub number: u64,
    pub checkpoint: Checkpoint,
    /// The months to restate, each with the ledger's size at its newest report.
    pub months: BTreeMap<u32, LedgerSize>,
    /// The one of them that was still running.
    pub running: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    pub basis: Basis,
    /// In Chinese.
    pub area_name: String,
    /// The month had not ended at the checkpoint.
    pub is_provisional: bool,
    pub sites: u32,
    pub findings: u64,
    pub restatements: u64,
}

impl Basis {
    pub(super) const fn is_preview(&self) -> bool {
        self.number == 0
    }

    pub(super) fn code(&self) -> String {
        format!("{CODE_PREFIX}{}", hex::encode(encode(self)))
    }

    pub(super) fn from_code(text: &str) -> Option<Self> {
        let basis: Self = decode("report", &hex::decode(text.strip_prefix(CODE_PREFIX)?).ok()?, CODE_BYTES_MAX).ok()?;
        let months = basis.previous.iter().flat_map(|it| it.months.keys());
        let is_valid = months.chain([&basis.month]).all(|it| parse_month(&month_text(*it)).is_ok());
        is_valid.then_some(basis)
    }
}

impl Report {
    /// What the area's next report is compared with. A provisional month is compared only once.
    pub(super) fn into_previous(self) -> Previous {
        let Basis { number, month, checkpoint, previous, .. } = self.basis;
        let (mut months, running) = previous.map(|it| (it.months, it.running)).unwrap_or_default();
        months.retain(|it, _| Some(*it) != running);
        months.insert(month, checkpoint.size);
        Previous { number, checkpoint, months, running: self.is_provisional.then_some(month) }
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::super::{Document, Entry, Section};
    use super::*;

    #[test]
    fn the_code_and_the_stored_report_keep_their_bytes() {
        const CHECKPOINT: &str = "0901e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855e807";
        let checkpoint = Checkpoint::new(LedgerSize(9), Hash::sha256(&[]), UnixMillis(1_000));
        let months = BTreeMap::from([(202_605, LedgerSize(8))]);
        let basis = Basis {
            number: 2,
            area: "all".into(),
            month: 202_606,
            checkpoint,
            issued: UnixMillis(2_000),
            issued_by: "li".into(),
            release: "1.0".into(),
            previous: Some(Previous { number: 1, checkpoint, months, running: Some(202_605) }),
        };
        let golden = format!("0203616c6ceeae0c{CHECKPOINT}d00f026c6903312e300101{CHECKPOINT}01edae0c0801edae0c");
        assert_eq!(basis.code(), format!("tessera-report-1:{golden}"));
        assert_eq!(Basis::from_code(&basis.code()).as_ref(), Some(&basis));
        let report =
            Report { basis, area_name: "a".into(), is_provisional: true, sites: 3, findings: 4, restatements: 5 };
        assert_eq!(hex::encode(encode(&report)), format!("{golden}016101030405"));
    }

    #[test]
    fn stored_tables_keep_their_bytes() {
        let row = vec![Entry::text("x"), Entry::Count(5), Entry::Decimal(6), Entry::Percent(7), Entry::text("x")];
        let sections = vec![Section::new("e", 2, [row]).note("f").printed(["g"])];
        let [title, subtitle, warning, footer] = ["a", "b", "c", "d"].map(String::from);
        let packed = Packed::new(Document { title, subtitle, warning: Some(warning), footer, sections });
        assert_eq!(
            hex::encode(encode(&packed)),
            "0101780161016201016301640101650101660101670102010500000105020603070000"
        );
    }
}
