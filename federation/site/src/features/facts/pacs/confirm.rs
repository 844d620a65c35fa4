//! Asks the PACS for a study before it is disclosed.

use std::sync::Arc;
use std::time::Duration;

use tessera_storage::engine::View;

use super::settings::{HOUR_MS, confirm_hours};
use crate::catalogue::declared::{self, Presence, State};
use crate::catalogue::{Catalogue, CatalogueError};
use crate::ports::Runtime;

/// Begins the description of a study that is offered in an emergency without its PACS's confirmation. It is part of
/// the protocol, and release 0.2 shows it as it is.
pub const UNCONFIRMED_MARK: &str = "[未经 PACS 核实 / unconfirmed] ";
/// How long a disclosure waits for the PACS before it relies on the last confirmation.
const WAIT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Confirmation {
    /// The catalogue agrees with the PACS, now or recently enough. That may have withdrawn or changed the study.
    Current,
    /// The PACS has not answered yet, or its correction is being applied.
    Pending,
    Failed,
}

/// Whether a study follows the corrections of a PACS.
pub(crate) fn is_followed(view: &dyn View, uid: &str) -> Result<bool, CatalogueError> {
    Ok(declared::entry(view, uid)?.is_some_and(|it| State::INDEXED.contains(&it.state))
        && declared::presence(view, uid)? != Presence::Kept)
}

/// Whether a study can be disclosed if its PACS does not answer.
pub(crate) fn is_confirmed(view: &dyn View, uid: &str, now_ms: u64) -> Result<bool, CatalogueError> {
    let (true, Some(entry)) = (is_followed(view, uid)?, declared::entry(view, uid)?) else { return Ok(true) };
    let limit_ms = u64::from(confirm_hours(view, &entry.device)?) * HOUR_MS;
    Ok(declared::sighting(view, uid)?.is_some_and(|it| now_ms.abs_diff(it.confirmed_ms) < limit_ms))
}

/// Brings a study up to date with its PACS, if it has one. Decide on the study again afterwards.
pub(crate) async fn confirm(
    catalogue: &Catalogue,
    runtime: &Arc<dyn Runtime>,
    uid: &str,
) -> Result<Confirmation, CatalogueError> {
    if !is_followed(catalogue.view(), uid)? {
        return Ok(Confirmation::Current);
    }
    Ok(match runtime.timeout(WAIT, catalogue.confirmations().request(uid)).await {
        Some(Ok(())) => Confirmation::Current,
        _ if is_confirmed(catalogue.view(), uid, runtime.clocks().wall.0)? => Confirmation::Current,
        Some(Err(_)) => Confirmation::Failed,
        None => Confirmation::Pending,
    })
}
