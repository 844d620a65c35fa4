//! The audit trail and the site's disclosures as CSV.

use axum::response::Response;
use tessera_api::audit::AuditQuery;
use tessera_api::permission::Permission;
use tessera_services::Context;

use super::context::Body;
use super::{Result, csv};

/// Download the matching audit records.
#[utoipa::path(post, path = "/audit/export", extensions(("x-permission" = json!(Permission::Audit))),
    request_body = AuditQuery, responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_audit(context: Context, Body(query): Body<AuditQuery>) -> Result<Response> {
    let rows = context.export_audit(query).await?.into_iter().map(|it| {
        let (role, study) = (it.role.unwrap_or_default().into(), it.study.unwrap_or_default());
        [
            it.number.to_string(),
            it.time,
            it.site,
            it.user,
            role,
            it.action.into(),
            it.patient.join("; "),
            study,
            it.detail,
        ]
    });
    csv::download("audit", ["number", "time", "site", "user", "role", "action", "patient", "study", "detail"], rows)
}

/// Download the matching disclosures.
#[utoipa::path(post, path = "/disclosures/export", extensions(("x-permission" = json!(Permission::Audit))),
    request_body = AuditQuery, responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_disclosures(context: Context, Body(query): Body<AuditQuery>) -> Result<Response> {
    let rows = context.export_disclosures(query).await?.into_iter().map(|it| {
        let (patient, title) = (it.patient.join("; "), it.title.unwrap_or_default().into());
        let policies: Vec<String> = it.policies.iter().map(|used| format!("{} {}", used.name, used.version)).collect();
        [
            it.time,
            patient,
            it.study,
            it.requester,
            it.requester_name,
            it.user,
            it.role.into(),
            title,
            it.purpose.into(),
            it.basis.unwrap_or_default().into(),
            it.rules.join("; "),
            policies.join("; "),
        ]
    });
    let head = [
        "time",
        "patient",
        "study",
        "requester",
        "requester_name",
        "user",
        "role",
        "title",
        "purpose",
        "basis",
        "rules",
        "policies",
    ];
    csv::download("disclosures", head, rows)
}
