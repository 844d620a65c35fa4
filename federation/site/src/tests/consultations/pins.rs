//! Pinned evidence. Hospital A requests and holds, and hospital B reads three images, of which one is a key image.

use rand::{Rng, SeedableRng};
use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::membership::Change;
use tessera_consensus::wire::encode;
use tessera_federation::wire::Format;
use tessera_policy::Uid;

use super::*;
use crate::DAY_MS;
use crate::catalogue::copies::CopyId;
use crate::catalogue::{self, Retirement, evidence, quarantine};
use crate::features::audit::AuditFilter;
use crate::features::consultation::Appraisal;
use crate::features::consultation::pins::{Lane, Promise, Reading};
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::features::pinned_evidence::Place::{self, AtHolder, Here, PinnedHere, Unavailable};
use crate::features::pinned_evidence::wire::{Answer, EVIDENCE, Occasion, Question, Wanted};
use crate::features::registration::EraseStudy;
use crate::features::retention::Target;
use crate::tests::harness::{error_code, patient, site_id};

fn propose(world: &World, purpose: Purpose) -> Result<ContractId> {
    let (with, purposes) = (vec![world[B].site_id()], vec![purpose]);
    let terms = ProposeContract { with, purposes, offline_ms: 96 * HOUR_MS, days: 365 };
    let proposed = world.while_committing(world[A].contracts.propose_with_pinned_evidence(&world[A].caller(), terms));
    proposed.map(|it| it.terms.contract)
}

impl World {
    /// Protocol 2 must be active.
    pub(crate) fn agree_to_pins(&self) -> ContractId {
        [3, 4].into_iter().for_each(|version| self.activate_protocol(version));
        let id = propose(self, Purpose::Consultation).unwrap();
        self.while_committing(self[B].contracts.agree(&self[B].caller(), id)).map(|_| id).unwrap()
    }

    /// A case whose expert has not fetched the study yet.
    pub(crate) fn routed_case(&self, study: &str) -> (String, Caller) {
        self.enrol(B, "auditor,A,chief,county,3A,permanent,permanent,chest,9");
        let id = self.requested_case(study);
        self.settle_cases();
        let expert = self[B].signed_in("auditor", Role::Radiologist);
        self.accept_outline(B, &expert, &id);
        (id, expert)
    }

    pub(crate) fn sign_with_key_image(&self, study: &str, (id, expert): (&str, &Caller)) {
        let (service, mut mark) = (&self[B].exchange.consultations, marks::key_image("k", study, 1));
        mark.seen.image.instance = Uid::parse(&scan(study, 1, "").sop_instance).unwrap();
        ok(service.change_marks(expert, id, Some(mark), None));
        assert!(ok(service.submit(expert, id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
        self.settle_cases();
    }

    /// Lets days pass, and then runs hospital B's workers.
    pub(crate) fn run_pins(&self, days: u64) {
        self.executor.advance(days * DAY_MS);
        self.commit_times(2);
        ok(self[B].retention.hold_disputes());
        for lane in [Lane::Routine, Lane::Returns] {
            ok(self[B].pinned_evidence().round(lane));
        }
    }

    pub(crate) fn evidence_at(&self, node: usize, id: &str) -> Vec<(Place, u32)> {
        let case = self[node].exchange.consultations.book.get(&id.parse().unwrap()).unwrap().unwrap();
        let all = self[node].pinned_evidence().locations(&self[node].caller(), &case).unwrap();
        all.iter().map(|it| (it.place, it.objects_here)).collect()
    }

    /// Hospital B places a hold on a case, which fetches its images back.
    pub(crate) fn reclaimed(&self, id: &str) -> Vec<(Place, u32)> {
        ok(self[B].retention.place_hold(&self[B].caller(), Target::Case(id.into()), "纠纷"));
        self.run_pins(0);
        self.evidence_at(B, id)
    }
}

struct Scene {
    world: World,
    id: String,
    expert: Caller,
    contract: ContractId,
}

fn with_chest() -> World {
    let world = World::with_study();
    (1..=3).for_each(|number| world[A].store_quiet(scan(CHEST, number, "胸部CT平扫")));
    world.register(A);
    world
}

impl Scene {
    fn reported() -> Self {
        let world = with_chest();
        let (contract, (id, expert)) = (world.agree_to_pins(), world.assigned_case(CHEST, &[]));
        world.sign_with_key_image(CHEST, (&id, &expert));
        Self { world, id, expert, contract }
    }

    fn dropped() -> Self {
        let this = Self::reported();
        assert_eq!([0, 6, 1].map(|days| this.after(days)), [(Here, 3), (Here, 3), (AtHolder, 1)]);
        this
    }

    fn after(&self, days: u64) -> (Place, u32) {
        self.world.run_pins(days);
        self.world.evidence_at(B, &self.id)[0]
    }

    fn end_contract(&self) {
        self.world.while_committing(self.world[A].contracts.end(&self.world[A].caller(), self.contract)).unwrap();
    }

    fn dispute(&self) {
        ok(self.world[B].exchange.consultations.appraise(&self.expert, &self.id, Appraisal::Dispute, "投诉"));
    }

    fn lose_image(&self) {
        let object = catalogue::object(self.world[A].base.catalogue.view(), &scan(CHEST, 2, "").sop_instance);
        lock(&self.world[A].host.lost_objects).push(object.unwrap().unwrap().hash);
    }

    fn cut_off(&self, is_cut_off: bool) {
        *lock(&self.world.network.cut_off) = is_cut_off.then(|| self.world[A].id()).into_iter().collect();
    }

    fn promise(&self) -> Promise {
        self.world[A].exchange.consultations.book.pins_of(&self.id.parse().unwrap()).unwrap().remove(0).promise
    }
}

#[test]
fn the_reader_keeps_the_images_until_the_holder_has_a_backup_from_after_the_pin() {
    let (scene, backup) = (Scene::reported(), std::sync::Arc::new(std::sync::Mutex::new(UnixMillis(0))));
    let shared = backup.clone();
    scene.world[A].pinned_evidence().attach_backups(move || *lock(&shared));
    assert_eq!([0, 8].map(|days| scene.after(days)), [(Here, 3); 2]);
    for (later_ms, expected) in [(0, (Here, 3)), (1, (AtHolder, 1))] {
        *lock(&backup) = scene.promise().since.plus_ms(later_ms);
        assert_eq!(scene.after(1), expected);
    }
}

#[test]
fn the_option_needs_protocol_4_and_both_parties() {
    let world = with_chest();
    assert_eq!(error_code(propose(&world, Purpose::Consultation)), Some("contract.cannot_pin"));
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    assert_eq!(error_code(propose(&world, Purpose::Treatment)), Some("contract.cannot_pin"));
    let contract = propose(&world, Purpose::Consultation).unwrap();
    let (earlier, expert) = world.assigned_case(CHEST, &[]);
    world.sign_with_key_image(CHEST, (&earlier, &expert));

    world.while_committing(world[B].contracts.agree(&world[B].caller(), contract)).unwrap();
    let later = world.fetched_case(CHEST, &[], &expert);
    world.sign_with_key_image(CHEST, (&later, &expert));
    [0, 7].into_iter().for_each(|days| world.run_pins(days));
    let exported = |id: &str| ok(world[B].exchange.consultations.evidence_copies(&expert, id)).concat().len();
    assert_eq!([exported(&earlier), exported(&later)], [3, 1]);
    assert_eq!(evidence::hashes(world[B].base.catalogue.view(), CHEST).unwrap().len(), 3, "the earlier case's bytes");
}

#[test]
fn a_dispute_brings_the_images_back_after_the_contract_has_ended() {
    let scene = Scene::dropped();
    let (world, id) = (&scene.world, &scene.id);
    assert_eq!(quarantine::discarded(world[B].base.catalogue.view(), 9).unwrap().len(), 2);
    assert_eq!(world.evidence_at(A, id), [(PinnedHere, 3)]);
    scene.end_contract();
    assert_eq!(error_code(ready(world[B].pinned_evidence().reclaim(&scene.expert, id))), Some("consultation.invalid"));
    scene.dispute();
    assert_eq!([0, 400].map(|days| scene.after(days)), [(Here, 3); 2]);
    for node in [&world[A], &world[B]] {
        let trail = ok(node.users.audit.search(&node.caller(), AuditFilter { limit: 99, ..AuditFilter::default() }));
        assert_eq!(trail.records.iter().filter(|it| it.event.detail.starts_with("pinned evidence")).count(), 1);
    }
}

#[test]
fn everything_returns_from_a_holder_that_is_about_to_leave() {
    for (scene, away) in [(Scene::reported(), 0), (Scene::dropped(), 1)] {
        let node = &scene.world[B];
        let left =
            |holder: usize| ok(node.pinned_evidence().reclaim_from(&node.caller(), &scene.world[holder].site_id()));
        assert_eq!([left(C), left(A)], [0, away]);
        assert_eq!(([0, 7].map(|days| scene.after(days)), left(A)), ([(Here, 3); 2], 0));
    }
}

fn removal_obstacle(world: &World, at: usize, leaving: usize) -> String {
    let why = ok(world[at].pinned_evidence().removal_obstacle(&world[at].caller(), &world[leaving].id()));
    why.map(|it| it.to_string()).unwrap_or_default()
}

#[test]
fn neither_party_is_removed_until_the_evidence_is_back() {
    let scene = Scene::dropped();
    let (world, reader) = (&scene.world, &scene.world[B]);
    scene.end_contract();
    let obstacles = || [(B, A), (C, A), (C, B)].map(|(at, leaving)| removal_obstacle(world, at, leaving));
    assert_eq!(removal_obstacle(world, B, CLINIC), "");
    for _ in 0..2 {
        assert!(obstacles().iter().all(|it| it.contains("reclaim-evidence --from hospital-a")));
        ok(reader.pinned_evidence().reclaim_from(&reader.caller(), &world[A].site_id()));
    }
    assert_eq!(scene.after(0), (Here, 3));
    assert_eq!(obstacles(), [""; 3]);
}

#[test]
fn a_silent_party_is_removed_only_once_it_is_suspended() {
    let world = with_chest();
    world.agree_to_pins();
    let (with, purposes, clinic) = (vec![world[CLINIC].site_id()], vec![Purpose::Consultation], &world[CLINIC]);
    let terms = ProposeContract { with, purposes, offline_ms: 96 * HOUR_MS, days: 365 };
    let proposed = world.while_committing(world[A].contracts.propose_with_pinned_evidence(&world[A].caller(), terms));
    let is_warned = || world[A].pinned_evidence().removal_warning(&clinic.id()).unwrap().is_some();
    assert!(!is_warned());
    world.while_committing(clinic.contracts.agree(&clinic.caller(), proposed.unwrap().terms.contract)).unwrap();
    *lock(&world.network.cut_off) = [clinic.id()].into_iter().collect();
    assert!(removal_obstacle(&world, A, CLINIC).contains("does not say"));
    world.vote_for(&Change::Suspend(clinic.id()), &[A, B]);
    assert!(removal_obstacle(&world, A, CLINIC).is_empty() && is_warned());
}

#[test]
fn a_reader_that_is_restored_to_any_stage_gets_the_images_back() {
    for stage in 0..3 {
        let mut scene = Scene::reported();
        let backups = [0, 7, 0].map(|days| (scene.world[B].host.disk.image(), scene.after(days)).0);
        scene.world.roll_back(B, &backups[stage]);
        scene.world.reconcile();
        assert_eq!([0, 7].map(|days| scene.after(days))[1], (AtHolder, 1), "stage {stage}");
        assert_eq!(scene.world.reclaimed(&scene.id), [(Here, 3)], "stage {stage}");
    }
}

#[test]
fn images_that_the_reader_lost_before_the_drop_are_reclaimed_too() {
    let scene = Scene::reported();
    let (world, reader) = (&scene.world, &scene.world[B]);
    scene.after(0);
    lock(&reader.host.lost_objects).extend(evidence::hashes(reader.base.catalogue.view(), CHEST).unwrap());
    assert_eq!(ok(reader.pinned_evidence().reclaim_from(&reader.caller(), &world[A].site_id())), 1);
    assert_eq!(world.evidence_at(B, &scene.id), [(Place::Returning, 0)]);
}

#[test]
fn nothing_is_dropped_while_anything_speaks_against_it() {
    fn hold(node: &Node, target: Target) {
        ok(node.retention.place_hold(&node.caller(), target, "纠纷"));
    }
    let obstacles: [fn(&Scene); 8] = [
        |it| hold(&it.world[B], Target::Case(it.id.clone())),
        |it| hold(&it.world[B], Target::Study(CHEST.into())),
        |it| hold(&it.world[B], Target::Patient(patient(1).reveal_command_form())),
        |it| hold(&it.world[A], Target::Study(CHEST.into())),
        |it| it.cut_off(true),
        Scene::dispute,
        Scene::end_contract,
        Scene::lose_image,
    ];
    for (number, obstacle) in obstacles.into_iter().enumerate() {
        let scene = Scene::reported();
        scene.after(0);
        obstacle(&scene);
        assert_eq!([7, 7].map(|days| scene.after(days)), [(Here, 3); 2], "obstacle {number}");
    }
}

#[test]
fn the_version_that_was_read_outlasts_every_change_of_the_study() {
    for scene in [Scene::reported(), Scene::dropped()] {
        let (world, node) = (&scene.world, &scene.world[A]);
        let read = catalogue::objects_of(node.base.catalogue.view(), CHEST, None).unwrap();
        let rejected = [read[1].description.sop_instance.clone()];
        node.base.catalogue.retire_objects(CHEST, &rejected, Retirement::Withdrawn, 1).map(drop).unwrap();
        node.store_quiet(scan(CHEST, 4, "胸部CT平扫"));
        let action = IdentityAction::Move {
            study: CHEST.into(),
            patient_id: "2".into(),
            issuer: None,
            attributes: Default::default(),
        };
        ok(node.identity.review.decide(
            &node.caller(),
            IdentityDecision { action, reason: "选错".into() },
            Arc::new(drop),
        ));
        (0..2).for_each(|_| world.register(A));
        ok(node.registration.erasure.erase(&node.caller(), EraseStudy { study: CHEST.into(), reason: "asked".into() }));
        world.settle_cases();
        assert_eq!([0, 7].map(|days| scene.after(days))[1], (AtHolder, 1));
        assert_eq!(world.reclaimed(&scene.id), [(Here, 3)]);
        let returned = evidence::hashes(world[B].base.catalogue.view(), CHEST).unwrap();
        assert_eq!(returned, read.iter().map(|it| it.hash).collect());
    }
}

#[test]
fn the_holder_deletes_a_pin_only_once_its_reader_has_stopped_renewing_it() {
    let scene = Scene::dropped();
    let (world, node) = (&scene.world, &scene.world[A]);
    node.add_approvers();
    let left = || {
        node.carry_out(&node.preview(15));
        evidence::hashes(node.base.catalogue.view(), CHEST).unwrap().len()
    };
    assert_eq!((scene.after(16 * 366), left()), ((AtHolder, 1), 3));
    world.executor.advance(4 * 366 * DAY_MS);
    world.commit_times(2);
    assert_eq!(left(), 0);
}

#[test]
fn a_restored_holder_pins_again_even_without_the_contract() {
    let mut scene = Scene::reported();
    let backup = scene.world[A].host.disk.image();
    scene.after(0);
    scene.world.roll_back(A, &backup);
    assert_eq!([7, 7].map(|days| scene.after(days)), [(Here, 3), (AtHolder, 1)], "the week begins again");
    scene.end_contract();
    scene.world.roll_back(A, &backup);
    assert_eq!(scene.world.evidence_at(A, &scene.id), []);
    scene.world.reconcile();
    assert_eq!((scene.after(0), scene.world.evidence_at(A, &scene.id)), ((AtHolder, 1), vec![(PinnedHere, 3)]));
    assert_eq!(scene.world.reclaimed(&scene.id), [(Here, 3)]);
}

#[test]
fn a_holder_pins_again_what_it_pinned_since_its_point() {
    let mut scene = Scene::reported();
    scene.world.tell_points();
    let backup = scene.world.backup_of(A);
    assert_eq!([0, 7].map(|days| scene.after(days)), [(Here, 3), (AtHolder, 1)]);
    scene.world.restore_with_points(A, &backup);
    assert!(scene.world.point_at(A, B).is_some());
    assert_eq!(scene.world.evidence_at(A, &scene.id), []);
    scene.world.reconcile();
    scene.after(0);
    assert_eq!(scene.world.evidence_at(A, &scene.id), [(PinnedHere, 3)]);
}

#[test]
fn the_reader_says_when_the_holder_cannot_serve_and_takes_no_wrong_bytes() {
    let scene = Scene::dropped();
    let (world, service) = (&scene.world, scene.world[B].pinned_evidence());
    let findings = || service.findings(&world[B].caller()).unwrap().len();
    scene.cut_off(true);
    assert_eq!((scene.after(366), findings()), ((Unavailable, 1), 0));
    assert_eq!((scene.after(1), findings()), ((Unavailable, 1), 1));
    scene.cut_off(false);
    assert_eq!((scene.after(1), findings()), ((AtHolder, 1), 0));
    scene.lose_image();
    assert_eq!((world.reclaimed(&scene.id), findings()), (vec![(Unavailable, 2)], 1));
    assert_eq!(world.evidence_at(A, &scene.id), [(Unavailable, 2)]);
    lock(&world[A].host.lost_objects).clear();
    ok(service.reclaim(&scene.expert, &scene.id));
    assert_eq!((scene.after(0), findings()), ((Here, 3), 0));
}

#[test]
fn only_the_holders_pin_of_what_was_read_counts_and_only_its_reader_is_served() {
    let scene = Scene::dropped();
    let (world, promise) = (&scene.world, scene.promise());
    let other = Reading { reader: world[C].site_id(), ..promise.reading.clone() };
    for (signer, signed, counts) in [
        (A, promise.clone(), true),
        (C, promise.clone(), false),
        (A, Promise { content: [0; 32], ..promise.clone() }, false),
        (A, Promise { until: world.now(), ..promise.clone() }, false),
        (A, Promise { reading: other.clone(), ..promise.clone() }, false),
    ] {
        let signature = world[signer].outbox().sign_evidence_pin(&encode(&signed));
        let pin = world[B].pinned_evidence().verified_pin(&promise.reading, Answer::Pinned(signed.into(), signature));
        assert_eq!(pin.unwrap().is_some(), counts);
    }
    world[A].store_quiet(scan(CHEST, 4, "胸部CT平扫"));
    for (from, reading, number, is_served) in [
        (B, &promise.reading, 2, true),
        (B, &promise.reading, 4, false),
        (C, &promise.reading, 2, false),
        (C, &other, 2, false),
    ] {
        let instance = Uid::parse(&scan(CHEST, number, "").sop_instance).unwrap();
        let question = Question::About(reading.clone().into(), Wanted::Piece { user: "u".into(), instance, offset: 0 });
        let lane = (world[from].site_id(), world[A].site_id(), EVIDENCE);
        let answer = ready(world[from].exchange.messages.ask(lane, question.to_bytes()));
        assert_eq!(matches!(answer, Ok(Answer::Piece(_))), is_served);
    }
}

#[test]
fn one_site_has_every_image_through_crashes_and_outages() {
    for seed in 0..6 {
        let (mut scene, mut rng) = (Scene::reported(), rand_chacha::ChaCha8Rng::seed_from_u64(seed));
        for _ in 0..16 {
            match rng.random_range(0..5) {
                0 => scene.world.restart(A),
                1 => scene.world.restart(B),
                2 => scene.cut_off(rng.random()),
                _ => scene.world.run_pins(rng.random_range(0..8)),
            }
            let all = [A, B].map(|node| scene.world.evidence_at(node, &scene.id)).concat();
            assert!(all.iter().any(|it| it.1 == 3), "seed {seed}");
        }
        scene.cut_off(false);
        assert_eq!(scene.world.reclaimed(&scene.id), [(Here, 3)], "seed {seed}");
    }
}

#[test]
fn the_formats_are_frozen() {
    let version =
        CopyId { holder: site_id("aa"), record: tessera_federation::RecordId::from_bytes([2; 16]), revision: 3 };
    let case = tessera_federation::ConsultationId::from_bytes([1; 16]);
    let reading = Reading { case, reader: site_id("bb"), study: "1.2".into(), version };
    let named = [&[1; 16][..], b"\x02bb\x031.2\x02aa", &[2; 16], &[3]].concat();
    assert_eq!(reading.copy().record.as_bytes()[..], blake3::hash(&named).as_bytes()[..16]);
    let promise =
        Promise { reading: reading.clone(), content: [4; 32], objects: 5, since: UnixMillis(6), until: UnixMillis(7) };
    assert_eq!(encode(&promise), [&named[..], &[4; 32], &[5, 6, 7]].concat());
    let wanted = Wanted::Pin {
        contract: ContractId::from_bytes([8; 16]),
        hashes: [[9; 32]].into(),
        occasion: Occasion::Relying,
    };
    assert_eq!(
        Question::About(reading.into(), wanted).to_bytes(),
        [&[0][..], &named[..], &[0], &[8; 16], &[1], &[9; 32], &[2]].concat()
    );
    assert_eq!(Question::Reliance(site_id("aa")).to_bytes(), b"\x01\x02aa");
    assert_eq!(Answer::Relies(true).to_bytes(), [5, 1]);
    assert_eq!([Answer::Busy, Answer::Later, Answer::Refused].map(|it| it.to_bytes()[0]), [2, 3, 4]);
}
