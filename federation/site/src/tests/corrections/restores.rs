//! Restrictions and corrections that were made after the backup from which a node is restored.

use std::sync::Arc;

use futures::FutureExt;
use tessera_federation::machine;
use tessera_policy::VisibilityClass::{Hidden, Open};
use tessera_policy::{Confirmation, Purpose, Role};
use tessera_storage::engine::{Batch, Engine};

use super::{PERSON, REPORT, ROW, Scene, scan};
use crate::SiteError;
use crate::catalogue::{self, Description};
use crate::features::accounts::AccountChange;
use crate::features::break_glass::OpenCase;
use crate::features::consent::RevokeConsent;
use crate::features::disclosure::DisclosureError;
use crate::features::encounters::OpenEncounter;
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::features::recalls::Cause;
use crate::features::registration::EraseStudy;
use crate::features::sensitivity::{Class, Rule};
use crate::store::{JournalFiles, Prefix, VAULT};
use crate::tests::harness::{A, B, C, EXAMINED, HOUR_MS, REGULATOR, error_code, identifier, object, ok, ready};

const LATER: &str = "1.2.9";

impl Scene {
    fn resume(&self) {
        self.journal(A);
        self[A].confirm_restrictions();
        self.replicate();
    }

    /// The studies that hospital B finds for `PERSON`.
    fn listed(&self) -> Vec<String> {
        let studies = self[B].history_of(&identifier(PERSON), "li.wei").studies.into_iter();
        studies.filter_map(|it| Some(it.study?.study_uid.to_string())).collect()
    }

    fn opens(&self) -> bool {
        self.fetch(&self[B].caller(), PERSON).is_ok()
    }

    fn add_rule(&self, name: &str) {
        let class = Class { visibility: Hidden, ..Class::default() };
        let rule = Rule { name: name.into(), description: vec![name.into()], class, ..Rule::default() };
        ok(self[A].access.sensitivity.put_rule(&self[A].caller(), None, rule));
    }

    fn change_account(&self, change: AccountChange) {
        ok(self[A].users.accounts.change(&self[A].caller(), "wang", change));
    }
}

#[test]
fn until_the_confirmation_only_emergencies_and_cases_go_on() {
    let mut scene = Scene::linked();
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    scene.0.restart(A);
    scene.journal(A);
    let Err(SiteError::Disclosure(DisclosureError::Refused { code, reasons, .. })) =
        scene.fetch(&scene[B].caller(), PERSON)
    else {
        panic!("the holder refuses");
    };
    assert!(code.passes_in_s().is_some() && reasons[0].starts_with("holder-restored:"));

    let (node, user) = (&scene[C], scene[C].physician());
    let request = OpenCase { patient: PERSON.into(), holder: scene[A].site_id(), reason: "unconscious".into() };
    let case = ok(node.access.break_glass.open(&user, request, async { Ok(Confirmation::SecondFactor) }));
    let lock = ready(node.base.catalogue.lock_study(EXAMINED));
    ok(node.access.break_glass.fetch(&user, &case.id().to_string(), Arc::new(drop), &lock));
    let (_, expert) = scene.assigned_case(EXAMINED, &[]);
    assert_eq!(scene.why_closed(B, &expert, Purpose::Consultation), None);

    let today = time::OffsetDateTime::from_unix_timestamp(scene.now().plus_ms(8 * HOUR_MS).seconds() as i64).unwrap();
    let (study_date, study_time) = (today.date().to_string().replace('-', ""), "235959".into());
    for study in [Description { study_date, study_time, ..scan("1.2.10", "X") }, scan(LATER, "X")] {
        scene[A].store_at("hospital-a", study, scene.now().0);
    }
    scene.executor.advance(60_000);
    scene.publish(A);
    assert_eq!(["1.2.10", LATER].map(|it| scene[A].registration_of(it).is_some()), [false; 2]);
    let awaited = ready(scene[A].registration.registrar.await_registered(&scene[A].caller()));
    assert_eq!(error_code(awaited), Some("registration.restore_unconfirmed"));

    assert!(ready(scene[A].restrictions().confirm(&scene[A].caller(), " ")).is_err());
    scene.resume();
    assert!(scene.opens() && scene.listed().len() == 3);
}

#[test]
fn the_ledger_alone_brings_restrictions_back_and_newer_decisions_stand() {
    let mut scene = Scene::linked();
    scene.activate_protocol_3();
    scene.account(A, "wang", Role::Physician, None);
    let mut backup = scene.backup_of(A);
    scene.add_rule("lost");
    scene.conceal(EXAMINED, Open);
    scene.change_account(AccountChange { is_disabled: Some(true), ..AccountChange::default() });
    assert!(!scene[A].restrictions().is_in_ledger().unwrap());
    scene.journal(A);
    assert!(scene[A].restrictions().is_in_ledger().unwrap());

    for is_first in [true, false] {
        backup.files = Arc::default();
        scene.0.restore_from(A, &backup);
        if is_first {
            scene.add_rule("new");
            scene.mark(EXAMINED);
            scene.change_account(AccountChange { roles: Some([Role::Nurse].into()), ..AccountChange::default() });
        }
        scene.resume();
        let account = scene[A].users.accounts.list(&scene[A].caller()).unwrap().remove(0);
        assert_eq!((account.is_disabled, account.principal.roles), (true, [Role::Nurse].into()));
        assert_eq!(scene[A].access.sensitivity.rules(&scene[A].caller(), None).unwrap().len(), 2);
        assert!(!scene.opens());
    }

    // A rollback that nobody announces.
    scene.0.restart_with(A, |host| host.disk = tessera_storage::MemoryEngine::restore(&backup.disk).auto_flush(true));
    scene.journal(A);
    assert!(scene[A].base.store.awaits_confirmation());
}

#[test]
fn a_lifted_restriction_stays_lifted() {
    let table: [[fn(&Scene); 2]; 2] = [
        [|it| it.conceal(EXAMINED, Hidden), |it| it.conceal(EXAMINED, Open)],
        [|it| drop(it[A].remove_rows(&[ROW])), |it| drop(it[A].load_rows(&[ROW]))],
    ];
    for (number, [restrict, lift]) in table.into_iter().enumerate() {
        for is_lifted_before in [true, false] {
            let mut scene = Scene::linked();
            let backup = scene.backup_of(A);
            for step in [restrict].into_iter().chain(is_lifted_before.then_some(lift)) {
                step(&scene);
                scene.replicate();
            }
            scene.journal(A);
            scene.0.restore_from(A, &backup);
            scene.resume();
            if !is_lifted_before {
                assert!(!scene.opens() && scene.listed().is_empty(), "{number}");
                lift(&scene);
                scene.replicate();
            }
            assert!(scene.opens() && scene.listed() == [EXAMINED], "{number} {is_lifted_before}");
        }
    }
}

#[test]
fn a_study_that_is_sent_again_is_not_registered_as_it_first_was() {
    let erase = |it: &Scene| {
        ok(it[A]
            .registration
            .erasure
            .erase(&it[A].caller(), EraseStudy { study: LATER.into(), reason: "asked".into() }));
    };
    let table: [fn(&Scene); 3] = [|it| it.conceal(LATER, Hidden), |it| it.move_away(LATER), erase];
    for (number, restrict) in table.into_iter().enumerate() {
        let mut scene = Scene::linked();
        let backup = scene.backup_of(A);
        let (sop_class, sop_instance) = ("1.2.840.10008.5.1.4.1.1.88.11".into(), format!("{REPORT}.9"));
        let report = Description { sop_class, sop_instance, series: "1.2.9.2".into(), ..scan(LATER, "X") };
        scene[A].store_quiet(scan(LATER, "X"));
        scene[A].store_quiet(report.clone());
        ok(scene[A].reports.withdraw(&scene[A].caller(), LATER, &report.sop_instance, "wrong"));
        scene.publish(A);
        restrict(&scene);
        scene.replicate();
        scene.0.restore_from(A, &backup);
        scene.resume();

        scene[A].store_quiet(scan(LATER, "X"));
        scene[A].base.catalogue.record_object(&object("hospital-a", report, 1), 1).unwrap();
        scene.replicate();
        assert_eq!(scene.listed(), [EXAMINED], "{number}");
        assert_eq!(catalogue::objects_of(scene[A].base.catalogue.view(), LATER, None).unwrap().len(), 1);
    }
}

#[test]
fn a_lost_study_is_unlisted_although_its_erasure_or_hiding_never_left_the_node() {
    for is_erased in [true, false] {
        let mut scene = Scene::linked();
        let backup = scene.backup_of(A);
        scene[A].store_quiet(scan(LATER, "X"));
        scene.publish(A);
        let (node, operator) = (&scene[A], scene[A].caller());
        if is_erased {
            ok(node.registration.erasure.erase(&operator, EraseStudy { study: LATER.into(), reason: "asked".into() }));
        } else {
            let class = Class { visibility: Hidden, ..Class::default() };
            ok(node.access.sensitivity.set_override(&operator, LATER, Some(class), "asked"));
        }
        scene.0.restore_from(A, &backup);
        assert_eq!(scene.listed().len(), 2);
        scene.resume();
        assert_eq!(scene.listed(), [EXAMINED], "{is_erased}");
        assert_eq!(scene[A].registration.restore.missing_studies().unwrap(), None);
    }
}

#[test]
fn forgotten_entries_pause_disclosure_once_unless_a_restore_explains_them() {
    let mut scene = Scene::linked();
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    scene.0.restart(A);
    let pauses = |scene: &Scene| {
        scene.resume();
        ok(scene[A].restrictions().note_forgotten_entries());
        scene[A].base.store.awaits_confirmation()
    };
    assert!(!pauses(&scene) && !scene[A].base.store.has_found_rollback());
    scene.0.restart(A);
    assert!(pauses(&scene) && !scene.opens() && scene[A].base.store.has_found_rollback());
    assert!(!pauses(&scene) && scene.opens());
}

#[test]
fn a_conflict_with_a_lost_study_stays_under_review() {
    for is_resent in [true, false] {
        let mut scene = Scene::linked();
        let backup = scene.backup_of(A);
        scene.misfile();
        scene.replicate();
        scene.journal(A);
        scene.0.restore_from(A, &backup);
        scene.resume();
        let (review, operator) = (&scene[A].identity.review, scene[A].caller());
        let issues = || ok(review.issues(&operator, 9)).items.len();
        assert_eq!((scene.opens(), issues()), (false, 1));
        if is_resent {
            scene.misfile();
            scene.move_away(super::MISFILED);
        } else {
            let action = IdentityAction::Accept { studies: vec![EXAMINED.into()] };
            ok(review.decide(&operator, IdentityDecision { action, reason: "hers".into() }, Arc::new(drop)));
        }
        scene.replicate();
        assert_eq!((scene.opens(), issues()), (true, 0), "{is_resent}");
    }
}

#[test]
fn a_lost_move_is_under_review_until_it_is_repeated_or_overruled() {
    for is_repeated in [true, false] {
        let mut scene = Scene::linked();
        let backup = scene.backup_of(A);
        scene.move_away(EXAMINED);
        scene.0.restore_from(A, &backup);
        scene.resume();
        let (review, operator) = (&scene[A].identity.review, scene[A].caller());
        assert_eq!((scene.opens(), ok(review.issues(&operator, 9)).items.len()), (false, 1));
        if is_repeated {
            scene.move_away(EXAMINED);
        } else {
            let keep =
                IdentityDecision { action: IdentityAction::Keep { study: EXAMINED.into() }, reason: "hers".into() };
            ok(review.decide(&operator, keep, Arc::new(drop)));
        }
        scene.replicate();
        assert_eq!((scene.opens(), ok(review.issues(&operator, 9)).items.len()), (!is_repeated, 0));
    }
}

#[test]
fn a_revocation_and_an_opt_out_that_were_lost_with_the_outbox_reach_the_ledger() {
    let mut scene = Scene::linked();
    let (consent, backup) = (scene.agree(), scene.backup_of(A));
    let (consents, operator) = (&scene[A].consent.consents, scene[A].caller());
    assert!(consents.revoke(&operator, RevokeConsent { consent, patient: None }).now_or_never().is_none());
    assert!(consents.opt_out(&operator, PERSON, None).now_or_never().is_none());
    let denial = scene[A].consent.records.pending_denials(|_| true).unwrap()[0].consent;
    scene.0.restore_from(A, &backup);
    assert!(!scene[A].consent.records.pending_denials(|_| true).unwrap().is_empty());
    scene.resume();
    let is_revoked = |id| machine::consent(scene[B].base.ledger.state(), &id).unwrap().map(|it| it.revoked.is_some());
    assert_eq!([consent, denial].map(is_revoked), [Some(true), Some(false)]);
}

#[test]
fn a_revocation_and_an_opt_out_that_a_recovery_has_voided_reach_the_ledger_again() {
    [true, false].into_iter().for_each(void_and_resubmit);
}

/// Either a shorter journal in the ledger shows the loss, or the recovery's entry does.
fn void_and_resubmit(has_journal: bool) {
    let mut scene = Scene::linked();
    if has_journal {
        scene.activate_protocol_3();
    }
    let consent = scene.agree();
    scene.backup_of(A);
    let images =
        Vec::from_iter((A..=REGULATOR).map(|at| [scene[at].host.disk.image(), scene[at].host.ledger_disk.image()]));
    let (consents, operator) = (&scene[A].consent.consents, scene[A].caller());
    assert!(consents.revoke(&operator, RevokeConsent { consent, patient: None }).now_or_never().is_none());
    assert!(consents.opt_out(&operator, PERSON, None).now_or_never().is_none());
    let denial = scene[A].consent.records.pending_denials(|_| true).unwrap()[0].consent;
    let revoked = |it: &Scene| {
        [consent, denial]
            .map(|id| machine::consent(it[B].base.ledger.state(), &id).unwrap().map(|it| it.revoked.is_some()))
    };
    (0..2).for_each(|_| scene.journal(A));
    assert_eq!(revoked(&scene), [Some(true), Some(false)]);

    // The others return from backups, and hospital A downloads their ledger.
    for (at, [disk, ledger]) in images.iter().enumerate() {
        scene.0.restart_with(at, |host| {
            host.ledger_disk = tessera_storage::MemoryEngine::restore(ledger).auto_flush(true);
            if at != A {
                host.disk = tessera_storage::MemoryEngine::restore(disk).auto_flush(true);
            }
        });
    }
    scene.commit_times(2);
    assert_eq!(revoked(&scene), [Some(false), None]);
    if !has_journal {
        scene.recover_core();
    }
    (0..2).for_each(|_| scene.journal(A));
    assert_eq!(revoked(&scene), [Some(true), Some(false)]);
}

#[test]
fn a_link_that_the_backup_does_not_know_is_removed_with_its_row() {
    let mut scene = Scene::new();
    let backup = scene.backup_of(A);
    scene[A].load_rows(&[ROW]);
    scene.agree();
    scene[A].remove_rows(&[ROW]);
    scene.0.restore_from(A, &backup);
    assert_eq!(scene.listed(), [EXAMINED]);
    scene.resume();
    assert!(scene.listed().is_empty());
}

#[test]
fn only_an_encounter_that_is_known_to_be_open_stays_open() {
    let mut scene = Scene::linked();
    let doctor = scene.account(B, "doctor", Role::Physician, None);
    let his = scene[B].signed_in("HIS", Role::Service);
    let all = [("V1", &doctor), ("V2", &doctor), ("V3", &his), ("V4", &doctor)].map(|(reference, by)| {
        let (patient, reference) = (PERSON.into(), reference.into());
        let request =
            OpenEncounter { patient, clinician: Some("doctor".into()), is_notice_given: true, hours: None, reference };
        ok(scene[B].access.encounters.open(by, request)).id
    });
    let backup = scene.backup_of(B);
    for (id, by) in all.iter().zip([&doctor, &his, &his]) {
        ok(scene[B].access.encounters.close(by, &id.to_string()));
    }
    scene.0.restore_from(B, &backup);
    assert_eq!(all.map(|id| scene[B].base.encounters.get(&id).is_some()), [false, false, false, true]);
}

#[test]
fn a_restored_requester_keeps_its_recalls() {
    let mut scene = Scene::linked();
    assert!(scene.opens());
    let backup = scene.backup_of(B);
    scene.move_away(EXAMINED);
    scene.recall();
    scene.0.restore_from(B, &backup);
    scene.journal(B);
    let user = scene[B].caller();
    assert!(scene.why_closed(B, &user, Purpose::Treatment).is_some() && scene.notices(&user).len() == 1);
}

#[test]
fn an_upgrade_journals_what_is_in_force_and_a_damaged_file_hides_no_other() {
    let mut scene = Scene::linked();
    let disk = scene[A].host.disk.image();
    scene.mark(EXAMINED);
    scene.add_rule("early");
    scene.account(A, "wang", Role::Physician, None);
    let mut without_journal = Batch::new();
    without_journal.delete_range(VAULT, [Prefix::Restrictions as u8], [Prefix::RestrictionLedger as u8 + 1]);
    scene[A].host.disk.submit(without_journal).unwrap();
    scene.0.restart(A);

    let mut backup = scene.backup_of(A);
    backup.disk = disk;
    backup.files.add(&[0; 1064]).unwrap();
    scene.0.restore_from(A, &backup);
    assert!(scene[A].users.accounts.exist() && scene[A].restrictions().damaged_files() == 1);
    scene.resume();
    assert!(!scene.opens() && scene[A].access.sensitivity.rules(&scene[A].caller(), None).unwrap().len() == 1);
}

#[test]
fn a_corrected_report_is_recalled_and_is_not_current_again_after_a_restore() {
    let mut scene = Scene::linked();
    let (backup, user) = (scene.backup_of(A), scene[B].caller());
    assert!(scene.opens());
    scene.correct_report();
    scene.recall();
    assert!(scene.opens());
    scene.recall();
    assert_eq!(
        (scene.notices(&user), scene.why_closed(B, &user, Purpose::Treatment)),
        (vec![Cause::ReportCorrected], None)
    );
    scene.journal(A);
    scene.0.restore_from(A, &backup);
    scene.resume();
    assert_eq!(catalogue::object(scene[A].base.catalogue.view(), REPORT).unwrap(), None);
    scene.reconcile();
    scene.recall();
    assert!(!scene.notices(&user).contains(&Cause::ReportWithdrawn));
    let lost = || scene[A].base.catalogue.lost_reports().unwrap().len();
    assert_eq!(lost(), 1);
    scene.correct_report();
    assert_eq!((lost(), scene[A].registration.restore.missing_studies().unwrap()), (0, None));
}

#[test]
fn a_confirmation_is_refused_until_the_ledger_is_read() {
    let mut scene = Scene::linked();
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    let (restrictions, operator) = (scene[A].restrictions(), scene[A].caller());
    let mut early = Box::pin(restrictions.confirm_with_ledger(&operator, "checked"));
    assert!((&mut early).now_or_never().is_none());
    scene.executor.advance(60_000);
    assert_eq!(error_code(ready(early)), Some("registration.ledger_unread"));
    scene.journal(A);
    ok(restrictions.confirm_with_ledger(&operator, "checked"));
    assert!(!scene[A].base.store.may_lack_restrictions());
}
