//! Audits a request that lacks a permission, under the study and patient that it names.

use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::{HeaderMap, Method, Uri};
use serde_json::Value;
use tessera_policy::{Role, Uid};
use tessera_site::features::audit::Concerning;
use tessera_site::message;

use super::Gate;

pub(super) const BODY_BYTES_MAX: usize = 64 << 10;
pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) fn parameter(uri: &Uri, name: &str) -> Option<String> {
    let mut pairs = form_urlencoded::parse(uri.query()?.as_bytes());
    pairs.find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

/// The header `Tessera-NAME`, or else the parameter of that name.
pub(super) fn stated(headers: &HeaderMap, uri: &Uri, name: &str) -> Option<String> {
    let header = headers.get(format!("tessera-{name}")).map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
    header.or_else(|| parameter(uri, name)).map(|it| it.trim().to_owned())
}

/// The patient of a DICOMweb or FHIR search.
fn searched(uri: &Uri) -> Option<String> {
    let any = |names: [&str; 2]| names.into_iter().find_map(|name| parameter(uri, name));
    match (any(["PatientID", "00100020"]), any(["IssuerOfPatientID", "00100021"])) {
        (Some(id), Some(issuer)) if issuer != "resident" => Some(format!("hospital:{issuer}/{id}")),
        (Some(id), _) => Some(id),
        _ => any(["patient.identifier", "subject.identifier"])?.rsplit('|').next().map(str::to_owned),
    }
}

impl Gate {
    pub(super) async fn record_forbidden_request(&self, request: Request) {
        let (parts, body) = request.into_parts();
        let bytes = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, BODY_BYTES_MAX)).await.ok().and_then(Result::ok);
        let body = serde_json::from_slice(&bytes.unwrap_or_default()).unwrap_or_default();
        self.record_forbidden(&parts.method, &parts.uri, &parts.headers, &body);
    }

    /// For a request that [`Self::check`] has found forbidden.
    pub fn record_forbidden(&self, method: &Method, uri: &Uri, headers: &HeaderMap, body: &Value) {
        let Some(identity) = self.enforcing().and_then(|it| it.identify(method, headers).ok()) else { return };
        let caller = identity.principal.acting_as(identity.principal.roles.first().copied().unwrap_or(Role::Service));
        let field = |name| body[name].as_str().or(body["terms"][name].as_str()).map(str::to_owned);
        let named = |name| field(name).or_else(|| stated(headers, uri, name));
        let in_path = uri.path().split('/').find(|it| it.contains('.') && Uid::parse(it).is_ok());
        let study = in_path.map(str::to_owned).or_else(|| named("study")).unwrap_or_default();
        let patient = named("patient").or_else(|| searched(uri)).unwrap_or_default();
        // Without what follows the study, so that a viewer's requests make one record.
        let path = in_path.and_then(|uid| uri.path().split(uid).next()).unwrap_or(uri.path());
        let access = self.service.access.for_caller(&caller);
        access.log_refusal(
            Concerning::Requested { study, patient },
            message!("auth.forbidden: {}", format_args!("{method} {path}")),
        );
    }
}
