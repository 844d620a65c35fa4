//! What still works when a part of the lookup budget is used up, and what costs nothing.

use tessera_clinical::Day;
use tessera_policy::Confirmation;

use super::harness::{A, B, CLINIC, HOUR_MS, Node, World, error_code, image_of, ok, patient, ready};
use crate::DAY_MS;
use crate::catalogue::Description;
use crate::features::break_glass::OpenCase;
use crate::features::consent::Revoked;
use crate::features::encounters::OpenEncounter;
use crate::features::policy::PolicyDocument::LookupAllowances;
use crate::features::registration::BackfillPause;
use crate::patient_keys::{BudgetUsage, Priority};

fn usage(node: &Node) -> BudgetUsage {
    node.base.budget.usage().expect("a working disk").expect("a budget")
}

fn use_up(node: &Node, priority: Priority) {
    while node.base.budget.charge(&[node.base.keys.this_year()], priority).is_ok() {}
}

fn look_up(node: &Node, number: u32) -> Option<&'static str> {
    error_code(ready(node.history.of(&node.caller(), &patient(number).reveal_command_form())))
}

fn todays_image(world: &World, study: &str, patient_id: &str) -> Description {
    Description { study_date: Day::at(world.now().0, 0).compact(), ..image_of(study, "TRIAL", patient_id) }
}

#[test]
fn a_spent_budget_stops_neither_a_revocation_nor_an_opt_out_nor_break_glass() {
    let mut world = World::with_study();
    let consent = world.grant(A, &patient(1));
    [CLINIC, A].iter().for_each(|node| use_up(&world[*node], Priority::Live));
    world.restart(CLINIC);
    world.commit();
    let clinic = &world[CLINIC];
    assert_eq!(look_up(clinic, 1), Some("keys.budget_exhausted"), "also after a restart");
    assert!(matches!(world.revoke(CLINIC, consent, Some(&patient(1))), Ok(Revoked::ByDenial { .. })));
    world.while_committing(clinic.consent.consents.opt_out(&clinic.caller(), "hospital:TRIAL/3", None)).expect("done");
    assert_eq!((usage(clinic).reserve.used, clinic.base.budget.refusals()), (2, 1));

    world[A].store_quiet(image_of("1.2.9", "TRIAL", "2"));
    let request =
        OpenCase { patient: "hospital:TRIAL/2".into(), holder: world[A].site_id(), reason: "车祸昏迷".into() };
    let case =
        ok(clinic.access.break_glass.open(&clinic.physician(), request, async { Ok(Confirmation::SecondFactor) }));
    assert_eq!((case.offered().len(), usage(&world[A]).reserve.used), (1, 1));
}

#[test]
fn repeats_cost_nothing_for_a_day_or_for_the_encounter() {
    let world = World::new();
    let clinic = &world[CLINIC];
    let (patient, reference) = (patient(2).reveal_command_form(), String::new());
    let stay = OpenEncounter { patient, clinician: None, is_notice_given: true, hours: Some(120), reference };
    ok(clinic.access.encounters.open(&clinic.physician(), stay));
    assert_eq!([1, 2, 1, 2].map(|number| look_up(clinic, number)), [None; 4]);
    assert_eq!(usage(clinic).live.used, 2);
    world.network.set_down(true);
    let gone = Some("keys.core_unreachable");
    for (hours, expected) in [(23, [None, None]), (72, [gone, None]), (48, [gone, gone])] {
        world.executor.advance(hours * HOUR_MS);
        assert_eq!([1, 2].map(|number| look_up(clinic, number)), expected, "after {hours} more hours");
    }
    assert_eq!(usage(clinic).live.used, 0, "a failed request is not charged");
}

#[test]
fn backfill_waits_for_an_allowance_and_a_new_study_overtakes_it() {
    let world = World::with_study();
    let (clinic, registrar) = (&world[CLINIC], &world[CLINIC].registration.registrar);
    use_up(clinic, Priority::Backfill);
    // More than one round reads, of 50 patients.
    for number in 10_000..11_100 {
        clinic.store_quiet(image_of(&format!("1.3.{number}"), "TRIAL", &format!("P{}", number % 50)));
    }
    clinic.store_quiet(todays_image(&world, "1.9", "6"));
    clinic.register_quiet();
    assert!(clinic.registration_of("1.9").is_some() && clinic.registration_of("1.3.10000").is_none());
    assert!(matches!(registrar.backfill_pause(), Some(BackfillPause::LookupBudget { allowed: 8_000, .. })));

    let today = Day::at(world.now().0, 0);
    world.enact(LookupAllowances, &format!("[[allowance]]\nnode = \"clinic\"\nbackfill = 50\nuntil = {today}"));
    assert_eq!([CLINIC, B].map(|node| usage(&world[node]).backfill.allowed), [8_050, 8_000]);
    clinic.register_quiet();
    assert!(clinic.registration_of("1.3.11099").is_some() && registrar.backfill_pause().is_none());
    world.executor.advance(DAY_MS);
    assert_eq!(usage(clinic).backfill.allowed, 8_000, "it has expired");
}
