//! The control socket's calls for consultations. Each takes a pair: the operator's name, and the argument.

use std::sync::Arc;

use anyhow::bail;
use axum::Router;
use data_encoding::BASE64;
use tessera_services::operations::Operations;
use tessera_site::features::consultation::List;
use tokio::task::spawn_blocking;

use super::server::route;

type O = Arc<Operations>;
type By<T> = (String, T);
/// An argument for the case with an ID.
type On<T> = By<(String, T)>;

/// The file, in base64.
async fn report(o: O, (by, (id, (version, format))): On<(Option<u32>, String)>) -> anyhow::Result<String> {
    Ok(BASE64.encode(&match format.as_str() {
        "html" => o.issued_report(&by, &id, version).await?.page().into_bytes(),
        "fhir" => serde_json::to_vec_pretty(&o.issued_report(&by, &id, version).await?.fhir())?,
        "dicom" => o.filed_report(&by, &id, version).await?,
        other => bail!("there is no format {other}; use html, fhir or dicom"),
    }))
}

pub(super) fn routes() -> Router<O> {
    Router::new()
        .route("/consult/request", route(|o: O, (by, it): By<_>, _| async move { o.request_consultation(&by, it).await }))
        .route("/consult/supplement", route(|o: O, (by, it): By<_>, _| async move { o.supplement_case(&by, it).await }))
        .route("/consult/act", route(|o: O, (by, (id, it)): On<_>, _| async move { o.act_on_case(&by, &id, it).await }))
        .route("/consult/show", route(|o: O, (by, id): By<String>, _| async move { o.consultation(&by, &id).await }))
        .route(
            "/consult/list",
            route(|o: O, (by, (all, cursor)): By<_>, _| async move { o.case_list(&by, List::Requested, all, cursor).await }),
        )
        .route("/consult/report", route(|o: O, call, _| report(o, call)))
        .route("/consult/evidence", route(|o: O, (by, (id, to)): On<_>, _| async move { o.export_case_evidence(&by, &id, to).await }))
        .route("/consult/experts", route(|o: O, _: By<()>, _| async { spawn_blocking(move || o.rosters()).await? }))
        .route("/consult/roster", route(|o: O, (by, it): By<_>, _| async move { o.import_roster(&by, it).await }))
        .route("/consult/hosting", route(|o: O, (_, site): By<Option<String>>, _| async move { o.hosting(site.as_deref()) }))
        .route("/consult/host", route(|o: O, (by, (site, all)): By<_>, _| async move { o.set_hosting(&by, site, all).await }))
        .route("/consult/statistics", route(|o: O, _: By<()>, _| async { spawn_blocking(move || o.consultation_statistics()).await? }))
}
