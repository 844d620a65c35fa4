//! What doctors learn of a report that was withdrawn, or lost in a restore.

use std::collections::BTreeSet;

use tessera_clinical::consultation::Service;
use tessera_policy::{Role, VisibilityClass};

use super::{Alliance, CHEST, HEAD, MINUTE_MS, new_case, scan};
use crate::Caller;
use crate::features::consultation::report_uids;
use crate::features::sensitivity::Class;
use crate::internal::{ReportFate, lost_reports, missing_reports};
use crate::tests::harness::{Backup, CLINIC, ok, patient, site_id};

const STAFF: &str = "head,H,associate-chief,township,1A,permanent,permanent,chest,2";

impl Alliance {
    fn with_own_reader() -> Self {
        let alliance = Self::new();
        alliance.enrol(CLINIC, STAFF);
        alliance.publish(CLINIC);
        alliance
    }

    fn begin_reading(&self, study: &str) -> String {
        let (service, caller) = self.user("head");
        ok(service.read_own(&caller, study)).id().to_string()
    }

    fn sign_and_publish(&self, id: &str) {
        self.read("head", id);
        self[CLINIC].file_reports(true);
        self.executor.advance(10 * MINUTE_MS);
        self.publish(CLINIC);
    }

    fn roll_back(&mut self, backup: &Backup) {
        self.executor.advance(MINUTE_MS);
        self.world.restore_from(CLINIC, backup);
        self.journal(CLINIC);
        self[CLINIC].confirm_restrictions();
        self.publish(CLINIC);
    }

    fn fate_told(&self, caller: &Caller, study: &str) -> &'static str {
        match missing_reports(&self[CLINIC]).fate(caller, study).unwrap() {
            Some(ReportFate::Withdrawn) => "withdrawn",
            Some(ReportFate::Lost(_)) => "lost",
            Some(ReportFate::PossiblyLost(_)) => "possibly lost",
            None => "",
        }
    }

    fn listed_as_lost(&self) -> Vec<String> {
        let lost = missing_reports(&self[CLINIC]).lost(&self[CLINIC].caller()).unwrap();
        lost.into_iter().map(|description| description.study).collect()
    }

    fn fate(&self, study: &str) -> &'static str {
        self.fate_told(&self.user("doctor").1, study)
    }
}

#[test]
fn a_lost_report_is_told_until_it_is_signed_again() {
    let mut alliance = Alliance::with_own_reader();
    let id = alliance.begin_reading(CHEST);
    let backup = alliance.backup_of(CLINIC);
    alliance.sign_and_publish(&id);
    alliance.roll_back(&backup);
    assert_eq!([CHEST, HEAD].map(|study| alliance.fate(study)), ["lost", ""]);
    assert_eq!(alliance.listed_as_lost(), [CHEST]);
    let stranger = Caller { site: site_id("village"), ..alliance[CLINIC].signed_in("nurse", Role::Nurse) };
    assert_eq!(alliance.fate_told(&stranger, CHEST), "");

    alliance[CLINIC].store_quiet(scan(CHEST, 2, "胸部CT平扫"));
    alliance.publish(CLINIC);
    assert_eq!(alliance.fate(CHEST), "lost", "also once the study is published without it");
    alliance.read("head", &id);
    assert_eq!(alliance.fate(CHEST), "");
    assert!(alliance.listed_as_lost().is_empty());
}

#[test]
fn a_lost_report_is_on_the_doctors_lists_until_it_is_signed_again() {
    for is_case_lost in [false, true] {
        let mut alliance = Alliance::with_own_reader();
        let kept = (!is_case_lost).then(|| alliance.begin_reading(CHEST));
        let backup = alliance.backup_of(CLINIC);
        alliance.sign_and_publish(&kept.clone().unwrap_or_else(|| alliance.begin_reading(CHEST)));
        alliance.roll_back(&backup);
        // From then on, the lists reuse their search.
        alliance.executor.advance(10 * MINUTE_MS);

        let lists = lost_reports(&alliance[CLINIC]);
        let studies = BTreeSet::from([CHEST.to_owned(), HEAD.to_owned()]);
        let patients = [patient(1), patient(2)];
        let physician = alliance[CLINIC].signed_in("doctor", Role::Physician);
        let cases = alliance.at(CLINIC).book.with_study(CHEST).unwrap();
        let tasks = |caller: &Caller| lists.tasks(caller, &[]).unwrap().len();
        assert_eq!(lists.among_studies(&studies).unwrap(), [CHEST]);
        assert_eq!(lists.among_cases(&cases).unwrap().len(), usize::from(!is_case_lost));
        assert_eq!(lists.among_patients(&physician, &patients).unwrap(), [patient(1)]);
        assert_eq!(lists.tasks(&physician, &cases).unwrap().len(), usize::from(is_case_lost), "one row is enough");
        let technologist = alliance[CLINIC].signed_in("technologist", Role::Technologist);
        let stranger = Caller { site: site_id("village"), ..physician.clone() };
        assert_eq!([&physician, &alliance.user("head").1, &technologist, &stranger].map(tasks), [1, 1, 0, 0]);

        alliance.read("head", &kept.unwrap_or_else(|| alliance.begin_reading(CHEST)));
        assert!(lists.among_studies(&studies).unwrap().is_empty());
        assert!(lists.among_patients(&physician, &patients).unwrap().is_empty());
        assert_eq!(tasks(&physician), 0);
    }
}

#[test]
fn a_lost_report_of_a_sensitive_study_is_no_task_of_the_former_patients_doctors() {
    let mut alliance = Alliance::with_own_reader();
    let id = alliance.begin_reading(CHEST);
    let backup = alliance.backup_of(CLINIC);
    alliance.sign_and_publish(&id);
    alliance.roll_back(&backup);
    let tasks = || lost_reports(&alliance[CLINIC]).tasks(&alliance.user("head").1, &[]).unwrap().len();
    assert_eq!(tasks(), 1);

    alliance.move_study_to(CHEST, "2");
    alliance.mark(CHEST);
    assert_eq!(tasks(), 0);
}

#[test]
fn a_study_that_is_sent_again_shows_the_loss_of_its_report() {
    const LATER: &str = "1.2.77";
    let mut alliance = Alliance::with_own_reader();
    let backup = alliance.backup_of(CLINIC);
    let send = |alliance: &Alliance| {
        alliance[CLINIC].store_quiet(scan(LATER, 1, "胸部CT平扫"));
        alliance.publish(CLINIC);
        alliance.publish(CLINIC);
    };
    send(&alliance);
    alliance.sign_and_publish(&alliance.begin_reading(LATER));
    alliance.roll_back(&backup);
    send(&alliance);
    assert_eq!(alliance.fate(LATER), "lost");
    assert_eq!(alliance.listed_as_lost(), [LATER]);
}

#[test]
fn the_search_for_lost_reports_ends_until_a_study_is_sent_again() {
    const LATER: &str = "1.2.77";
    let mut alliance = Alliance::with_own_reader();
    let backup = alliance.backup_of(CLINIC);
    let send = |alliance: &Alliance| {
        alliance[CLINIC].store_quiet(scan(LATER, 1, "胸部CT平扫"));
        alliance.publish(CLINIC);
        alliance.publish(CLINIC);
    };
    send(&alliance);
    alliance.sign_and_publish(&alliance.begin_reading(LATER));
    alliance.roll_back(&backup);
    alliance.executor.advance(crate::DAY_MS);
    let lists = lost_reports(&alliance[CLINIC]);
    let studies = BTreeSet::from([LATER.to_owned()]);
    let reads_of_list = || {
        alliance.executor.advance(10 * MINUTE_MS);
        let before = alliance[CLINIC].host.disk.reads();
        assert!(lists.among_studies(&studies).unwrap().is_empty());
        alliance[CLINIC].host.disk.reads() - before
    };
    let searched = reads_of_list();
    assert!(reads_of_list() < searched);

    send(&alliance);
    alliance.executor.advance(10 * MINUTE_MS);
    assert_eq!(lists.among_studies(&studies).unwrap(), [LATER]);
}

#[test]
fn without_the_ledgers_proof_only_a_case_that_is_read_here_is_in_doubt() {
    let mut alliance = Alliance::with_own_reader();
    let hidden = Some(Class { visibility: VisibilityClass::Hidden, ..Class::default() });
    ok(alliance[CLINIC].access.sensitivity.set_override(&alliance[CLINIC].caller(), CHEST, hidden, "asked"));
    let id = alliance.begin_reading(CHEST);
    alliance.request(new_case(HEAD, Service::Difficult)).unwrap();
    let backup = alliance.backup_of(CLINIC);
    alliance.sign_and_publish(&id);
    alliance.roll_back(&backup);
    assert_eq!([CHEST, HEAD].map(|study| alliance.fate(study)), ["possibly lost", ""]);
}

#[test]
fn a_report_that_was_withdrawn_is_not_lost() {
    for is_before_restore in [true, false] {
        let mut alliance = Alliance::with_own_reader();
        let id = alliance.begin_reading(CHEST);
        alliance.sign_and_publish(&id);
        let backup = alliance.backup_of(CLINIC);
        let withdraw = |alliance: &Alliance| {
            let (_, report) = report_uids(id.parse().unwrap(), 1);
            ok(alliance[CLINIC].reports.withdraw(&alliance[CLINIC].caller(), CHEST, &report, "wrong side"));
            alliance.executor.advance(10 * MINUTE_MS);
            alliance.publish(CLINIC);
            alliance.journal(CLINIC);
        };
        if is_before_restore {
            withdraw(&alliance);
        }
        alliance.roll_back(&backup);
        if !is_before_restore {
            withdraw(&alliance);
        }
        assert_eq!(alliance.fate(CHEST), "withdrawn", "{is_before_restore}");
    }
}
