//! Where a critical finding shows outside its case, and what follows when it is withdrawn after a report.

use super::*;
use crate::catalogue;
use crate::catalogue::copies::Closed;
use crate::catalogue::renditions::pdf_uid;
use crate::features::consultation::findings::{DirectFinding, FindingStep, NewFinding};
use crate::features::consultation::report_uids;
use crate::features::encounters::OpenEncounter;
use crate::features::registration::EraseStudy;
use crate::features::reports::withdrawn_findings::{
    keep_withdrawal_marks, marked_count, withdrawal_marks, without_withdrawn_findings,
};
use crate::features::validity::OnScreen;
use crate::internal::{awaits_correction, finding_gist, patient_findings, patient_gist, report_findings};
use crate::tests::harness::patient;

fn raise(alliance: &Alliance, study: &str, text: &str) -> DirectFinding {
    let (service, doctor) = alliance.user("doctor");
    let new = NewFinding { study: study.into(), text: text.into(), ..NewFinding::default() };
    let finding = ok(service.findings.raise(&doctor, &new));
    alliance.pass(1);
    finding
}

fn withdraw(alliance: &Alliance, finding: &DirectFinding) {
    let (service, doctor) = alliance.user("doctor");
    alliance.pass(1);
    ok(service.findings.act(&doctor, &finding.id.to_string(), None, FindingStep::Withdraw, "左右写反"));
    alliance.pass(1);
}

/// The IDs of the cases on a user's home page whose report they have to correct.
fn to_correct(alliance: &Alliance, user: &str) -> Vec<String> {
    let (service, caller) = alliance.user(user);
    let waiting = service.waiting_for(&caller).own;
    waiting.iter().filter(|case| awaits_correction(&caller, case)).map(|case| case.id().to_string()).collect()
}

#[test]
fn a_signer_elsewhere_has_a_task_until_the_report_with_a_withdrawn_finding_is_corrected() {
    let mut alliance = Alliance::new();
    let stated = raise(&alliance, CHEST, "左侧气胸");
    let early = raise(&alliance, CHEST, "签发前撤回");
    withdraw(&alliance, &early);
    let id = alliance.accepted_by("chest", new_case(CHEST, Service::Difficult));
    alliance.read("chest", &id);
    alliance.pass(1);
    let late = raise(&alliance, CHEST, "签发后上报");
    withdraw(&alliance, &late);
    assert!(to_correct(&alliance, "chest").is_empty(), "the report states neither");

    withdraw(&alliance, &stated);
    assert_eq!(to_correct(&alliance, "chest"), [id.as_str()]);
    assert!(to_correct(&alliance, "doctor").is_empty());
    alliance.pass(8 * 24 * 60);
    alliance.world.restart(C);
    alliance.pass(1);
    assert_eq!(to_correct(&alliance, "chest"), [id.as_str()], "it is no news, which would expire");

    let correction =
        Submission { reason: "危急值已撤回".into(), is_confirmed: true, ..report("右肺上叶结节。") };
    alliance.submit("chest", &id, correction).unwrap();
    assert!(to_correct(&alliance, "chest").is_empty());
    let case = alliance.seen_by("doctor", &id);
    let noted = Vec::from_iter(case.entries().filter_map(|entry| entry.version_with_withdrawn_finding()));
    assert_eq!(noted, [1]);
}

#[test]
fn a_filed_report_with_a_withdrawn_finding_is_marked_here_and_where_it_is_fetched() {
    let alliance = Alliance::new();
    let finding = raise(&alliance, CHEST, "左侧气胸");
    let id = alliance.accepted_by("chest", new_case(CHEST, Service::Difficult));
    alliance.read("chest", &id);
    let (_, sop) = report_uids(id.parse().unwrap(), 1);
    alliance.store_report(&sop);
    let holder = &alliance[CLINIC].base.catalogue;
    let fetcher = &alliance[B].base.catalogue;
    let marks = || {
        let study = catalogue::study(holder.view(), CHEST).unwrap().unwrap();
        let listed = alliance.at(CLINIC).cases.describe(&study).unwrap();
        let registrations = &alliance[CLINIC].registration.registrations;
        let (manifest, _) = registrations.manifest_for(listed.reference().unwrap()).unwrap().unwrap();
        let offered = withdrawal_marks(holder.view(), &manifest).unwrap();
        keep_withdrawal_marks(fetcher, &manifest, &offered).unwrap();

        let filed = catalogue::object(holder.view(), &sop).unwrap().unwrap();
        let mut fetched = filed.clone();
        fetched.receipt.fetched_from = Some(study.site);
        [
            without_withdrawn_findings(holder.view(), vec![filed]).unwrap().is_empty(),
            without_withdrawn_findings(fetcher.view(), vec![fetched]).unwrap().is_empty(),
        ]
    };
    assert_eq!(marks(), [false, false]);
    withdraw(&alliance, &finding);
    assert_eq!(marks(), [true, true]);
}

#[test]
fn a_withdrawn_finding_outdates_an_open_page_with_its_report() {
    let alliance = Alliance::new();
    let finding = raise(&alliance, CHEST, "左侧气胸");
    let id = alliance.accepted_by("chest", new_case(CHEST, Service::Difficult));
    alliance.read("chest", &id);
    let (_, sop) = report_uids(id.parse().unwrap(), 1);
    alliance.store_report(&sop);
    let node = &alliance[CLINIC];
    let copies = &node.disclosure.copies;
    let doctor = alliance.user("doctor").1;
    let study = catalogue::study(node.base.catalogue.view(), CHEST).unwrap().unwrap();
    let open = || copies.stamp(&doctor, CHEST, OnScreen::Own(&study.patient)).unwrap();
    let poll = |stamp: &str| copies.why_outdated(&doctor, CHEST, stamp).unwrap();

    let stamp = open();
    assert_eq!(poll(&stamp), None);
    withdraw(&alliance, &finding);
    assert_eq!(poll(&stamp), Some(Closed::ReportWithdrawn));
    assert_eq!(poll(&open()), None, "a page that is opened afterwards has the warning");
}

#[test]
fn the_check_at_signing_asks_only_for_a_finding_that_is_not_raised() {
    let alliance = Alliance::new();
    alliance.enrol(CLINIC, "local,L,chief,township,2A,permanent,permanent,chest,2");
    let (service, reader) = alliance.user("local");
    let id = ok(service.read_own(&reader, CHEST)).id().to_string();
    let is_asked = |impression: &str| {
        let warnings = service.check_report(&reader, &id, &report(impression).text, true).unwrap();
        warnings.iter().any(|warning| warning.kind == "critical")
    };
    let asked = || ["左侧大量气胸。", "心包大量积液。"].map(is_asked);
    assert_eq!(asked(), [true, true]);

    let new = NewFinding {
        study: CHEST.into(),
        code: "massive-pleural-collection".into(),
        text: "左侧".into(),
        ..NewFinding::default()
    };
    let finding = ok(service.findings.raise(&alliance.user("doctor").1, &new));
    assert_eq!(asked(), [false, true]);
    assert!(is_asked("右侧大量气胸。"), "nobody was told of this side");
    withdraw(&alliance, &finding);
    assert_eq!(asked(), [true, true]);
}

#[test]
fn a_withdrawn_finding_withholds_every_file_up_to_its_report_and_warns_in_the_cases_own() {
    let alliance = Alliance::new();
    let id = alliance.accepted_by("chest", new_case(CHEST, Service::Difficult));
    let correct = |impression: &str| {
        let correction = Submission { reason: "更正".into(), is_confirmed: true, ..report(impression) };
        alliance.submit("chest", &id, correction).unwrap();
    };
    alliance.read("chest", &id);
    alliance.pass(1);
    let finding = raise(&alliance, CHEST, "左侧气胸");
    correct("左侧气胸。");
    withdraw(&alliance, &finding);
    correct("右侧气胸。");

    let node = &alliance[CLINIC];
    let catalogue = &node.base.catalogue;
    let doctor = alliance.user("doctor").1;
    let case = alliance.seen_by("doctor", &id);
    for (version, is_withheld, is_warned) in [(1, true, false), (2, true, true), (3, false, false)] {
        let (_, text) = report_uids(case.id(), version);
        for sop in [pdf_uid(&text), text] {
            alliance.store_report(&sop);
            let filed = catalogue::object(catalogue.view(), &sop).unwrap().unwrap();
            let handed_out = without_withdrawn_findings(catalogue.view(), vec![filed]).unwrap();
            assert_eq!(handed_out.is_empty(), is_withheld, "version {version}");
        }
        let stated = report_findings(node, &doctor, &case, case.state.version(version).unwrap()).unwrap();
        let warnings = Vec::from_iter(stated.iter().map(|finding| finding.line().starts_with("【危急值已撤回】")));
        assert_eq!(warnings, Vec::from_iter(is_warned.then_some(true)), "version {version}");
    }
    assert_eq!(marked_count(catalogue.view(), CHEST).unwrap(), 4);
}

#[test]
fn a_listed_findings_row_has_its_side_until_its_study_is_withdrawn() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    let (service, doctor) = alliance.user("doctor");
    let new = NewFinding {
        study: CHEST.into(),
        code: "massive-pleural-collection".into(),
        text: "右侧，肺压缩70%。".into(),
        ..NewFinding::default()
    };
    let finding = ok(service.findings.raise(&doctor, &new));
    let rows = || {
        let task = finding_gist(node, &doctor, &finding).unwrap();
        let card = patient_gist(node, &doctor, &patient(1)).unwrap().map(|result| result.gist);
        [task, card].map(|row| row.map(|row| row.critical.concat()))
    };
    let expected = "大量胸腔积液、积血或积气（右侧，肺压缩70%）";
    assert_eq!(rows(), [Some(expected.to_owned()), Some(expected.to_owned())]);

    ok(node.registration.erasure.erase(&node.caller(), EraseStudy { study: CHEST.into(), reason: "asked".into() }));
    alliance.pass(1);
    assert_eq!(rows(), [None, None]);
}

#[test]
fn a_moved_studys_finding_says_so_on_its_patients_card_and_page_and_names_nobody() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    let named = "1.2.21";
    node.store_quiet(Description {
        patient_id: "7".into(),
        patient_name: "王^建国".into(),
        ..scan(named, 1, "胸部CT平扫")
    });
    alliance.register(CLINIC);
    raise(&alliance, named, "王建国右侧气胸");
    let id = alliance.accepted_by("chest", new_case(CHEST, Service::Difficult));
    alliance.act("chest", &id, Step::Critical { code: String::new(), text: "纵隔气肿".into() }).unwrap();

    let page = |number: u32, role: Role| {
        let results = patient_findings(node, &node.signed_in("doctor", role), &patient(number)).unwrap();
        Vec::from_iter(results.into_iter().map(|result| (result.gist.critical.concat(), result.is_moved)))
    };
    let shown = |number: u32| {
        let card = patient_gist(node, &node.signed_in("doctor", Role::Physician), &patient(number)).unwrap();
        let card = card.map(|result| (result.gist.critical.concat(), result.is_moved));
        assert_eq!(page(number, Role::Physician), Vec::from_iter(card.clone()), "the page agrees with the card");
        card
    };
    assert_eq!(shown(7), Some(("王建国右侧气胸".to_owned(), false)));
    assert_eq!(shown(1), Some(("纵隔气肿".to_owned(), false)));

    alliance.move_study_to(named, "8");
    alliance.move_study_to(CHEST, "2");
    assert_eq!(shown(8), Some(("***右侧气胸".to_owned(), true)), "a finding without a case");
    assert_eq!(shown(2), Some(("纵隔气肿".to_owned(), true)), "a case's finding");
    assert_eq!([shown(7), shown(1)], [None, None]);
    assert!(page(2, Role::Registrar).is_empty());
    alliance.mark(CHEST);
    assert_eq!(shown(2), None, "a sensitive study");
}

#[test]
fn the_row_of_a_finding_without_a_case_has_the_findings_text_for_those_who_read_a_cases_row() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    let finding = raise(&alliance, CHEST, "气管插管误入食管。");
    let words = |role: Role| {
        let row = finding_gist(node, &node.signed_in("colleague", role), &finding).unwrap();
        row.map(|row| row.critical.concat())
    };
    for (role, may_see) in [(Role::Physician, true), (Role::Nurse, true), (Role::Technologist, false)] {
        assert_eq!(words(role).as_deref(), may_see.then_some("气管插管误入食管"), "{role:?}");
    }
    alliance.mark(CHEST);
    assert_eq!(words(Role::Physician), None);
}

#[test]
fn a_patients_findings_are_only_for_those_whom_the_rules_allow_the_lookup() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    raise(&alliance, CHEST, "左侧气胸");
    let doctor = node.signed_in("doctor", Role::Physician);
    let count = || patient_findings(node, &doctor, &patient(1)).unwrap().len();
    assert_eq!(count(), 1);

    let rules = "@id(\"rest\") permit (principal, action, resource);\n\
                 @id(\"needs-encounter\") forbid (principal, action == Action::\"lookup\", resource) \
                 unless { context has ground && context.ground.duty == Duty::\"encounter\" };";
    alliance.world.propose(CLINIC, PolicyDocument::SiteRules, rules).unwrap();
    assert_eq!(count(), 0);

    let request = OpenEncounter { patient: patient(1).reveal_command_form(), ..OpenEncounter::default() };
    ok(node.access.encounters.open(&doctor, request));
    assert_eq!(count(), 1);
}
