//! Research projects of hospital B at hospital A.

use futures::FutureExt;
use tessera_clinical::deidentification::Mask;
use tessera_policy::{ConsentId, Identifier, Purpose, Role, VisibilityClass};

use super::harness::{A, B, C, World, error_code, examined, ok, patient, ready, site_id};
use crate::catalogue::{self, Description, deidentified};
use crate::features::consent::GrantScope;
use crate::features::contracts::ProposeContract;
use crate::features::deidentified::{Approval, Cause, CopyKey, DeidentifiedCopy, State, Usage};
use crate::features::research::{Count, Criteria, NewProject, Region, Stage};
use crate::store::Prefix;
use crate::{Caller, DAY_MS, lock};

const PATIENT: &str = "hospital:TRIAL/1";
const FIRST: &str = "1.2.50";
const MASK: Mask = Mask { x: 0, y: 0, width: 64, height: 8 };

pub(super) fn slice(study: &str, number: u32) -> Description {
    let (manufacturer, body_part) = ("Maker".into(), "CHEST".into());
    Description { rows: 64, columns: 64, manufacturer, body_part, ..examined(study, number, "胸部CT平扫") }
}

fn chests() -> Criteria {
    Criteria { region: Some(Region::Chest), ..Criteria::default() }
}

fn application() -> NewProject {
    let [title, aim, ethics_approval] = ["肺结节", "随访", "2026-7"].map(String::from);
    let holders = [site_id("hospital-a")].into();
    NewProject { title, aim, ethics_approval, researchers: Vec::new(), criteria: chests(), holders, days: 30 }
}

pub(super) fn officer(world: &World) -> Caller {
    world[A].signed_in("privacy", Role::LegalOfficer)
}

pub(super) fn agree_on_research(world: &World) {
    let request =
        ProposeContract { with: vec![world[B].site_id()], purposes: vec![Purpose::Research], offline_ms: 0, days: 365 };
    let id = world.while_committing(world[A].contracts.propose(&world[A].caller(), request)).unwrap().terms.contract;
    world.while_committing(world[B].contracts.agree(&world[B].caller(), id)).unwrap();
}

pub(super) struct Trial {
    at: usize,
    researcher: Caller,
    id: [u8; 16],
}

impl Trial {
    pub fn apply(world: &World, at: usize, site: &str, name: &str) -> Self {
        let researcher = world[at].new_user_at(site, name, Role::Researcher);
        let id = ok(world[at].exchange.research.apply(&researcher, application())).terms.id;
        ok(world[at].exchange.research.ask_holders());
        Self { at, researcher, id }
    }

    /// Protocol 4 must be active.
    pub fn apply_with_safe_private(world: &World, at: usize, site: &str, name: &str) -> Self {
        let researcher = world[at].new_user_at(site, name, Role::Researcher);
        let id = ok(world[at].exchange.research.apply_with_safe_private(&researcher, application())).terms.id;
        ok(world[at].exchange.research.ask_holders());
        Self { at, researcher, id }
    }

    pub fn consent(&self, world: &World, patient: &str) -> ConsentId {
        let scope =
            GrantScope { to_site: self.researcher.site.clone(), purpose: Purpose::Research, study: None, days: 300 };
        world
            .while_committing(world[A].consent.consents.record_form(&world[A].caller(), patient, scope, "7"))
            .unwrap()
            .consent
    }

    pub fn decide(&self, world: &World, approves: bool) {
        ok(world[A].exchange.research.decide(&officer(world), &self.id, approves, String::new()));
        self.run(world);
    }

    /// Approves the project, and the device of the first held series.
    pub fn deliver(&self, world: &World) {
        self.decide(world, true);
        let copies = &world[A].exchange.copies;
        if let Some((held, _)) = copies.held(&officer(world)).unwrap().first() {
            ok(copies.review(&officer(world), &held.key.uid, 0, Approval::Release(vec![MASK]), true));
        }
        self.run(world);
    }

    /// Approves all texts, or withdraws them.
    pub fn decide_texts(&self, world: &World, approves: bool) {
        let (research, officer) = (&world[A].exchange.research, officer(world));
        let decisions = ok(research.texts(&officer, &self.id)).texts.iter().map(|it| (it.id, approves)).collect();
        ok(research.decide_texts(&officer, &self.id, decisions));
        self.run(world);
    }

    pub fn run(&self, world: &World) {
        world.commit();
        world.run_copies();
        ok(world[A].exchange.research.serve_projects());
        world.run_copies();
        ok(world[self.at].exchange.research.ask_holders());
        world.run_copies();
    }

    pub fn copies(&self, world: &World) -> Vec<DeidentifiedCopy> {
        let research = &world[self.at].exchange.research;
        research.copies_of(&research.project(&self.researcher, &self.id).unwrap()).unwrap()
    }

    pub fn readable(&self, world: &World) -> usize {
        world[self.at].exchange.copies.searchable(&self.researcher).unwrap().len()
    }

    fn stage(&self, world: &World) -> Stage {
        let research = &world[self.at].exchange.research;
        research.stage(&research.project(&self.researcher, &self.id).unwrap(), &world[A].site_id())
    }
}

fn applied() -> (World, Trial) {
    let world = World::with_study();
    agree_on_research(&world);
    world[A].store_quiet(slice(FIRST, 1));
    world[A].store_quiet(Description { patient_id: "2".into(), ..slice("1.2.51", 1) });
    world.register(A);
    let trial = Trial::apply(&world, B, "hospital-b", "chen");
    trial.consent(&world, PATIENT);
    (world, trial)
}

pub(super) fn delivered() -> (World, Trial) {
    let (world, trial) = applied();
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 1);
    (world, trial)
}

fn objects_at_b(world: &World, copy: &DeidentifiedCopy) -> usize {
    deidentified::objects(world[B].base.catalogue.view(), &copy.key, None, None).unwrap().len()
}

#[test]
fn the_holder_sees_which_project_asks_for_private_measurements() {
    let (world, plain) = applied();
    let early = ready(world[B].exchange.research.apply_with_safe_private(&plain.researcher, application()));
    assert_eq!(error_code(early), Some("research.unsupported_option"));
    world.activate_protocol(3);
    world.activate_protocol(4);
    let (trial, research) =
        (Trial::apply_with_safe_private(&world, B, "hospital-b", "zhou"), &world[A].exchange.research);
    assert_eq!(trial.stage(&world), Stage::Pending);
    for it in research.applications(&officer(&world)).unwrap() {
        assert_eq!(research.retains_safe_private(&it).unwrap(), it.terms.id == trial.id);
    }
    trial.deliver(&world);
    assert_eq!((trial.readable(&world), plain.readable(&world)), (1, 0));
}

#[test]
fn only_approved_reviewed_and_consented_studies_arrive_and_each_is_a_disclosure() {
    let (world, trial) = applied();
    trial.run(&world);
    assert_eq!((trial.stage(&world), trial.copies(&world).len()), (Stage::Pending, 0));
    trial.decide(&world, true);
    assert_eq!((trial.stage(&world), trial.copies(&world).len()), (Stage::Approved, 0));
    trial.deliver(&world);
    world[A].store_quiet(slice("1.2.52", 1));
    world.register(A);
    trial.run(&world);
    assert_eq!(trial.readable(&world), 2);
    let shown = Vec::from_iter(trial.copies(&world).into_iter().map(|it| it.study.unwrap().description));
    assert!(shown.iter().all(|it| it.series_description == "1" && it.patient_id == shown[0].patient_id));
    let disclosed = ok(world[A].users.audit.disclosures(&world[A].caller(), Some(PATIENT.into()))).0;
    assert_eq!(Vec::from_iter(disclosed.iter().map(|it| it.purpose)), [Purpose::Research; 2]);
    assert_eq!(catalogue::totals(world[B].base.catalogue.view()).unwrap().studies, 0);

    let other = Trial::apply(&world, B, "hospital-b", "zhou");
    assert_eq!(other.readable(&world), 0);
    other.deliver(&world);
    assert_eq!(other.readable(&world), 2);
    for it in other.copies(&world).into_iter().map(|it| it.study.unwrap().description) {
        assert!(shown.iter().all(|first| first.study != it.study && first.patient_id != it.patient_id));
    }
}

#[test]
fn a_head_volume_of_a_known_device_is_held_and_can_be_excluded() {
    let (world, trial) = delivered();
    (1..=8)
        .for_each(|number| world[A].store_quiet(Description { body_part: "HEAD".into(), ..slice("1.2.53", number) }));
    world.register(A);
    trial.run(&world);
    let (copies, officer) = (&world[A].exchange.copies, officer(&world));
    let (held, origin) = copies.held(&officer).unwrap().remove(0);
    assert!(origin.groups[0].may_show_face && !origin.groups[0].may_have_text);
    let review = |approval| error_code(ready(copies.review(&officer, &held.key.uid, 0, approval, false)));
    assert_eq!(review(Approval::Release(vec![Mask { x: 1, ..MASK }])), Some("deidentified.invalid_mask"));
    assert_eq!(review(Approval::Exclude), None);
    trial.run(&world);
    assert_eq!(
        (trial.readable(&world), copies.get(&held.key).unwrap().unwrap().state),
        (1, State::Closed(Cause::Empty))
    );
}

#[test]
fn decided_texts_are_delivered_again_without_another_review_and_omissions_are_counted() {
    let (world, trial) = applied();
    world.activate_protocol(3);
    world.activate_protocol(4);
    world[A].store_quiet(Description { rows: 0, ..slice(FIRST, 2) });
    world.register(A);
    trial.decide(&world, true);
    let (copies, research, officer) = (&world[A].exchange.copies, &world[A].exchange.research, officer(&world));
    let held = copies.held(&officer).unwrap().remove(0).0;
    ok(copies.review(&officer, &held.key.uid, 0, Approval::Release(Vec::new()), false));
    trial.run(&world);
    let received = || {
        let copy = trial.copies(&world).remove(0);
        let omitted = world[B].exchange.copies.omitted(&copy.key).unwrap().unwrap();
        assert_eq!((copy.state, copy.left_out, omitted.documents), (State::Ready, 1, 1));
        (omitted.values, copy.recall.is_some())
    };
    assert_eq!(received(), (1, false));
    for (approves, removed) in [(true, 0), (false, 1)] {
        trial.decide_texts(&world, approves);
        assert_eq!(received(), (removed, true));
    }
    let refusal = |caller: &Caller| error_code(ready(research.decide_texts(caller, &trial.id, [(0, true)].into())));
    assert_eq!(refusal(&officer), Some("research.unknown_text"));
    assert_eq!(refusal(&world[A].signed_in("li", Role::Physician)), Some("research.not_found"));
    trial.decide(&world, false);
    assert!(ok(research.texts(&officer, &trial.id)).texts.is_empty());
}

#[test]
fn a_site_that_knows_the_uid_gets_nothing() {
    let (world, trial) = delivered();
    let (copy, user) =
        (trial.copies(&world).remove(0), world[C].signed_in("chen", Role::Researcher).assertion().unwrap());
    let key = world[C].exchange.copies.request(&user, &copy.holder, copy.set, &copy.key.uid).unwrap().key;
    world.run_copies();
    assert_eq!(world[C].exchange.copies.get(&key).unwrap().unwrap().state, State::Closed(Cause::Ended));
}

#[test]
fn later_images_replace_the_copy_and_the_researcher_is_told() {
    let (world, trial) = delivered();
    world[A].store_quiet(slice(FIRST, 2));
    world.register(A);
    trial.run(&world);
    let copy = trial.copies(&world).remove(0);
    assert_eq!(
        (copy.state, copy.recall.map(|it| it.1), objects_at_b(&world, &copy)),
        (State::Ready, Some(Cause::Corrected), 2)
    );
}

#[test]
fn the_end_of_a_project_deletes_its_copies_at_both_sites() {
    for by in ["holder", "researcher", "expiry"] {
        let (world, trial) = delivered();
        match by {
            "holder" => trial.decide(&world, false),
            "researcher" => ok(world[B].exchange.research.end(&trial.researcher, &trial.id)),
            _ => world.executor.advance(31 * DAY_MS),
        }
        (0..2).for_each(|_| trial.run(&world));
        assert_eq!((trial.stage(&world), objects_at_b(&world, &trial.copies(&world)[0])), (Stage::Ended, 0), "{by}");
        assert_eq!(world[A].exchange.copies.select(|it| Some(it.is_closed())).unwrap(), [true], "{by}");
    }
}

#[test]
fn a_restored_recipient_does_not_reopen_a_closed_copy() {
    let (mut world, trial) = delivered();
    let backup = world.backup_of(B);
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), PATIENT, None)).unwrap();
    trial.run(&world);
    world.restore_from(B, &backup);
    assert_eq!(trial.readable(&world), 0);
    world.journal(B);
    trial.run(&world);
    assert_eq!(trial.copies(&world)[0].state, State::Closed(Cause::NotPermitted));
}

#[test]
fn sites_of_one_node_need_no_contract() {
    let world = World::with_shared_node();
    world[A].store_quiet(slice(FIRST, 1));
    world.register(A);
    let trial = Trial::apply(&world, A, "township", "chen");
    trial.consent(&world, PATIENT);
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 1);
    assert_eq!(Trial::apply(&world, C, "hospital-c", "zhou").stage(&world), Stage::NoContract);
}

#[test]
fn counts_are_rounded_suppressed_and_limited() {
    let (world, trial) = applied();
    (60..78).for_each(|number| {
        world[A].store_quiet(Description { patient_id: number.to_string(), ..slice(&format!("1.2.{number}"), 1) })
    });
    world.conceal("1.2.60", VisibilityClass::Hidden);
    [A, B].into_iter().for_each(|node| ok(world[node].exchange.research.tally()));
    let ask = |criteria| ready(world[B].exchange.research.count(&trial.researcher, criteria));
    let at =
        |node: usize, criteria| ask(criteria).unwrap().into_iter().find(|it| it.0 == world[node].site_id()).unwrap().1;
    assert!(matches!(at(A, chests()), Count::AtLeast { studies: 10, .. }));
    assert!(matches!(at(A, Criteria { year_until: Some(2025), ..chests() }), Count::AtLeast { studies: 0, .. }));
    assert_eq!(at(C, chests()), Count::NoContract);
    assert_eq!(error_code(ask(Criteria { age_from: Some(47), ..chests() })), Some("research.invalid"));
    assert!((0..200).any(|_| at(A, chests()) == Count::LimitReached));
    lock(&world.network.old_release).insert(world[A].id());
    assert_eq!(at(A, chests()), Count::OldRelease);
}

#[test]
fn no_restore_renews_the_days_counts() {
    let (mut world, trial) = applied();
    let left = |world: &World| {
        let (holder, asker) = (world[A].site_id(), world[B].site_id());
        (0..300).filter(|_| world[A].exchange.research.admits_count(&holder, &asker).unwrap()).count()
    };
    [A, B].into_iter().for_each(|node| ok(world[node].exchange.research.tally()));
    let (backup, copy) = (world.backup_of(A), world.copy_of(A));
    ok(world[B].exchange.research.count(&trial.researcher, chests()));
    // The copy gets none of these.
    assert_eq!(left(&world), 199);
    world.restore_copy(A, &copy);
    assert_eq!(left(&world), 0);
    world.restore_from(A, &backup);
    assert_eq!(left(&world), 0);
    world.executor.advance(crate::DAY_MS);
    world.commit_times(2);
    assert_eq!(left(&world), 200);
}

#[test]
fn counts_leave_out_a_patient_who_opted_out_at_any_hospital() {
    for (desk, expected) in [(None, 10), (Some(A), 0), (Some(C), 0)] {
        let (world, trial) = applied();
        for number in 60..68 {
            world[A].store_quiet(Description { patient_id: number.to_string(), ..slice(&format!("1.2.{number}"), 1) });
        }
        world.register(A);
        if let Some(desk) = desk {
            let (node, typed) = (&world[desk], patient(1).reveal_command_form());
            world.while_committing(node.consent.consents.opt_out(&node.caller(), &typed, None)).unwrap();
        }
        [A, B].into_iter().for_each(|node| ok(world[node].exchange.research.tally()));
        let counts = ok(world[B].exchange.research.count(&trial.researcher, chests()));
        let count = counts.into_iter().find(|it| it.0 == world[A].site_id()).unwrap().1;
        assert!(matches!(count, Count::AtLeast { studies, .. } if studies == expected), "{desk:?}: {count:?}");
    }
}

#[test]
fn a_consent_that_only_the_ledger_has_is_found() {
    let (world, trial) = applied();
    // Release 35aa1ad kept no such notes.
    let store = &world[A].base.store;
    for it in store.all::<Identifier>(Prefix::ResearchPatients, 10).unwrap() {
        store.remove(Prefix::ResearchPatients, &it.canonical_bytes()).map(drop).unwrap();
    }
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 0);
    ok(world[A].exchange.research.tally());
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 1);
}

#[test]
fn the_own_hospital_needs_approval_and_consent_and_recalls_like_any_other() {
    let (world, _) = applied();
    let trial = world[A].wakes(&officer(&world), "applications", || Trial::apply(&world, A, "hospital-a", "wang"));
    let applicant = Caller { role: Role::LegalOfficer, ..trial.researcher.clone() };
    let decided = ready(world[A].exchange.research.decide(&applicant, &trial.id, true, String::new()));
    assert_eq!((error_code(decided), trial.stage(&world)), (Some("research.not_found"), Stage::Pending));
    trial.deliver(&world);
    assert!(trial.copies(&world).is_empty(), "the consent names hospital B");
    trial.consent(&world, PATIENT);
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 1);
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), PATIENT, None)).unwrap();
    world[A].wakes(&trial.researcher, "projects", || trial.run(&world));
    assert_eq!((trial.readable(&world), trial.copies(&world)[0].recall.map(|it| it.1)), (0, Some(Cause::NotPermitted)));
}

#[test]
fn a_delivery_waits_while_either_link_is_busy() {
    for node in [A, B] {
        let (world, trial) = delivered();
        world[B].exchange.copies.close(&trial.copies(&world)[0].key, Cause::Corrected).unwrap();
        ok(world[B].exchange.research.ask_holders());
        lock(&world.network.busy).insert(world[node].id());
        let mut fetching = Box::pin(world[B].exchange.copies.fetch_pending(Usage::Research));
        assert!(fetching.as_mut().now_or_never().is_none());
        assert_eq!(objects_at_b(&world, &trial.copies(&world)[0]), 0);
        lock(&world.network.busy).clear();
        world.executor.advance(1_000);
        ok(fetching);
        assert_eq!(trial.readable(&world), 1);
    }
}

#[test]
fn withdrawing_a_device_recalls_what_nobody_saw_and_outlasts_a_restore() {
    let (mut world, trial) = delivered();
    world[A].store_quiet(slice("1.2.52", 1));
    world.register(A);
    trial.run(&world);
    assert_eq!(trial.readable(&world), 2);
    let (backup, officer) = (world.backup_of(A), officer(&world));
    let copies = &world[A].exchange.copies;
    let id = hex::encode(copies.released_devices(&officer).unwrap()[0].id);
    let stranger = Caller { site: site_id("township"), ..officer.clone() };
    assert_eq!(error_code(ready(copies.withdraw_device(&stranger, &id))), Some("deidentified.not_found"));
    ok(copies.withdraw_device(&officer, &id));
    trial.run(&world);
    assert_eq!((trial.readable(&world), copies.held(&officer).unwrap().len()), (1, 1));
    world.restore_from(A, &backup);
    world.journal(A);
    assert!(world[A].exchange.copies.released_devices(&officer).unwrap().is_empty());
}

#[test]
fn a_restore_does_not_resume_an_ended_project() {
    for by in ["holder", "researcher"] {
        let mut world = World::with_shared_node();
        world[A].store_quiet(slice(FIRST, 1));
        world.register(A);
        let trial = Trial::apply(&world, A, "township", "chen");
        trial.consent(&world, PATIENT);
        trial.deliver(&world);
        assert_eq!(trial.readable(&world), 1);
        let backup = world.backup_of(A);
        match by {
            "holder" => trial.decide(&world, false),
            _ => ok(world[A].exchange.research.end(&trial.researcher, &trial.id)),
        }
        world.restore_from(A, &backup);
        world.journal(A);
        trial.run(&world);
        assert_eq!((trial.stage(&world), trial.readable(&world)), (Stage::Ended, 0), "{by}");
    }
}

pub(super) fn review_first(world: &World, approval: Approval, remember: bool) {
    let (copies, officer) = (&world[A].exchange.copies, officer(world));
    let (held, _) = copies.held(&officer).unwrap().remove(0);
    ok(copies.review(&officer, &held.key.uid, 0, approval, remember));
}

#[test]
fn an_excluded_series_is_held_again_for_another_project_and_after_a_restore() {
    for is_restored in [false, true] {
        let (mut world, trial) = applied();
        let backup = world.backup_of(A);
        trial.decide(&world, true);
        review_first(&world, Approval::Exclude, false);
        world[A].store_quiet(slice("1.2.52", 1));
        world.register(A);
        trial.deliver(&world);
        assert_eq!(trial.readable(&world), 1);
        if is_restored {
            world.restore_from(A, &backup);
            world.journal(A);
        }
        Trial::apply(&world, B, "hospital-b", "zhou").decide(&world, true);
        let held = world[A].exchange.copies.held(&officer(&world)).unwrap();
        assert_eq!(Vec::from_iter(held.iter().map(|it| it.1.source.as_str())), [FIRST], "{is_restored}");
    }
}

#[test]
fn a_restore_does_not_bring_back_a_copy_with_withdrawn_masks() {
    let (mut world, trial) = delivered();
    world[A].store_quiet(slice("1.2.52", 1));
    world.register(A);
    trial.run(&world);
    let (backup, officer) = (world.backup_of(A), officer(&world));
    let copies = &world[A].exchange.copies;
    ok(copies.withdraw_device(&officer, &hex::encode(copies.released_devices(&officer).unwrap()[0].id)));
    trial.run(&world);
    let (key, wider) = (copies.held(&officer).unwrap().remove(0).0.key, Mask { height: 16, ..MASK });
    review_first(&world, Approval::Release(vec![wider]), true);
    world.restore_from(A, &backup);
    world.journal(A);
    trial.run(&world);
    assert_eq!(world[A].exchange.copies.origin(&key).unwrap().unwrap().groups[0].masks, [wider]);
}

#[test]
fn a_series_that_only_ends_in_the_head_is_held() {
    let (world, trial) = delivered();
    (1..8).for_each(|number| world[A].store_quiet(slice("1.2.53", number)));
    world[A].store_quiet(Description { body_part: "HEAD".into(), ..slice("1.2.53", 8) });
    world.register(A);
    trial.run(&world);
    assert!(world[A].exchange.copies.held(&officer(&world)).unwrap()[0].1.groups[0].may_show_face);
}

fn own_count(world: &World) -> Count {
    let (research, user) = (&world[A].exchange.research, world[A].signed_in("wang", Role::Researcher));
    ok(research.tally());
    ok(research.count(&user, chests())).into_iter().find(|it| it.0 == user.site).unwrap().1
}

#[test]
fn many_studies_of_one_patient_are_suppressed() {
    let world = World::with_study();
    (60..72).for_each(|number| world[A].store_quiet(slice(&format!("1.2.{number}"), 1)));
    world.register(A);
    assert!(matches!(own_count(&world), Count::AtLeast { studies: 0, is_partial: false, .. }));
}

#[test]
fn many_ids_of_one_person_are_suppressed() {
    let world = World::with_study();
    for number in 60..72 {
        world[A].load_rows(&[&format!("TRIAL,P{number},resident,000000198001010021")]);
        world[A].store_quiet(Description { patient_id: format!("P{number}"), ..slice(&format!("1.2.{number}"), 1) });
    }
    world.register(A);
    assert!(matches!(own_count(&world), Count::AtLeast { studies: 0, .. }));
}

#[test]
fn a_count_that_lacks_index_keys_is_flagged() {
    let world = super::index_keys::protected();
    world.network.set_down(true);
    world[A].store_quiet(Description { patient_id: "2".into(), ..slice(FIRST, 1) });
    assert!(matches!(own_count(&world), Count::AtLeast { is_partial: true, .. }));
}

#[test]
fn a_study_without_a_released_image_is_listed_for_the_researcher() {
    let (world, trial) = applied();
    trial.decide(&world, true);
    review_first(&world, Approval::Exclude, false);
    trial.run(&world);
    let copy = trial.copies(&world).remove(0);
    assert_eq!((copy.state, copy.left_out, copy.recall), (State::Closed(Cause::Empty), 1, None));
    let excluded = |at: usize| {
        let key = CopyKey::new(&copy.key.uid, &world[at].site_id());
        world[at].exchange.copies.omitted(&key).unwrap().map(|it| it.excluded)
    };
    assert_eq!([A, B].map(excluded), [Some(1), None]);
    world.activate_protocol(3);
    world.activate_protocol(4);
    trial.run(&world);
    assert_eq!([A, B].map(excluded), [Some(1), Some(1)]);
}

#[test]
fn a_restored_recipient_learns_the_recalls_of_later_deliveries() {
    for cause in [Cause::NotPermitted, Cause::Ended] {
        let (mut world, trial) = applied();
        let backup = world.backup_of(B);
        trial.deliver(&world);
        if cause == Cause::Ended {
            ok(world[B].exchange.research.end(&trial.researcher, &trial.id));
        } else {
            world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), PATIENT, None)).unwrap();
        }
        (0..2).for_each(|_| trial.run(&world));
        world.restore_from(B, &backup);
        world.journal(B);
        trial.run(&world);
        let copy = trial.copies(&world).remove(0);
        assert_eq!((copy.state, copy.recall.map(|it| it.1)), (State::Closed(cause), Some(cause)));
    }
}

#[test]
fn a_project_that_is_newer_than_the_backup_returns_and_learns_its_recalls() {
    let (mut world, _) = applied();
    let backup = world.backup_of(B);
    let trial = Trial::apply(&world, B, "hospital-b", "zhou");
    trial.deliver(&world);
    world.restore_from(B, &backup);
    world.journal(B);
    trial.run(&world);
    assert_eq!((trial.stage(&world), trial.copies(&world)[0].state), (Stage::Approved, State::Ready));
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), PATIENT, None)).unwrap();
    trial.run(&world);
    assert_eq!(trial.copies(&world)[0].recall.map(|it| it.1), Some(Cause::NotPermitted));
}

#[test]
fn a_delivery_that_both_sides_lose_in_a_restore_is_recalled_and_repeated_only_if_permitted() {
    for (at, site) in [(A, "hospital-a"), (A, "township"), (B, "hospital-b")] {
        for opts_out in [false, true] {
            let mut world = if at == A { World::with_shared_node() } else { World::with_study() };
            if at == B {
                agree_on_research(&world);
            }
            world[A].store_quiet(slice(FIRST, 1));
            world.register(A);
            let trial = Trial::apply(&world, at, site, "chen");
            trial.consent(&world, PATIENT);
            let backups = [A, B].map(|node| (node, world.backup_of(node)));
            trial.deliver(&world);
            assert_eq!(trial.readable(&world), 1, "{site}");
            if opts_out {
                world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), PATIENT, None)).unwrap();
            }
            for (node, backup) in &backups {
                world.restore_from(*node, backup);
                world.journal(*node);
                world[*node].confirm_restrictions();
            }
            trial.run(&world);
            let recall = trial.copies(&world)[0].recall;
            assert_eq!((recall.map(|it| it.1), trial.readable(&world)), (Some(Cause::Restored), 0), "{site}");
            trial.deliver(&world);
            assert_eq!((trial.copies(&world)[0].recall, trial.readable(&world)), (recall, usize::from(!opts_out)));
        }
    }
}

#[test]
fn a_restore_recalls_no_delivery_that_the_backup_has() {
    let (mut world, trial) = delivered();
    let backup = world.backup_of(A);
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    trial.run(&world);
    assert_eq!(world[A].exchange.copies.select(|it| Some(it.recall)).unwrap(), [None]);
}

#[test]
fn a_project_of_a_false_time_ends() {
    let world = World::with_study();
    world.activate_protocol(3);
    world.activate_protocol(4);
    let earlier = Trial::apply(&world, A, "hospital-a", "li");
    world.commit_ahead(DAY_MS);
    let falsely_dated = Trial::apply(&world, A, "hospital-a", "wang");
    world.rewind();
    world.repair_false_time();
    let research = &world[A].exchange.research;
    let is_running = |it: Trial| research.is_running(&research.project(&it.researcher, &it.id).unwrap());
    assert_eq!([earlier, falsely_dated].map(is_running), [true, false]);
}
