//! Results for the HIS: their order, their retries, and corrections while they wait.

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::{self, BoxFuture};
use tessera_policy::{Role, SensitiveMark};

use super::{ROW, Scene, record, report};
use crate::catalogue::Description;
use crate::catalogue::declared::{Presence, Shortfall};
use crate::features::audit::AuditFilter;
use crate::features::classification::{Class, Rule};
use crate::features::consultation::wire::Text;
use crate::features::consultation::{Step, Submission, report_uids};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::recognition::Choice;
use crate::features::registration::EraseStudy;
use crate::features::results::ResultKind::{
    Correction, CriticalFinding, Recognition, RecognitionWithdrawal, Report, Withdrawal,
};
use crate::features::results::{Answer, Cause, Destination, Document, Failure, Outgoing, Transport};
use crate::tests::harness::{A, B, EXAMINED, ok};
use crate::{Caller, lock};

#[derive(Default)]
pub(super) struct His {
    /// The ID of the result that it refuses.
    refused: Mutex<String>,
    received: Mutex<Vec<String>>,
    warnings: Mutex<Vec<String>>,
    /// The ID of the document that it refuses as a parent.
    unknown: Mutex<String>,
    /// If it states confidentiality: `N` or `R` for each document.
    levels: Mutex<Option<String>>,
    documents: Mutex<Vec<Document>>,
    decisions: Mutex<Vec<String>>,
}

impl Transport for His {
    fn states_confidentiality(&self) -> bool {
        lock(&self.levels).is_some()
    }

    fn keeps_documents(&self) -> bool {
        true
    }

    fn send_document<'a>(&'a self, it: &'a Outgoing, document: &'a Document) -> BoxFuture<'a, Result<Answer, Failure>> {
        if document.parent.as_ref().is_some_and(|parent| parent.0 == *lock(&self.unknown)) {
            return future::ready(Ok(Answer::Refused(String::new()))).boxed();
        }
        if let Some(levels) = lock(&self.levels).as_mut() {
            levels.push(if it.sections.iter().any(|it| it.code == "sensitive") { 'R' } else { 'N' });
        }
        lock(&self.documents).push(document.clone());
        self.send(it).map(|sent| sent.map(|()| Answer::Accepted)).boxed()
    }

    fn send<'a>(&'a self, it: &'a Outgoing) -> BoxFuture<'a, Result<(), Failure>> {
        if *lock(&self.refused) == it.result.id {
            return future::ready(Err(Failure::from(Cause::Unacknowledged))).boxed();
        }
        let line = format!("{:?} {} {}", it.result.kind, it.to.patient.patient_id, it.to.placer_number);
        lock(&self.warnings).extend(it.sections.iter().filter(|it| it.code == "warning").map(|it| it.text.clone()));
        lock(&self.decisions).extend(it.sections.iter().filter(|it| it.code == "decision").map(|it| it.text.clone()));
        lock(&self.received).push(line.trim().to_owned());
        future::ready(Ok(())).boxed()
    }
}

pub(super) fn connect(scene: &Scene, at: usize, issuer: &str) -> Arc<His> {
    let (his, kinds) = (
        Arc::<His>::default(),
        vec![Report, Correction, Withdrawal, CriticalFinding, Recognition, RecognitionWithdrawal],
    );
    let (name, site, issuer) = ("his".to_owned(), scene[at].site_id(), issuer.to_owned());
    scene[at].base.results.configure(vec![Destination { name, site, issuer, kinds, transport: his.clone() }]);
    his
}

/// What arrives, and then why the rest does not.
pub(super) fn deliver(scene: &Scene, at: usize, his: &His) -> String {
    let queue = &scene[at].base.results;
    for _ in 0..2 {
        ok(scene[at].results().round());
    }
    let mut lines = std::mem::take(&mut *lock(&his.received));
    lines.extend(queue.undelivered().unwrap().iter().map(|it| format!("{:?}", it.1.cause)));
    lines.join(", ")
}

fn queued(scene: &Scene, at: usize) -> Vec<String> {
    scene[at].base.results.undelivered().unwrap().into_iter().map(|it| it.0.id).collect()
}

pub(super) fn sign(scene: &Scene, (id, expert): &(String, Caller), reason: &str) {
    let text =
        Text { findings: "两肺纹理清晰。".into(), impression: "未见异常。".into(), advice: String::new() };
    let submission = Submission { text, reason: reason.into(), is_confirmed: true };
    ok(scene[B].exchange.consultations.submit(expert, id, submission));
    scene.settle_cases();
}

/// Hospital A has a queued report for the order P1. The study's earlier report is not queued.
fn reported(issuer: &str) -> (Scene, Arc<His>, (String, Caller)) {
    let scene = Scene::new();
    let his = connect(&scene, A, issuer);
    let (patient, placer_number, procedure_text) = (record("X"), "P1".into(), "胸部CT平扫".into());
    let details = OrderDetails { patient, placer_number, procedure_text, ..OrderDetails::default() };
    let (study_uid, sent) = (EXAMINED.to_owned(), String::new());
    let request = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
    ok(scene[A].orders.apply(&scene[A].signed_in("HIS", Role::Service), &[request]));
    let case = scene.assigned_case(EXAMINED, &[]);
    sign(&scene, &case, "");
    (scene, his, case)
}

pub(super) fn happen(scene: &Scene, event: &str, case: &str) {
    let (node, operator) = (&scene[A], &scene[A].caller());
    let set_presence = |it| _ = node.base.catalogue.set_presence(EXAMINED, it, scene.now().0).unwrap();
    match event {
        "deletion" => set_presence(Presence::Deleted),
        "refiling" => {
            let old = crate::catalogue::study(node.base.catalogue.view(), EXAMINED).unwrap().unwrap().description;
            let [study, series, sop_instance, patient_id] =
                ["1.2.765", "1.2.765.1", "1.2.765.1.1", "P765"].map(String::from);
            node.store_at("hospital-a", Description { study, series, sop_instance, patient_id, ..old }, scene.now().0);
            set_presence(Presence::Deleted);
        }
        "freed space" => set_presence(Presence::Kept),
        "return" => set_presence(Presence::Present),
        "move" => scene.move_away(EXAMINED),
        "mark" => scene.mark(EXAMINED),
        "rule" => {
            let class = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
            let rule = Rule { name: "all".into(), modality: vec!["CT".into()], class, ..Rule::default() };
            ok(node.access.sensitivity.put_rule(operator, None, rule));
            while node.access.sensitivity.scan_page().unwrap() {}
        }
        "keeping move" => {
            let (series, sop) = report_uids(case.parse().unwrap(), 1);
            node.store_quiet(Description { series, sop_instance: sop.clone(), ..report() });
            let (study, patient_id, attributes) = (EXAMINED.into(), "Z".into(), Attributes::default());
            let action = IdentityAction::Move { study, patient_id, issuer: None, attributes };
            let decision = IdentityDecision { action, reason: "wrong patient".into() };
            ok(node.identity.review.decide_keeping(operator, decision, Some(vec![sop]), Arc::new(drop)));
        }
        "conflict" => scene.misfile(),
        "merge" => scene.merge(),
        "undone merge" => {
            scene.merge();
            scene.publish(A);
            scene.while_committing(node.feeds.merges.undo(operator, "X", "two persons")).unwrap();
        }
        "revocation" => {
            node.load_rows(&[ROW]);
            scene.revoke(A, scene.agree(), None).unwrap();
        }
        "erasure" => {
            let request = EraseStudy { study: EXAMINED.into(), reason: "asked".into() };
            ok(node.registration.erasure.erase(operator, request));
        }
        _ => {
            let (series, sop) = report_uids(case.parse().unwrap(), 1);
            node.store_quiet(Description { series, sop_instance: sop.clone(), ..report() });
            ok(node.reports.withdraw(operator, EXAMINED, &sop, "wrong conclusion"));
        }
    }
    // A changed study is looked at once it has settled.
    scene.executor.advance(2_000);
    scene.replicate();
    scene.settle_cases();
}

#[test]
fn a_queued_report_follows_each_correction() {
    for (event, expected) in [
        ("move", "Moved"),
        ("conflict", "InDoubt"),
        ("merge", "Report Y P1"),
        ("undone merge", "Report X P1"),
        ("revocation", "Report X P1"),
        ("erasure", "Report X P1"),
        ("withdrawal", ""),
        ("deletion", ""),
    ] {
        let (scene, his, case) = reported("HOSPITAL-A");
        happen(&scene, event, &case.0);
        assert_eq!(deliver(&scene, A, &his), expected, "{event}");
    }
    let (scene, his, _) = reported("OTHER-NUMBERING");
    assert_eq!(deliver(&scene, A, &his), "NoPatientId");
}

#[test]
fn a_delivered_report_is_withdrawn_from_the_patient_who_got_it() {
    for (event, expected) in [("move", "Withdrawal X P1"), ("withdrawal", "Withdrawal X P1"), ("erasure", "")] {
        let (scene, his, case) = reported("HOSPITAL-A");
        assert_eq!(deliver(&scene, A, &his), "Report X P1");
        happen(&scene, event, &case.0);
        assert_eq!(deliver(&scene, A, &his), expected, "{event}");
    }
}

#[test]
fn a_document_names_its_parent_and_a_move_starts_a_set() {
    // Each document's set, version and parent. Sets and parents are positions in the list.
    for (events, expected) in [
        (&["withdrawal"][..], &[(0, 2, Some(0))][..]),
        (&["correction", "move"][..], &[(0, 2, Some(0)), (0, 3, Some(1))][..]),
        (&["unanswered", "move"][..], &[(0, 2, Some(0)), (0, 3, Some(0)), (0, 4, Some(1))][..]),
        (&["unanswered", "correction"][..], &[(0, 2, Some(0)), (0, 3, Some(1))][..]),
        (&["unanswered", "never filed", "correction"][..], &[(0, 2, Some(0)), (0, 3, Some(0))][..]),
        (&["keeping move"][..], &[(0, 2, Some(0)), (2, 1, None)][..]),
    ] {
        let (scene, his, case) = reported("HOSPITAL-A");
        deliver(&scene, A, &his);
        for &event in events {
            match event {
                "correction" => sign(&scene, &case, "笔误"),
                "never filed" => lock(&his.unknown).clone_from(&lock(&his.refused)),
                "unanswered" => {
                    sign(&scene, &case, "笔误");
                    let id = queued(&scene, A).remove(0);
                    lock(&his.refused).clone_from(&id);
                    deliver(&scene, A, &his);
                    ok(scene[A].base.results.discard(&id));
                }
                _ => happen(&scene, event, &case.0),
            }
            deliver(&scene, A, &his);
        }
        let all = lock(&his.documents);
        let found = all.iter().skip(1).map(|it| {
            let parent = all.iter().position(|old| it.parent == Some((old.id.clone(), old.version)));
            (all.iter().position(|old| old.set == it.set).unwrap(), it.version, parent)
        });
        assert_eq!(Vec::from_iter(found), expected, "{events:?}");
    }
}

#[test]
fn a_correction_names_a_parent_whose_delivery_a_restore_has_lost() {
    let (mut scene, his, case) = reported("HOSPITAL-A");
    deliver(&scene, A, &his);
    ["笔误", "补充"].into_iter().for_each(|reason| sign(&scene, &case, reason));
    let lost = queued(&scene, A).remove(0);
    ok(scene[A].base.results.discard(&lost));
    scene.executor.advance(2_000);
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    let his = connect(&scene, A, "HOSPITAL-A");
    scene.journal(A);
    scene[A].confirm_restrictions();
    assert_eq!(deliver(&scene, A, &his), "Correction X P1");
    assert_eq!(lock(&his.documents)[0].parent, Some((lost, 2)));
}

#[test]
fn a_later_restriction_reaches_the_platform_once() {
    for (event, is_later, expected) in
        [("mark", true, "NR"), ("rule", true, "NR"), ("erasure", true, "NR"), ("mark", false, "R")]
    {
        let (scene, his, case) = reported("HOSPITAL-A");
        *lock(&his.levels) = Some(String::new());
        if is_later {
            deliver(&scene, A, &his);
        }
        for event in [event, if event == "erasure" { "mark" } else { event }] {
            happen(&scene, event, &case.0);
            deliver(&scene, A, &his);
            assert_eq!(lock(&his.levels).as_deref(), Some(expected), "{event}");
        }
        assert!(queued(&scene, A).is_empty());
    }
}

#[test]
fn a_withdrawal_for_the_former_his_neither_holds_nor_withdraws_a_later_result() {
    let (mut scene, his, case) = reported("HOSPITAL-A");
    assert_eq!(deliver(&scene, A, &his), "Report X P1");
    let finding = Step::Critical { code: String::new(), text: "主动脉夹层".into() };
    happen(&scene, "withdrawal", &case.0);
    ok(scene[B].exchange.consultations.act(&case.1, &case.0, finding));
    scene.settle_cases();
    scene[A].load_rows(&[ROW, &ROW.replacen("HOSPITAL-A,X", "NEW,N-7", 1)]);
    for expected in ["CriticalFinding N-7, NoPatientId", "NoPatientId"] {
        scene.0.restart(A);
        assert_eq!(deliver(&scene, A, &connect(&scene, A, "NEW")), expected);
    }
}

#[test]
fn results_keep_their_ids_and_order_through_a_refusal_a_restart_and_a_restore() {
    let (mut scene, his, case) = reported("HOSPITAL-A");
    sign(&scene, &case, "笔误");
    let finding = Step::Critical { code: String::new(), text: "主动脉夹层".into() };
    ok(scene[B].exchange.consultations.act(&case.1, &case.0, finding));
    scene.settle_cases();
    let ids = queued(&scene, A);
    lock(&his.refused).clone_from(&ids[0]);
    assert_eq!(deliver(&scene, A, &his), "Unacknowledged, Queued, Queued");

    scene.0.restart(A);
    assert_eq!(scene[A].base.results.undelivered().unwrap()[0].1.cause, Cause::NoDestination);
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    let his = connect(&scene, A, "HOSPITAL-A");
    scene.journal(A);
    assert_eq!(deliver(&scene, A, &his), "Restored, Queued, Queued");
    scene[A].confirm_restrictions();
    assert_eq!(queued(&scene, A), ids);
    assert_eq!(deliver(&scene, A, &his), "Report X P1, Correction X P1, CriticalFinding X P1");
}

#[test]
fn a_new_finding_does_not_wait_for_the_confirmation_of_a_replayed_log() {
    use crate::store::{LogEnd, ReplayedLog};
    for (end, expected) in [
        (LogEnd::Open, ["Report X P1", "CriticalFinding X P1"]),
        (LogEnd::Gap, ["Restored", "Report X P1, CriticalFinding X P1"]),
    ] {
        let (mut scene, _, case) = reported("HOSPITAL-A");
        scene.0.restart(A);
        scene[A].restrictions().open_replayed(None, ReplayedLog::new(scene.now(), end)).unwrap();
        let his = connect(&scene, A, "HOSPITAL-A");
        scene.journal(A);
        let first = deliver(&scene, A, &his);
        let finding = Step::Critical { code: String::new(), text: "主动脉夹层".into() };
        ok(scene[B].exchange.consultations.act(&case.1, &case.0, finding));
        scene.settle_cases();
        assert_eq!([first, deliver(&scene, A, &his)], expected);
        assert!(scene[A].base.store.awaits_confirmation());
    }
}

#[test]
fn a_decision_is_sent_unless_the_his_made_it_or_its_patient_is_in_doubt() {
    let row = "HOSPITAL-B,B7,resident,000000198001010021";
    for (event, expected) in [("", "Recognition B7"), ("reported", ""), ("removed row", "InDoubt"), ("move", "InDoubt")]
    {
        let scene = Scene::linked();
        let (his, user) = (connect(&scene, B, "HOSPITAL-B"), scene[B].caller());
        scene[B].load_rows(&[row]);
        scene.fetch(&user, super::PERSON).unwrap();
        let id = scene.check_order(B).prompt.unwrap().id.to_string();
        let choice = Choice { is_acceptance: true, is_reported: event == "reported", ..Choice::default() };
        ok(scene[B].recognition.decisions.decide(&user, &id, choice));
        match event {
            "removed row" => _ = scene[B].remove_rows(&[row]),
            "move" => happen(&scene, event, ""),
            _ => {}
        }
        assert_eq!(deliver(&scene, B, &his), expected, "{event}");
    }
}

#[test]
fn accepting_one_part_does_not_accept_the_order() {
    for (order, reason, expected) in
        [("胸部CT平扫", None, "互认"), ("头颅+胸部CT平扫", None, "部分互认"), ("头颅+胸部CT平扫", Some("01"), "不互认")]
    {
        let scene = Scene::linked();
        let (his, (doctor, id)) = (connect(&scene, B, "HOSPITAL-B"), super::citations::prompted(&scene, order));
        let choice = Choice { is_acceptance: reason.is_none(), reason: reason.map(str::to_owned), ..Choice::default() };
        ok(scene[B].recognition.decisions.decide(&doctor, &id.to_string(), choice));
        assert_eq!(deliver(&scene, B, &his), "Recognition B7 P1", "{order}");
        assert_eq!(*lock(&his.decisions), [expected], "{order}");
    }
}

#[test]
fn a_refused_result_holds_up_no_other_study() {
    let (scene, his, (_, expert)) = reported("HOSPITAL-A");
    scene[A].store_quiet(super::scan("1.2.9", "W"));
    scene.publish(A);
    sign(&scene, &(scene.fetched_case("1.2.9", &[], &expert), expert), "");
    let first = queued(&scene, A).remove(0);
    lock(&his.refused).clone_from(&first);
    assert_eq!(deliver(&scene, A, &his), "Report W, Unacknowledged");
    lock(&his.refused).clear();
    assert_eq!(deliver(&scene, A, &his), "Unacknowledged", "it pauses");
    scene[A].base.results.retry(&first);
    assert_eq!(deliver(&scene, A, &his), "Report X P1");
}

#[test]
fn a_move_is_told_once_also_after_an_erasure_and_every_send_is_audited() {
    for (steps, audited) in [
        ([("erasure", ""), ("move", "Withdrawal X P1")], [2, 0]),
        ([("keeping move", "Withdrawal X P1, Report Z"), ("erasure", "")], [2, 1]),
    ] {
        let (scene, his, case) = reported("HOSPITAL-A");
        assert_eq!(deliver(&scene, A, &his), "Report X P1");
        for (event, expected) in steps {
            happen(&scene, event, &case.0);
            assert_eq!(deliver(&scene, A, &his), expected, "{event}");
        }
        let sends = ["X", "Z"].map(|id| {
            let filter =
                AuditFilter { patient: Some(format!("hospital:HOSPITAL-A/{id}")), limit: 99, ..AuditFilter::default() };
            let found = ok(scene[A].users.audit.search(&scene[A].caller(), filter)).records;
            found.iter().filter(|it| it.user == "his@results").count()
        });
        assert_eq!(sends, audited, "{steps:?}");
    }
}

#[test]
fn a_delivered_acceptance_is_withdrawn_once() {
    let (row, withdrawn) = ("HOSPITAL-B,B7,resident,000000198001010021", "RecognitionWithdrawal B7");
    for (event, expected) in [("", ""), ("removed row", withdrawn), ("move", withdrawn), ("erasure", withdrawn)] {
        let mut scene = Scene::linked();
        let (his, user) = (connect(&scene, B, "HOSPITAL-B"), scene[B].caller());
        scene[B].load_rows(&[row]);
        scene.fetch(&user, super::PERSON).unwrap();
        let id = scene.check_order(B).prompt.unwrap().id.to_string();
        ok(scene[B].recognition.decisions.decide(&user, &id, Choice { is_acceptance: true, ..Choice::default() }));
        assert_eq!(deliver(&scene, B, &his), "Recognition B7");
        ok(scene[B].results().prune());
        match event {
            "" => {}
            "removed row" => _ = scene[B].remove_rows(&[row]),
            _ => happen(&scene, event, ""),
        }
        ok(scene[B].recognition.alerts.round());
        assert_eq!(deliver(&scene, B, &his), expected, "{event}");
        scene.0.restart(B);
        let his = connect(&scene, B, "HOSPITAL-B");
        ok(scene[B].recognition.alerts.round());
        assert_eq!(deliver(&scene, B, &his), "", "{event}");
    }
}

#[test]
fn a_decisions_addressee_is_kept_only_while_it_may_be_needed() {
    for reason in [None, Some("01")] {
        let scene = Scene::linked();
        let (his, (doctor, id)) = (connect(&scene, B, "HOSPITAL-B"), super::citations::prompted(&scene, "胸部CT平扫"));
        let (node, is_acceptance) = (&scene[B], reason.is_none());
        let is_kept = || {
            ok(node.results().prune());
            !node.base.results.addressees(id.as_bytes()).unwrap().is_empty()
        };
        let choice = Choice { is_acceptance, reason: reason.map(str::to_owned), ..Choice::default() };
        ok(node.recognition.decisions.decide(&doctor, &id.to_string(), choice));
        *lock(&his.refused) = queued(&scene, B).remove(0);
        assert_eq!((deliver(&scene, B, &his).as_str(), is_kept()), ("Unacknowledged", true));
        node.base.results.retry(&std::mem::take(&mut *lock(&his.refused)));
        assert_eq!((deliver(&scene, B, &his).as_str(), is_kept()), ("Recognition B7 P1", is_acceptance));
        if is_acceptance {
            scene.executor.advance(16 * 366 * crate::DAY_MS);
            scene.commit_times(2);
            assert!(is_kept(), "age alone deletes nothing");
            node.add_approvers();
            node.carry_out(&node.preview(15));
            assert!(is_kept(), "the HIS still has the acceptance");
        }
    }
}

#[test]
fn a_move_voids_the_signed_report_at_both_sites() {
    let (scene, _, (id, expert)) = reported("HOSPITAL-A");
    let is_void = |(at, caller): (usize, &Caller)| {
        let service = &scene[at].exchange.consultations;
        service.is_misattributed(&ok(service.read(caller, &id))).unwrap()
    };
    let doctor = scene[A].physician();
    assert_eq!([(A, &doctor), (B, &expert)].map(is_void), [false; 2]);
    happen(&scene, "move", &id);
    assert_eq!([(A, &doctor), (B, &expert)].map(is_void), [true; 2]);
}

#[test]
fn a_critical_finding_follows_its_study() {
    let both = "Withdrawal X, CriticalFinding Z";
    for (stage, expected) in
        [("queued", "CriticalFinding Z"), ("delivered", both), ("acknowledged", both), ("in doubt", both)]
    {
        let scene = Scene::new();
        let (his, (id, expert)) = (connect(&scene, A, "HOSPITAL-A"), scene.assigned_case(EXAMINED, &[]));
        let ([ours, theirs], doctor) = ([A, B].map(|at| &scene[at].exchange.consultations), scene[A].physician());
        ok(theirs.act(&expert, &id, Step::Critical { code: String::new(), text: "主动脉夹层".into() }));
        scene.settle_cases();
        if stage != "queued" {
            assert_eq!(deliver(&scene, A, &his), "CriticalFinding X");
        }
        if stage == "acknowledged" {
            let finding = ours.find(&doctor, &id).unwrap().state.critical[0].id;
            ok(ours.act(&doctor, &id, Step::Acknowledge { finding, note: String::new() }));
        } else if stage == "in doubt" {
            let claim = vec![super::scan(EXAMINED, "Z")];
            assert!(scene[A].base.catalogue.set_claim(EXAMINED, "PACS", claim).unwrap());
            scene.settle_cases();
        }
        happen(&scene, "move", &id);
        assert_eq!(deliver(&scene, A, &his), expected, "{stage}");
        let moved = ours.moved_study(&ok(ours.read(&doctor, &id))).unwrap().unwrap();
        assert_eq!(moved.patient.patient_id, "Z");
        assert!(ok(theirs.read(&expert, &id)).state.is_moved, "{stage}");
    }
}

#[test]
fn a_deletion_in_the_pacs_withdraws_a_recent_report_until_the_study_returns() {
    for (days, event, expected) in [
        (0, "deletion", ["Withdrawal X P1", "Report X P1"]),
        (0, "freed space", [""; 2]),
        (31, "deletion", [""; 2]),
        (31, "refiling", ["Correction X P1", ""]),
    ] {
        let (scene, his, case) = reported("HOSPITAL-A");
        assert_eq!(deliver(&scene, A, &his), "Report X P1");
        scene.executor.advance(days * 86_400_000);
        let told = [event, "return"].map(|event| {
            happen(&scene, event, &case.0);
            deliver(&scene, A, &his)
        });
        assert_eq!(told, expected, "{event} after {days} days");
        assert_eq!(lock(&his.warnings).concat().contains("被 PACS 删除"), event == "refiling");
    }
}

#[test]
fn a_report_on_an_incomplete_study_has_a_warning() {
    for (shortfall, expected) in [(None, false), (Some(Shortfall { held: 1, expected: 2 }), true)] {
        let scene = Scene::new();
        let his = connect(&scene, A, "HOSPITAL-A");
        scene[A].base.catalogue.set_shortfall(EXAMINED, shortfall).unwrap();
        scene.publish(A);
        let case = scene.assigned_case(EXAMINED, &[]);
        assert_eq!(scene[B].disclosure.copies.lacks_images(EXAMINED, &scene.copy(B).id), expected);
        sign(&scene, &case, "");
        assert_eq!(deliver(&scene, A, &his), "Report X");
        assert_eq!(lock(&his.warnings).concat().contains("图像不完整"), expected);
    }
}

#[test]
fn an_undelivered_result_names_its_doctor() {
    let (scene, ..) = reported("HOSPITAL-A");
    let (result, _) = scene[A].base.results.undelivered().unwrap().remove(0);
    assert_eq!(result.doctor(&scene[A].exchange.consultations.book), Some(scene[A].caller().user));
}

#[test]
fn each_signed_version_is_filed_once_and_its_text_does_not_wait_for_the_pdf() {
    let (mut scene, _, case) = reported("HOSPITAL-A");
    sign(&scene, &case, "笔误");
    assert_eq!([false; 2].map(|has_font| scene[A].file_reports(has_font)), ["SR 1, SR 2 for 1", ""]);
    ok(scene[A].base.store.sync());
    scene.0.restart(A);
    assert_eq!([true; 2].map(|has_font| scene[A].file_reports(has_font)), ["DOC 1, DOC 2 for 1", ""]);
    assert!(scene[A].exchange.consultations.writer.filings.all().unwrap().is_empty());
}

#[test]
fn a_report_is_not_filed_once_it_is_withdrawn_or_its_study_has_moved() {
    for (event, expected) in [("merge", "DOC 1, SR 1"), ("conflict", "DOC 1, SR 1"), ("move", ""), ("withdrawal", "")] {
        let (scene, _, case) = reported("HOSPITAL-A");
        happen(&scene, event, &case.0);
        assert_eq!(scene[A].file_reports(true), expected, "{event}");
        assert!(scene[A].exchange.consultations.writer.filings.all().unwrap().is_empty(), "{event}");
    }
}
