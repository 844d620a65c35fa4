//! A critical finding at a locked console, and in the SMS queue.

use super::*;
use crate::features::accounts::AccountChange;

const PHONE: &str = "13800000000";

fn assigned(alliance: &Alliance) -> String {
    [CLINIC, C].into_iter().for_each(|node| alliance.at(node).writer.sms.enable());
    alliance.request(NewCase { phone: PHONE.into(), ..new_case(CHEST, Service::Difficult) }).unwrap()
}

fn raise(alliance: &Alliance, id: &str) {
    alliance.act("chest", id, Step::Critical { code: String::new(), text: "气胸".into() }).unwrap();
}

fn ticket(alliance: &Alliance, user: &str) -> String {
    let (service, caller) = alliance.user(user);
    service.alarm_ticket(&caller)
}

fn numbers(service: &Consultations) -> Vec<String> {
    service.writer.sms.all().unwrap().iter().filter_map(|it| service.summons(it).unwrap()).map(|it| it.phone).collect()
}

#[test]
fn the_alarm_and_the_sms_outlast_a_restart_and_end_with_the_acknowledgement() {
    let mut alliance = Alliance::new();
    let id = assigned(&alliance);
    let tickets = ["doctor", "chest", "neuro"].map(|user| (user, ticket(&alliance, user)));
    let alarms =
        |alliance: &Alliance| tickets.each_ref().map(|it| alliance.user(it.0).0.alarm(&it.1).unwrap().unwrap());
    raise(&alliance, &id);
    assert_eq!(alarms(&alliance), [1, 0, 0]);
    assert_eq!(numbers(alliance.at(CLINIC)), [PHONE]);
    alliance.pass(10);
    alliance.world.restart(CLINIC);
    assert_eq!(alarms(&alliance), [1, 1, 0]);
    assert_eq!([CLINIC, C].map(|node| numbers(alliance.at(node)).len()), [2, 1]);

    let finding = alliance.seen_by("doctor", &id).state.critical[0].id;
    alliance.act("doctor", &id, Step::Acknowledge { finding, note: String::new() }).unwrap();
    assert_eq!(alarms(&alliance), [0; 3]);
    assert_eq!([CLINIC, C].map(|node| numbers(alliance.at(node)).len()), [0; 2]);
}

#[test]
fn an_overdue_finding_is_counted_at_both_ends_but_not_for_another_township() {
    let alliance = Alliance::new();
    raise(&alliance, &assigned(&alliance));
    let counts = || {
        [(CLINIC, CLINIC), (C, C), (CLINIC, B)].map(|(node, site)| {
            let caller = crate::Caller { is_confined: true, ..alliance[site].caller() };
            alliance[node].overdue_critical_findings(&caller).len()
        })
    };
    assert_eq!(counts(), [0; 3]);
    alliance.pass(10);
    assert_eq!(counts(), [1, 1, 0]);
}

#[test]
fn the_readers_node_sends_the_sms_if_the_requester_is_unreachable() {
    let alliance = Alliance::new();
    let id = assigned(&alliance);
    alliance.cut_off(&[CLINIC]);
    raise(&alliance, &id);
    alliance.at(C).exchange.check_deliveries().unwrap();
    assert_eq!(numbers(alliance.at(C)), [PHONE]);
    assert_eq!(alliance.at(C).alarm(&ticket(&alliance, "chest")).unwrap(), Some(1));
}

#[test]
fn an_alarm_ticket_needs_a_present_account_of_this_node() {
    let alliance = Alliance::new();
    let (service, node) = (alliance.at(C), &alliance[C]);
    let [valid, disabled, foreign] = ["chest", "neuro", "doctor"].map(|user| ticket(&alliance, user));
    let change = AccountChange { is_disabled: Some(true), ..AccountChange::default() };
    ok(node.users.accounts.change(&node.caller(), "neuro", change));
    let program = service.alarm_ticket(&node.signed_in("his", Role::Service));
    for invalid in [disabled, foreign, program, String::new(), "票".into(), format!("{valid}00")] {
        assert_eq!(service.alarm(&invalid).unwrap(), None, "{invalid}");
    }
    assert_eq!(service.alarm(&valid).unwrap(), Some(0));
    alliance.pass(31 * 24 * 60);
    assert_eq!(service.alarm(&valid).unwrap(), None);
}

#[test]
fn alerts_beyond_the_limit_are_counted_and_critical_findings_are_always_listed() {
    let alliance = Alliance::new();
    let first = |user: &str, limit: usize| {
        let (service, caller) = alliance.user(user);
        let (listed, more) = service.first_alerting(&caller, limit);
        (listed.len(), more)
    };
    let id = assigned(&alliance);
    alliance.read("chest", &id);
    assert_eq!([first("doctor", 1), first("doctor", 0)], [(1, [0, 0]), (0, [1, 0])]);
    alliance[CLINIC].store_quiet(super::scan(CHEST, 2, "胸部CT平扫"));
    alliance.register(CLINIC);
    alliance.settle();
    assert_eq!([first("chest", 1), first("chest", 0)], [(1, [0, 0]), (0, [0, 1])]);
    raise(&alliance, &id);
    assert_eq!([first("doctor", 0), first("chest", 0)], [(1, [0, 0]); 2]);
}
