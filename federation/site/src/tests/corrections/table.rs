//! Crosses every derived thing with every event. The expected cells are also the manual's.

use std::collections::BTreeSet;
use std::sync::Arc;

use strum::IntoEnumIterator;
use tessera_policy::{Confirmation, ConsentId, Purpose, Role, VisibilityClass};

use super::{PERSON, REPORT, ROW, Scene, archives, record};
use crate::catalogue::feed::Follower;
use crate::catalogue::{self, declared::Presence};
use crate::features::accounts::AccountChange;
use crate::features::break_glass::OpenCase;
use crate::features::film::{IdentityCheck, IssueCredential, IssueFilm, Issued, LinkKind};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::policy::PolicyDocument;
use crate::features::recognition::Choice;
use crate::features::registration::EraseStudy;
use crate::features::validity::Derived;
use crate::tests::films;
use crate::tests::harness::{A, B, C, CLINIC, EXAMINED, World, error_code, ok, ready};
use crate::tests::manual::corrections::{DERIVED, Grid};
use crate::tests::shared_node::{agree_at, can_view, doctor_at, fetch_of};

const NO_DISCLOSURE: &str = r#"@id("rest") permit (principal, action, resource);
    @id("nobody") forbid (principal, action in Action::"disclose", resource);"#;

/// Says what has become of a thing.
type Probe = Box<dyn Fn(&Scene) -> &'static str>;
/// Makes a thing.
type Maker = fn(&Scene) -> Probe;

/// The table's rows for each kind of record.
fn rows(kind: Derived) -> Vec<(&'static str, Maker)> {
    match kind {
        Derived::WorkingCopy => {
            vec![("Working copy", copy), ("Copy for devices", device), ("Break-glass copy", emergency)]
        }
        Derived::Film => vec![("Cloud film", film)],
        Derived::Credential => vec![("Consent credential", credential)],
        Derived::Order => vec![("Order", order)],
        Derived::Offer => vec![("Recognition offer", offer), ("Acceptance and evidence", acceptance)],
        Derived::Case => vec![("Expert's access", case)],
        Derived::Review => vec![("Peer review", review)],
        Derived::FiledReport => vec![("Filed report", report)],
    }
}

fn word(is_usable: bool) -> &'static str {
    if is_usable { "stays" } else { "ends" }
}

fn copy(scene: &Scene) -> Probe {
    let user = scene.account(B, "li.wei", Role::Physician, None);
    scene.fetch(&user, PERSON).unwrap();
    Box::new(move |scene| match (scene.why_closed(B, &user, Purpose::Treatment), scene.notices(&user).is_empty()) {
        (closed, true) => word(closed.is_none()),
        (Some(_), false) => "ends !",
        (None, false) => "stays !",
    })
}

fn device(_: &Scene) -> Probe {
    Box::new(|scene| word(scene.why_closed_to_device().is_none()))
}

fn emergency(scene: &Scene) -> Probe {
    let (node, user) = (&scene[C], scene.account(C, "li.wei", Role::Physician, None));
    let request = OpenCase { patient: PERSON.into(), holder: scene[A].site_id(), reason: "unconscious".into() };
    let case = ok(node.access.break_glass.open(&user, request, async { Ok(Confirmation::SecondFactor) }));
    let lock = ready(node.base.catalogue.lock_study(EXAMINED));
    ok(node.access.break_glass.fetch(&user, &case.id().to_string(), Arc::new(drop), &lock));
    Box::new(move |scene| word(scene.why_closed(C, &user, Purpose::Emergency).is_none()))
}

fn session(scene: &Scene, issued: Issued) -> Probe {
    let portal = films::services(scene).1;
    let (visit, _) = films::open(&portal, &issued).unwrap();
    Box::new(move |scene| {
        let Some(restore) = scene[A].base.store.restored() else { return word(portal.recheck(&visit).is_ok()) };
        match error_code(films::open(&films::services(scene).1, &issued)) {
            Some("portal.suspended") if restore.is_waiting => "waits",
            error => word(error.is_none()),
        }
    })
}

fn film(scene: &Scene) -> Probe {
    let request = IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None };
    session(scene, ok(films::services(scene).0.issue_film(&scene[A].caller(), request)))
}

fn credential(scene: &Scene) -> Probe {
    let request =
        IssueCredential { patient: "X".into(), identity_check: IdentityCheck::IdCard, note: None, days: None };
    session(scene, ok(films::services(scene).0.issue_credential(&scene[A].caller(), request)))
}

/// These rows share one credential, because a second would revoke the first.
fn archive_rows(scene: &Scene) -> [(&'static str, Probe); 3] {
    let issued = archives::issue(scene, "X");
    let (portal, token, code) = (films::services(scene).1, issued.token.clone(), issued.code.clone());
    ok(portal.request_reading(&archives::within(&portal, &issued, EXAMINED).unwrap(), "why?"));
    let outcome = |scene: &Scene, is_usable: bool| match scene[A].base.store.restored() {
        Some(restore) if restore.is_waiting && !is_usable => "waits",
        _ => word(is_usable),
    };
    let study: Probe = Box::new(move |scene| {
        let portal = films::services(scene).1;
        let opened = ready(portal.sign_in(LinkKind::Archive, &token, &code, "192.0.2.1"));
        outcome(scene, opened.and_then(|(visit, _)| portal.within(visit, EXAMINED)).is_ok())
    });
    let request: Probe = Box::new(move |scene| {
        let waiting = ok(films::services(scene).0.reading_requests(&scene[A].caller()));
        outcome(scene, !waiting.is_empty())
    });
    [("Archive credential", session(scene, issued)), ("Study in an archive", study), ("Request for a reading", request)]
}

/// It must be placed before a merge to have a patient to return to.
fn place_order(scene: &Scene) {
    let clinician = scene.account(A, "doctor", Role::Physician, None).user;
    let (patient, placer_number, procedure_text) = (record("X"), "P1".into(), "头颅CT平扫".into());
    let details = OrderDetails { patient, placer_number, procedure_text, clinician, ..OrderDetails::default() };
    let (study_uid, sent) = Default::default();
    let request = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
    ok(scene[A].orders.apply(&scene[A].signed_in("HIS", Role::Service), &[request]));
}

fn order(scene: &Scene) -> Probe {
    let patient = |scene: &Scene| scene[A].orders.scheduled(&scene[A].site_id())[0].details.patient.patient_id.clone();
    let before = patient(scene);
    Box::new(move |scene| {
        let acts_for =
            |id| ok(scene[A].orders.act_for_patient(&scene[A].signed_in("CT", Role::Service), "", id)).is_some();
        match patient(scene) {
            now if now != before && now == "X" && !acts_for(&before) => "returns",
            _ if acts_for(&before) => "stays",
            _ => "idle",
        }
    })
}

fn offer(scene: &Scene) -> Probe {
    let prompt = scene.check_order(CLINIC).prompt.unwrap();
    Box::new(move |scene| word(!scene[CLINIC].recognition.changes.unchanged(&prompt).unwrap().is_empty()))
}

fn acceptance(scene: &Scene) -> Probe {
    let (id, user) = (scene.check_order(B).prompt.unwrap().id.to_string(), scene[B].caller());
    ok(scene[B].recognition.decisions.decide(&user, &id, Choice { is_acceptance: true, ..Choice::default() }));
    Box::new(move |scene| {
        assert_eq!(ok(scene[B].recognition.decisions.evidence(&user, &id)).len(), 2);
        if ok(scene[B].recognition.alerts.open(&user)).is_empty() { "kept" } else { "kept !" }
    })
}

fn case(scene: &Scene) -> Probe {
    let (id, expert) = scene.assigned_case(EXAMINED, &[]);
    Box::new(move |scene| match scene.why_closed(B, &expert, Purpose::Consultation) {
        None => "stays",
        Some(_) => {
            let fetched = ready(scene[B].exchange.consultations.fetch(&expert, &id, EXAMINED, Arc::new(drop)));
            if fetched.is_ok() && scene.why_closed(B, &expert, Purpose::Consultation).is_none() {
                "renewed"
            } else {
                "ends"
            }
        }
    })
}

fn review(scene: &Scene) -> Probe {
    let (id, user) = scene.assigned_review(EXAMINED);
    Box::new(move |scene| word(scene[B].exchange.peer_review.to_review(&user, &id.to_string()).is_ok()))
}

fn report(_: &Scene) -> Probe {
    Box::new(|scene| {
        let objects = catalogue::objects_of(scene[A].base.catalogue.view(), EXAMINED, None).unwrap();
        word(objects.iter().any(|it| it.description.sop_instance == REPORT))
    })
}

fn disable_accounts(scene: &Scene) {
    for node in [A, B, C].map(|at| &scene[at]) {
        for account in node.users.accounts.list(&node.caller()).unwrap() {
            let change = AccountChange { is_disabled: Some(true), ..AccountChange::default() };
            ok(node.users.accounts.change(&node.caller(), &account.principal.name, change));
        }
    }
}

pub(super) fn happen(scene: &Scene, event: &str, consent: ConsentId) {
    let (node, operator) = (&scene[A], &scene[A].caller());
    match event {
        "Move" => scene.move_away(EXAMINED),
        "Undone merge" => drop(scene.while_committing(node.feeds.merges.undo(operator, "X", "two persons")).unwrap()),
        "Removed row" => drop(node.remove_rows(&[ROW])),
        "Identity conflict" => scene.misfile(),
        "Erasure" => drop(ok(node
            .registration
            .erasure
            .erase(operator, EraseStudy { study: EXAMINED.into(), reason: "asked".into() }))),
        "Hiding" => scene.conceal(EXAMINED, VisibilityClass::Hidden),
        "Marking" => scene.mark(EXAMINED),
        "Revocation" => drop(scene.revoke(A, consent, None).unwrap()),
        "Opt-out" => drop(scene.while_committing(node.consent.consents.opt_out(operator, PERSON, None)).unwrap()),
        "Rule change" => scene.enact(PolicyDocument::ProvincialRules, NO_DISCLOSURE),
        "Disabled account" => disable_accounts(scene),
        "Deletion in the PACS" => {
            _ = node.base.catalogue.set_presence(EXAMINED, Presence::Deleted, scene.now().0).unwrap()
        }
        "Withdrawn report" => drop(ok(node.reports.withdraw(operator, EXAMINED, REPORT, "wrong conclusion"))),
        "Restore" => {}
        _ => panic!("the manual has the unknown event {event}"),
    }
}

pub(super) fn spread(scene: &Scene) {
    scene.replicate();
    scene.settle_cases();
    scene.recall();
}

/// Whether the second site of a node to fetch a study can still view it after an event.
pub(in crate::tests) fn siblings_copy_outlasts(event: &str) -> bool {
    let mut scene = Scene::of(World::with_shared_node());
    scene.merge();
    scene.publish(A);
    let doctors = ["township", "village"].map(|site| doctor_at(&scene, site));
    let consents = doctors.each_ref().map(|it| agree_at(&scene, "hospital-a", it, PERSON.into()));
    for doctor in &doctors {
        fetch_of(&scene, doctor, PERSON.into()).unwrap();
        assert!(can_view(&scene, doctor), "before {event}");
    }
    if event == "Restore" {
        let backup = scene.backup_of(A);
        scene.0.restore_from(A, &backup);
        scene.journal(A);
        scene[A].confirm_restrictions();
        scene.reconcile();
    }
    happen(&scene, event, consents[1]);
    spread(&scene);
    can_view(&scene, &doctors[1])
}

/// The manual's cells: event, thing and outcome.
fn stated() -> BTreeSet<[&'static str; 3]> {
    let columns = DERIVED.iter().flat_map(Grid::columns);
    columns.flat_map(|(event, cells)| cells.into_iter().map(move |(thing, cell)| [event, thing, cell])).collect()
}

/// A scene with every derived thing, just before an event.
fn before(event: &str) -> (Scene, ConsentId, Vec<(&'static str, Probe)>) {
    let scene = Scene::new();
    place_order(&scene);
    if event == "Undone merge" {
        scene.merge()
    } else {
        drop(scene[A].load_rows(&[ROW]))
    }
    let consent = scene.agree();
    // The case first, because an expert who can open a colleague's copy fetches none.
    let kinds = [Derived::Case].into_iter().chain(Derived::iter().filter(|it| *it != Derived::Case));
    let mut things = Vec::from_iter(kinds.flat_map(rows).map(|(thing, make)| (thing, make(&scene))));
    things.extend(archive_rows(&scene));
    for (thing, probe) in &things {
        assert!(["stays", "kept"].contains(&probe(&scene)), "{thing} before {event}");
    }
    (scene, consent, things)
}

#[test]
fn every_event_does_to_every_derived_thing_what_the_manual_states() {
    let (stated, mut found) = (stated(), BTreeSet::new());
    let events = BTreeSet::from_iter(stated.iter().map(|[event, ..]| *event));
    assert_eq!(events.len(), 14);
    for event in events {
        let (mut scene, consent, things) = before(event);
        if event == "Restore" {
            let backup = scene.backup_of(A);
            scene.0.restore_from(A, &backup);
            scene.journal(A);
        }
        happen(&scene, event, consent);
        spread(&scene);
        found.extend(things.iter().map(|(thing, probe)| [event, thing, probe(&scene)]));
    }
    assert!(found == stated, "the manual does not state {:?}", Vec::from_iter(found.difference(&stated)));
    assert!(Derived::iter().all(|kind| !rows(kind).is_empty()));
}

/// The disk is lost before anybody has been told of the event.
#[test]
fn a_restore_from_before_an_event_leaves_its_cells_as_they_are() {
    let (mut stated, mut found) = (stated(), BTreeSet::new());
    // A conflict is lost with the study that caused it.
    stated.retain(|[event, ..]| !["Restore", "Identity conflict"].contains(event));
    for event in BTreeSet::from_iter(stated.iter().map(|[event, ..]| *event)) {
        let (mut scene, consent, things) = before(event);
        let backup = scene.backup_of(A);
        happen(&scene, event, consent);
        ok(scene[A].base.store.sync());
        scene.0.restore_from(A, &backup);
        scene.journal(A);
        scene[A].confirm_restrictions();
        if event == "Move" {
            scene.move_away(EXAMINED);
        }
        spread(&scene);
        found.extend(things.iter().map(|(thing, probe)| [event, thing, probe(&scene)]));
    }
    assert!(found == stated, "after a restore: {:?}", Vec::from_iter(found.difference(&stated)));
}

/// The disclosure came back from the requester. A replaced report must not become current again.
#[test]
fn what_a_restored_holder_has_recovered_follows_later_events() {
    for event in ["Undone merge", "Revocation", "Erasure"] {
        let mut scene = Scene::new();
        scene.merge();
        scene.correct_report();
        let (consent, user, backup) = (scene.agree(), scene[B].caller(), scene.backup_of(A));
        scene.fetch(&user, PERSON).unwrap();
        scene.journal(A);
        scene.0.restore_from(A, &backup);
        scene.journal(A);
        scene[A].confirm_restrictions();
        scene.reconcile();
        spread(&scene);
        assert_eq!(scene.why_closed(B, &user, Purpose::Treatment), None, "before {event}");
        let disclosure = scene.copy(B).authorisations[0].disclosure;

        happen(&scene, event, consent);
        spread(&scene);
        assert!(scene.why_closed(B, &user, Purpose::Treatment).is_some(), "{event}");
        let replaced = catalogue::replaced::of_study(scene[A].base.catalogue.view(), EXAMINED).unwrap();
        assert_eq!(Vec::from_iter(replaced.iter().map(|it| it.report.as_str())), [REPORT], "{event}");
        let kept = tessera_consensus::wire::encode(&scene[B].exchange.recalls.received(&disclosure).unwrap());
        let is_named = String::from_utf8_lossy(&kept).contains(&super::scan(EXAMINED, "X").patient_name);
        assert_eq!(is_named, event != "Erasure", "{event}");
    }
}

#[test]
fn the_feed_ends_the_review_of_a_moved_study() {
    let scene = Scene::linked();
    let outcome = review(&scene);
    scene.move_away(EXAMINED);
    scene.recall();
    assert_eq!(outcome(&scene), "stays");
    scene[A].follow(Follower::PeerReviews, |it| scene[A].exchange.peer_review.check_study(it));
    scene.recall();
    assert_eq!(outcome(&scene), "ends");
}
