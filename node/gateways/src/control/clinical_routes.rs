//! The control socket's calls for recognition, quality control, reports and peer review. Each takes a pair: the
//! operator's name, and the argument.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use tessera_api::quality::FILE_BODY_BYTES_MAX;
use tessera_archive::access::AccessError;
use tessera_services::Node;
use tessera_services::operations::Operations;
use tokio::task::spawn_blocking;

use super::server::route;

type O = Arc<Operations>;
type By<T> = (String, T);
/// An argument for the prompt, study or assignment with an ID.
type On<T> = By<(String, T)>;

pub fn router(node: &Arc<Node>) -> Router {
    let access = node.access.clone();
    let show_reports = move |o: O, (by, it): By<_>, _| {
        let access = access.clone();
        async move {
            o.reports(&access, &by, it).await.map_err(|error| match error {
                AccessError::FetchFailed(cause) => cause,
                error => error.into(),
            })
        }
    };
    recognition_routes()
        .merge(super::consultation_routes::routes())
        .route(
            "/quality/list",
            route(|o: O, (by, date): By<Option<String>>, _| async move { o.quality_list(&by, date.as_deref()).await }),
        )
        .route(
            "/quality/show",
            route(|o: O, (by, (uid, again)): On<bool>, _| async move { o.study_quality(&by, &uid, again).await }),
        )
        .route(
            "/quality/grade",
            route(|o: O, (by, (uid, it)): On<_>, _| async move { o.grade_study(&by, &uid, it).await }),
        )
        .route("/report/attach", route(|o: O, (by, it): By<_>, _| async move { o.attach_report(&by, it).await }))
        .route("/report/show", route(show_reports))
        .route("/peer-review/draw", route(|o: O, (by, it): By<_>, _| async move { o.draw_studies(&by, it).await }))
        .route(
            "/peer-review/list",
            route(|o: O, _: By<()>, _| async { spawn_blocking(move || o.assignments()).await? }),
        )
        .route(
            "/peer-review/cancel",
            route(|o: O, (by, id): By<String>, _| async move { o.cancel_assignment(&by, &id).await }),
        )
        .route(
            "/peer-review/rectify",
            route(|o: O, (by, (id, it)): On<String>, _| async move { o.rectify(&by, &id, &it).await }),
        )
        .layer(DefaultBodyLimit::max(FILE_BODY_BYTES_MAX))
        .with_state(node.operations.clone())
}

fn recognition_routes() -> Router<O> {
    Router::new()
        .route("/recognition/check", route(|o: O, (by, it): By<_>, _| async move { o.check_order(&by, it).await }))
        .route("/recognition/show", route(|o: O, (by, id): By<String>, _| async move { o.prompt(&by, &id).await }))
        .route(
            "/recognition/decide",
            route(|o: O, (by, (id, it)): On<_>, _| async move { o.decide_order(&by, &id, it).await }),
        )
        .route("/recognition/alerts", route(|o: O, (by, ()): By<()>, _| async move { o.recognition_alerts(&by).await }))
        .route(
            "/recognition/acknowledge",
            route(|o: O, (by, id): By<String>, _| async move { o.acknowledge_alerts(&by, &id).await }),
        )
        .route(
            "/recognition/evidence",
            route(|o: O, (by, (id, to)): On<_>, _| async move { o.export_evidence(&by, &id, to).await }),
        )
        .route("/recognition/catalogue", route(|o: O, _: By<()>, _| async move { o.recognition_catalogue() }))
        .route("/recognition/import", route(|o: O, (by, it): By<_>, _| async move { o.import_table(&by, it).await }))
        .route(
            "/recognition/import-codes",
            route(|o: O, (by, it): By<_>, _| async move { o.import_mappings(&by, it).await }),
        )
        .route(
            "/recognition/unmapped",
            route(|o: O, _: By<()>, _| async { spawn_blocking(move || o.mapping_review()).await? }),
        )
        .route("/recognition/map", route(|o: O, (by, it): By<_>, _| async move { o.put_mapping(&by, it).await }))
        .route(
            "/recognition/statistics",
            route(|o: O, _: By<()>, _| async { spawn_blocking(move || o.recognition_statistics()).await? }),
        )
}
