//! Confines an algorithm's token to returning results, and recognises a viewer that was opened for results.

use axum::extract::Request;
use axum::http::header;
use tessera_site::catalogue::algorithms::{self, Task};

use super::{Gate, Identity, Permission};

/// Whether an algorithm's token asks for more than STOW-RS. It could otherwise attach its result as a report.
pub(super) fn oversteps(gate: &Gate, identity: &Identity, permission: Permission, request: &Request) -> bool {
    let is_stow = permission == Permission::Upload && request.uri().path().starts_with("/studies");
    !is_stow && is_algorithm(gate, identity)
}

pub(super) fn is_algorithm(gate: &Gate, identity: &Identity) -> bool {
    let (who, view) = (&identity.principal, gate.service.archive.catalogue().view());
    who.is_program && algorithms::is_token(view, &who.site, &who.name).unwrap_or(true)
}

/// Whether a viewer needs this to show a result. It reads a segmentation as one instance, but no whole series or ZIP.
pub(super) fn is_for_display(request: &Request) -> bool {
    let mut accepted = request.headers().get_all(header::ACCEPT).iter();
    let wants_zip = accepted.any(|it| String::from_utf8_lossy(it.as_bytes()).to_lowercase().contains("zip"));
    let path = Vec::from_iter(request.uri().path().split('/').skip(3));
    !wants_zip
        && matches!(
            path.as_slice(),
            ["series" | "instances" | "metadata" | "arrival"]
                | ["series", _, "instances" | "metadata" | "thumbnail", ..]
        )
}

/// The job in the address of the page that has sent a DICOMweb request, and the tasks whose results its user may see.
pub(super) fn viewed_job(identity: &Identity, request: &Request) -> Option<(u32, Vec<Task>)> {
    if identity.principal.is_program || identity.launch.is_some() || !is_for_display(request) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_displayed_but_not_exported() {
        for (path, accept, expected) in [
            ("/series", "*/*", true),
            ("/series/2/metadata", "*/*", true),
            ("/series/2/instances/3", "multipart/related", true),
            ("/series/2/instances/3/frames/1", "*/*", true),
            ("/series/2/instances/3", "application/ZIP", false),
            ("/series/2", "*/*", false),
            ("/media", "*/*", false),
            ("", "*/*", false),
        ] {
            let request = axum::http::Request::get(format!("/studies/1{path}")).header(header::ACCEPT, accept);
            assert_eq!(is_for_display(&request.body(axum::body::Body::empty()).unwrap()), expected, "{path}");
        }
    }
}
