//! A research project's manifest, as a download.

use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::response::Response;
use tessera_api::permission::Permission;
use tessera_api::research::ResearchApi;
use tessera_services::Context;

use super::context::{blocking, invalid_path};
use super::{Result, csv};

type Segment = std::result::Result<Path<String>, PathRejection>;

/// Every study of a project, recalled ones too, as CSV.
#[utoipa::path(get, path = "/research/projects/{id}/manifest", extensions(("x-permission" = json!(Permission::Research))),
    params(("id" = String, Path)), responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_manifest(context: Context, path: Segment) -> Result<Response> {
    let id = path.map_err(invalid_path)?.0;
    let studies = blocking(move || context.operations.list_research_studies(id)).await?;
    let head = [
        "study",
        "holder",
        "pseudonym",
        "sex",
        "shifted_date",
        "modalities",
        "description",
        "images",
        "left_out",
        "bytes",
        "copy_state",
        "recall",
        "recalled",
        "closure",
        "left_out_documents",
        "left_out_unsupported",
        "left_out_withheld",
        "left_out_excluded",
        "removed_values",
        "dropped_elements",
        "same_person",
    ];
    let rows = studies.into_iter().map(|it| {
        [
            it.study,
            it.holder,
            it.pseudonym,
            it.sex,
            it.date,
            it.modalities.join(" "),
            it.description,
            it.images.to_string(),
            it.left_out.to_string(),
            it.bytes.to_string(),
            it.state.to_string(),
            it.recall.map(|it| it.to_string()).unwrap_or_default(),
            it.recalled.unwrap_or_default(),
            it.closure.map(|it| it.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.documents.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.unsupported.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.withheld.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.excluded.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.values.to_string()).unwrap_or_default(),
            it.omitted.map(|it| it.elements.to_string()).unwrap_or_default(),
            it.same_person.unwrap_or_default(),
        ]
    });
    csv::download("manifest", head, rows)
}
