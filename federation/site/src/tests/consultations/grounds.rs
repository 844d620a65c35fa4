//! Cases follow what they rest on: the patient's identity, the priors' links, the reports and the expert's account.

use tessera_storage::engine::Batch;

use super::*;
use crate::catalogue::retired::Retirement;
use crate::features::accounts::AccountChange;
use crate::features::consultation::wire::Source;
use crate::features::consultation::{Identity, List, NoticeKind, report_uids};
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::features::validity::Derived;
use crate::tests::harness::error_code;

const WOMANS: &str = "1.2.7";

fn with_priors(priors: &[&str]) -> NewCase {
    let mut new = new_case(CHEST, Service::Difficult);
    new.material.priors = priors.iter().map(ToString::to_string).collect();
    new
}

impl Alliance {
    /// A woman's study arrives under the man's patient ID.
    fn misfile(&self) {
        self[CLINIC].store_at("clinic", Description { sex: "F".into(), ..scan(WOMANS, 1, "胸部CT平扫") }, self.now().0);
    }

    fn with_held_study() -> Self {
        let (this, text) =
            (Self::new(), "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'");
        this.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
        this.at(CLINIC).writer.notices.enable();
        let doctor = this.user("doctor").1;
        let sibling = crate::Caller { site: crate::tests::harness::site_id("township"), ..doctor.clone() };
        let hold = || {
            this.misfile();
            this.pass(1);
        };
        this[CLINIC].does_not_wake(&sibling, "cases", || this[CLINIC].wakes(&doctor, "case-alerts", hold));
        assert_eq!(this.held_and_requested(), (1, 0));
        this
    }

    fn held_and_requested(&self) -> (usize, usize) {
        let (service, caller) = self.user("doctor");
        (service.held(&caller).unwrap().len(), service.pressing(&caller, List::Requested).len())
    }

    fn resolve(&self) {
        let action = IdentityAction::Accept { studies: vec![CHEST.into(), WOMANS.into()] };
        ok(self[CLINIC].identity.review.decide(
            &self[CLINIC].caller(),
            IdentityDecision { action, reason: "a typing error".into() },
            Arc::new(drop),
        ));
        self.pass(1);
    }

    fn withdrawn(&self, id: &str) -> Vec<bool> {
        self.seen_by("chest", id).state.studies.iter().map(|it| it.source == Source::Withdrawn).collect()
    }

    pub(super) fn store_report(&self, sop: &str) {
        let (sop_class, series) = ("1.2.840.10008.5.1.4.1.1.88.11".into(), format!("{sop}.1"));
        self[CLINIC].store_quiet(Description {
            sop_class,
            sop_instance: sop.into(),
            series,
            modality: "SR".into(),
            ..scan(CHEST, 1, "")
        });
    }

    fn withdraw_report(&self, sop: &str) {
        self[CLINIC].base.catalogue.retire_objects(CHEST, &[sop.into()], Retirement::Withdrawn, self.now().0).unwrap();
        self.settle();
    }
}

#[test]
fn a_held_study_goes_out_by_itself_however_long_the_review_takes() {
    let alliance = Alliance::with_held_study();
    alliance.pass(9 * 24 * 60);
    alliance.register(CLINIC);
    alliance.settle();
    let notices = alliance.at(CLINIC).writer.notices.all().unwrap();
    assert_eq!(Vec::from_iter(notices.iter().map(|it| it.kind)), [NoticeKind::Held]);
    alliance.resolve();
    assert_eq!(alliance.held_and_requested(), (0, 1));
}

#[test]
fn a_clinician_sends_a_held_study_without_priors() {
    let alliance = Alliance::with_held_study();
    let new =
        NewCase { study: WOMANS.into(), service: Some(Service::Hosted), confirms_patient: true, ..NewCase::default() };
    let by_program = ready(alliance.at(CLINIC).request(&alliance[CLINIC].signed_in("his", Role::Service), new.clone()));
    assert_eq!(error_code(by_program), Some("consultation.not_allowed"));
    let with_prior = NewCase { material: with_priors(&["1.2.3"]).material, ..new.clone() };
    assert_eq!(error_code(alliance.request(with_prior)), Some("consultation.prior_in_doubt"));
    let id = alliance.request(new).unwrap();
    assert_eq!(alliance.held_and_requested(), (0, 1));
    ["resident", "auditor"].iter().for_each(|user| alliance.read(user, &id));
    let seen = alliance.seen_by("auditor", &id);
    assert_eq!((seen.state.identity, seen.state.request.hosting.is_some()), (Identity::Confirmed, true));
    alliance.resolve();
    assert_eq!(alliance.seen_by("auditor", &id).state.identity, Identity::Undoubted);
}

#[test]
fn a_doubt_during_a_case_reaches_the_reader_and_pauses_the_reading() {
    let alliance = Alliance::new();
    let id = alliance.request(with_priors(&[HEAD])).unwrap();
    alliance.misfile();
    assert_eq!(error_code(alliance.fetch("chest", &id, CHEST)), Some("disclosure.refused"));
    alliance.settle();
    assert_eq!(alliance.assignments(&id), ["chest access-ended"]);
    assert!(["doctor", "chest"].iter().all(|user| alliance.alerts(user, &id).contains(&"identity-in-doubt")));
    let text = "【患者身份已核实】申请医院已核实本检查属于该患者。".into();
    alliance.act("doctor", &id, Step::Note { text, key_image: None }).unwrap();
    alliance.act("doctor", &id, Step::ConfirmPatient).unwrap();
    assert_eq!([CHEST, HEAD].map(|uid| alliance.fetch("chest", &id, uid).is_ok()), [true, false]);

    alliance.resolve();
    ok(alliance.at(CLINIC).supplement(&alliance.user("doctor").1, &id, with_priors(&[HEAD]).material));
    alliance.settle();
    assert_eq!(alliance.withdrawn(&id), [false, false]);
    alliance.fetch("chest", &id, HEAD).unwrap();
}

#[test]
fn a_removed_row_withdraws_only_the_priors_that_it_joined() {
    let rows = ["1", "2", "3"].map(|id| format!("TRIAL,{id},resident,110101199003070011"));
    let table = [
        (CLINIC, 0, true, [false, false, true, true]),
        (CLINIC, 0, false, [false, false, true, true]),
        (CLINIC, 1, true, [false, false, true, false]),
        (A, 2, true, [false, false, false, true]),
    ];
    for (at, removed, has_grounds, expected) in table {
        let alliance = Alliance::new();
        alliance[CLINIC].load_rows(&[&rows[0], &rows[1]]);
        alliance[A].load_rows(&[&rows[2]]);
        for (node, uid, patient) in [(CLINIC, "1.2.8", "2"), (A, "1.2.9", "3")] {
            alliance[node].store_quiet(Description { patient_id: patient.into(), ..scan(uid, 1, "") });
            alliance.register(node);
        }
        let id = alliance.request(with_priors(&[HEAD, "1.2.8", "1.2.9"])).unwrap();
        let (case, mut batch) = (alliance.seen_by("doctor", &id), Batch::new());
        // As release 0.2 stored it.
        for it in case.state.studies.iter().filter(|_| !has_grounds) {
            alliance[CLINIC].disclosure.validity.delete(
                &mut batch,
                Derived::Case,
                &[case.id().as_bytes(), it.uid.as_str().as_bytes()].concat(),
            );
        }
        alliance[CLINIC].base.store.submit(batch).unwrap();
        alliance.settle();
        assert_eq!(alliance.withdrawn(&id), [false; 4]);
        alliance[at].remove_rows(&[&rows[removed]]);
        assert_eq!(alliance.fetch("chest", &id, "1.2.8").is_err(), expected[2], "before any worker has run");
        alliance.register(at);
        alliance.settle();
        assert_eq!(alliance.withdrawn(&id), expected, "row {removed}");
        alliance.read("chest", &id);
    }
}

#[test]
fn a_withdrawn_report_leaves_the_copy_and_is_marked_on_both_sides() {
    let alliance = Alliance::new();
    alliance.store_report("1.9");
    let id = alliance.request(with_priors(&[])).unwrap();
    alliance.fetch("chest", &id, CHEST).unwrap();
    let ((service, expert), before) = (alliance.user("chest"), alliance.seen_by("chest", &id));
    alliance.withdraw_report("1.9");
    assert!(!service.is_here(&expert, before.state.study()).unwrap());
    assert_eq!(alliance.alerts("chest", &id), ["study-changed"]);

    alliance.read("chest", &id);
    let (_, filed) = report_uids(before.id(), 1);
    alliance.store_report(&filed);
    alliance.withdraw_report(&filed);
    for user in ["chest", "doctor"] {
        assert!(alliance.seen_by(user, &id).state.reports[0].is_withdrawn);
        assert!(alliance.alerts(user, &id).contains(&"report-withdrawn"));
    }
    assert_eq!(ok(service.evidence_copies(&expert, &id)).concat().len(), 1);
}

#[test]
fn a_duty_is_vacant_while_its_account_is_disabled_or_lacks_the_role() {
    let alliance = Alliance::new();
    let (node, caller) = (&alliance[B], alliance[B].caller());
    let (doctor, officer) = (tessera_policy::Role::Radiologist, tessera_policy::Role::SecurityOfficer);
    for (role, is_disabled, expected) in [
        (doctor, true, &["duty.roster"][..]),
        (officer, false, &["duty.roster"]),
        (officer, true, &["duty.office", "duty.roster"]),
        (doctor, false, &[]),
    ] {
        let change =
            AccountChange { is_disabled: Some(is_disabled), roles: Some([role].into()), ..AccountChange::default() };
        ok(node.users.accounts.change(&caller, "resident", change));
        let vacant = node.vacant_duties(&caller).unwrap().into_iter();
        let codes = vacant.filter(|it| it.message.as_str().contains("resident")).map(|it| it.code);
        assert_eq!(Vec::from_iter(codes), expected);
    }
    let vacant = node.vacant_duties(&caller).unwrap();
    assert!(vacant.iter().any(|it| it.message.as_str().ends_with("no longer has a security officer")), "{vacant:?}");
}

#[test]
fn a_disabled_experts_case_goes_to_another() {
    let alliance = Alliance::new();
    let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
    let change = AccountChange { is_disabled: Some(true), ..AccountChange::default() };
    ok(alliance[B].users.accounts.change(&alliance[B].caller(), "resident", change));
    alliance.settle();
    assert_eq!(alliance.assignments(&id), ["resident declined", "auditor offered"]);
}

#[test]
fn a_third_sites_prior_outlasts_a_revision_but_not_a_doubt() {
    let alliance = Alliance::new();
    let arrive = |image| {
        alliance[A].store_quiet(image);
        alliance.register(A);
        alliance.settle();
    };
    arrive(scan("1.2.9", 1, ""));
    let id = alliance.request(with_priors(&["1.2.9"])).unwrap();
    arrive(scan("1.2.9", 2, ""));
    assert_eq!(alliance.withdrawn(&id), [false, false]);
    arrive(Description { sex: "F".into(), ..scan(WOMANS, 1, "") });
    assert_eq!(alliance.withdrawn(&id), [false, true]);
}

#[test]
fn a_case_and_its_evidence_are_deleted_after_the_period_unless_they_are_held() {
    use crate::features::retention::Target;
    let alliance = Alliance::new();
    let id = alliance.request(with_priors(&[])).unwrap();
    alliance.read("chest", &id);
    [CLINIC, C].iter().for_each(|at| alliance[*at].add_approvers());
    assert_eq!([CLINIC, C].map(|at| alliance[at].preview(15).items), [0, 0]);
    alliance.executor.advance(16 * 366 * crate::DAY_MS);
    alliance.commit_times(2);

    // The clinic has the case and two studies, and the expert's hospital the case and its evidence.
    for (node, items) in [(&alliance[CLINIC], 3), (&alliance[C], 2)] {
        let patient = Target::Patient("hospital:TRIAL/1".into());
        for (target, held) in [(Target::Case(id.clone()), 2), (Target::Study(CHEST.into()), 2), (patient, items)] {
            let (hold, plan) = (ok(node.retention.place_hold(&node.caller(), target, "纠纷")), node.preview(15));
            assert_eq!((plan.items, plan.held), (items - held, held));
            ok(node.retention.release_hold(&node.caller(), &hold.id, "结案"));
        }
        assert_eq!(node.carry_out(&node.preview(15)), (items, 0));
        assert_eq!(error_code(node.exchange.consultations.find(&node.caller(), &id)), Some("consultation.not_found"));
        let view = node.base.catalogue.view();
        assert!(crate::catalogue::evidence::hashes(view, CHEST).unwrap().is_empty());
        assert_eq!(crate::catalogue::quarantine::discarded(view, 9).unwrap().len() as u32, items - 1);
    }
}
