//! The HTTP API under `/api/v1`. Its OpenAPI description is generated from the handlers.
//!
//! Handlers translate and decide nothing. Patient identifiers travel in bodies, so they reach no proxy's log.

mod administration;
mod audit;
mod break_glass;
mod consents;
mod consultations;
mod context;
mod crosswalk;
pub mod csv;
mod description;
mod devices;
mod encounters;
mod films;
mod harvest;
mod hl7;
mod identity;
mod indicators;
mod oidc;
mod paging;
mod patients;
mod policies;
mod quality;
mod recognition;
mod sensitivity;
mod session;
mod statistics;
mod transfers;
mod users;

use std::sync::Arc;

use axum::Router;
use axum::http::{StatusCode, header};
use axum::routing::{any, get};
use tessera_services::Node;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};
use utoipa_axum::routes;

use crate::http::auth::{Authenticator, Gate, Permission};
use crate::http::problem::Problem;
use crate::oidc::Oidc;

const ROOT: &str = "/api/v1";

type Result<T> = std::result::Result<T, Problem>;

#[derive(Clone)]
pub struct Backend {
    pub node: Arc<Node>,
    pub portal: Arc<crate::portal::Desk>,
    pub authenticator: Arc<Authenticator>,
    pub oidc: Option<Arc<Oidc>>,
}

/// Every route, with the permission that it requires.
fn table() -> Vec<(Permission, UtoipaMethodRouter<Backend>)> {
    use Permission::{
        Administration, Audit, BreakGlass, Consents, Desk, Encounters, Images, OwnAccount, Patients, Public,
        Sensitivity, Statistics,
    };
    vec![
        (Public, routes!(session::current, session::sign_in)),
        (Public, routes!(oidc::begin_oidc)),
        (Public, routes!(oidc::finish_oidc)),
        (OwnAccount, routes!(session::sign_out)),
        (OwnAccount, routes!(session::keep_alive)),
        (OwnAccount, routes!(session::change_password)),
        (OwnAccount, routes!(session::begin_totp, session::confirm_totp)),
        (Patients, routes!(patients::sites)),
        (Patients, routes!(patients::search_patients)),
        (Patients, routes!(patients::history)),
        (Images, routes!(patients::fetch)),
        (Images, routes!(patients::fetch_progress)),
        (Images, routes!(transfers::list_transfers, transfers::start_transfer)),
        (Images, routes!(transfers::transfer)),
        (Images, routes!(transfers::cancel_transfer)),
        (Images, routes!(transfers::retry_transfer)),
        (Images, routes!(patients::restricted_studies)),
        (Images, routes!(devices::destinations)),
        (Images, routes!(devices::send_study)),
        (Images, routes!(devices::send_progress)),
        (Encounters, routes!(encounters::open_encounter)),
        (Encounters, routes!(encounters::search_encounters)),
        (Encounters, routes!(encounters::close_encounter)),
        (BreakGlass, routes!(break_glass::break_glass, break_glass::own_cases)),
        (BreakGlass, routes!(break_glass::repeat_lookup)),
        (BreakGlass, routes!(break_glass::fetch_in_emergency)),
        (Consents, routes!(consents::list_consents)),
        (Consents, routes!(consents::redeem_code)),
        (Desk, routes!(consents::issue_code)),
        (Desk, routes!(consents::attest_consent)),
        (Desk, routes!(consents::record_form)),
        (Desk, routes!(consents::opt_out)),
        (Desk, routes!(consents::revoke_consent)),
        (Desk, routes!(crosswalk::preview_crosswalk)),
        (Desk, routes!(crosswalk::load_crosswalk)),
        (Desk, routes!(identity::identity_issues)),
        (Desk, routes!(identity::identity_decisions, identity::decide_identity)),
        (Sensitivity, routes!(sensitivity::search_studies)),
        (Sensitivity, routes!(sensitivity::classify)),
        (Sensitivity, routes!(sensitivity::explain)),
        (Administration, routes!(policies::propose_policy)),
        (Administration, routes!(policies::approve_policy)),
        (Administration, routes!(policies::withdraw_policy)),
        (Administration, routes!(administration::status)),
        (Administration, routes!(administration::members)),
        (Administration, routes!(administration::approve)),
        (Administration, routes!(administration::quarantine)),
        (Administration, routes!(administration::decide_quarantine)),
        (Administration, routes!(devices::list_devices, devices::add_device)),
        (Administration, routes!(devices::remove_device)),
        (Administration, routes!(devices::echo_device)),
        (Administration, routes!(harvest::list_harvests, harvest::start_harvest)),
        (Administration, routes!(harvest::change_harvest)),
        (Administration, routes!(users::list_users, users::add_user)),
        (Administration, routes!(users::change_user)),
        (Administration, routes!(users::list_tokens, users::create_token)),
        (Administration, routes!(users::revoke_token)),
        (Audit, routes!(audit::search_audit)),
        (Audit, routes!(audit::export_audit)),
        (Audit, routes!(audit::verify_audit)),
        (Audit, routes!(audit::search_disclosures)),
        (Audit, routes!(audit::export_disclosures)),
        (Audit, routes!(sensitivity::list_rules, sensitivity::put_rule)),
        (Audit, routes!(sensitivity::remove_rule)),
        (Audit, routes!(break_glass::review_queue)),
        (Audit, routes!(break_glass::review_case)),
        (Permission::Policies, routes!(policies::list_policies)),
        (Permission::Policies, routes!(policies::policy_text)),
        (Statistics, routes!(statistics::statistics)),
    ]
}

fn recognition_table() -> Vec<(Permission, UtoipaMethodRouter<Backend>)> {
    use Permission::{
        Administration, Catalogue, Decisions, Grading, Images, Indicators, Mapping, OrderChecks, PeerReview, Quality,
        Reports,
    };
    vec![
        (Catalogue, routes!(recognition::catalogue)),
        (Administration, routes!(recognition::import_table)),
        (OrderChecks, routes!(recognition::check_order)),
        (Administration, routes!(hl7::list_hl7_messages)),
        (Administration, routes!(hl7::hl7_message, hl7::discard_hl7_message)),
        (Administration, routes!(hl7::retry_hl7_message)),
        (Administration, routes!(hl7::list_orders)),
        (Decisions, routes!(hl7::pending_prompts)),
        (Decisions, routes!(recognition::prompt)),
        (Decisions, routes!(recognition::record_view)),
        (Decisions, routes!(recognition::decide_order)),
        (Decisions, routes!(recognition::recognition_alerts)),
        (Decisions, routes!(recognition::acknowledge_alerts)),
        (Mapping, routes!(recognition::mapping_review, recognition::put_mapping)),
        (Mapping, routes!(recognition::import_mappings)),
        (Quality, routes!(quality::quality_list)),
        (Quality, routes!(quality::study_quality)),
        (Quality, routes!(quality::check_quality)),
        (Grading, routes!(quality::grade_study)),
        (Reports, routes!(quality::attach_report)),
        (Images, routes!(quality::read_reports)),
        (PeerReview, routes!(quality::draw_studies)),
        (PeerReview, routes!(quality::list_assignments)),
        (PeerReview, routes!(quality::cancel_assignment)),
        (PeerReview, routes!(quality::fetch_for_review)),
        (PeerReview, routes!(quality::submit_finding)),
        (PeerReview, routes!(quality::rectify)),
        (Indicators, routes!(indicators::recognition_statistics)),
        (Indicators, routes!(indicators::export_recognition)),
        (Indicators, routes!(indicators::export_quality)),
    ]
}

fn consultation_table() -> Vec<(Permission, UtoipaMethodRouter<Backend>)> {
    use Permission::{Administration, Catalogue, Consultations, Indicators, Readings};
    vec![
        (Consultations, routes!(consultations::request_consultation, consultations::list_consultations)),
        (Consultations, routes!(consultations::consultation_changes)),
        (Consultations, routes!(consultations::consultation)),
        (Consultations, routes!(consultations::act_on_case)),
        (Consultations, routes!(consultations::supplement_case)),
        (Consultations, routes!(consultations::case_attachment)),
        (Consultations, routes!(consultations::report_page)),
        (Consultations, routes!(consultations::report_fhir)),
        (Consultations, routes!(consultations::report_dicom)),
        (Readings, routes!(consultations::fetch_for_case)),
        (Readings, routes!(consultations::save_draft)),
        (Readings, routes!(consultations::submit_report)),
        (Catalogue, routes!(consultations::consultation_settings)),
        (Catalogue, routes!(consultations::rosters)),
        (Administration, routes!(consultations::import_roster)),
        (Administration, routes!(consultations::hosting, consultations::set_hosting)),
        (Indicators, routes!(consultations::consultation_statistics)),
        (Indicators, routes!(consultations::export_settlement)),
    ]
}

fn portal_table() -> Vec<(Permission, UtoipaMethodRouter<Backend>)> {
    use Permission::{Desk, Films};
    vec![
        (Films, routes!(films::portal_status)),
        (Films, routes!(films::issue_film, films::list_films)),
        (Films, routes!(films::revoke_film)),
        (Films, routes!(films::unlock_film)),
        (Films, routes!(films::reissue_film)),
        (Desk, routes!(films::issue_credential)),
        (Desk, routes!(films::list_credentials)),
        (Desk, routes!(films::revoke_credential)),
        (Desk, routes!(films::unlock_credential)),
    ]
}

/// The handlers, each behind `guard`, and their description.
fn build(
    guard: impl Fn(Permission, axum::routing::MethodRouter<Backend>) -> axum::routing::MethodRouter<Backend>,
) -> (Router<Backend>, utoipa::openapi::OpenApi) {
    let mut api = OpenApiRouter::with_openapi(description::base());
    for (permission, (schemas, mut paths, handler)) in
        [table(), recognition_table(), consultation_table(), portal_table()].into_iter().flatten()
    {
        description::annotate(&mut paths, permission);
        api = api.routes((schemas, paths, guard(permission, handler)));
    }
    api.split_for_parts()
}

/// The OpenAPI description, as in `docs/reference/openapi.json`.
pub fn description_json() -> serde_json::Result<String> {
    build(|_, handler| handler).1.to_pretty_json()
}

pub fn router(backend: Backend, gate: &Gate) -> anyhow::Result<Router> {
    let (routes, description) = build(|permission, handler| gate.require(permission, handler));
    let description = ([(header::CONTENT_TYPE, "application/json")], description.to_pretty_json()?);
    let routes = routes.route("/openapi.json", get(description)).with_state(backend);
    let wrong_method =
        async || Problem::new(StatusCode::METHOD_NOT_ALLOWED, "request.wrong_method", "this route has no such method");
    let unknown = async || {
        Problem::new(StatusCode::NOT_FOUND, "request.unknown_route", format!("no such route; see {ROOT}/openapi.json"))
    };
    Ok(Router::new()
        .nest(ROOT, routes.method_not_allowed_fallback(wrong_method))
        .route("/api/{*unknown}", any(unknown)))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    /// The console's types are generated from that file.
    #[test]
    fn the_api_reference_is_current() {
        let generated = super::description_json().expect("JSON") + "\n";
        let path = Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it"))
            .join("../../docs/reference/openapi.json");
        if std::env::var("TESSERA_GOLDEN").as_deref() == Ok("write") {
            std::fs::write(&path, &generated).expect("a writable checkout");
        }
        let is_current = std::fs::read_to_string(&path).is_ok_and(|stored| stored == generated);
        assert!(is_current, "{} is out of date; run this test with TESSERA_GOLDEN=write", path.display());
    }
}
