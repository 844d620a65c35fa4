//! Confines an algorithm's token to returning results, and recognises a viewer that was opened for results.

use axum::extract::Request;
use axum::http::header;
use tessera_site::catalogue::algorithms::{self, Task};

use super::{Gate, Identity, Permission};

/// Whether an algorithm's token asks for more than STOW-RS. It could otherwise attach its result as a report.
pub(super) fn oversteps(gate: &Gate, identity: &Identity, permission: Permission, request: &Request) -> bool {
    let (who, view) = (&identity.principal, gate.service.archive.catalogue().view());
    let is_stow = permission == Permission::Upload && request.uri().path().starts_with("/studies");
    who.is_program && !is_stow && algorithms::is_token(view, &who.site, &who.name).unwrap_or(true)
}

/// The job in the address of the page that has sent a DICOMweb request, and the tasks whose results its user may see.
pub(super) fn viewed_job(identity: &Identity, request: &Request) -> Option<(u32, Vec<Task>)> {
    if identity.principal.is_program || identity.launch.is_some() {
        return None;
    }
    let (_, query) = request.headers().get(header::REFERER)?.to_str().ok()?.split_once('?')?;
    let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name));
    // A prior that is opened in the same window has other jobs.
    let study = request.uri().path().strip_prefix("/studies/")?.split('/').next();
    let number: u32 = value("algorithmJob=").filter(|_| value("StudyInstanceUIDs=") == study)?.parse().ok()?;
    let tasks = [(Permission::Readings, Task::Diagnosis), (Permission::Quality, Task::Quality)].into_iter();
    Some((number, tasks.filter_map(|(needed, task)| needed.role_of(&identity.principal).map(|_| task)).collect()))
}
