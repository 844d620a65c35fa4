//! What the ledger records of a consultation. It names no patient or user, but its times can link a case to a patient.

use serde::{Deserialize, Serialize};
use tessera_consensus::{Hash, SiteId, UnixMillis};

use super::check_version;
use crate::ids::ConsultationId;
use crate::wire::{DecodeError, Format};

/// The order of variants is the wire order: append only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaseStep {
    Requested {
        due: UnixMillis,
    },
    Assigned,
    Accepted,
    Declined,
    Reassigned,
    Overdue,
    /// A preliminary report or a panel member's opinion.
    Read {
        fee_fen: u64,
    },
    /// The first signed report, this long after the request.
    Reported {
        fee_fen: u64,
        seconds: u32,
        is_in_time: bool,
    },
    /// With the fee if it took a new reading.
    Corrected {
        fee_fen: Option<u64>,
    },
    Received,
    Reopened,
    Cancelled,
    StudyChanged,
    /// Only release 0.2 writes this step and the next two to the ledger.
    CriticalRaised,
    CriticalEscalated,
    /// Not the first if a telephone call that was made in time is entered after a late acknowledgement.
    CriticalTold {
        seconds: u32,
        is_in_time: bool,
        is_first: bool,
    },
}

/// One step of a case. Only the requesting site writes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseStepPublic {
    pub version: u8,
    pub case: ConsultationId,
    /// The ID of the entry in the case's log.
    pub entry: u64,
    pub requester: SiteId,
    pub provider: Option<SiteId>,
    /// 0 to 4: emergency, public welfare, hosted reading, difficult case, special request.
    pub service: u8,
    /// YYYYMM of the request.
    pub month: u32,
    pub at: UnixMillis,
    pub step: CaseStep,
    /// BLAKE3 of the case's secret salt and the entry.
    pub document: Hash,
}

impl Format for CaseStepPublic {
    const WHAT: &'static str = "consultation step";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        if self.service > 4 { Self::invalid("the service must be 0 to 4") } else { Ok(()) }
    }
}
