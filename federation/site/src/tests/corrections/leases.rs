//! Hospital B's users open their working copy, and hospital A decides again. No recall is delivered unless a test says so.

use std::sync::Arc;

use futures::FutureExt;
use tessera_policy::{BasisKind, Level, Purpose, Role, Rules, Title};
use tessera_storage::engine::Batch;

use super::{PERSON, REPORT, ROW, Scene};
use crate::catalogue::copies::Closed;
use crate::features::audit::{Action, AuditFilter};
use crate::features::consultation::Step;
use crate::features::disclosure::RECEIVED_DISCLOSURES;
use crate::features::film::{AccessKind, IssueFilm, LinkKind};
use crate::features::recalls::Cause;
use crate::features::validity::Viewer;
use crate::internal::{LEASE_MS, LookKind, Opened, Opening, leases, read_accesses, unconfirmed_hospitals};
use crate::tests::films;
use crate::tests::harness::{A, B, EXAMINED, identifier, ok, ready};
use crate::{Caller, lock};

const BY_ID: &str = "hospital:HOSPITAL-A/X";

impl Scene {
    fn look(&self, viewer: Viewer<'_>, kind: LookKind) -> bool {
        let opening = Opening { viewer, copy: &self.copy(B), purpose: None, kind };
        ok(leases(&self[B]).open(&opening)) == Opened::Yes
    }

    pub(super) fn lease_opens(&self, user: &Caller) -> bool {
        self.look(Viewer::User(user), LookKind::View)
    }

    pub(super) fn without_holder(&self, work: impl FnOnce()) {
        lock(&self.network.cut_off).insert(self[A].id());
        work();
        lock(&self.network.cut_off).clear();
    }

    /// The holder's ledger stays fresh.
    fn outlast_lease(&self) {
        self.executor.advance(LEASE_MS);
        self.commit();
    }

    fn report_looks(&self) {
        ok(leases(&self[B]).report_waiting());
    }

    fn is_unconfirmed(&self, user: &Caller) -> bool {
        leases(&self[B]).unconfirmed_since(user, &self.copy(B).id).is_some()
    }

    /// The holder's audit records of looks at the copy, oldest first.
    fn audited_looks(&self) -> Vec<(String, Action)> {
        let page =
            ok(self[A].users.audit.search(&self[A].caller(), AuditFilter { limit: 200, ..AuditFilter::default() }));
        let mut looks = page.records;
        looks.retain(|record| record.event.detail.starts_with("a working copy"));
        looks.into_iter().rev().map(|record| (record.user, record.event.action)).collect()
    }

    fn nurse(&self) -> Caller {
        self[B].signed_in("nurse", Role::Nurse)
    }
}

fn fetched() -> Scene {
    let scene = Scene::linked();
    leases(&scene[B]).reports.note_first_start().unwrap();
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    scene
}

/// Hospital B has fetched under the holder's patient ID. The holder then links the resident number, and the patient opts
/// out under that.
fn opted_out_under_new_identifier() -> Scene {
    let scene = Scene::new();
    scene.grant(A, &identifier(BY_ID));
    scene.fetch(&scene[B].physician(), BY_ID).unwrap();
    scene[A].load_rows(&[ROW]);
    scene.publish(A);
    scene.recall();
    assert_eq!(scene.why_closed(B, &scene.nurse(), Purpose::Treatment), None, "the link alone closes nothing");
    scene.while_committing(scene[A].consent.consents.opt_out(&scene[A].caller(), PERSON, None)).unwrap();
    scene.commit();
    scene
}

#[test]
fn an_opt_out_under_a_new_identifier_is_recalled() {
    let scene = opted_out_under_new_identifier();
    scene.recall();
    assert_eq!(scene.why_closed(B, &scene.nurse(), Purpose::Treatment), Some(Closed::Restricted));
}

#[test]
fn a_withdrawn_finding_recalls_only_the_disclosures_that_lacked_its_warning() {
    let scene = fetched();
    let doctor = scene[B].physician();
    scene.recall();
    scene.withdraw_finding();
    scene.recall();
    assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::ReportWithdrawn));
    assert_eq!(scene.why_closed_to_device(), Some(Closed::ReportWithdrawn));
    assert_eq!(scene.notices(&doctor), [Cause::ReportWithdrawn]);

    scene.fetch(&doctor, PERSON).unwrap();
    scene.recall();
    assert!(scene.lease_opens(&scene.nurse()), "the second offer had the warning");

    scene.correct_report();
    scene.recall();
    assert!(scene.notices(&doctor).contains(&Cause::ReportCorrected));
}

#[test]
fn a_refusal_closes_the_copy_to_everybody_and_outlasts_a_restart_and_an_outage() {
    let mut scene = opted_out_under_new_identifier();
    assert!(scene.lease_opens(&scene[B].physician()), "the fetch is a decision for its own user");
    assert!(!scene.lease_opens(&scene.nurse()));
    assert_eq!(scene.audited_looks(), [("nurse@hospital-b".to_owned(), Action::AccessRefused)]);
    ok(scene[B].base.store.sync());
    scene.0.restart(B);
    scene.without_holder(|| assert!(!scene.lease_opens(&scene[B].physician())));
    assert_eq!(scene.why_closed_to_device(), Some(Closed::Restricted));
}

#[test]
fn whatever_a_recall_would_close_ends_with_the_lease() {
    type Step = fn(&Scene);
    let table: [(Step, Closed); 6] = [
        (Scene::withdraw_finding, Closed::ReportWithdrawn),
        (|scene| drop(scene[A].remove_rows(&[ROW])), Closed::Unlinked),
        (Scene::misfile, Closed::InDoubt),
        (|scene| scene.move_away(EXAMINED), Closed::Moved),
        (|scene| scene.mark(EXAMINED), Closed::Restricted),
        (
            |scene| drop(ok(scene[A].reports.withdraw(&scene[A].caller(), EXAMINED, REPORT, "wrong"))),
            Closed::ReportWithdrawn,
        ),
    ];
    for (correct, expected) in table {
        let scene = fetched();
        let doctor = scene[B].physician();
        scene.executor.advance(LEASE_MS - 5_000);
        scene.commit();
        correct(&scene);
        assert!(scene.lease_opens(&doctor));
        scene.executor.advance(5_000);
        assert!(!scene.lease_opens(&doctor), "{expected:?}");
        assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(expected));
    }
}

#[test]
fn the_holder_is_asked_once_a_lease_for_each_user_and_its_ledger_does_not_grow() {
    let scene = fetched();
    scene.commit_times(3);
    let size = scene[A].replica().size();
    for _ in 0..2 {
        for _ in 0..3 {
            assert!(scene.lease_opens(&scene.nurse()) && scene.lease_opens(&scene[B].physician()));
        }
        scene.outlast_lease();
    }
    scene.report_looks();
    let users = Vec::from_iter(scene.audited_looks().into_iter().map(|(user, _)| user));
    assert_eq!(users, ["nurse@hospital-b", "nurse@hospital-b", "li.wei@hospital-b"]);
    assert_eq!(scene[A].replica().size(), size);
}

#[test]
fn the_holder_hears_once_of_each_kind_of_look_within_a_lease() {
    let scene = fetched();
    for kind in [LookKind::Report, LookKind::View, LookKind::Export] {
        for _ in 0..2 {
            assert!(scene.look(Viewer::User(&scene.nurse()), kind));
            scene.report_looks();
        }
    }
    let actions = Vec::from_iter(scene.audited_looks().into_iter().map(|(_, action)| action));
    assert_eq!(actions, [Action::ReportRead, Action::View, Action::Export]);
}

#[test]
fn a_rule_against_one_title_closes_the_copy_only_to_that_title_and_to_devices() {
    let mut scene = fetched();
    let rule = r#"@id("rest") permit (principal, action, resource);
        @id("no-trainees") forbid (principal, action in Action::"disclose", resource)
        when { principal has title && principal.title == Title::"trainee" };"#;
    scene.0.restart_with(A, |host| host.local_rules = Some(Arc::new(Rules::parse(&[(Level::Site, rule)]).unwrap())));
    scene.commit();
    let trainee = Caller { user: "trainee".into(), title: Some(Title::Trainee), ..scene[B].physician() };
    assert!(!scene.look(Viewer::Device(&scene[B].signed_in("AE PACS", Role::Service)), LookKind::Export));
    assert_eq!(scene.why_closed(B, &trainee, Purpose::Treatment), Some(Closed::Rules));
    assert!(scene.lease_opens(&scene.nurse()));
}

#[test]
fn a_look_goes_on_without_a_decision_and_is_reported_later() {
    type Outage = fn(&Scene, bool);
    let outages: [Outage; 2] = [
        |scene, is_on| *lock(&scene.network.cut_off) = is_on.then(|| scene[A].id()).into_iter().collect(),
        |scene, is_on| *lock(&scene.network.old_release) = is_on.then(|| scene[A].id()).into_iter().collect(),
    ];
    for set_outage in outages {
        let mut scene = fetched();
        set_outage(&scene, true);
        assert!(scene.lease_opens(&scene.nurse()) && scene.lease_opens(&scene.nurse()));
        assert_eq!([scene.nurse(), scene[B].physician()].map(|user| scene.is_unconfirmed(&user)), [true, false]);
        scene.report_looks();
        assert!(scene[B].exchange.messages.undelivered().unwrap().is_empty(), "it raises no alert");
        ok(scene[B].base.store.sync());
        scene.0.restart(B);
        assert!(scene.lease_opens(&scene[B].signed_in("colleague", Role::Physician)));
        set_outage(&scene, false);
        scene.outlast_lease();
        scene.report_looks();
        let mut looks = scene.audited_looks();
        looks.sort();
        assert_eq!(looks, ["colleague@hospital-b", "nurse@hospital-b"].map(|user| (user.to_owned(), Action::View)));
        assert!(!scene.is_unconfirmed(&scene[B].signed_in("colleague", Role::Physician)));
    }
}

#[test]
fn an_outage_costs_one_wait_and_its_end_brings_the_refusal() {
    let scene = opted_out_under_new_identifier();
    let nurse = scene.nurse();
    let copy = scene.copy(B);
    lock(&scene.network.silent).insert(scene[A].id());
    let opening = Opening { viewer: Viewer::User(&nurse), copy: &copy, purpose: None, kind: LookKind::View };
    let mut first = leases(&scene[B]).open(&opening).boxed_local();
    assert!(first.as_mut().now_or_never().is_none());
    scene.executor.advance(3_000);
    assert_eq!(ok(first), Opened::Yes);
    assert!(scene.lease_opens(&nurse) && scene.lease_opens(&scene[B].signed_in("colleague", Role::Physician)));
    lock(&scene.network.silent).clear();
    scene.report_looks();
    assert_eq!(scene.why_closed(B, &nurse, Purpose::Treatment), Some(Closed::Restricted));
    assert!(scene.audited_looks().iter().all(|(_, action)| *action == Action::View), "those looks took place");
}

#[test]
fn a_holder_whose_ledger_is_stale_records_the_look_and_closes_nothing() {
    let scene = fetched();
    scene.executor.advance(2 * LEASE_MS);
    assert!(scene.lease_opens(&scene.nurse()) && scene.lease_opens(&scene.nurse()));
    assert!(scene.is_unconfirmed(&scene.nurse()));
    scene.report_looks();
    assert_eq!(scene.audited_looks().len(), 1);
}

#[test]
fn an_emergency_never_asks_but_is_reported() {
    let scene = Scene::linked();
    let doctor = scene[B].physician();
    let case = scene.break_glass(&doctor).id().to_string();
    let guard = ready(scene[B].base.catalogue.lock_study(EXAMINED));
    ok(scene[B].access.break_glass.fetch(&doctor, &case, Arc::new(drop), &guard));
    scene.while_committing(scene[A].consent.consents.opt_out(&scene[A].caller(), PERSON, None)).unwrap();
    scene.outlast_lease();
    lock(&scene.network.silent).insert(scene[A].id());
    assert!(scene.lease_opens(&doctor) && !scene.is_unconfirmed(&doctor));
    lock(&scene.network.silent).clear();
    scene.report_looks();
    assert!(scene.lease_opens(&doctor));
    assert_eq!(scene.audited_looks(), [("li.wei@hospital-b".to_owned(), Action::View)]);
}

/// The transfers of these tests store none.
fn store_signed_requests(scene: &Scene) {
    for received in RECEIVED_DISCLOSURES.all(&scene[B].base.store).unwrap() {
        let mut batch = Batch::new();
        let signed = received.request.sign(&scene[B].host.credentials.command);
        scene[A].users.audit.put_disclosure(&mut batch, received.id, &signed).unwrap();
        scene[A].base.store.submit(batch).unwrap();
    }
}

#[test]
fn an_experts_copy_that_lacks_a_warning_closes_until_it_is_fetched_again() {
    for is_emergency in [false, true] {
        let scene = Scene::linked();
        let (case, expert) = scene.assigned_case(EXAMINED, &[]);
        let consultations = &scene[B].exchange.consultations;
        if is_emergency {
            let finding = Step::Critical { code: String::new(), text: "气胸".into() };
            ok(consultations.act(&expert, &case, finding));
            scene.settle_cases();
        }
        store_signed_requests(&scene);
        scene.withdraw_finding();
        scene.outlast_lease();
        assert_eq!(scene.lease_opens(&expert), is_emergency, "an emergency does not wait for the holder");
        scene.report_looks();
        assert_eq!(scene.why_closed(B, &expert, Purpose::Consultation), Some(Closed::ReportWithdrawn));

        ok(consultations.fetch(&expert, &case, EXAMINED, Arc::new(drop)));
        store_signed_requests(&scene);
        scene.outlast_lease();
        assert!(scene.lease_opens(&expert));
        scene.report_looks();
        assert_eq!(scene.why_closed(B, &expert, Purpose::Consultation), None);
    }
}

#[test]
fn an_experts_lease_follows_their_assignment_at_the_holder() {
    let scene = Scene::linked();
    let (case, expert) = scene.assigned_case(EXAMINED, &[]);
    store_signed_requests(&scene);
    scene.outlast_lease();
    assert!(scene.lease_opens(&expert) && !scene.is_unconfirmed(&expert));
    scene.outlast_lease();
    ok(scene[A].exchange.consultations.act(&scene[A].caller(), &case, Step::Cancel { reason: "mistake".into() }));
    assert_eq!(scene.why_closed(B, &expert, Purpose::Consultation), None, "the news has not arrived");
    assert!(!scene.lease_opens(&expert));
}

#[test]
fn the_patient_sees_every_look_and_whether_any_may_be_missing() {
    let scene = fetched();
    let (desk, portal) = films::services(&scene);
    let film = IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None };
    let issued = ok(desk.issue_film(&scene[A].caller(), film));
    let (visit, _) = ok(portal.sign_in(LinkKind::Film, &issued.token, &issued.code, "192.0.2.1"));
    let unconfirmed = || ready(unconfirmed_hospitals(&portal, &read_accesses(&portal, &visit).unwrap())).len();
    let download = |user: &Caller| {
        scene.commit();
        assert!(scene.lease_opens(user) && scene.look(Viewer::User(user), LookKind::Export));
    };
    download(&scene[B].physician());
    download(&scene.nurse());
    let outage_began = scene.now();
    scene.without_holder(|| download(&scene[B].signed_in("reader", Role::Radiologist)));
    scene.executor.advance(120_000);
    assert_eq!(unconfirmed(), 1, "reports wait");
    scene.report_looks();
    download(&scene[B].signed_in("operator", Role::Technologist));
    scene.report_looks();
    assert_eq!(unconfirmed(), 0);

    let mut downloads = read_accesses(&portal, &visit).unwrap().entries;
    downloads.retain(|logged| logged.entry.kind == AccessKind::Download);
    let roles = Vec::from_iter(downloads.iter().filter_map(|logged| logged.entry.role));
    assert_eq!(roles, [Role::Technologist, Role::Radiologist, Role::Nurse, Role::Physician]);
    assert!(downloads[1].entry.time.since(outage_began) <= 2_000, "the time of the look, not of its report");
    for logged in &downloads {
        assert_eq!(logged.entry.hospital, Some(scene[A].base.ledger.site_name(&scene[B].site_id())));
        assert_eq!((logged.entry.purpose, logged.basis), (Some(Purpose::Treatment), Some(BasisKind::HolderConsent)));
    }

    lock(&scene.network.old_release).insert(scene[B].id());
    assert_eq!(unconfirmed(), 1, "release 0.4 reports nothing");
    lock(&scene.network.old_release).clear();
    scene.without_holder(|| {
        (0..9).for_each(|user| assert!(scene.lease_opens(&scene[B].signed_in(&format!("u{user}"), Role::Nurse))))
    });
    scene.report_looks();
    assert_eq!(unconfirmed(), 1, "the queue was full");
}

#[test]
fn a_closed_copy_names_the_denial_that_is_in_force() {
    let scene = fetched();
    let opt_out =
        || scene.while_committing(scene[A].consent.consents.opt_out(&scene[A].caller(), PERSON, None)).unwrap();
    let lifted = opt_out().denial.consent;
    scene.revoke(A, lifted, None).unwrap();
    let in_force = opt_out().denial.consent;
    assert_eq!(scene.why_closed(B, &scene.nurse(), Purpose::Treatment), Some(Closed::Denied(in_force)));
}
