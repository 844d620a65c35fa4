//! A request's warnings as a list or a form shows them: with the kidney value that causes one, and ranked.

use std::sync::Arc;

use tessera_clinical::internal::Kidney;
use tessera_clinical::precautions::Warning;
use tessera_consensus::UnixMillis;

use super::{Screening, Sheet};
use crate::features::laboratory::LabResult;
use crate::features::orders::{Order, OrderState};
use crate::{Caller, Result};

/// The warnings that say that the examination may harm the patient. The others ask for care, or doubt an answer.
const DANGERS: [Warning; 4] = [Warning::Reaction, Warning::Kidney, Warning::Pregnancy, Warning::Implants];

#[derive(Default)]
pub struct Alert {
    pub warnings: Vec<Warning>,
    /// The laboratory's result behind a kidney warning. A registrar does not get it.
    pub result: Option<LabResult>,
    /// A low eGFR in the answers, and when they were saved.
    pub entered_egfr: Option<(u16, UnixMillis)>,
}

impl Alert {
    pub fn of(sheet: &Sheet) -> Self {
        let mut entered_egfr = None;
        if sheet.warnings.contains(&Warning::Kidney) {
            let entries = sheet.answered.iter().chain(&sheet.referred);
            let mut values = entries.filter_map(|entry| Some((entry.answers.egfr?, entry.changed)));
            entered_egfr = values.find(|(egfr, _)| Kidney::is_low(*egfr));
        }
        Self { warnings: sheet.warnings.clone(), result: sheet.quoted_result.clone(), entered_egfr }
    }

    /// The warnings that are dangers.
    pub fn dangers(&self) -> Vec<Warning> {
        self.warnings.iter().copied().filter(|warning| DANGERS.contains(warning)).collect()
    }
}

/// Whether an examination still waits, and may harm its patient.
pub(super) fn is_endangered(sheet: &Sheet) -> bool {
    let is_waiting = matches!(sheet.order, Some((_, OrderState::Scheduled)));
    is_waiting && sheet.warnings.iter().any(|warning| DANGERS.contains(warning))
}

/// The alert of each order in a list that is audited already. Only an order that waits at a site that screens has warnings.
/// It may block.
pub fn order_alerts(screening: &Screening, caller: &Caller, orders: &[Arc<Order>]) -> Result<Vec<Alert>> {
    let is_enabled = screening.is_enabled(&caller.site)?;
    let alert_of = |order: &Arc<Order>| {
        if !is_enabled || order.state != OrderState::Scheduled {
            return Ok(Alert::default());
        }
        screening.order_sheet(caller, order.id(), order).map(|sheet| Alert::of(&sheet))
    };
    orders.iter().map(alert_of).collect()
}
