//! One site of a node cannot use up its siblings' share of a limit.

use tessera_clinical::Day;

use super::harness::{A, HOUR_MS, World, error_code, image_of, patient, ready, site_id};
use crate::catalogue::Description;
use crate::patient_keys::Priority;
use crate::shares::{Limit, Shares};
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
    let look_up =
        |site, number| error_code(ready(node.history.of(&caller(site), &patient(number).reveal_command_form())));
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

    world.executor.advance(DAY_MS);
    world.commit_times(2);
    node.register_quiet();
    assert!(node.registration_of("1.2.74").is_some());
}
