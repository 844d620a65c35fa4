//! One site of a node cannot use up its siblings' share of a limit.

use tessera_clinical::Day;
use tessera_policy::Role;

use super::harness::{A, HOUR_MS, World, error_code, image_of, ok, patient, ready, site_id};
use crate::catalogue::Description;
use crate::features::accounts::{Employee, ImportOptions, NewToken};
use crate::features::encounters::OpenEncounter;
use crate::patient_keys::Priority;
use crate::shares::{Level, Limit, Shares};
use crate::{Caller, DAY_MS};

#[test]
fn the_first_site_can_take_most_and_every_other_still_gets_its_part() {
    let world = World::new();
    for (sites, max, first, other) in
        [(1, 1_000, 1_000, 0), (2, 1_000, 900, 50), (31, 20_000, 18_016, 64), (64, 128, 64, 1)]
    {
        let (shares, mut total) = (Shares::new(sites, world[A].base.ports.runtime.clone()), 0);
        for number in 0..sites {
            let site = site_id(&format!("site-{number}"));
            let fits = |own: &usize| shares.require(Limit::Devices, &site, *own, total + own, max).is_ok();
            let taken = (1..=max - total).take_while(fits).count();
            assert_eq!(taken, if number == 0 { first } else { other }, "{number} of {sites}");
            total += taken;
        }
        assert_eq!(shares.warnings().len(), usize::from(sites > 1));
        world.executor.advance(HOUR_MS);
        assert!(shares.warnings().is_empty());
    }
}

#[test]
fn waiting_commands_count_against_a_sites_share_of_entries_until_they_drain() {
    let world = World::with_shared_node();
    let (shares, level) = (&world[A].base.shares, |waiting| world[A].base.ledger.entry_level(waiting).unwrap());
    let may_draw = |waiting| ["township", "village"].map(|it| shares.may_draw(&site_id(it), level(waiting)));
    shares.draw(&site_id("township"), level(180_002), 6_666);
    assert_eq!([186_668, 100, 186_668].map(may_draw), [[false, true], [true, true], [true, true]]);
}

#[test]
fn a_site_without_keys_waits_alone_and_can_still_record_an_opt_out() {
    let world = World::with_shared_node();
    let (node, budget) = (&world[A], &world[A].base.budget);
    let live = || budget.usage().unwrap().unwrap().live;
    while live().remaining() > 900 {
        budget.charge(&[node.base.keys.this_year()], Priority::Live).unwrap();
    }
    let caller = |site| Caller { site: site_id(site), ..node.caller() };
    let program = |site| Caller { role: Role::Service, ..caller(site) };
    let look_up =
        |site, number| error_code(ready(node.history.of(&program(site), &patient(number).reveal_command_form())));
    let answered = (100..500).take_while(|it| look_up("township", *it).is_none()).count();
    assert_eq!(answered as u64, live().allowed / 30);
    let answers = [look_up("township", 2), look_up("township", 100), look_up("village", 3)];
    assert_eq!(answers, [Some("keys.budget_exhausted"), None, None]);
    assert!(node.base.shares.warnings()[0].as_str().contains("township"));

    for (site, study, patient) in [("township", "1.2.74", "4"), ("village", "1.2.75", "5")] {
        let study_date = Day::at(world.now().0, 0).compact();
        node.store_at(site, Description { study_date, ..image_of(study, "TRIAL", patient) }, 1);
    }
    node.register_quiet();
    assert_eq!(["1.2.74", "1.2.75"].map(|it| node.registration_of(it).is_some()), [false, true]);
    world.while_committing(node.consent.consents.opt_out(&caller("township"), "hospital:TRIAL/6", None)).unwrap();
    world.commit_times(2);
    assert_eq!(super::backlog::told(&world), [Some(Day::at(world.now().0, 0).plus(1))]);

    world.executor.advance(DAY_MS);
    world.commit_times(2);
    node.register_quiet();
    assert!(node.registration_of("1.2.74").is_some());
    world.publish(A);
    assert!(super::backlog::told(&world).is_empty());
}

#[test]
fn a_patient_under_treatment_is_looked_up_beyond_the_sites_share() {
    let world = World::with_shared_node();
    let (node, budget) = (&world[A], &world[A].base.budget);
    let live = || budget.usage().unwrap().unwrap().live;
    while live().remaining() > 900 {
        budget.charge(&[node.base.keys.this_year()], Priority::Live).unwrap();
    }
    let doctor = node.new_user_at("township", "li", Role::Physician);
    let level = Level { limit: Limit::Keys, used: live().used as usize, max: live().allowed as usize };
    node.base.shares.draw(&doctor.site, level, level.max);
    let [program, physician] = [Role::Service, Role::Physician].map(|it| Caller::operator(doctor.site.clone(), "", it));
    let typed = |number| patient(number).reveal_command_form();
    let history = |caller, number| error_code(ready(node.history.of(caller, &typed(number))));
    assert_eq!([history(&program, 2), history(&physician, 2)], [Some("keys.budget_exhausted"); 2]);
    for number in [3, 4] {
        ok(node.access.encounters.open(&doctor, OpenEncounter { patient: typed(number), ..Default::default() }));
    }
    assert_eq!(history(&program, 3), None);
    assert!(!ok(node.history.persons.look_up_unsynced(&doctor, &patient(4))).0.is_partial());
}

#[test]
fn a_site_leaves_tokens_for_its_siblings() {
    let world = World::with_shared_node();
    world[A].new_user_at("township", "li", Role::Physician);
    let create = |site, number: u32| {
        let (name, roles) = (format!("program-{number}"), [Role::Service].into());
        let new = NewToken { name, site: Some(site_id(site)), roles, days: 9 };
        error_code(ready(world[A].users.tokens.create(&world[A].caller(), new)))
    };
    assert_eq!((0..100).find_map(|it| Some((it, create("township", it)?))), Some((91, "input.share_used")));
    assert_eq!(create("village", 100), None);
}

#[test]
fn a_staff_list_cannot_take_the_siblings_accounts() {
    let world = World::with_shared_node();
    world[A].new_user_at("hospital-a", "li", Role::Physician);
    let employee = |number: u32| {
        let (name, roles) = (format!("user{number}"), [Role::Physician].into());
        Employee { display_name: name.clone(), name, department: String::new(), roles, title: None }
    };
    let import = |count| {
        let (staff, options) =
            (Vec::from_iter((0..count).map(employee)), ImportOptions { dry_run: true, reissue: false });
        error_code(ready(world[A].users.accounts.import(&world[A].caller(), &staff, options)))
    };
    assert_eq!([700, 18_002].map(import), [None, Some("input.share_used")]);
}
