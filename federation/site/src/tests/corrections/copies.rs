//! Hospital B's working copy: who may look, and how corrections reach it.

use std::sync::Arc;

use futures::FutureExt;
use futures::channel::oneshot;
use tessera_federation::DisclosureId;
use tessera_policy::{ConsentId, Level, Purpose, Role, Rules, Title};
use tessera_storage::engine::Batch;

use super::{PERSON, REPORT, ROW, Scene};
use crate::DAY_MS;
use crate::catalogue::copies::Closed;
use crate::catalogue::feed::Change;
use crate::features::accounts::AccountChange;
use crate::features::disclosure::{FetchStudy, RECEIVED_DISCLOSURES};
use crate::features::film::{IdentityCheck, IssueCredential};
use crate::features::policy::PolicyDocument;
use crate::features::recalls::Cause;
use crate::features::validity::OnScreen;
use crate::store::{Prefix, VAULT};
use crate::tests::films;
use crate::tests::harness::{A, B, EXAMINED, SECOND_MS, error_code, identifier, ok, patient, ready, treatment_at_b};

fn fetched() -> Scene {
    let scene = Scene::linked();
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    scene
}

fn closed(scene: &Scene) -> Option<Closed> {
    scene.why_closed(B, &scene[B].physician(), Purpose::Treatment)
}

fn no_trainees(condition: &str) -> String {
    format!(
        r#"@id("rest") permit (principal, action, resource);
        @id("no-trainees") forbid (principal, action in Action::"disclose", resource)
        when {{ principal has title && principal.title == Title::"trainee" && {condition} }};"#
    )
}

/// Leaves a node's records as release 0.2 wrote them.
fn drop_grounds(scene: &mut Scene, at: usize) {
    let (store, mut batch) = (&scene[at].base.store, Batch::new());
    for (key, _) in store.engine().scan_prefix(VAULT, &[Prefix::Grounds as u8], 100).unwrap() {
        batch.delete(VAULT, key);
    }
    store.submit(batch).unwrap();
    scene.0.restart(at);
}

#[test]
fn a_copy_closes_when_its_hospital_leaves_the_holders_alliance() {
    let scene = fetched();
    scene.begin_groups(["甲", "甲", "", ""]);
    scene.enact(PolicyDocument::ProvincialRules, crate::tests::groups::WITHIN);
    assert_eq!(closed(&scene), None);
    scene.regroup(["甲", "乙", "", ""]);
    assert_eq!(closed(&scene), Some(Closed::Rules));
}

#[test]
fn the_ledger_alone_or_a_recall_alone_closes_a_copy_for_good() {
    type Step = fn(&Scene);
    let table: [(Step, [Closed; 2]); 4] = [
        (|it| drop(it[A].remove_rows(&[ROW])), [Closed::Unlinked; 2]),
        (Scene::misfile, [Closed::InDoubt; 2]),
        (|it| it.move_away(EXAMINED), [Closed::Withdrawn, Closed::Moved]),
        (
            |it| drop(ok(it[A].reports.withdraw(&it[A].caller(), EXAMINED, REPORT, "wrong"))),
            [Closed::Revised, Closed::ReportWithdrawn],
        ),
    ];
    for (correct, expected) in table {
        for (tell, expected) in [Scene::replicate, Scene::recall].into_iter().zip(expected) {
            let mut scene = fetched();
            correct(&scene);
            assert_eq!(closed(&scene), None);
            scene.0.restart(A);
            tell(&scene);
            assert_eq!(closed(&scene), Some(expected));
            scene.0.restart(B);
            assert_eq!(closed(&scene), Some(expected), "after a restart");
        }
    }
}

#[test]
fn a_recall_that_overtakes_the_holders_offer_ends_the_fetch() {
    type Step = fn(&Scene);
    let table: [(Step, Closed, &str); 2] = [
        (|it| drop(it[A].remove_rows(&[ROW])), Closed::Unlinked, "Phantom^One"),
        (|it| it.mark(EXAMINED), Cause::Restricted.into(), ""),
    ];
    for ((correct, why, kept_name), is_reports_only) in table.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let scene = Scene::linked();
        let (offer, delayed) = oneshot::channel();
        *crate::lock(&scene.network.delayed_offer) = Some(delayed);
        let request =
            FetchStudy { patient: PERSON.into(), study: EXAMINED.into(), purpose: Purpose::Treatment, holder: None };
        let doctor = scene[B].physician();
        let retrieval = &scene[B].disclosure.retrieval;
        let lock = ready(scene[B].base.catalogue.lock_study(EXAMINED));
        let mut fetch = match is_reports_only {
            true => retrieval.fetch_reports(&doctor, &request, &lock).boxed_local(),
            false => retrieval.fetch(&doctor, &request, Arc::new(drop), &lock).boxed_local(),
        };
        assert!(fetch.as_mut().now_or_never().is_none());
        correct(&scene);
        scene.recall();
        drop(offer);
        assert_eq!(error_code(ready(fetch).map(drop)), Some("disclosure.access_ended"));
        if !is_reports_only {
            assert_eq!(RECEIVED_DISCLOSURES.all(&scene[B].base.store).unwrap()[0].patient_name, kept_name);
            assert_eq!([closed(&scene), scene.why_closed_to_device()], [Some(why); 2]);
        }
    }
}

#[test]
fn the_first_recall_closes_a_copy_that_was_fetched_twice() {
    let scene = fetched();
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    scene[A].remove_rows(&[ROW]);
    deliver_first_recall(&scene);
    assert_eq!((scene[A].exchange.messages.queued().unwrap().len(), closed(&scene)), (1, Some(Closed::Unlinked)));
}

/// Has the holder check its disclosures, and delivers only the recall of one.
fn deliver_recall_of(scene: &Scene, disclosure: DisclosureId) {
    let exchange = &scene[A].exchange;
    ok(exchange.recalls.on_change(Change::Study(EXAMINED.into())));
    let queued = exchange.messages.queued().unwrap();
    let named = queued.iter().find(|queued| queued.about == *disclosure.as_bytes());
    assert!(ok(exchange.messages.deliver(named.unwrap())));
}

/// Has the holder check its disclosures, and delivers only the first recall.
fn deliver_first_recall(scene: &Scene) {
    let exchange = &scene[A].exchange;
    ok(exchange.recalls.on_change(Change::Study(EXAMINED.into())));
    let queued = exchange.messages.queued().unwrap();
    assert!(ok(exchange.messages.deliver(&queued[0])));
}

#[test]
fn the_recall_of_a_later_disclosure_closes_a_copy_that_does_not_rest_on_it() {
    // The time between the two disclosures, and whether the requester has its record of the first and of the second.
    for (pause_ms, has_records) in
        [(SECOND_MS, [true, true]), (SECOND_MS, [true, false]), (SECOND_MS, [false, true]), (0, [true, true])]
    {
        let scene = fetched();
        let store = &scene[B].base.store;
        let first = RECEIVED_DISCLOSURES.all(store).unwrap()[0].id;
        scene.executor.advance(pause_ms);
        let request =
            FetchStudy { patient: PERSON.into(), study: EXAMINED.into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(scene[B].base.catalogue.lock_study(EXAMINED));
        let reports = ok(scene[B].disclosure.retrieval.fetch_reports(&scene[B].physician(), &request, &lock));
        drop(lock);
        for (disclosure, has_record) in [first, reports.disclosure].iter().zip(has_records) {
            if !has_record {
                RECEIVED_DISCLOSURES.remove(store, disclosure).unwrap();
            }
        }
        scene[A].remove_rows(&[ROW]);
        deliver_recall_of(&scene, reports.disclosure);
        assert_eq!([closed(&scene), scene.why_closed_to_device()], [Some(Closed::InDoubt); 2]);
        scene.recall();
        assert_eq!(closed(&scene), Some(Closed::Unlinked));
    }
}

#[test]
fn a_late_recall_leaves_a_copy_open_that_was_fetched_again_since_the_correction() {
    let scene = fetched();
    scene[A].remove_rows(&[ROW]);
    ok(scene[A].exchange.recalls.on_change(Change::Study(EXAMINED.into())));
    scene[A].load_rows(&[ROW]);
    scene.replicate();
    scene.executor.advance(SECOND_MS);
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    scene.recall();
    assert_eq!(scene.notices(&scene[B].physician()), [Cause::Unlinked]);
    assert_eq!(closed(&scene), None);
}

#[test]
fn copies_and_reports_under_a_grant_that_their_site_cannot_read_close_when_that_may_have_ended() {
    // The holder has a row from this ID to the number under which the grant lies, and the link arrives after the fetch.
    const BY_ID: &str = "hospital:HOSPITAL-A/X";
    type Step = fn(&Scene, ConsentId);
    let revoke: Step = |it, grant| _ = it.revoke(A, grant, None).unwrap();
    let other_grants: Step = |it, _| _ = it.grant(A, &patient(1));
    let other_revokes: Step = |it, _| _ = it.revoke(A, it.grant(A, &patient(1)), None).unwrap();
    let wait: Step = |it, _| it.executor.advance(3_600_000);
    for (typed, step, expected) in [
        (BY_ID, revoke, Some(Closed::Expired)),
        (BY_ID, wait, Some(Closed::Expired)),
        (BY_ID, other_grants, None),
        (PERSON, other_revokes, None),
        (PERSON, wait, None),
    ] {
        let scene = Scene::new();
        let grant = scene.agree();
        scene[A].load_rows(&[ROW]);
        if typed == PERSON {
            scene.commit();
        }
        let doctor = scene[B].physician();
        let it = &scene[B].disclosure;
        let request =
            FetchStudy { patient: typed.into(), study: EXAMINED.into(), purpose: Purpose::Treatment, holder: None };
        let read =
            ok(it.retrieval.fetch_reports(&doctor, &request, &ready(it.retrieval.lock_for_reports(&doctor, EXAMINED))));
        let stamp = it.copies.stamp(&doctor, EXAMINED, OnScreen::Reports(&read.copy, read.disclosure, read.seen));
        let both = || [closed(&scene), it.copies.why_outdated(&doctor, EXAMINED, stamp.as_ref().unwrap()).unwrap()];
        scene.fetch(&doctor, typed).unwrap();
        assert_eq!(both(), [None; 2]);
        scene.commit();
        step(&scene, grant);
        assert_eq!(both(), [expected; 2], "{typed}");
    }
}

#[test]
fn removing_the_requesters_own_row_closes_its_copy_at_once() {
    let (scene, row) = (Scene::linked(), "HOSPITAL-B,B1,resident,000000198001010021");
    scene[B].load_rows(&[row]);
    scene.fetch(&scene[B].physician(), "B1").unwrap();
    scene[B].remove_rows(&[row]);
    assert_eq!(closed(&scene), Some(Closed::Unlinked));
}

#[test]
fn the_rules_apply_to_whoever_looks_at_a_colleagues_copy() {
    let scene = fetched();
    let trainee = scene.account(B, "trainee", Role::Physician, Some(Title::Trainee));
    let all = || [closed(&scene), scene.why_closed(B, &trainee, Purpose::Treatment), scene.why_closed_to_device()];
    assert_eq!(all(), [None; 3]);
    scene.enact(PolicyDocument::ProvincialRules, &no_trainees("true"));
    scene.recall();
    assert_eq!(all(), [None, Some(Closed::Rules), Some(Closed::Rules)]);
    assert_eq!(error_code(scene.fetch(&trainee, PERSON)), Some("disclosure.refused"));
    let promotion = AccountChange { title: Some(Some(Title::Resident)), ..AccountChange::default() };
    ok(scene[B].users.accounts.change(&scene[B].caller(), "trainee", promotion));
    assert_eq!(all()[..2], [None; 2]);
}

#[test]
fn a_rule_about_what_only_the_holder_knows_has_the_holder_decide() {
    let scene = fetched();
    let trainee = scene.account(B, "trainee", Role::Physician, Some(Title::Trainee));
    scene.enact(PolicyDocument::ProvincialRules, &no_trainees("!resource.marks.isEmpty()"));
    assert_eq!(scene.why_closed(B, &trainee, Purpose::Treatment), Some(Closed::Rules));
    scene.fetch(&trainee, PERSON).unwrap();
    assert_eq!([closed(&scene), scene.why_closed(B, &trainee, Purpose::Treatment)], [None; 2]);
}

#[test]
fn a_mark_sends_nothing_to_a_hospital_that_has_the_patients_own_consent() {
    let (scene, patient) = (fetched(), identifier(PERSON));
    scene.grant_for(B, &patient, DAY_MS, Some(&scene[A].issue_code(&patient, treatment_at_b()).unwrap().reveal()));
    scene.mark(EXAMINED);
    scene.replicate();
    scene.recall();
    assert_eq!((closed(&scene), scene[B].disclosure.origins.recalls(&scene.copy(B).id).unwrap().len()), (None, 0));
}

#[test]
fn a_withdrawn_report_is_told_once_and_is_not_served_again() {
    let scene = fetched();
    let (doctor, notices) = (scene[B].physician(), &scene[B].exchange.recall_notices);
    scene.fetch(&scene[B].signed_in("colleague", Role::Physician), PERSON).unwrap();
    ok(scene[A].reports.withdraw(&scene[A].caller(), EXAMINED, REPORT, "wrong"));
    assert_eq!(error_code(scene.fetch(&doctor, PERSON)), Some("disclosure.refused"), "the ledger has the old revision");
    scene[B].wakes(&doctor, "recalls", || scene.recall());
    let notice = ok(notices.list(&doctor)).remove(0);
    assert_eq!((scene.notices(&doctor), notice.users.len()), (vec![Cause::ReportWithdrawn], 2));
    scene[B].wakes(&doctor, "recalls", || ok(notices.acknowledge(&doctor, &notice.id)));
    scene.replicate();
    scene.fetch(&doctor, PERSON).unwrap();
    scene.recall();
    assert_eq!((closed(&scene), scene.copy(B).study.objects, scene.notices(&doctor)), (None, 1, vec![]));
}

#[test]
fn a_recall_is_recorded_however_many_the_copy_has() {
    let scene = fetched();
    let other =
        |it: u128| (tessera_federation::DisclosureId::from_bytes(it.to_be_bytes()), (Cause::Restricted, Vec::new()));
    let (copy, earlier) = (scene.copy(B).id, std::collections::BTreeMap::from_iter((0..4_096).map(other)));
    crate::features::validity::COPY_RECALLS.write(&scene[B].base.store, &copy, &earlier).map(drop).unwrap();
    ok(scene[A].reports.withdraw(&scene[A].caller(), EXAMINED, REPORT, "wrong"));
    scene.recall();
    assert_eq!(scene[B].disclosure.origins.recalls(&copy).unwrap().len(), 4_097);
}

#[test]
fn older_copies_and_credentials_stay_open_until_the_facts_show_them_wrong() {
    let mut scene = fetched();
    let request =
        IssueCredential { patient: "X".into(), identity_check: IdentityCheck::IdCard, note: None, days: None };
    let credential = ok(films::services(&scene).0.issue_credential(&scene[A].caller(), request));
    [A, B].into_iter().for_each(|at| drop_grounds(&mut scene, at));
    let portal = films::services(&scene).1;
    assert_eq!((closed(&scene), films::open(&portal, &credential).is_ok()), (None, true));
    scene[A].remove_rows(&[ROW]);
    scene.replicate();
    assert_eq!((closed(&scene), films::open(&portal, &credential).is_ok()), (Some(Closed::Unlinked), false));
}

#[test]
fn the_holders_own_rule_file_applies_to_a_colleagues_copy() {
    let mut scene = fetched();
    let trainee = scene.account(B, "trainee", Role::Physician, Some(Title::Trainee));
    let rules =
        Rules::parse(&[(Level::Federation, tessera_policy::FEDERATION_DEFAULT), (Level::Site, &no_trainees("true"))])
            .unwrap();
    scene.0.restart_with(A, |host| host.local_rules = Some(rules.into()));
    scene.recall();
    let all = [closed(&scene), scene.why_closed(B, &trainee, Purpose::Treatment), scene.why_closed_to_device()];
    assert_eq!(all, [None, Some(Closed::Rules), Some(Closed::Rules)]);
}

#[test]
fn a_device_gets_no_copy_that_is_forbidden_to_any_clinical_role() {
    for role in ["physician", "radiologist", "technologist", "nurse"] {
        let text = format!(
            r#"@id("rest") permit (principal, action, resource);
            @id("not-them") forbid (principal, action in Action::"disclose", resource)
            when {{ principal.role == Role::"{role}" && principal has title && principal.title == Title::"trainee" }};"#
        );
        let governed = fetched();
        let mut local = fetched();
        governed.enact(PolicyDocument::ProvincialRules, &text);
        let rules =
            Rules::parse(&[(Level::Federation, tessera_policy::FEDERATION_DEFAULT), (Level::Site, &text)]).unwrap();
        local.0.restart_with(A, |host| host.local_rules = Some(rules.into()));
        for scene in [governed, local] {
            scene.recall();
            assert_eq!([closed(&scene), scene.why_closed_to_device()], [None, Some(Closed::Rules)], "{role}");
        }
    }
}
