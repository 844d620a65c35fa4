//! The audit trail and the site's disclosures.

use axum::Json;
use axum::http::StatusCode;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use tessera_api::permission::Permission;
use tessera_api::policy::PolicyUsed;
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::Identifier;
use tessera_services::Context;
use tessera_services::operations::policies_used;
use tessera_site::features::audit::{Action, AuditFilter, AuditRecord, Concerning};
use utoipa::ToSchema;

use super::context::Body;
use super::paging::{Page, PageParameters, Paging};
use super::{Result, csv};
use crate::http::problem::Problem;

const EXPORTED_MAX: usize = 200_000;

/// Both conditions must hold. An absent or blank one holds for every record.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    patient: Option<String>,
    user: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct AuditEntry {
    /// The record's position in the hash chain.
    number: u64,
    time: String,
    /// Empty if the request named nobody, as on the command line.
    user: String,
    /// Null unless the user had signed in.
    role: Option<&'static str>,
    site: String,
    /// For example `sign_in`, `history_lookup`, `view` or `consent_revoked`.
    action: &'static str,
    /// The patient's identifiers.
    patient: Vec<String>,
    study: Option<String>,
    detail: String,
}

#[derive(Serialize, ToSchema)]
pub struct Disclosure {
    /// By the requester's clock.
    time: String,
    study: String,
    patient: Vec<String>,
    requester: String,
    requester_name: String,
    /// As the requester asserted and signed it, like the role and title.
    user: String,
    role: &'static str,
    title: Option<&'static str>,
    purpose: &'static str,
    /// For example `patient-consent`, `encounter` or `break-glass`. Null for a disclosure by an earlier release.
    basis: Option<&'static str>,
    /// The rules that allowed it, as `LEVEL/ID`.
    rules: Vec<String>,
    policies: Vec<PolicyUsed>,
}

/// The result of recomputing the hash chain. An altered or missing record is an error instead.
#[derive(Serialize, ToSchema)]
pub struct AuditVerification {
    records: u64,
    /// Days whose records match their anchor in the ledger.
    days_confirmed: u64,
    /// Days whose records do not: the node went on from a backup, or they were altered.
    days_differing: Vec<String>,
    /// Anchored days without records here: the node was restored from a backup.
    days_missing: Vec<String>,
}

fn revealed(identifiers: &[Identifier]) -> Vec<String> {
    identifiers.iter().map(Identifier::reveal_command_form).collect()
}

impl From<AuditRecord> for AuditEntry {
    fn from(AuditRecord { number, time, user, patient, event }: AuditRecord) -> Self {
        Self {
            number,
            time: rfc3339(time.0),
            user,
            role: event.role.map(role_name),
            site: event.site.to_string(),
            action: event.action.into(),
            patient: revealed(&patient),
            study: event.study,
            detail: event.detail,
        }
    }
}

fn too_many() -> Problem {
    let message = format!("more than {EXPORTED_MAX} records match; export by patient or user");
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "audit.too_many", message)
}

/// Reading the audit trail is itself audited.
async fn admitted(context: &Context, query: AuditQuery, action: Action, what: &str) -> Result<AuditFilter> {
    let stated = |text: Option<String>| text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
    let (patient, user) = (stated(query.patient).map(|text| context.operations.patient(&text)), stated(query.user));
    let detail = user.as_ref().map_or_else(|| what.to_owned(), |user| format!("{what} of user {user}"));
    context.record(action, patient.clone().map_or(Concerning::Nobody, Concerning::Patient), detail).await?;
    Ok(AuditFilter { patient, user, ..AuditFilter::default() })
}

/// Search the audit trail, newest first.
#[utoipa::path(post, path = "/audit/search", extensions(("x-permission" = json!(Permission::Audit))),
    params(PageParameters), request_body = AuditQuery, responses((status = OK, body = Page<AuditEntry>)))]
pub async fn search_audit(
    context: Context,
    paging: Paging,
    Body(query): Body<AuditQuery>,
) -> Result<Json<Page<AuditEntry>>> {
    let filter = admitted(&context, query, Action::AuditSearch, "audit trail").await?;
    let filter = AuditFilter { before: paging.cursor.map(u64::from), limit: paging.limit, ..filter };
    let page = context.site().users.audit.search(&context.caller, filter).await?;
    let items = page.records.into_iter().map(AuditEntry::from).collect();
    Ok(Json(Page { items, next: page.next.map(|next| next.to_string()), truncated: false }))
}

/// Download the matching audit records.
#[utoipa::path(post, path = "/audit/export", extensions(("x-permission" = json!(Permission::Audit))),
    request_body = AuditQuery, responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_audit(context: Context, Body(query): Body<AuditQuery>) -> Result<Response> {
    let (filter, mut records) = (admitted(&context, query, Action::AuditExport, "audit trail").await?, Vec::new());
    let mut before = Some(u64::MAX);
    while before.is_some() {
        let filter = AuditFilter { before, limit: EXPORTED_MAX + 1 - records.len(), ..filter.clone() };
        let page = context.site().users.audit.search(&context.caller, filter).await?;
        records.extend(page.records);
        if records.len() > EXPORTED_MAX {
            return Err(too_many());
        }
        before = page.next;
    }
    let rows = records.into_iter().map(AuditEntry::from).map(|it| {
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

/// Recompute the hash chain, and compare it with its anchors in the ledger.
#[utoipa::path(post, path = "/audit/verification", extensions(("x-permission" = json!(Permission::Audit))),
    responses((status = OK, body = AuditVerification)))]
pub async fn verify_audit(context: Context) -> Result<Json<AuditVerification>> {
    let chain = context.site().lookups.log.report(&context.caller, None).await?.chain;
    let dates = |days: Vec<tessera_consensus::UnixMillis>| days.into_iter().map(|day| rfc3339(day.0)).collect();
    Ok(Json(AuditVerification {
        records: chain.records + chain.events,
        days_confirmed: chain.days_confirmed,
        days_differing: dates(chain.days_differing),
        days_missing: dates(chain.days_missing),
    }))
}

async fn disclosures(context: &Context, query: AuditQuery, action: Action) -> Result<(Vec<Disclosure>, bool)> {
    let AuditFilter { patient, user, .. } = admitted(context, query, action, "disclosures").await?;
    let (mut found, is_truncated) = context.site().users.audit.disclosures(&context.caller, patient).await?;
    found.retain(|it| user.as_ref().is_none_or(|user| it.user.user().as_str().to_lowercase() == user.to_lowercase()));
    let shown = found.into_iter().map(|it| Disclosure {
        time: rfc3339(it.requested.0),
        patient: revealed(&it.patient),
        requester: it.requester.to_string(),
        requester_name: context.site().base.ledger.site_name(&it.requester),
        user: it.user.user().as_str().to_owned(),
        role: role_name(it.user.role()),
        title: it.user.title().map(|title| title.as_str()),
        purpose: it.purpose.as_str(),
        study: it.study,
        basis: it.grounds.as_ref().map(|grounds| grounds.kind().as_str()),
        rules: it.grounds.iter().flat_map(|it| &it.basis).map(|it| format!("{}/{}", it.level, it.rule)).collect(),
        policies: it.grounds.map(|grounds| policies_used(&grounds.versions)).unwrap_or_default(),
    });
    Ok((shown.collect(), is_truncated))
}

/// List the studies that this site has disclosed to others, newest first.
#[utoipa::path(post, path = "/disclosures/search", extensions(("x-permission" = json!(Permission::Audit))),
    params(PageParameters), request_body = AuditQuery, responses((status = OK, body = Page<Disclosure>)))]
pub async fn search_disclosures(
    context: Context,
    paging: Paging,
    Body(query): Body<AuditQuery>,
) -> Result<Json<Page<Disclosure>>> {
    let (found, is_truncated) = disclosures(&context, query, Action::AuditSearch).await?;
    Ok(Json(Page { truncated: is_truncated, ..paging.page(found, false) }))
}

/// Download the matching disclosures.
#[utoipa::path(post, path = "/disclosures/export", extensions(("x-permission" = json!(Permission::Audit))),
    request_body = AuditQuery, responses((status = OK, content_type = "text/csv", body = String)))]
pub async fn export_disclosures(context: Context, Body(query): Body<AuditQuery>) -> Result<Response> {
    let (found, is_truncated) = disclosures(&context, query, Action::AuditExport).await?;
    if is_truncated {
        return Err(too_many());
    }
    let rows = found.into_iter().map(|it| {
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
