//! What a hospital shows and keeps of a patient whom it did not take.

use super::referrals::letter;
use super::*;
use crate::DAY_MS;
use crate::features::consultation::referrals::{Side, Step as Act};
use crate::features::retention::Target;

fn forget_after(alliance: &Alliance, days: u64) {
    alliance.executor.advance(days * DAY_MS);
    alliance.commit_times(2);
    [CLINIC, B, C].into_iter().for_each(|node| ok(alliance[node].retention.forget_declined()));
}

#[test]
fn a_declined_case_is_concealed_at_once_and_deleted_after_a_month_unless_it_is_held() {
    let alliance = Alliance::new();
    forget_after(&alliance, 0);
    let (id, county) = (alliance.request(new_case(CHEST, Service::Hosted)).unwrap(), &alliance[B]);
    for user in ["resident", "auditor"] {
        assert_eq!(alliance.seen_by(user, &id).state.request.material.text, "咳嗽两周");
        alliance.act(user, &id, Step::Decline { reason: "休假".into() }).unwrap();
        let seen = alliance.seen_by(user, &id);
        assert_eq!(
            [&seen.state.patient.name, &seen.state.patient.id, &seen.state.request.material.text],
            ["***", "", ""]
        );
    }
    alliance.read("chest", &id);
    let kept = || [CLINIC, B, C].map(|node| alliance.at(node).book.get(&id.parse().unwrap()).unwrap().is_some());
    forget_after(&alliance, 29);
    let hold = ok(county.retention.place_hold(&county.caller(), Target::Case(id.clone()), "纠纷"));
    forget_after(&alliance, 3);
    assert_eq!(kept(), [true; 3]);
    ok(county.retention.release_hold(&county.caller(), &hold.id, "结案"));
    forget_after(&alliance, 0);
    assert_eq!(kept(), [true, false, true]);

    // The log is sent again, as with a new offer.
    let figures = alliance.at(B).figures(&county.caller()).unwrap();
    alliance.at(CLINIC).exchange.resend(&id.parse().unwrap(), &county.site_id()).unwrap();
    alliance.settle();
    assert_eq!((kept(), alliance.at(B).figures(&county.caller()).unwrap()), ([true; 3], figures));
}

#[test]
fn a_hospital_that_the_patient_has_excluded_is_never_asked() {
    let (alliance, number) = (Alliance::new(), crate::tests::harness::patient(2).reveal_command_form());
    let (clinic, excluded) = (&alliance[CLINIC], Some(alliance[B].site_id()));
    clinic.store_quiet(Description { patient_id: "2".into(), ..scan("1.2.7", 1, "胸部CT平扫") });
    alliance.register(CLINIC);
    alliance.while_committing(clinic.consent.consents.opt_out(&clinic.caller(), &number, excluded)).unwrap();
    let id = alliance.request(new_case("1.2.7", Service::Hosted)).unwrap();
    assert_eq!([B, C].map(|node| alliance.at(node).book.get(&id.parse().unwrap()).unwrap().is_some()), [false, true]);
}

#[test]
fn a_declined_referral_loses_its_patient_for_good() {
    let alliance = Alliance::new();
    forget_after(&alliance, 0);
    let id = alliance.refer(letter("hospital-b", &[CHEST])).unwrap();
    ok(alliance[B].exchange.referrals.act(&alliance.party(B), &id, Act::Decline { reason: "检修".into() }, None));
    alliance.exchange_referrals();
    assert_eq!(Side::BOTH.map(|side| alliance.referral_at(B, &id).is_concealed_from(side)), [false, true]);
    forget_after(&alliance, 31);
    ok(alliance[CLINIC].exchange.referrals.act(&alliance.party(CLINIC), &id, Act::Seen, None));
    alliance.exchange_referrals();
    assert_eq!([CLINIC, B].map(|node| alliance.referral_at(node, &id).letter().reason.clone()), ["肺结节", ""]);
    assert!(alliance[CLINIC].exchange.referrals.undelivered().unwrap().is_empty());
}

#[test]
fn what_was_declined_before_the_upgrade_is_kept() {
    let alliance = Alliance::new();
    let id = alliance.refer(letter("hospital-b", &[CHEST])).unwrap();
    ok(alliance[B].exchange.referrals.act(&alliance.party(B), &id, Act::Decline { reason: "检修".into() }, None));
    alliance.exchange_referrals();
    [1, 31].into_iter().for_each(|days| forget_after(&alliance, days));
    assert_eq!(alliance.referral_at(B, &id).letter().reason, "肺结节");
}
