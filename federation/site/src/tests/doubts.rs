//! What hospital B's doctors are told while another site's node is off.

use futures::FutureExt;
use tessera_policy::VisibilityClass;

use super::backlog::{chest_ct, pass_with, uid, upgrade_all_but_c};
use super::harness::{A, B, C, CLINIC, EXAMINED, World, examined, ok, patient};
use crate::features::policy::PolicyDocument;
use crate::features::recognition::CheckState;
use crate::internal::{lines_about_sites, sign_off};

const WARNING: &str = "backlog.silent";

/// The state of an order for `patient(20)`, and the code of its line about the site that is off.
fn answer(world: &World) -> (CheckState, &'static str) {
    let checks = &world[B].recognition.checks;
    let caller = world[B].caller();
    let part = ok(checks.check_parts(&caller, &patient(20).reveal_command_form(), "CT-HEAD")).remove(0);
    let lines = lines_about_sites(checks, &caller, &part).unwrap();
    let codes = [WARNING, "footnote.remote", "footnote.signed_off"];
    let code = codes.into_iter().find(|code| lines.iter().any(|line| line.has_code(code)));
    assert_eq!(lines.len(), usize::from(code.is_some()), "{lines:?}");
    assert_eq!(part.newest.is_known(), code != Some(WARNING), "only a warning casts doubt on the newest study");
    (part.state(), code.unwrap_or_default())
}

/// The node stops without waiting for the core, which takes its last command afterwards.
pub(super) fn stop(world: &World, at: usize) {
    drop(sign_off(&world[at]).now_or_never());
    world.commit();
}

fn running_federation() -> World {
    let world = World::with_study();
    upgrade_all_but_c(&world);
    pass_with(&world, &[A, B, CLINIC], 20);
    world
}

#[test]
fn a_clean_stop_causes_no_doubt_for_one_night() {
    let world = running_federation();
    stop(&world, CLINIC);
    pass_with(&world, &[A, B], 15 * 60);
    assert_eq!(answer(&world), (CheckState::None, "footnote.signed_off"));
    assert!(world[A].base.completeness.silence_warning().unwrap().is_none());
    let absent_since = world[B].base.completeness.liveness.absent_since(world[CLINIC].id()).unwrap();
    assert!(absent_since.is_some(), "it cannot deliver its studies");
    pass_with(&world, &[A, B], 70);
    assert_eq!(answer(&world), (CheckState::Unknown, WARNING));
}

#[test]
fn any_other_silence_causes_doubt() {
    type Ending = fn(&World);
    let cases: [(&str, Ending); 3] = [
        ("a study is still being received", |world| {
            world[CLINIC].store_at("clinic", examined(EXAMINED, 1, "头颅CT平扫"), world.now().0);
            stop(world, CLINIC);
        }),
        ("a command follows the sign-off", |world| {
            stop(world, CLINIC);
            world.grant(CLINIC, &patient(2));
        }),
        ("it started again, and failed", |world| {
            drop(sign_off(&world[CLINIC]).now_or_never());
            world[CLINIC].base.completeness.liveness.revoke_sign_off().unwrap();
            world.commit();
        }),
    ];
    for (name, end) in cases {
        let world = running_federation();
        end(&world);
        pass_with(&world, &[A, B], 190);
        assert_eq!(answer(&world), (CheckState::Unknown, WARNING), "{name}");
    }
}

#[test]
fn a_silent_site_is_a_footnote_only_if_it_is_in_another_county_and_does_not_know_the_patient() {
    for (county, study, expected) in [
        ("甲县", None, WARNING),
        ("乙县", None, "footnote.remote"),
        ("乙县", Some(VisibilityClass::Open), WARNING),
        ("乙县", Some(VisibilityClass::Hidden), "footnote.remote"),
    ] {
        let world = World::with_study();
        (3..=4).for_each(|version| world.activate_protocol(version));
        let rows = format!("hospital-b,乙医院,,,,甲市,甲县,\nhospital-a,甲医院,,,,甲市,{county},\n");
        world
            .enact(PolicyDocument::Directory, &format!("site,name,code,grade,telephone,city,county,alliances\n{rows}"));
        if let Some(visibility) = study {
            world[A].store_quiet(chest_ct(20, 8));
            world.publish(A);
            if visibility != VisibilityClass::Open {
                world.conceal(&uid(20), visibility);
            }
        }
        pass_with(&world, &[B, C, CLINIC], 190);
        assert_eq!(answer(&world), (CheckState::Unknown, expected), "{county} {study:?}");
    }
}
