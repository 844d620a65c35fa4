//! Names the work that a route does, for the site's restricted mode. A route that is not listed waits in that mode.

use axum::extract::{NestedPath, Request};
use tessera_site::Caller;
use tessera_site::features::accounts::Work;

use super::{AuthError, Gate};

fn of_api(method: &str, path: &[&str]) -> Work {
    match (method, path) {
        (_, ["session"] | ["session", "activity" | "code" | "warning" | "oidc", ..])
        | ("POST", ["changes" | "alarm"]) => Work::SignIn,
        ("POST", ["intake", _] | ["captures"]) => Work::Ingest,
        ("GET", ["sites" | "people"] | ["patients", "today"] | ["fetches", _] | ["laboratory", "studies", _])
        | ("GET", ["alarm", "ticket"] | ["recognition", "catalogue"])
        | ("POST", ["patients", "search" | "history"] | ["reports", "search"] | ["fetches"]) => Work::Viewing,
        (_, ["break-glass", ..]) => Work::Emergency,
        _ => Work::Other,
    }
}

fn of_dicomweb(method: &str, path: &[&str]) -> Work {
    match (method, path) {
        ("POST", ["studies"] | ["studies", _]) => Work::Ingest,
        // Downloads.
        (_, ["studies", _] | ["studies", _, "series", _] | ["studies", _, "series", _, "instances", _]) => Work::Other,
        ("GET", ["studies", ..] | ["series" | "instances"]) => Work::Viewing,
        _ => Work::Other,
    }
}

pub(super) fn of(request: &Request) -> Work {
    let (method, path) = (request.method().as_str(), Vec::from_iter(request.uri().path().split('/').skip(1)));
    match (request.extensions().get::<NestedPath>().map(NestedPath::as_str), &path[..]) {
        (Some("/api/v1"), path) => of_api(method, path),
        (Some("/dicom-web"), path) => of_dicomweb(method, path),
        (None, [""] | ["console", "status" | "history"]) => Work::Viewing,
        _ => Work::Other,
    }
}

impl Gate {
    pub(super) fn admit_work(&self, caller: Option<&Caller>, work: Work) -> Result<(), AuthError> {
        Ok(self.authenticator.as_ref().map_or(Ok(()), |it| it.site.users.accounts.admit(caller, work))?)
    }
}
