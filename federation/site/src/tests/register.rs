//! The regulator's counts by month and site, their recomputation, and a hospital's view of its own.

use tessera_clinical::Grade;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_MEMBERSHIP, KIND_NOTHING};
use tessera_consensus::replica::SEALED;
use tessera_consensus::replica::keeping::ReplicaRole;
use tessera_consensus::{Hash, LedgerIndex, LedgerSize};
use tessera_federation::blind::{Binding, Chain, Part};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, BreakGlassPublic};
use tessera_federation::wire::v2::{self, BreakGlassReviewPublic, CaseStep, CaseStepPublic};
use tessera_federation::{BreakGlassId, ConsultationId};
use tessera_storage::engine::Batch;

use super::harness::{A, B, C, CLINIC, EXAMINED, REGULATOR, World, examined, ok, patient, site_id};
use super::statistics::register;
use crate::DAY_MS;
use crate::features::break_glass::UNSERVED;
use crate::features::measures::Measure::{self, *};
use crate::features::measures::{Measures, Source};
use crate::features::policy::PolicyDocument;
use crate::features::recognition::Choice;
use crate::features::register::{Cell, Checkpoint, Counted, NodeState, Snapshot, add_months};
use crate::features::registration::EraseStudy;
use crate::features::tallies::Tally;
use crate::ports::Runtime;

/// The tests begin on its 28th day.
const MAY: u32 = 202_605;
const JUNE: u32 = 202_606;
const YEAR: std::ops::RangeInclusive<u32> = 202_601..=202_612;

fn snapshot(world: &World, at: usize) -> Snapshot {
    world[at].register.snapshot(YEAR).unwrap().ready().expect("few entries")
}

/// The regulator's cell, which a recomputation must confirm.
#[track_caller]
fn cell(world: &World, month: u32, of: usize) -> Cell {
    let taken = snapshot(world, REGULATOR);
    recompute(world, &taken);
    taken.cells.get(&(month, world[of].site_id())).cloned().unwrap_or_default()
}

/// Returns how many marks it needed.
#[track_caller]
fn recompute(world: &World, taken: &Snapshot) -> u64 {
    let again = world[REGULATOR].register.recompute(taken.checkpoint, YEAR).unwrap().expect("the same root");
    assert_eq!(again.snapshot, *taken);
    again.marks_used
}

/// May's counts, which must be complete, and the same at the hospital.
#[track_caller]
fn counts<const N: usize>(world: &World, of: usize, measures: [Measure; N]) -> [u64; N] {
    let (cell, own, site) = (cell(world, MAY, of), snapshot(world, of), world[of].site_id());
    let of_ledger = |it: &Cell| Vec::from_iter(it.measures.iter().filter(|it| it.0.source() == Source::Ledger));
    assert!(own.cells.keys().all(|it| it.1 == site));
    assert_eq!(of_ledger(&own.cells[&(MAY, site)]), of_ledger(&cell));
    assert!(cell.partial.is_empty());
    measures.map(|it| cell.measures.get(it).expect("known"))
}

fn erase(world: &World) {
    let request = EraseStudy { study: EXAMINED.into(), reason: "asked".into() };
    ok(world[A].registration.erasure.erase(&world[A].caller(), request));
    world.commit_times(2);
}

/// Commits a tally about hospital A in May.
fn state(world: &World, author: usize, size: LedgerSize, count: (Measure, u64)) {
    let mut tally = Tally::of(world.now(), [((MAY, world[A].site_id()), Measures::from_iter([count]))]);
    tally.certified_size = size.0;
    let (node, regulator) = (&world[author], world[REGULATOR].host.credentials.sealing.public());
    let drafts = tally.drafts(&node.id(), &regulator, &mut node.host.runtime.rng());
    node.base.commands.enqueue(drafts, Batch::new()).unwrap();
    world.commit();
}

#[test]
fn a_study_counts_once_until_it_is_erased_and_earlier_snapshots_stay_reproducible() {
    let (mut world, measures) = (World::with_assessed_study(), [Registered, QualityChecked, QualityFailed]);
    world[A].store_quiet(examined(EXAMINED, 2, "胸部CT平扫"));
    world.publish(A);
    world.grade(EXAMINED, Grade::A);
    assert_eq!(counts(&world, A, measures), [1, 1, 0]);
    world.grade(EXAMINED, Grade::D);
    assert_eq!(counts(&world, A, measures), [1, 1, 1]);
    assert_eq!(counts(&world, C, measures), [0, 0, 0]);
    let before = snapshot(&world, REGULATOR);
    assert_eq!(recompute(&world, &before), 0);

    erase(&world);
    world.restart(REGULATOR);
    world.commit();
    assert_eq!(counts(&world, A, measures), [0, 0, 0]);
    assert_eq!(counts(&world, A, [RecordsWritten]), [2]);
    assert_eq!(snapshot(&world, REGULATOR).changed_since(before.checkpoint.size), [MAY]);
    assert_eq!(recompute(&world, &before), 2, "both revisions are erased");
    let forged = Checkpoint { root: Hash::blake3(&[]), ..before.checkpoint };
    assert_eq!(world[REGULATOR].register.recompute(forged, YEAR).unwrap(), None);
}

#[test]
fn a_record_that_was_erased_before_it_was_counted_leaves_no_doubt_and_its_prompt_stays() {
    let world = World::with_assessed_study();
    ok(world[B].recognition.checks.check(&world[B].caller(), &patient(1).reveal_command_form(), "CT-CHEST"));
    erase(&world);
    assert_eq!(counts(&world, A, [Registered, QualityChecked]), [0, 0]);
    assert_eq!(counts(&world, B, [Prompts, Decisions]), [1, 0]);
}

#[test]
fn what_cannot_be_known_is_not_zero() {
    let world = World::new();
    for (slot, month) in (0..).zip([MAY, 202_603, JUNE, 201_105]) {
        register(&world, A, slot, None, month, 1);
    }
    register(&world, B, 0, None, MAY, 1);
    world.executor.advance(5 * DAY_MS);
    world.commit();
    for (why, month, of, measure, expected) in [
        ("only its own record", MAY, A, Registered, (Some(1), false)),
        ("written in another's name", MAY, B, Registered, (None, false)),
        ("no entries", MAY, C, Registered, (Some(0), false)),
        ("protocol 1", MAY, C, Prompts, (None, false)),
        ("no tally", MAY, C, Avoided, (None, false)),
        ("the backlog", 202_603, A, Registered, (Some(1), true)),
        ("before the founding", 202_604, A, Registered, (None, false)),
        ("dated in the future", JUNE, A, Registered, (Some(0), false)),
    ] {
        let cell = cell(&world, month, of);
        assert_eq!((cell.measures.get(measure), cell.partial.contains(&measure)), expected, "{why}");
    }
    assert_eq!(snapshot(&world, REGULATOR).changed_since(LedgerSize(0)), [202_603, MAY]);
    let own = &snapshot(&world, A).cells[&(MAY, world[A].site_id())];
    assert_eq!(own.measures.get(Registered), None, "as under an earlier release, no mark was stored");
}

#[test]
fn a_month_no_longer_changes_once_its_studies_may_expire() {
    let (world, oldest) = (World::new(), add_months(MAY, -179));
    register(&world, A, 0, None, oldest, 1);
    world.executor.advance(5 * DAY_MS);
    world.commit();
    register(&world, A, 1, Some(0), JUNE, 1);
    let taken = world[REGULATOR].register.snapshot([oldest]).unwrap().ready().unwrap();
    assert_eq!(taken.cells[&(201_106, world[A].site_id())].measures.get(Registered), Some(1));
}

#[test]
fn a_countys_regulator_knows_only_the_public_counts_of_other_sites() {
    let world = World::with_study();
    (3..=4).for_each(|version| world.activate_protocol(version));
    let before = snapshot(&world, REGULATOR);
    let directory = "site,name,code,grade,telephone,city,county,alliances\nhospital-b,乙医院,,,,甲市,甲县,\n";
    world.enact(PolicyDocument::Directory, directory);
    let scopes = format!("node,name,city,county\n{},regulator,甲市,甲县\n", world[REGULATOR].id());
    world.enact(PolicyDocument::RegulatorScopes, &scopes);
    let known = [B, C].map(|of| [Registered, Emergencies].map(|it| cell(&world, MAY, of).measures.get(it)));
    assert_eq!(known, [[Some(0), Some(0)], [None, Some(0)]]);
    recompute(&world, &before);
}

#[test]
fn lateness_counts_against_the_site_that_had_the_case() {
    let [late, in_time] = [false, true].map(|is_in_time| CaseStep::Reported { fee_fen: 0, seconds: 1, is_in_time });
    let overdue = CaseStep::Overdue;
    for (why, steps, expected) in [
        ("in time", vec![(in_time, Some(B))], [[0, 0], [1, 0], [0, 0]]),
        ("never reported", vec![(overdue, Some(B))], [[0, 0], [1, 1], [0, 0]]),
        ("reported late", vec![(overdue, Some(B)), (late, Some(B))], [[0, 0], [1, 1], [0, 0]]),
        ("rescued", vec![(overdue, Some(B)), (late, Some(C))], [[0, 0], [1, 1], [1, 0]]),
        ("nobody had it", vec![(overdue, None), (late, Some(C))], [[1, 1], [0, 0], [1, 0]]),
        ("no overdue step", vec![(late, Some(B))], [[0, 0], [1, 1], [0, 0]]),
        ("a restore", vec![(overdue, Some(B)), (overdue, Some(C)), (late, Some(C))], [[0, 0], [1, 1], [1, 0]]),
    ] {
        let world = World::with_study();
        for (entry, (step, provider)) in (0..).zip(steps) {
            let public = CaseStepPublic {
                version: v2::VERSION,
                case: ConsultationId::from_bytes([1; 16]),
                entry,
                requester: world[A].site_id(),
                provider: provider.map(|at| world[at].site_id()),
                service: 0,
                month: MAY,
                at: world.now(),
                step,
                document: Hash::blake3(&[]),
            };
            world[A].enqueue(v2::CONSULTATION_STEP, public.to_bytes(), None);
        }
        world.commit();
        assert_eq!([A, B, C].map(|of| counts(&world, of, [ReportsDue, ReportsLate])), expected, "{why}");
    }
}

#[test]
fn each_party_reviews_an_emergency_in_any_order() {
    let (world, break_glass) = (World::with_study(), BreakGlassId::from_bytes([1; 16]));
    let (site, holder, at) = (world[B].site_id(), world[A].site_id(), world.now());
    let notice = BreakGlassPublic { version: v1::VERSION, break_glass, site, holder, at };
    let review = |by: usize| {
        let public = BreakGlassReviewPublic {
            version: v2::VERSION,
            break_glass,
            requester: world[B].site_id(),
            holder: world[A].site_id(),
            opened: at,
            is_by_holder: by == A,
            is_justified: true,
        };
        world[by].enqueue(v2::BREAK_GLASS_REVIEW, public.to_bytes(), None);
        world.commit();
        [A, B].map(|of| counts(&world, of, [Emergencies, EmergenciesUnreviewed]))
    };
    assert_eq!(review(A), [[0, 0], [0, 0]]);
    world[B].enqueue(v1::BREAK_GLASS, notice.to_bytes(), None);
    assert_eq!(review(A), [[1, 0], [1, 1]]);
    let before = snapshot(&world, REGULATOR);
    assert_eq!(review(B), [[1, 0], [1, 0]]);
    recompute(&world, &before);
}

#[test]
fn a_statement_keeps_what_the_ledger_said_then_and_key_counts_add_up() {
    let world = World::new();
    register(&world, A, 0, None, MAY, 1);
    let size = world[A].replica().size();
    state(&world, A, size, (NoneExisted, 9));
    register(&world, A, 1, None, MAY, 1);
    state(&world, A, size, (NoneExisted, 1));
    register(&world, A, 2, None, MAY, 1);
    for (author, sum, is_partial) in [(A, 5, true), (B, 10, true), (B, 10, true), (C, 15, false)] {
        state(&world, author, size, (KeyRequests, 5));
        let cell = cell(&world, MAY, A);
        assert_eq!((cell.measures.get(KeyRequests), cell.partial.contains(&KeyRequests)), (Some(sum), is_partial));
    }
    let Cell { measures, statement, .. } = cell(&world, MAY, A);
    let statement = statement.unwrap();
    assert_eq!(measures.get(NoneExisted), Some(1));
    let registered = [statement.ledger_then, statement.ledger_on_arrival, measures].map(|it| it.get(Registered));
    assert_eq!(registered, [1, 2, 3].map(Some));
}

#[test]
fn each_month_keeps_its_nodes_as_they_were() {
    let world = World::with_study();
    let clinic = |month: u32| {
        let nodes = snapshot(&world, REGULATOR).nodes.remove(&month).unwrap();
        nodes.into_iter().find(|it| it.id == world[CLINIC].id())
    };
    let (in_may, removal) = (clinic(MAY), Proposed::new([9; 16], Change::Remove(world[CLINIC].id())).to_bytes());
    world.executor.advance(5 * DAY_MS);
    world[CLINIC].enqueue_filler(1);
    world[A].enqueue(KIND_MEMBERSHIP, removal.clone(), None);
    world.commit();
    let (proposed, last_entry) = (snapshot(&world, REGULATOR), world.now());
    world[B].enqueue(KIND_MEMBERSHIP, removal, None);
    world.commit();
    assert_eq!(clinic(JUNE).map(|it| (it.last_entry, it.left)), Some((Some(last_entry), Some(world.now()))));
    world.executor.advance(30 * DAY_MS);
    world.commit();
    assert_eq!((clinic(MAY), clinic(202_607)), (in_may, None));
    assert_eq!(proposed.as_of(MAY).0, 1_780_243_200_000, "midnight in China");
    recompute(&world, &proposed);
    let june = world[REGULATOR].register.snapshot([JUNE]).unwrap().ready().unwrap();
    assert_eq!(world[REGULATOR].register.recompute(june.checkpoint, [JUNE]).unwrap().unwrap().snapshot, june);
}

#[test]
fn a_register_says_that_it_is_behind_or_missed_pruned_entries_and_rests_when_idle() {
    let world = World::new();
    world[A].record_grant(&patient(1));
    world.commit_filler(crate::features::register::OUTSTANDING_MAX + 1);
    let (node, certified) = (&world[CLINIC], world[CLINIC].replica().certified_size());
    assert_eq!(node.register.snapshot(YEAR).unwrap(), Counted::CatchingUp { counted: LedgerSize(0), certified });
    assert!(node.replica().thin_out(ReplicaRole::Full, &node.id(), certified).unwrap());
    while node.register.count_page().unwrap() {}
    world.commit();
    let written = node.base.store.engine().durable();
    assert_eq!(snapshot(&world, CLINIC).cells[&(MAY, node.site_id())].measures.get(Emergencies), None);
    assert_eq!(node.base.store.engine().durable().number(), written.number());
}

#[test]
fn pruning_what_is_counted_leaves_no_gap_even_after_a_restart() {
    let mut world = World::new();
    world.commit_filler(tessera_consensus::replica::keeping::BUNDLE);
    assert_eq!(ok(world[CLINIC].register.save_counts()), LedgerSize(0));
    let measures = |world: &World| snapshot(world, CLINIC).cells[&(MAY, world[CLINIC].site_id())].measures.clone();
    let before = measures(&world);
    let counted = ok(world[CLINIC].register.save_counts());
    assert!(world[CLINIC].replica().thin_out(ReplicaRole::Full, &world[CLINIC].id(), counted).unwrap());
    world.restart(CLINIC);
    world.commit();
    assert_eq!(measures(&world), before);
}

#[test]
fn generated_cells_are_read_back_after_a_restart() {
    let (mut world, site) = (World::new(), site_id("generated"));
    let node = NodeState::new(world[A].id(), "generated".into(), vec![site.clone()], world.now());
    let measures = Measures::from_iter([(Registered, 7), (Avoided, 2)]);
    world[REGULATOR].register.fill(202_602, vec![node], [(site.clone(), measures)]).unwrap();
    world.restart(REGULATOR);
    world.commit();
    let cell = &snapshot(&world, REGULATOR).cells[&(202_602, site)];
    assert_eq!([Registered, Avoided, Prompts].map(|it| cell.measures.get(it)), [7, 2, 0].map(Some));
}

#[test]
fn no_failure_among_a_backlogs_checked_studies_is_a_known_zero() {
    let world = World::new();
    let cells =
        [(A, QualityChecked), (B, Registered)].map(|(at, it)| (world[at].site_id(), Measures::from_iter([(it, 7)])));
    world[REGULATOR].register.fill(202_602, Vec::new(), cells).unwrap();
    let cells = snapshot(&world, REGULATOR).cells;
    let failed = [A, B].map(|at| cells[&(202_602, world[at].site_id())].measures.get(QualityFailed));
    assert_eq!(failed, [Some(0), None]);
}

#[test]
fn a_month_runs_again_when_the_zone_moves_back_into_it() {
    let (world, settings) = (World::with_study(), PolicyDocument::RecognitionSettings);
    let midnight_in_china = 1_780_243_200_000;
    world.executor.advance(midnight_in_china - world.now().0);
    world.commit_times(2);
    world.enact(settings, &settings.default_text().replace("utc_offset_hours = 8", "utc_offset_hours = 0"));
    world[CLINIC].enqueue_filler(1);
    world.commit();
    let taken = snapshot(&world, REGULATOR);
    let last_entry = taken.nodes[&MAY].iter().filter_map(|it| it.last_entry).max();
    assert_eq!((taken.month(), last_entry), (MAY, Some(world.now())));
    recompute(&world, &taken);
}

#[test]
fn a_prompt_counts_one_decision_however_often_it_is_corrected() {
    let world = World::with_assessed_study();
    let (recognition, doctor) = (&world[B].recognition, world[B].caller());
    let prompt = ok(recognition.checks.check(&doctor, &patient(1).reveal_command_form(), "CT-CHEST")).prompt.unwrap();
    for reason in ["01", "02"] {
        let choice = Choice { reason: Some(reason.into()), ..Choice::default() };
        ok(recognition.decisions.correct(&doctor, &prompt.id.to_string(), choice));
        world.commit_times(2);
        assert_eq!(counts(&world, B, [Prompts, Decisions]), [1, 1]);
    }
}

#[test]
fn a_withdrawn_study_leaves_its_month_and_its_next_record_is_new() {
    let world = World::new();
    let counted = || [Registered, RecordsWritten].map(|it| cell(&world, MAY, A).measures.get(it).unwrap());
    register(&world, A, 0, None, MAY, 1);
    let (key, site) = (ok(world[A].base.keys.for_writing(&patient(1))), world[A].site_id());
    let [tag, of] = [v1::AMENDMENT, v1::STUDY].map(|kind| key.tag(Chain::Site { site: &site, kind }, 0));
    let public = AmendmentPublic { version: v1::VERSION, tag, of, kind: v1::WITHDRAW, presence: None };
    let sealed =
        key.seal(Binding::tag(v1::AMENDMENT, Part::Details, &tag), b"details", &mut world[A].host.runtime.rng());
    world[A].enqueue(v1::AMENDMENT, public.to_bytes(), Some(sealed.to_bytes()));
    world.commit();
    assert_eq!(counted(), [0, 1]);
    register(&world, A, 1, None, MAY, 1);
    assert_eq!(counted(), [1, 2]);
}

/// Hospital B opens a case at hospital A.
fn open_emergency(world: &World, id: u8) -> BreakGlassPublic {
    let (break_glass, site, holder) = (BreakGlassId::from_bytes([id; 16]), world[B].site_id(), world[A].site_id());
    let notice = BreakGlassPublic { version: v1::VERSION, break_glass, site, holder, at: world.now() };
    world[B].enqueue(v1::BREAK_GLASS, notice.to_bytes(), None);
    world.commit();
    notice
}

#[test]
fn a_holder_need_not_review_an_emergency_that_it_never_served() {
    let world = World::with_study();
    let [notice, _] = [1, 2].map(|id| open_emergency(&world, id));
    let counted = || [A, B].map(|of| counts(&world, of, [Emergencies, EmergenciesUnreviewed]));
    for (author, at_holder) in [(A, [2, 2]), (B, [1, 1]), (B, [1, 1])] {
        world[author].enqueue(KIND_NOTHING, [UNSERVED, notice.to_bytes().as_slice()].concat(), None);
        world.commit();
        assert_eq!(counted(), [at_holder, [2, 2]]);
    }
    let BreakGlassPublic { break_glass, site: requester, holder, at: opened, .. } = notice;
    let (version, is_by_holder, is_justified) = (v2::VERSION, true, true);
    let review = BreakGlassReviewPublic { version, break_glass, requester, holder, opened, is_by_holder, is_justified };
    world[A].enqueue(v2::BREAK_GLASS_REVIEW, review.to_bytes(), None);
    world.commit();
    assert_eq!(counted(), [[2, 1], [2, 2]], "only its answer was lost");
}

#[test]
fn an_emergency_from_before_reviews_reached_the_ledger_accuses_nobody() {
    let world = World::new();
    open_emergency(&world, 1);
    world.activate_protocol(2);
    assert_eq!([Emergencies, EmergenciesUnreviewed].map(|it| cell(&world, MAY, B).measures.get(it)), [Some(1), None]);
}

#[test]
fn a_missing_body_holds_the_figures_at_the_entry_before_it_for_a_day() {
    let world = World::new();
    register(&world, A, 0, None, MAY, 1);
    let (replica, mut batch) = (world[REGULATOR].replica(), Batch::new());
    let size = replica.size();
    register(&world, A, 1, None, MAY, 1);
    batch.delete(SEALED, size.0.to_be_bytes());
    replica.engine().submit(batch).unwrap();
    assert_eq!(cell(&world, MAY, A).measures.get(Registered), Some(1));
    world.commit_filler(crate::features::register::OUTSTANDING_MAX + 1);
    assert!(!world[REGULATOR].register.count_page().unwrap());
    assert_eq!(snapshot(&world, REGULATOR).checkpoint.size, size);
    world.executor.advance(DAY_MS);
    world.commit();
    while world[REGULATOR].register.count_page().unwrap() {}
    assert!(cell(&world, MAY, A).partial.contains(&Registered));
}

#[test]
fn a_regulator_knows_only_public_counts_from_before_its_admission() {
    let mut world = World::with_study();
    world.executor.advance(5 * DAY_MS);
    world.commit();
    world.admit_regulator();
    let known = [MAY, JUNE].map(|month| [Registered, RecordsWritten].map(|it| cell(&world, month, A).measures.get(it)));
    assert_eq!(known, [[None, Some(1)], [Some(0), Some(0)]]);
}

#[test]
fn a_regulator_that_catches_up_awaits_the_bodies_of_old_entries_for_one_hour_in_all() {
    let world = World::new();
    register(&world, A, 0, None, MAY, 1);
    let (replica, mut batch) = (world[REGULATOR].replica(), Batch::new());
    let indexes = [1, 2, 3].map(|slot| {
        let index = LedgerIndex(replica.size().0);
        register(&world, A, slot, None, MAY, 1);
        batch.delete(SEALED, index.0.to_be_bytes());
        index
    });
    let late = replica.bodies(&indexes[..1], usize::MAX).unwrap().remove(0);
    replica.engine().submit(batch).unwrap();
    let counted = || {
        let cell = cell(&world, MAY, A);
        (cell.measures.get(Registered), cell.partial.contains(&Registered))
    };
    world.executor.advance(2 * DAY_MS);
    assert_eq!(counted(), (Some(1), false), "still behind");
    world.commit();
    assert_eq!(counted(), (Some(1), false), "just caught up");
    let mut batch = Batch::new();
    batch.put(SEALED, late.index.0.to_be_bytes(), late.sealed);
    replica.engine().submit(batch).unwrap();
    assert_eq!(counted(), (Some(2), false));
    world.executor.advance(DAY_MS / 24);
    world.commit();
    assert_eq!(counted(), (Some(2), true));
    assert_eq!(snapshot(&world, REGULATOR).checkpoint.size, replica.certified_size());
}

#[test]
fn after_a_move_a_sites_counts_stay_and_only_its_new_node_states_more() {
    let world = World::with_assessed_study();
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    let (site, from, to) = (world[A].site_id(), world[A].id(), world[CLINIC].id());
    state(&world, A, world[A].replica().size(), (Avoided, 2));
    world.vote_for(&Change::MoveSite { site, from, to, custodian: None }, &[A, B, CLINIC]);
    for (author, stated, expected) in [(A, 9, 2), (CLINIC, 3, 3)] {
        state(&world, author, world[A].replica().size(), (Avoided, stated));
        let measures = cell(&world, MAY, A).measures;
        assert_eq!([Registered, Avoided].map(|it| measures.get(it)), [Some(1), Some(expected)]);
    }
}
