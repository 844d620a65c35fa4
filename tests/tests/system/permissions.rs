//! Every route, tried with every role and without credentials.

use std::collections::BTreeSet;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch};

const ROLES: &str = "physician radiologist technologist nurse registrar quality-reviewer researcher insurance-assessor \
                     privacy-officer administrator regulator";

const PUBLIC: &str = "anonymous token *";
const ANY_PERSON: &str = "*";
const PATIENTS: &str = "physician radiologist technologist nurse registrar token";
const IMAGES: &str = "physician radiologist technologist nurse quality-reviewer token";
const STUDY_SEARCH: &str = "physician radiologist technologist nurse quality-reviewer researcher token";
const CONSENTS: &str = "physician radiologist technologist nurse registrar";
const AUDIT: &str = "privacy-officer administrator";

/// Who may use which routes below `/api/v1`. Signing out comes last.
const API: &[(&str, &str)] = &[
    (PUBLIC, "GET /session, POST /session, GET /session/oidc, GET /session/oidc/callback, POST /setup/account"),
    (PATIENTS, "GET /sites, POST /patients/search, POST /patients/history, POST /patients/history/changes"),
    (PATIENTS, "POST /look-confirmations"),
    (CONSENTS, "POST /screenings/search, POST /screenings/patient, GET /screenings/{id}, PUT /screenings/{id}/answers"),
    ("physician radiologist technologist nurse token", "PUT /screenings/{id}/contrast, POST /screenings/{id}/review"),
    ("physician radiologist", "GET /patient-referrals/{id}/screening, PUT /patient-referrals/{id}/screening"),
    (CONSENTS, "POST /screenings/{id}/versions, POST /screenings/questions"),
    ("physician radiologist", "GET /patient-referrals/{id}/screening/versions"),
    (ANY_PERSON, "GET /site/screening"),
    ("administrator", "PUT /site/screening, GET /site/switches, PUT /site/switches"),
    (
        IMAGES,
        "GET /media/{study}, GET /media/{study}/sheets, GET /media-key, \
         POST /fetches, GET /fetches/{study}, POST /patients/restricted-studies, POST /reports/search, GET /transfers, \
         POST /patients/restricted-studies/pages, GET /missing-reports/{study}, \
         POST /transfers, GET /transfers/{id}, POST /transfers/{id}/cancel, POST /transfers/{id}/retry",
    ),
    ("physician radiologist registrar token", "POST /encounters, POST /encounters/search, DELETE /encounters/{id}"),
    (
        "physician radiologist",
        "GET /break-glass, POST /break-glass, POST /break-glass/{id}/lookup, POST /break-glass/{id}/fetches",
    ),
    (
        "registrar privacy-officer administrator",
        "POST /studies/search, POST /studies/classification, POST /studies/explanation, POST /studies/labels",
    ),
    (
        "privacy-officer administrator regulator",
        "GET /algorithms, GET /policies, POST /policies/text, POST /policies/form",
    ),
    ("token", "POST /intake/patients, POST /intake/visits, POST /intake/orders, POST /intake/reports"),
    ("token", "POST /insurance/image-rows"),
    ("regulator administrator quality-reviewer", "GET /examinations/statistics"),
    ("radiologist quality-reviewer", "POST /examinations/search"),
    ("physician radiologist", "POST /follow-ups/search, POST /follow-ups/steps"),
    ("administrator", "GET /follow-ups/settings, POST /follow-ups/settings"),
    ("token", "POST /launches, POST /launches/checks"),
    (UPLOADS.0, "POST /captures, POST /captures/preview, POST /captures/targets, GET /captures/waiting"),
    (UPLOADS.0, "POST /captures/withdrawals"),
    (PUBLIC, "POST /session/launch, POST /alarm, POST /changes"),
    (
        CONSENTS,
        "POST /consents/search, POST /consents, GET /bookings, POST /bookings, PUT /bookings/{accession}, \
         DELETE /bookings/{accession}",
    ),
    (
        "registrar",
        "POST /consent-codes, POST /consents/attestations, POST /consents/{id}/revocation, GET /identity/issues, \
         POST /merges/search, POST /merges/undo, POST /merges/allow, POST /identity/real-names, \
         POST /identity/newborns/search, POST /identity/newborns/number-removals, \
         GET /identity/decisions, POST /identity/decisions, POST /crosswalk/preview, POST /crosswalk, \
         POST /identity/reports, POST /consents/forms, POST /consents/{id}/form-revocation, GET /sites/inactive, \
         POST /consents/opt-outs",
    ),
    (
        "administrator",
        "GET /status, GET /members, GET /deliveries, POST /proposals/{id}/approval, GET /quarantine, POST /quarantine/decisions, \
         GET /users, POST /users, PATCH /users/{name}, GET /tokens, POST /tokens, DELETE /tokens/{id}, \
         POST /tokens/{id}/renewal, \
         GET /vacant-duties, POST /user-imports, GET /user-imports/template, PUT /quality-reports/committee, \
         GET /results, POST /results/{id}/retry, DELETE /results/{id}, \
         POST /backlog-allowances, POST /regulator-scopes, POST /directory/imports, \
         POST /policy-proposals, POST /policy-proposals/{id}/approval, DELETE /policy-proposals/{id}, \
         GET /hl7/senders, POST /hl7/preview, PUT /site/phone, GET /clock, POST /clock/confirm, \
         GET /site/timetable, PUT /site/timetable, \
         GET /hl7/messages, GET /hl7/messages/{id}, DELETE /hl7/messages/{id}, POST /hl7/messages/{id}/retry, \
         GET /hl7/orders, GET /restrictions, POST /restrictions/confirm, POST /reports/algorithms, \
         POST /recognition/departments, GET /recognition/shareable-mappings, POST /recognition/shared-mappings, \
         POST /recognition/imports, POST /consultations/roster, GET /consultations/hosting, PUT /consultations/hosting",
    ),
    (
        AUDIT,
        "POST /audit/search, POST /audit/export, POST /audit/verification, POST /disclosures/search, \
         POST /disclosures/export, GET /sensitivity-rules, POST /sensitivity-rules, \
         DELETE /sensitivity-rules/{name}, GET /break-glass-reviews, POST /break-glass-reviews/{id}",
    ),
    (
        "administrator",
        "GET /devices, POST /devices, DELETE /devices/{title}, POST /devices/{title}/echo, POST /algorithms, DELETE /algorithms/{id}, \
         GET /harvests, POST /harvests, POST /harvests/changes, GET /storage, POST /storage/jobs, \
         POST /cloud-table-files, \
         GET /clouds, POST /clouds/{cloud}/preview, PUT /clouds/{cloud}/table, GET /clouds/{cloud}/waiting, \
         POST /clouds/{cloud}/assignments, GET /stated-issuers, POST /stated-issuers, POST /stated-issuers/preview, \
         GET /storage/compression, PUT /storage/compression, GET /restorable, POST /setup/failure/dismissal, \
         GET /setup, POST /setup/settings, POST /setup/https, POST /setup/checks, POST /setup/ticket, GET /setup/ticket, \
         GET /standbys, POST /standbys/{name}/drill, DELETE /standbys/{name}, \
         POST /setup/sms, POST /setup/sms-trials, POST /setup/film-sms-trials, \
         POST /setup/inspection, POST /setup/founding, POST /setup/joining, GET /invitation, POST /admissions, \
         GET /expiries, POST /contracts/{id}/renewal, \
         GET /contracts, POST /contracts, POST /contracts/{id}/agreement, DELETE /contracts/{id}",
    ),
    (
        IMAGES,
        "GET /destinations, POST /sends, GET /sends/{study}, GET /laboratory/studies/{study}, PUT /exported-studies/{study}",
    ),
    (
        "radiologist technologist registrar token",
        "GET /portal, GET /films, POST /films, POST /films/{id}/revoke, POST /films/{id}/unlock, POST /films/{id}/reissue, \
         POST /films/{id}/printout, POST /film-subscriptions, POST /film-subscriptions/search, \
         POST /film-subscriptions/{id}/withdrawal, GET /film-cautions",
    ),
    (
        "registrar",
        "POST /consent-credentials, POST /consent-credentials/search, POST /consent-credentials/{id}/revoke, \
         POST /consent-credentials/{id}/unlock, POST /archive-credentials, POST /archive-credentials/search, \
         POST /archive-credentials/{id}/revoke, POST /archive-credentials/{id}/unlock, GET /unsent-films",
    ),
    (
        "researcher",
        "POST /research/counts, GET /research/projects, POST /research/projects, DELETE /research/projects/{id}, \
         GET /research/projects/{id}/studies, GET /research/projects/{id}/manifest, \
         POST /research/projects/{id}/acknowledgement, POST /research/safe-private-projects",
    ),
    (AUDIT, "GET /flagged-uses, GET /access-reviews, GET /audit/gaps, GET /sensitivity-proposals"),
    ("privacy-officer", "GET /research/applications/{id}/texts, POST /research/applications/{id}/texts"),
    ("privacy-officer", "GET /research/applications, POST /research/applications/{id}/decision"),
    ("regulator administrator", "GET /oversight/reports, POST /oversight/reports"),
    ("regulator administrator", "GET /oversight/reports/{number}/file"),
    ("regulator administrator quality-reviewer", "GET /oversight, GET /oversight/report-preview"),
    ("regulator administrator", "GET /statistics"),
    ("physician radiologist privacy-officer", "GET /deidentified/reviews, POST /deidentified/reviews"),
    ("physician radiologist privacy-officer", "GET /deidentified/devices, DELETE /deidentified/devices/{id}"),
    ("privacy-officer", "GET /deidentified/advisories, POST /deidentified/advisories"),
    (
        AUDIT,
        "GET /consultations/{id}/evidence, \
         GET /security/controls, GET /bulk-exports, POST /bulk-exports/{id}/decision, \
         GET /legal-holds, POST /legal-holds, POST /legal-holds/{id}/release, GET /deletion-plans, POST /deletion-plans, \
         GET /deletion-plans/{id}/items, POST /deletion-plans/{id}/approval, POST /deletion-plans/{id}/cancellation",
    ),
    ("token *", "GET /recognition/catalogue, GET /consultations/settings, GET /consultations/experts"),
    ("token *", "GET /consultations/critical-wording, GET /directory, GET /directory/export"),
    ("physician radiologist token", "POST /recognition/checks, POST /reports, POST /reports/withdrawals"),
    (
        "physician radiologist",
        "GET /recognition/prompts/{id}, POST /recognition/prompts/{id}/views, POST /recognition/prompts/{id}/decision, \
         POST /recognition/prompts/{id}/corrections, GET /recognition/prompts/{id}/meaning, \
         POST /recognition/prompts/{id}/rejection, \
         GET /recognition/alerts, GET /recognition/pending, POST /recognition/prompts/{id}/acknowledgement, \
         GET /recognition/prompts/{id}/standing, GET /patients/today, GET /recalls, POST /recalls/{id}/acknowledgement, \
         POST /patient-referrals, POST /patient-referrals/form, POST /patient-referrals/search, \
         POST /patient-referrals/search/pages, POST /patients/critical-findings, \
         POST /slots/search, POST /slots/bookings, POST /patient-referrals/{id}/slot, \
         POST /patient-referrals/{id}/no-show, \
         GET /patient-referrals/pending, GET /patient-referrals/{id}, POST /patient-referrals/{id}/actions, \
         POST /consultations/{id}/report-checks, POST /consultations/{id}/advice-checks",
    ),
    (
        "radiologist quality-reviewer administrator",
        "GET /recognition/mappings, POST /recognition/mappings, POST /recognition/mapping-imports",
    ),
    (
        "technologist radiologist quality-reviewer",
        "GET /quality/studies, GET /quality/studies/{study}, POST /quality/studies/{study}/check, GET /quality/algorithm-results, \
         GET /quality/algorithm-results/pages, GET /quality/studies/pages",
    ),
    (
        "radiologist quality-reviewer",
        "POST /quality/studies/{study}/grade, POST /laboratory/studies/{study}/review, POST /quality/algorithm-results, \
         POST /quality/studies/{study}/origin, GET /workload, GET /workload/devices",
    ),
    (
        "quality-reviewer",
        "POST /peer-review/draws, GET /peer-review/assignments, GET /peer-review/assignments/pages, \
         DELETE /peer-review/assignments/{id}, POST /peer-review/reviewers, \
         POST /peer-review/assignments/{id}/fetches, POST /peer-review/assignments/{id}/finding, \
         POST /peer-review/assignments/{id}/report-score, \
         POST /peer-review/assignments/{id}/rectification",
    ),
    (
        "regulator administrator quality-reviewer",
        "GET /reading-quality, GET /quality-reports, GET /statements/{month}, GET /patient-referrals/statistics, \
         GET /recognition/statistics, GET /recognition/statistics/recognition.csv, \
         GET /recognition/statistics/quality.csv, GET /consultations/statistics, GET /consultations/settlement",
    ),
    (
        "physician radiologist",
        "POST /own-readings, GET /algorithm-results, GET /algorithm-results/pages, \
         POST /algorithm-results, GET /report-templates, POST /report-templates, POST /displays, \
         POST /report-data/search, POST /consultations/{id}/final-diagnosis, \
         POST /displays/standing, POST /consultations/{id}/submissions",
    ),
    ("radiologist quality-reviewer administrator", "GET /displays"),
    (
        "physician radiologist technologist nurse token",
        "POST /consultations, GET /consultations, GET /consultations/waiting, \
         GET /critical-findings, POST /critical-findings, POST /critical-findings/{id}/actions, \
         GET /critical-findings/doctors, GET /critical-findings/unopened, POST /critical-findings/{id}/opening, \
         GET /consultations/changes, GET /consultations/{id}, GET /consultations/{id}/outside-findings, \
         GET /reading-requests, POST /reading-requests/answer, \
         POST /consultations/{id}/actions, POST /consultations/material, POST /consultations/search, \
         GET /referrals/{study}, GET /alarm/ticket, POST /consultations/{id}/appraisals, GET /consultations/{id}/meeting, \
         GET /consultations/{id}/pinned-evidence, POST /consultations/{id}/pinned-evidence/returns, \
         GET /consultations/{id}/attachments/{attachment}, GET /consultations/{id}/reports/{version}/page, \
         GET /consultations/{id}/reports/{version}/pdf, GET /consultations/{id}/reports/{version}/signature, \
         GET /consultations/{id}/reports/{version}/fhir, GET /consultations/{id}/reports/{version}/dicom",
    ),
    (
        "physician radiologist",
        "POST /teaching/form, POST /teaching/cases, POST /teaching/search, GET /teaching/cases/{id}, \
         POST /teaching/cases/{id}, DELETE /teaching/cases/{id}, POST /teaching/cases/{id}/publication, \
         POST /teaching/cases/{id}/attempt, GET /teaching/courses, POST /teaching/courses, \
         GET /teaching/courses/{id}, DELETE /teaching/courses/{id}, POST /teaching/courses/{id}/enrolment, \
         GET /teaching/courses/{id}/progress, POST /teaching/courses/{id}/recordings, \
         DELETE /teaching/courses/{id}/recordings/{recording}, \
         POST /teaching/courses/{id}/recordings/{recording}/{part}, \
         GET /teaching/courses/{id}/recordings/{recording}/{part}, \
         POST /consultations/{id}/take, POST /consultations/next, POST /consultations/{id}/meeting/guest, \
         POST /consultations/{id}/meeting/doctors, \
         POST /consultations/{id}/meeting, GET /consultations/{id}/meeting/live, POST /consultations/{id}/meeting/live, \
         GET /consultations/{id}/marks, POST /consultations/{id}/marks, POST /consultations/{id}/signatures, \
         POST /consultations/{id}/history, POST /consultations/{id}/priors/{study}, \
         POST /consultations/{id}/fetches, PUT /consultations/{id}/draft, POST /consultations/{id}/reports",
    ),
    (
        ANY_PERSON,
        "GET /people, POST /people/names, GET /site/phone, POST /session/code, POST /session/warning, \
         POST /session/activity, PUT /account/password, POST /account/totp, PUT /account/totp, DELETE /session",
    ),
];

const DICOMWEB: &str = "/studies /series /instances /studies/1/series /studies/1/instances /studies/1/series/2/instances \
    /studies/1 /studies/1/series/2 /studies/1/series/2/instances/3 /studies/1/metadata /studies/1/series/2/metadata \
    /studies/1/series/2/instances/3/metadata /studies/1/series/2/instances/3/frames/1 \
    /studies/1/series/2/instances/3/bulkdata/7FE00010 /studies/1/rendered /studies/1/series/2/thumbnail /studies/1/arrival \
    /studies/1/outline /studies/1/series/2/outline /studies/1/series/2/instances/3/frames/1/samples \
    /studies/1/series/2/instances/3/frames/1/draft \
    /studies/1/series/2/instances/3/rendered /studies/1/series/2/instances/3/frames/1/thumbnail /wado";
const UPLOADS: (&str, &str) = ("radiologist technologist registrar token", "POST /studies, POST /studies/1");

fn below(root: &str, table: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
    let each = |(allowed, routes): &(&'static str, &str)| -> Vec<_> {
        routes.split(", ").map(|route| (*allowed, route.replacen(' ', &format!(" {root}"), 1))).collect()
    };
    table.iter().flat_map(each).collect()
}

pub fn described_routes(client: &Client) -> BTreeSet<String> {
    let (description, mut routes) = (client.get("/api/v1/openapi.json").json(), BTreeSet::new());
    for (path, item) in description["paths"].as_object().expect("paths") {
        for (method, operation) in item.as_object().expect("operations") {
            assert!(operation["x-permission"].is_string(), "{method} {path} declares no permission");
            routes.insert(format!("{} /api/v1{path}", method.to_uppercase()));
        }
    }
    routes
}

#[test]
fn every_route_admits_exactly_its_roles() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let mut clients: Vec<_> =
        ROLES.split(' ').map(|role| (role, Client::new_user(&node, role, &["--role", role]))).collect();
    let token = node.run(&["token", "add", "pacs"]).success().stdout;
    clients.push(("token", Client::anonymous(&node).with_header(&format!("Authorization: Bearer {}", token.trim()))));
    clients.push(("anonymous", Client::anonymous(&node).with_header("Tessera-User: physician")));

    let api = below("/api/v1", API);
    assert_eq!(described_routes(&clients[0].1), api.iter().map(|(_, route)| route.clone()).collect());
    // A researcher's search finds only de-identified copies.
    let readers = |path: &str| if path == "/studies" { STUDY_SEARCH } else { IMAGES };
    let dicomweb = DICOMWEB.split(' ').map(|path| (readers(path), format!("GET /dicom-web{path}")));
    let pages = below("/console", &[(IMAGES, "GET /status, POST /fetch"), (PATIENTS, "POST /history")]);
    let senders = Vec::from_iter(clients.iter().map(|(_, client)| client));
    for (allowed, route) in dicomweb.chain(below("/dicom-web", &[UPLOADS])).chain(pages).chain(api) {
        let (method, path) = route.split_once(' ').expect("a method and a path");
        let body = (method != "GET").then(|| json!({}));
        let replies = Client::send_each(&senders, method, &path.replace(['{', '}'], ""), body.as_ref());
        for ((who, _), reply) in clients.iter().zip(replies) {
            let is_person = !["token", "anonymous"].contains(who);
            let expected = match allowed.split(' ').any(|name| name == *who || (name == ANY_PERSON && is_person)) {
                true => None,
                false if *who == "anonymous" => Some((401, "auth.required".to_owned())),
                false => Some((403, "auth.forbidden".to_owned())),
            };
            let refusal = [401, 403].contains(&reply.status).then(|| (reply.status, reply.code()));
            assert_eq!(refusal, expected, "{route} as {who}: {}", reply.text);
            assert!(reply.status < 500 && reply.status != 405, "{route} as {who}: {} {}", reply.status, reply.text);
            assert_ne!(reply.code(), "request.unknown_route", "{route}");
        }
    }
    assert_eq!(clients[0].1.get("/dicom-web/studies").code(), "account.session_ended");
}

#[test]
fn a_storage_fault_is_not_reported_as_the_clients_mistake() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let client = Client::new_user(&node, "admin", &["--role", "administrator"]);
    let obstacle = node.directory.join("restrictions.complete.new");
    std::fs::create_dir_all(obstacle.join("file")).expect("a writable directory");
    let rule = json!({"name": "hiv", "description": ["HIV"], "visibility": "hidden"});
    let reply = client.post("/api/v1/sensitivity-rules", &rule);
    assert_eq!(reply.status, 500, "{}", reply.text);
    assert!(
        reply.text.contains("was not saved") && !reply.text.contains("restrictions.complete.new"),
        "{}",
        reply.text
    );
    let mistake =
        client.post("/api/v1/quarantine/decisions", &json!({"items": ["x"], "release": true, "reason": "checked"}));
    assert_eq!((mistake.status, mistake.code().as_str()), (422, "request.failed"));
    assert!(mistake.text.contains("lists the IDs"), "{}", mistake.text);
}
