//! Hosted studies wait in the provider's pool until a reader takes them.

use futures::FutureExt;
use tessera_clinical::consultation::{Duty, Urgency};
use tessera_policy::VisibilityClass;

use super::*;
use crate::features::consultation::{CaseFilter, Draft, List};
use crate::features::sensitivity::Class;
use crate::tests::harness::error_code;

const FIRST: &str = "1.3.1";

impl Alliance {
    /// With the cases' IDs, in the pool's order.
    pub(super) fn with_pool(studies: u32) -> (Self, Vec<String>) {
        let (this, text) =
            (Self::new(), "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'");
        this.activate_protocol_3();
        this.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
        for number in 1..=studies {
            let study =
                Description { accession: format!("AC{number}"), ..scan(&format!("1.3.{number}"), 1, "胸部CT平扫") };
            this[CLINIC].store_at("clinic", study, this.now().0);
        }
        this.pass(1);
        this.register(CLINIC);
        this.pass(1);
        let ids = this.pool_of("resident");
        assert_eq!(ids.len(), studies as usize);
        (this, ids)
    }

    pub(super) fn pool_of(&self, user: &str) -> Vec<String> {
        let (service, caller) = self.user(user);
        service.pooled(&caller).unwrap().iter().map(|it| it.id().to_string()).collect()
    }

    pub(super) fn claim(&self, user: &str, id: &str) -> Result<()> {
        let (service, caller) = self.user(user);
        ready(service.claim(&caller, &id.parse().unwrap()))
    }

    #[track_caller]
    pub(super) fn take(&self, user: &str, id: &str) {
        self.claim(user, id).unwrap();
        self.settle();
        let (service, caller) = self.user(user);
        ok(service.take(&caller, id));
        self.settle();
    }
}

#[test]
fn a_burst_waits_in_the_pool_and_audits_keep_their_capacity() {
    let (alliance, ids) = Alliance::with_pool(8);
    assert_eq!(["auditor", "chest", "doctor"].map(|it| alliance.pool_of(it).len()), [8, 0, 0]);
    ids[..2].iter().for_each(|id| alliance.take("auditor", id));
    assert_eq!(error_code(alliance.claim("auditor", &ids[2])), Some("consultation.worklist_full"));
    alliance.take("resident", &ids[7]);
    alliance.read("resident", &ids[7]);
    assert_eq!((alliance.pool_of("resident").len(), &alliance.pool_of("auditor")[0]), (5, &ids[7]));
    alliance.take("auditor", &ids[7]);
    alliance.read("auditor", &ids[7]);
    assert_eq!(alliance.statuses("doctor", &ids[7]), ["preliminary", "final"]);
}

#[test]
fn an_auditor_goes_on_to_an_urgent_case_before_a_routine_audit() {
    let (alliance, ids) = Alliance::with_pool(3);
    for id in &ids[..2] {
        alliance.take("resident", id);
        alliance.read("resident", id);
    }
    alliance.take("auditor", &ids[0]);
    let (service, caller) = alliance.user("auditor");
    let study = alliance.seen_by("doctor", &ids[2]).state.study().uid.to_string();
    alliance.act("doctor", &ids[2], Step::Cancel { reason: "改为加急".into() }).unwrap();
    let request =
        NewCase { urgency: Some(Urgency::Urgent), confirms_patient: true, ..new_case(&study, Service::Hosted) };
    let urgent = alliance.request(request).unwrap();
    assert_eq!(alliance.pool_of("auditor"), [urgent.as_str(), &ids[1]]);
    let next = ok(service.next_case(&caller, Some(ids[0].as_str()), &CaseFilter::default(), true));
    assert_eq!(next.map(|case| case.id().to_string()), Some(urgent));
}

#[test]
fn the_first_claim_wins_and_an_unopened_reservation_returns() {
    let (mut alliance, ids) = Alliance::with_pool(1);
    let id = &ids[0];
    alliance.claim("resident", id).unwrap();
    alliance.world.restart(B);
    assert_eq!(error_code(alliance.claim("auditor", id)), Some("consultation.taken"));
    assert_eq!(error_code(alliance.fetch("resident", id, FIRST)), Some("consultation.not_found"));
    alliance.pass(1);
    alliance.fetch("resident", id, FIRST).unwrap();
    alliance.pass(10);
    assert_eq!(alliance.assignments(id), ["* closed", "resident unanswered", "* offered"]);
    assert_eq!((alliance.pool_of("resident").len(), alliance.alerts("doctor", id).len()), (1, 0));
}

#[test]
fn an_unopened_reservation_never_counts_against_its_reader() {
    // In the second row, the case becomes overdue while it is reserved.
    for (waited, overdue) in [(0, 0), (235, 1)] {
        let (alliance, ids) = Alliance::with_pool(1);
        let id = &ids[0];
        alliance.pass(waited);
        if waited > 0 {
            alliance.act("chest", id, Step::Decline { reason: "不在院".into() }).unwrap();
        }
        alliance.claim("resident", id).unwrap();
        alliance.settle();
        alliance.pass(6);
        alliance.pass(5);
        let case = alliance.seen_by("resident", id);
        assert!(case.assignment_to(&alliance.user("resident").1).unwrap().pooling.is_released);
        for node in [CLINIC, B] {
            let figures = alliance.at(node).figures(&alliance[node].caller()).unwrap();
            assert!(figures.keys().all(|it| it.expert.as_deref() != Some("resident")), "{figures:?}");
            assert_eq!(figures.values().map(|it| it.overdue).sum::<u64>(), overdue);
        }
    }
}

#[test]
fn a_case_leaves_the_pool_with_its_grounds_or_after_half_its_time() {
    let endings: [fn(&Alliance, &str); 4] = [
        |it, id| it.act("doctor", id, Step::Cancel { reason: "转院".into() }).unwrap(),
        |it, _| _ = it.while_committing(it[B].contracts.end(&it[B].caller(), it.county_contract)).unwrap(),
        |it, _| {
            let class = Some(Class { visibility: VisibilityClass::Hidden, ..Class::default() });
            ok(it[CLINIC].access.sensitivity.set_override(&it[CLINIC].caller(), FIRST, class, "the patient asked"));
        },
        |it, id| {
            it.pass(120);
            assert_eq!(it.assignments(id), ["* unanswered", "chest offered"]);
        },
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let (alliance, ids) = Alliance::with_pool(1);
        end(&alliance, &ids[0]);
        alliance.settle();
        assert_eq!(error_code(alliance.claim("resident", &ids[0])), Some("consultation.taken"), "ending {number}");
    }
}

#[test]
fn a_taken_case_stays_taken_after_a_restore_of_either_side() {
    for node in [CLINIC, B] {
        let (mut alliance, ids) = Alliance::with_pool(1);
        let backup = alliance[node].host.disk.image();
        alliance.take("resident", &ids[0]);
        alliance.world.roll_back(node, &backup);
        alliance.reconcile();
        alliance.settle();
        assert_eq!(alliance.assignments(&ids[0]), ["* closed", "resident reading"]);
        assert_eq!(alliance.pool_of("auditor"), [""; 0]);
    }
}

#[test]
fn filters_narrow_the_pool_and_the_closed_cases() {
    let (alliance, ids) = Alliance::with_pool(2);
    let (any, printed) = (CaseFilter::default, alliance.seen_by("doctor", &ids[0]).number());
    assert_eq!(alliance.seen_by("doctor", &printed).id().to_string(), ids[0]);
    let table = [
        (CaseFilter { patient: printed[5..].replace('-', " "), ..any() }, 1),
        (CaseFilter { patient: printed[..5].into(), ..any() }, 0),
        (CaseFilter { patient: printed, ..any() }, 1),
        (CaseFilter { patient: " ac2".into(), ..any() }, 1),
        (CaseFilter { patient: "无此人".into(), ..any() }, 0),
        (CaseFilter { site: "clinic".into(), modality: "ct".into(), specialty: "chest".into(), ..any() }, 2),
        (CaseFilter { site: "hospital-a".into(), ..any() }, 0),
        (CaseFilter { modality: "MR".into(), ..any() }, 0),
        (CaseFilter { duty: Some(Duty::Audit), ..any() }, 0),
    ];
    for (number, (filter, expected)) in table.into_iter().enumerate() {
        for (user, list) in [("resident", List::Pool), ("doctor", List::Requested)] {
            let (service, caller) = alliance.user(user);
            assert_eq!(
                service.search(&caller, list, true, None, &filter).unwrap().cases.len(),
                expected,
                "row {number}"
            );
        }
    }
}

#[test]
fn a_late_reading_stays_with_whoever_is_writing() {
    let (alliance, ids) = Alliance::with_pool(1);
    let (id, (service, caller)) = (&ids[0], alliance.user("resident"));
    alliance.take("resident", id);
    alliance.pass(236);
    let mut revision = 0;
    for impression in ["右肺", "右肺上叶结节。"] {
        revision = ok(service.save_draft(&caller, id, Draft { text: report(impression).text, revision })).revision;
        alliance.settle();
        alliance.pass(5);
        assert_eq!(alliance.assignments(id), ["* closed", "resident reading"]);
        assert!(alliance.seen_by("doctor", id).state.assignments[1].escalated.is_some());
    }
    alliance.pass(1);
    assert_eq!(alliance.assignments(id), ["* closed", "resident late", "* offered"]);
}

#[test]
fn a_reader_with_nothing_else_gets_a_reservation_unless_it_was_opened() {
    for (is_opened, expected) in [
        (false, &["* closed", "resident declined", "* closed", "auditor reading"][..]),
        (true, &["* closed", "resident reading"][..]),
    ] {
        let (alliance, ids) = Alliance::with_pool(2);
        let (id, (service, caller)) = (&ids[0], alliance.user("auditor"));
        alliance.claim("resident", id).unwrap();
        alliance.settle();
        alliance.pass(1);
        assert_eq!(alliance.pool_of("auditor"), [ids[1].as_str()]);
        alliance.take("auditor", &ids[1]);
        assert_eq!(["resident", "auditor", "chest"].map(|it| alliance.pool_of(it).len()), [0, 1, 0]);
        let ahead = ok(service.next_case(&caller, Some(ids[1].as_str()), &CaseFilter::default(), true));
        assert!(ahead.is_none(), "reading ahead takes nothing from a colleague");
        if is_opened {
            alliance.take("resident", id);
        }
        let mut taking = Box::pin(service.take(&caller, id));
        let outcome = (0..3).find_map(|_| {
            let outcome = taking.as_mut().now_or_never();
            let draft = Draft { text: report("结节。").text, revision: 0 };
            assert_eq!(ready(service.save_draft(&alliance.user("resident").1, id, draft)).is_ok(), is_opened);
            alliance.settle();
            outcome
        });
        assert_eq!(error_code(outcome.unwrap()), is_opened.then_some("consultation.taken"));
        assert_eq!(alliance.assignments(id), expected);
        assert!(alliance.at(CLINIC).figures(&alliance[CLINIC].caller()).unwrap().values().all(|it| it.declined == 0));
    }
}
