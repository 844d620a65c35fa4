//! A township's case with an expert at hospital A, on the same node.

use std::sync::Arc;

use tessera_clinical::consultation::Service;
use tessera_policy::Role;

use super::{HEADER, new_case, report};
use crate::features::consultation::signatures::SignatureKind;
use crate::features::consultation::{Alert, Appraisal, Step, Submission, report_uids};
use crate::features::identity::PatientRecord;
use crate::features::policy::{Draft, PolicyDocument};
use crate::features::registration::EraseStudy;
use crate::tests::harness::{A, B, EXAMINED, REGULATOR, World, error_code, examined, ok, patient, ready, site_id};
use crate::tests::shared_node::{can_view, county, doctor_at};
use crate::{Caller, catalogue};

/// The case, its requester, and its expert, who has fetched the study.
fn assigned(world: &World) -> (String, Caller, Caller) {
    let roster = format!("{HEADER}chief,C,chief,county,3A,permanent,permanent,chest,9");
    world.approve(B, &world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
    let (doctor, expert) =
        (doctor_at(world, "township"), world[A].new_user_at("hospital-a", "chief", Role::Radiologist));
    let service = &world[A].exchange.consultations;
    let id = ok(service.request(&doctor, new_case(EXAMINED, Service::Hosted))).id().to_string();
    world.settle_cases();
    ok(service.fetch(&expert, &id, EXAMINED, Arc::new(drop)));
    (id, doctor, expert)
}

fn alerts(world: &World, caller: &Caller, id: &str) -> Vec<Alert> {
    let service = &world[A].exchange.consultations;
    Vec::from_iter(service.alerts(caller, &ok(service.read(caller, id))))
}

#[test]
fn only_the_assigned_sibling_reads_and_the_report_is_news_to_the_requester() {
    let world = county();
    let ((id, doctor, expert), service) = (assigned(&world), &world[A].exchange.consultations);
    assert!(can_view(&world, &expert));
    for other in ["hospital-a", "village"].map(|site| doctor_at(&world, site)) {
        assert_eq!(error_code(ready(service.read(&other, &id))), Some("consultation.not_found"));
        assert!(!can_view(&world, &other));
    }
    assert!(ok(service.submit(&expert, &id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
    assert!(world[A].exchange.messages.queued().unwrap().is_empty());
    ok(service.act(&expert, &id, Step::Seen));
    assert_eq!([&doctor, &expert].map(|it| alerts(&world, it, &id)), [vec![Alert::Report], vec![]]);
    assert!(!can_view(&world, &expert));
}

#[test]
fn a_siblings_news_outlasts_a_restart_and_the_requesters_look() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    world[A].store_at("township", examined(EXAMINED, 2, "胸部CT平扫"), 1);
    world.register(A);
    world.settle_cases();
    ok(world[A].exchange.consultations.act(&doctor, &id, Step::Seen));
    world.restart(A);
    assert_eq!(alerts(&world, &expert, &id), [Alert::StudyChanged]);
    ok(world[A].exchange.consultations.act(&expert, &id, Step::Seen));
    assert!(alerts(&world, &expert, &id).is_empty());
}

#[test]
fn an_opt_out_ends_a_siblings_reading() {
    let world = county();
    let (_, doctor, expert) = assigned(&world);
    world
        .while_committing(world[A].consent.consents.opt_out(&doctor, &patient(1).reveal_command_form(), None))
        .unwrap();
    world.settle_cases();
    assert!(!can_view(&world, &expert));
}

/// Something happens to the township's patient, to these studies, or to the node.
pub(super) fn happen(world: &mut World, event: &str, studies: &[&str]) {
    let operator = Caller { site: site_id("township"), ..world[A].caller() };
    match event {
        "merge" => {
            let survivor = PatientRecord { issuer: "TRIAL".into(), patient_id: "P41".into(), ..Default::default() };
            let outcome = ok(world[A].feeds.identity.merge(&operator, (&survivor, &[]), (Some("1"), &[])));
            assert!(outcome.refused.is_empty());
        }
        "undone merge" => {
            let retired = patient(1).reveal_command_form();
            world.while_committing(world[A].feeds.merges.undo(&operator, &retired, "two persons")).unwrap();
        }
        "erasure" => {
            for study in studies {
                let request = EraseStudy { study: study.to_string(), reason: "asked".into() };
                ok(world[A].registration.erasure.erase(&operator, request));
            }
        }
        "restore" => {
            let backup = world.backup_of(A);
            world.restore_from(A, &backup);
            world.journal(A);
            world[A].confirm_restrictions();
        }
        _ => {
            world.restart(A);
        }
    }
    world.commit_times(2);
    world.publish(A);
    world.settle_cases();
}

#[test]
fn a_reading_site_exports_only_the_priors_that_were_disclosed_to_it() {
    const PRIOR: &str = "1.2.88";
    for (fetches_prior, expected) in [([true, false], [2, 1]), ([false, true], [1, 2]), ([true, true], [2, 2])] {
        let mut world = county();
        world[A].store_at("township", examined(PRIOR, 1, "胸部CT平扫"), 1);
        world.publish(A);
        let staff = [("hospital-a", "resident", "county"), ("village", "chief", "province")];
        let readers = staff.map(|(site, title, level)| {
            let reader = world[A].new_user_at(site, title, Role::Radiologist);
            let text = format!("{HEADER}{title},N,{title},{level},3A,permanent,permanent,chest,9");
            let (document, site) = (PolicyDocument::ExpertRoster, Some(reader.site.clone()));
            let roster = Draft { document, site, text, note: "why".into(), replaces: None };
            let change = world.while_committing(world[A].access.policies.propose(&world[A].caller(), &roster)).unwrap();
            world.approve(B, &change).unwrap();
            reader
        });
        let (doctor, service) = (doctor_at(&world, "township"), &world[A].exchange.consultations);
        let mut new = new_case(EXAMINED, Service::Hosted);
        new.material.priors = vec![PRIOR.into()];
        let id = ok(service.request(&doctor, new)).id().to_string();
        let written = Submission { is_confirmed: true, ..report("右肺上叶结节。") };
        for (reader, fetches) in readers.iter().zip(fetches_prior) {
            world.settle_cases();
            for uid in [EXAMINED].into_iter().chain(fetches.then_some(PRIOR)) {
                ok(service.fetch(reader, &id, uid, Arc::new(drop)));
            }
            assert!(ok(service.submit(reader, &id, written.clone())).0);
        }
        // A correction keeps every copy that the node has.
        assert!(ok(service.submit(&readers[1], &id, Submission { reason: "笔误".into(), ..written })).0);
        ok(service.appraise(&doctor, &id, Appraisal::Dispute, "说明"));
        for event in ["restart", "merge", "undone merge", "erasure", "restore"] {
            happen(&mut world, event, &[EXAMINED, PRIOR]);
            let service = &world[A].exchange.consultations;
            for (user, copies) in readers.iter().zip(expected).chain([(&doctor, 1)]) {
                assert_eq!(ok(service.dispute_evidence(user, &id)).copies.len(), copies, "{fetches_prior:?}, {event}");
                assert_eq!(ok(service.evidence_copies(user, &id)).len(), copies, "{fetches_prior:?}, {event}");
            }
        }
    }
}

#[test]
fn a_restore_neither_revives_a_corrected_report_nor_frees_a_disputed_study() {
    for has_case in [true, false] {
        let mut world = county();
        let early = (!has_case).then(|| world.backup_of(A));
        let ((id, doctor, expert), service) = (assigned(&world), &world[A].exchange.consultations);
        let written = Submission { is_confirmed: true, ..report("右肺上叶结节。") };
        assert!(ok(service.submit(&expert, &id, written.clone())).0);
        let backup = early.unwrap_or_else(|| world.backup_of(A));
        let correction = Submission { reason: "笔误".into(), ..written };
        assert!(ok(service.submit(&expert, &id, correction.clone())).0);
        let number = ok(service.appraise(&doctor, &id, Appraisal::Dispute, "说明")).number();
        ok(world[A].retention.hold_disputes());
        world.journal(A);
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();

        let (node, service) = (&world[A], &world[A].exchange.consultations);
        let lost = |site: &str| Vec::from_iter(node.retention.lost_disputes(&doctor_at(&world, site)).unwrap());
        assert_eq!(lost("township"), [if has_case { number } else { id.clone() }]);
        assert!(lost("village").is_empty());
        assert_eq!(node.base.catalogue.lost_reports().unwrap().len(), 1);
        let study = catalogue::study(node.base.catalogue.view(), EXAMINED).unwrap().unwrap();
        assert!(node.retention.needs_images(&study).unwrap());
        if has_case {
            let is_withdrawn = || ok(service.read(&doctor, &id)).state.signed().unwrap().is_withdrawn;
            assert!(is_withdrawn());
            assert!(ok(service.submit(&expert, &id, correction)).0);
            ok(service.appraise(&doctor, &id, Appraisal::Dispute, "说明"));
            assert!(!is_withdrawn() && lost("township").is_empty());
        }
    }
}

#[test]
fn a_report_signed_after_a_restore_skips_the_numbers_of_lost_replaced_ones() {
    for backed_up in [0, 1] {
        let mut world = county();
        let (id, doctor, expert) = assigned(&world);
        let sign = |world: &World| {
            let written = Submission { is_confirmed: true, reason: "笔误".into(), ..report("右肺上叶结节。") };
            assert!(ok(world[A].exchange.consultations.submit(&expert, &id, written)).0);
        };
        (0..backed_up).for_each(|_| sign(&world));
        let backup = world.backup_of(A);
        (backed_up..4).for_each(|_| sign(&world));
        world.journal(A);
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();

        for version in [backed_up + 17, backed_up + 18] {
            sign(&world);
            let service = &world[A].exchange.consultations;
            for caller in [&doctor, &expert] {
                let case = ok(service.read(caller, &id));
                assert_eq!(case.state.signed().map(|it| (it.version, it.is_withdrawn)), Some((Some(version), false)));
            }
            assert!(service.writer.filings.all().unwrap().iter().any(|it| it.version == version));
            let (_, sop) = report_uids(id.parse().unwrap(), version);
            for uid in [catalogue::renditions::pdf_uid(&sop), sop] {
                assert!(!catalogue::retired::is_barred(world[A].base.catalogue.view(), EXAMINED, &uid).unwrap());
            }
        }
    }
}

#[test]
fn a_report_signed_before_the_journal_is_back_outlasts_its_replay() {
    let mut world = county();
    world.activate_protocol_3();
    let (id, doctor, expert) = assigned(&world);
    let sign = |world: &World| {
        let written = Submission { is_confirmed: true, reason: "笔误".into(), ..report("右肺上叶结节。") };
        assert!(ok(world[A].exchange.consultations.submit(&expert, &id, written)).0);
    };
    let is_barred = |world: &World, version: u32| {
        let (_, sop) = report_uids(id.parse().unwrap(), version);
        catalogue::retired::is_barred(world[A].base.catalogue.view(), EXAMINED, &sop).unwrap()
    };
    sign(&world);
    let backup = world.backup_of(A);
    for has_certificate in [false, true] {
        (0..2).for_each(|_| sign(&world));
        world.journal(A);
        world.executor.advance(10 * super::MINUTE_MS);
        // Only the ledger has the journal.
        world.restart_with(A, |host| {
            host.disk = tessera_storage::memory::MemoryEngine::restore(&backup.disk).auto_flush(true)
        });
        world[A].restrictions().open(None, true).unwrap();
        if has_certificate {
            super::signatures::certify(&world, A, format!("chief@{}", expert.site));
        }
        assert!(!is_barred(&world, 2));
        sign(&world);
        world.journal(A);
        world[A].confirm_restrictions();

        let service = &world[A].exchange.consultations;
        if has_certificate {
            assert!(ok(service.signing.signing_round()));
        }
        let case = ok(service.read(&doctor, &id));
        let signed = case.state.signed().unwrap();
        assert_eq!([2, signed.version.unwrap()].map(|it| is_barred(&world, it)), [true, false]);
        assert!(!signed.is_withdrawn);
        let kind = service.signature(&case, signed).unwrap().unwrap().kind;
        assert_eq!(kind == SignatureKind::Timestamped, has_certificate);
    }
}

#[test]
fn findings_that_a_restore_has_lost_mask_no_later_one_in_an_old_or_a_new_case() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    let raise = |world: &World, id: &str, text: &str| {
        ok(world[A].exchange.consultations.act(&expert, id, Step::Critical { code: String::new(), text: text.into() }));
    };
    raise(&world, &id, "气胸");
    let backup = world.backup_of(A);
    for expected in [3, 5, 7] {
        world.executor.advance(1);
        let service = &world[A].exchange.consultations;
        let later = ok(service.request(&doctor, new_case(EXAMINED, Service::Emergency))).id().to_string();
        // The backup's finding is acknowledged again after each restore, and counts once.
        for id in [&id, &later] {
            raise(&world, id, &format!("第 {expected} 处出血"));
            for it in &service.find(&doctor, id).unwrap().state.critical {
                ok(service.act(&doctor, id, Step::Acknowledge { finding: it.id, note: String::new() }));
            }
        }
        world[A].tallies.send().unwrap();
        assert_eq!(super::linkability::counted(&world), (expected, expected));
        assert_eq!(crate::tests::tallies::findings(&world, "township"), [expected, 0]);
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
    }
}

#[test]
fn an_algorithms_suspicion_moves_a_case_up_and_is_shown_only_to_its_site() {
    use crate::catalogue::algorithms::{Algorithm, Task, jobs};
    use crate::features::algorithms::Decision;
    use crate::features::consultation::List;
    use crate::tests::algorithms::{algorithm, answer, result, start};

    let (world, later) = (county(), examined("1.2.72", 1, "胸部CT平扫"));
    let ((first, doctor, expert), service) = (assigned(&world), &world[A].exchange.consultations);
    start(&world, vec![Algorithm { site: site_id("township"), ..algorithm("AI") }]);
    world[A].store_at("township", later.clone(), 1);
    world.register(A);
    let second = ok(service.request(&doctor, new_case(&later.study, Service::Hosted))).id();
    world.settle_cases();
    let top = || service.pressing(&expert, List::Worklist).remove(0);
    assert_eq!(top().id().to_string(), first);
    let suspect = || world[A].wakes(&expert, "cases", || answer(&world, "AI", result(later.clone(), 1, "BLEED")));
    world[A].does_not_wake(&world[A].signed_in("bystander", Role::Nurse), "cases", suspect);
    assert_eq!(top().id(), second);
    // The next list scans no jobs.
    let reads = world[A].host.disk.reads();
    assert!(jobs(world[A].base.catalogue.view(), &later.study).unwrap().iter().any(|it| it.is_flagged));
    assert_eq!(world[A].host.disk.reads(), reads);
    for (caller, sees) in [(&doctor, true), (&expert, false)] {
        let runs = ok(world[A].algorithms().runs(caller, Task::Diagnosis, Some(later.study.clone())));
        assert_eq!([service.row_alerts(caller, &top()).contains(&Alert::Suspected), !runs.is_empty()], [sees; 2]);
    }
    let rejection = Decision { study: later.study, job: 1, results: 1, is_accepted: false };
    ok(world[A].algorithms().decide(&doctor, Task::Diagnosis, rejection));
    assert_eq!(top().id().to_string(), first);
}

#[test]
fn each_acknowledged_finding_and_report_outlasts_the_disk() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    // Each restore skips 16 numbers.
    for (step, version) in [None, None, Some(33), Some(50), Some(67)].into_iter().enumerate() {
        world.journal(A);
        let (copy, node, service) = (world.copy_of(A), &world[A], &world[A].exchange.consultations);
        let written = Submission { is_confirmed: true, reason: "笔误".into(), ..report("右肺上叶结节。") };
        let action = match service.find(&doctor, &id).unwrap().state.critical.first() {
            None => (&expert, Step::Critical { code: String::new(), text: "气胸".into() }),
            Some(it) => (&doctor, Step::Acknowledge { finding: it.id, note: String::new() }),
        };
        match version {
            None => _ = node.acknowledged(service.act(action.0, &id, action.1)),
            Some(_) => assert!(node.acknowledged(service.submit(&expert, &id, written)).0),
        }
        world.recover(A, &copy);
        world[A].file_reports(true);
        let case = ok(world[A].exchange.consultations.read(&doctor, &id));
        assert_eq!(Vec::from_iter(case.state.critical.iter().map(|it| it.told.is_some())), [step > 0]);
        assert_eq!(case.state.signed().filter(|it| !it.is_withdrawn).and_then(|it| it.version), version);
        assert!(world[A].base.catalogue.lost_reports().unwrap().is_empty());
    }
    world[A].tallies.send().unwrap();
    assert_eq!(super::linkability::counted(&world), (1, 1));
}

#[test]
fn the_number_of_a_report_in_a_lost_tail_is_not_reused() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    let sign = |world: &World| {
        let (service, written) = (&world[A].exchange.consultations, report("右肺上叶结节。"));
        assert!(
            ok(service.submit(&expert, &id, Submission { is_confirmed: true, reason: "笔误".into(), ..written })).0
        );
        service.find(&doctor, &id).unwrap().state.last_version
    };
    let copy = world.copy_of(A);
    copy.set_link(crate::store::CopyLink::Unreachable);
    assert_eq!((sign(&world), ready(world[A].base.store.copied())), (1, false));
    // It has left no trace, and the operator has not confirmed.
    world.restore_copy(A, &copy);
    world.journal(A);
    assert_eq!([sign(&world), sign(&world)], [17, 18]);
    // Those two are lost alike, and the operator confirms.
    world.executor.advance(5 * super::MINUTE_MS);
    world.recover(A, &copy);
    assert_eq!(sign(&world), 22);
}

#[test]
fn a_correction_that_returns_only_to_its_study_withdraws_the_report_in_its_case() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    let sign = |world: &World| {
        let written = Submission { is_confirmed: true, reason: "笔误".into(), ..report("右肺上叶结节。") };
        assert!(ok(world[A].exchange.consultations.submit(&expert, &id, written)).0);
        world[A].file_reports(true);
    };
    let shown = |world: &World| {
        ok(world[A].exchange.consultations.read(&doctor, &id)).state.signed().map(|it| (it.version, it.is_withdrawn))
    };
    sign(&world);
    let mut backup = world.backup_of(A);
    sign(&world);
    let second = catalogue::object(world[A].base.catalogue.view(), &report_uids(id.parse().unwrap(), 2).1).unwrap();
    backup.files = Arc::default();
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    assert_eq!(shown(&world), Some((Some(1), false)));
    world[A].base.catalogue.record_object(&second.unwrap(), world.now().0).unwrap();
    assert_eq!(shown(&world), Some((Some(1), true)));
    assert!(alerts(&world, &doctor, &id).contains(&Alert::ReportWithdrawn));
    sign(&world);
    assert_eq!(shown(&world), Some((Some(18), false)));
}

#[test]
fn a_lost_second_correction_revives_nothing_and_its_import_yields_to_the_next() {
    for is_imported_first in [true, false] {
        let mut world = county();
        world.activate_protocol_3();
        let (id, _, expert) = assigned(&world);
        let sign = |world: &World| {
            let written = Submission { is_confirmed: true, reason: "笔误".into(), ..report("右肺上叶结节。") };
            assert!(ok(world[A].exchange.consultations.submit(&expert, &id, written)).0);
            ready(world[A].base.store.copied());
            world[A].file_reports(true);
        };
        let filed = |world: &World, version: u32| {
            catalogue::object(world[A].base.catalogue.view(), &report_uids(id.parse().unwrap(), version).1).unwrap()
        };
        // The versions in the study, and the operator's warnings.
        let seen = |world: &World| {
            let versions = Vec::from_iter((1..30).filter(|it| filed(world, *it).is_some()));
            (versions, world[A].base.catalogue.lost_reports().unwrap().len())
        };
        (0..2).for_each(|_| sign(&world));
        world.journal(A);
        let copy = world.copy_of(A);
        copy.set_link(crate::store::CopyLink::Unreachable);
        sign(&world);
        let third = filed(&world, 3).unwrap();
        let import = |world: &World| _ = world[A].base.catalogue.record_object(&third, world.now().0).unwrap();
        world.journal(A);
        world.recover(A, &copy);
        assert_eq!(seen(&world), (vec![], 1));
        if is_imported_first {
            import(&world);
            assert_eq!(seen(&world), (vec![3], 1));
        }
        sign(&world);
        import(&world);
        assert_eq!(seen(&world), (vec![19], 0));
    }
}

#[test]
fn restricted_mode_opens_a_routine_case_only_for_a_critical_finding() {
    use crate::features::consultation::List;

    for is_critical in [false, true] {
        let mut world = county();
        let (id, doctor, expert) = assigned(&world);
        if is_critical {
            let step = Step::Critical { code: String::new(), text: "气胸".into() };
            ok(world[A].exchange.consultations.act(&expert, &id, step));
        }
        let backup = world.backup_of(A);
        world.restore_from(A, &backup);
        let service = &world[A].exchange.consultations;
        assert_eq!(error_code(service.admit(&doctor, &id)), (!is_critical).then_some("account.restricted_mode"));
        let listed = [false, true].map(|all| service.page(&doctor, List::Requested, all, None).unwrap().cases.len());
        assert_eq!(listed, [usize::from(is_critical); 2]);
        assert_eq!(service.is_here(&expert, &service.study(&expert, &id, EXAMINED).unwrap()).unwrap(), is_critical);
        assert_eq!(world[A].users.accounts.flagged_uses(&doctor).unwrap().len(), usize::from(is_critical));
    }
}

#[test]
fn an_emergency_is_reported_in_restricted_mode_without_the_core() {
    use crate::features::break_glass::OpenCase;

    let mut world = county();
    let ((_, doctor, expert), backup) = (assigned(&world), world.backup_of(A));
    world.network.set_down(true);
    world.executor.advance(60 * super::MINUTE_MS);
    world.restore_from(A, &backup);
    let (service, break_glass) = (&world[A].exchange.consultations, &world[A].access.break_glass);
    let request = |kind| ready(service.request(&doctor, new_case(EXAMINED, kind)));
    assert_eq!(error_code(request(Service::Hosted)), Some("account.restricted_mode"));
    let id = request(Service::Emergency).unwrap().id().to_string();
    ok(service.act(&expert, &id, Step::Accept));
    assert_eq!(error_code(ready(service.fetch(&expert, &id, EXAMINED, Arc::new(drop)))), Some("disclosure.refused"));

    let (patient, holder) = (patient(1).reveal_command_form(), doctor.site.clone());
    let confirmed = async { Ok(tessera_policy::Confirmation::SecondFactor) };
    let case = ok(break_glass.open(&expert, OpenCase { patient, holder, reason: "车祸昏迷".into() }, confirmed));
    let lock = ready(world[A].base.catalogue.lock_study(EXAMINED));
    ok(break_glass.fetch(&expert, &case.id().to_string(), Arc::new(drop), &lock));
    drop(lock);
    assert!(ok(service.submit(&expert, &id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
    assert!(service.admit(&doctor, &id).is_ok());
    world.executor.advance(2 * crate::DAY_MS);
    assert_eq!(error_code(service.admit(&doctor, &id)), Some("account.restricted_mode"));
}

/// Raises a finding, and has it acknowledged if a doctor is given.
fn raise_finding(world: &World, (id, expert): (&str, &Caller), (code, text): (&str, &str), doctor: Option<&Caller>) {
    world.executor.advance(1);
    let service = &world[A].exchange.consultations;
    ok(service.act(expert, id, Step::Critical { code: code.into(), text: text.into() }));
    if let Some(doctor) = doctor {
        let finding = service.find(doctor, id).unwrap().state.critical.last().unwrap().id;
        ok(service.act(doctor, id, Step::Acknowledge { finding, note: String::new() }));
    }
}

/// What the regulator counts after a tally: raised and told, then due and late.
fn tallied(world: &World) -> ((u64, u64), [u64; 2]) {
    world[A].tallies.send().unwrap();
    (super::linkability::counted(world), crate::tests::tallies::findings(world, "township"))
}

#[test]
fn a_lost_finding_that_is_raised_again_counts_once_and_stays_late() {
    // What became of the lost finding, and whether it counts as late in the end.
    for (is_told, minutes, is_tallied, late) in
        [(true, 0, true, 0), (true, 0, false, 0), (false, 0, true, 0), (false, 11, true, 1)]
    {
        let mut world = county();
        let (id, doctor, expert) = assigned(&world);
        let (backup, case) = (world.backup_of(A), (id.as_str(), &expert));
        raise_finding(&world, case, ("", "右侧气胸"), is_told.then_some(&doctor));
        world.executor.advance(minutes * super::MINUTE_MS);
        if is_tallied {
            assert_eq!(tallied(&world).0, (1, u64::from(is_told)));
        }
        // The second restore loses the repeat too.
        for (expected, other) in [(2, "主动脉夹层"), (3, "脑出血")] {
            world.restore_from(A, &backup);
            world.journal(A);
            world[A].confirm_restrictions();
            for text in [other, "右侧 气胸。"] {
                raise_finding(&world, case, ("", text), Some(&doctor));
            }
            for _ in 0..2 {
                assert_eq!(
                    tallied(&world),
                    ((expected, expected), [expected, late]),
                    "{is_told} {minutes} {is_tallied}"
                );
            }
        }
        raise_finding(&world, case, ("", "右侧气胸"), Some(&doctor));
        assert_eq!(tallied(&world), ((4, 4), [4, late]), "only one repeat stands for it");
    }
}

#[test]
fn the_ledger_alone_identifies_a_listed_finding_from_a_lost_tail_in_other_words() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    world.journal(A);
    let (copy, case) = (world.copy_of(A), (id.as_str(), &expert));
    raise_finding(&world, case, ("massive-pleural-collection", "右肺压缩 70%"), Some(&doctor));
    assert_eq!(tallied(&world), ((1, 1), [1, 0]));
    world.restore_copy(A, &copy);
    world.journal(A);
    world[A].confirm_restrictions();
    assert!(world[A].exchange.consultations.find(&doctor, &id).unwrap().state.critical.is_empty());
    assert_eq!(tallied(&world), ((1, 1), [1, 0]));
    raise_finding(&world, case, ("massive-pleural-collection", "右侧大量气胸"), Some(&doctor));
    assert_eq!(tallied(&world), ((1, 1), [1, 0]));
}

#[test]
fn findings_that_overflow_a_receipt_count_once() {
    let mut world = county();
    let (id, doctor, expert) = assigned(&world);
    let backup = world.backup_of(A);
    let raise_all = |world: &World| {
        for number in 0..70 {
            raise_finding(world, (id.as_str(), &expert), ("", format!("第 {number} 处出血").as_str()), Some(&doctor));
        }
    };
    raise_all(&world);
    assert_eq!(tallied(&world), ((70, 70), [70, 0]));
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    raise_all(&world);
    for _ in 0..2 {
        assert_eq!(tallied(&world), ((70, 70), [70, 0]));
    }
}

#[test]
fn a_lost_case_that_is_requested_again_counts_once_under_a_new_number() {
    let mut world = county();
    let (_, doctor, expert) = assigned(&world);
    let backup = world.backup_of(A);
    let consult = |world: &World, expected: [u64; 2]| {
        let service = &world[A].exchange.consultations;
        let case = ok(service.request(&doctor, new_case(EXAMINED, Service::Emergency)));
        let id = case.id().to_string();
        world.settle_cases();
        ok(service.fetch(&expert, &id, EXAMINED, Arc::new(drop)));
        assert!(ok(service.submit(&expert, &id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
        world.commit_times(2);
        world[REGULATOR].activity.count_certified().unwrap();
        let figures = world[REGULATOR].activity.totals().consultations;
        assert_eq!(figures.values().fold([0, 0], |sum, it| [sum[0] + it.requested, sum[1] + it.reported]), expected);
        case.number()
    };
    let lost = consult(&world, [2, 1]);
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    assert_ne!(consult(&world, [2, 1]), lost);
    consult(&world, [3, 2]);
}

#[test]
fn a_case_that_left_no_trace_keeps_its_number_however_often_one_backup_is_restored() {
    let mut world = county();
    let (_, doctor, _) = assigned(&world);
    let (backup, mut numbers) = (world.backup_of(A), Vec::new());
    for _ in 0..3 {
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
        world.executor.advance(60_000);
        let case = ok(world[A].exchange.consultations.request(&doctor, new_case(EXAMINED, Service::Emergency)));
        assert!(!numbers.contains(&case.number()), "{numbers:?}");
        numbers.push(case.number());
    }
}
