//! Display checks, and what a signed report records of its display.

use tessera_consensus::wire::encode;

use super::*;
use crate::features::consultation::DisplayState::{self, Changed, Expired, Failed, Passed, Unchecked};
use crate::features::consultation::Workstation;
use crate::features::consultation::wire::{Annotation, SigningDisplay};

const DIGITS: &str = "274935";

fn screen(width: u16, height: u16, scale: u16) -> Workstation {
    Workstation::new("browser".into(), width, height, scale)
}

impl Alliance {
    fn check_display(&self, at: &Workstation, name: &str, digits: [&str; 2], is_clear: bool) -> Result<()> {
        let (service, caller) = self.user("resident");
        ready(service.check_display(&caller, at, name, digits, is_clear))
    }

    fn display_state(&self, user: &str, at: &Workstation) -> DisplayState {
        let (service, caller) = self.user(user);
        service.display_standing(&caller, at, None).unwrap().state
    }

    /// Of each report: whether its display was checked, and whether it was small.
    fn signing_displays(&self, user: &str, id: &str) -> Vec<Option<(bool, bool)>> {
        let (service, case) = (self.user(user).0, self.seen_by(user, id));
        let displays = case.state.reports.iter().map(|it| service.signing_display(&case, it).unwrap());
        displays.map(|it| it.map(|it| (it.is_checked, it.is_small))).collect()
    }
}

#[test]
fn a_screen_is_small_by_its_pixels_its_size_and_the_modality() {
    let table = [
        (screen(1024, 768, 100), [true, true, true]),
        (screen(1366, 768, 100), [false, true, true]),
        (screen(1920, 1080, 150), [false, false, true]),
        (screen(2048, 2560, 100), [false, false, false]),
        (screen(1080, 2400, 300), [true, true, true]),
        (screen(u16::MAX, u16::MAX, u16::MAX), [true, true, true]),
    ];
    for (at, expected) in table {
        assert_eq!(["CT", "DX", "MG"].map(|it| at.is_small_for(it)), expected, "{}", at.width);
    }
}

#[test]
fn a_display_check_holds_for_one_screen_at_one_hospital_until_it_expires() {
    let (alliance, desk) = (Alliance::new(), screen(1920, 1080, 100));
    assert!(alliance.check_display(&desk, " ", [DIGITS; 2], true).is_err());
    assert!(alliance.check_display(&screen(0, 0, 0), "阅片室", [DIGITS; 2], true).is_err());
    assert_eq!(alliance.display_state("auditor", &desk), Unchecked);
    let table = [
        ([DIGITS; 2], true, Passed),
        ([DIGITS, "274936"], true, Failed),
        ([DIGITS; 2], false, Failed),
        ([""; 2], true, Failed),
        ([DIGITS; 2], true, Passed),
    ];
    for (digits, is_clear, expected) in table {
        alliance.check_display(&desk, "阅片室", digits, is_clear).unwrap();
        assert_eq!(alliance.display_state("auditor", &desk), expected, "{digits:?}");
    }
    assert_eq!(alliance.display_state("auditor", &screen(1366, 768, 100)), Changed);
    assert_eq!(alliance.display_state("auditor", &Workstation::new("other".into(), 1920, 1080, 100)), Unchecked);
    assert_eq!(alliance.display_state("chest", &desk), Unchecked);
    for (days, expected) in [(89, Passed), (2, Expired)] {
        alliance.pass(days * 24 * 60);
        let listed = alliance.at(B).display_checks(&alliance[B].caller()).unwrap();
        assert_eq!(Vec::from_iter(listed.iter().map(|(state, it)| (*state, it.by.as_str()))), [(expected, "resident")]);
    }
}

#[test]
fn each_signed_version_records_its_display_and_protocol_4_tells_the_requester() {
    for protocol in [3, 4] {
        let (mut alliance, desk, phone) = (Alliance::new(), screen(1366, 768, 100), screen(1080, 2400, 300));
        (3..=protocol).for_each(|version| alliance.activate_protocol(version));
        let id = alliance.accepted_by("resident", new_case(CHEST, Service::Hosted));
        alliance.read("resident", &id);
        alliance.fetch("auditor", &id, CHEST).unwrap();
        alliance.check_display(&desk, "阅片室", [DIGITS; 2], true).unwrap();
        for (reason, at) in [("", Some(&desk)), ("笔误", Some(&phone)), ("笔误", None)] {
            let (service, caller) = alliance.user("auditor");
            let submission =
                Submission { reason: reason.into(), is_confirmed: true, ..report("右肺上叶结节。") };
            assert!(ok(service.submit_at(&caller, &id, submission, None, at)).0);
            alliance.settle();
        }
        alliance.check_display(&desk, "阅片室", [DIGITS, ""], true).unwrap();
        alliance.world.restart(B);
        let expected = [None, Some((true, false)), Some((false, true)), Some((false, false))];
        assert_eq!(alliance.signing_displays("auditor", &id), expected);
        assert_eq!(alliance.signing_displays("doctor", &id), if protocol == 4 { expected } else { [None; 4] });
        let case = alliance.seen_by("doctor", &id);
        assert!(case.entries().all(|it| case.state.wording(it).is_none()));
    }
}

#[test]
fn the_bytes_of_a_signing_display_are_frozen() {
    let display = SigningDisplay { report: (7, 2), is_checked: true, is_small: false };
    assert_eq!(encode(&Annotation::Display(display)), [14, 7, 2, 1, 0]);
}
