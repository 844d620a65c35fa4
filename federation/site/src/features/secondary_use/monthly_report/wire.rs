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
