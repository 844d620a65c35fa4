//! Sign-in, lock-out, idle timeout, second factor and tokens.

use tessera_policy::Role;
use totp_rs::{Builder, Secret};

use super::harness::{A, HOUR_MS, Node, World, error_code, ok, patient, ready, site_id};
use crate::features::accounts::{AccountChange, Activity, Credentials, NewAccount, NewToken, SignedIn};
use crate::features::consent::RevokeConsent;
use crate::{Caller, DAY_MS, Result};

const PASSWORD: &str = "长城 correct horse";
const MINUTE_MS: u64 = 60_000;

fn new_account(name: &str, password: &str) -> NewAccount {
    let (name, password, roles) = (name.to_owned(), password.to_owned().into(), [Role::Administrator].into());
    NewAccount { name, display_name: String::new(), site: None, roles, title: None, password }
}

fn world_with_user() -> World {
    let world = World::new();
    ok(world[A].users.accounts.add(&world[A].caller(), new_account("Li.Wei", PASSWORD)));
    world
}

fn sign_in(node: &Node, name: &str, password: &str, code: Option<&str>) -> Result<SignedIn> {
    let (name, password, code) = (name.to_owned(), password.to_owned().into(), code.map(str::to_owned));
    ready(node.users.sign_in.sign_in(Credentials { name, password, code, address: "10.0.0.1".into() }))
}

fn resume(node: &Node, session: &SignedIn, activity: Activity) -> Option<&'static str> {
    error_code(node.users.sign_in.resume(session.key.clone(), activity))
}

#[test]
fn invalid_accounts_are_refused_and_valid_ones_survive_a_restart() {
    let mut world = world_with_user();
    for (name, password, expected) in [
        (" li.wei ", PASSWORD, "account.name_taken"),
        ("two words", PASSWORD, "input.invalid_user"),
        ("pacs@Token", PASSWORD, "account.name_reserved"),
        ("wang", "short", "account.password_length"),
        ("wang", "1212121212", "account.password_guessable"),
        ("wang", "1234567890", "account.password_guessable"),
        ("wang", "0987654321", "account.password_guessable"),
        ("wang", "Qwerty123456", "account.password_guessable"),
        ("wang", "1122334455", "account.password_guessable"),
        ("wang", "hellohello", "account.password_guessable"),
        ("wang", "WANG-2026-12", "account.password_guessable"),
    ] {
        let added = ready(world[A].users.accounts.add(&world[A].caller(), new_account(name, password)));
        assert_eq!(error_code(added), Some(expected), "{name} {password}");
    }
    world.restart(A);
    assert!(world[A].users.accounts.exist());
    assert_eq!(sign_in(&world[A], "LI.WEI ", PASSWORD, None).expect("signed in").account.principal.name, "Li.Wei");
}

#[test]
fn five_failures_lock_a_name_for_a_quarter_of_an_hour_whether_or_not_it_exists() {
    let world = world_with_user();
    for name in ["li.wei", "nobody"] {
        for _ in 0..5 {
            assert_eq!(error_code(sign_in(&world[A], name, "a wrong guess", None)), Some("account.wrong_credentials"));
        }
        assert_eq!(error_code(sign_in(&world[A], name, PASSWORD, None)), Some("account.locked"));
    }
    world.executor.advance(14 * MINUTE_MS);
    assert_eq!(error_code(sign_in(&world[A], "li.wei", PASSWORD, None)), Some("account.locked"));
    world.executor.advance(MINUTE_MS);
    assert_eq!(error_code(sign_in(&world[A], "li.wei", PASSWORD, None)), None);
}

#[test]
fn a_session_ends_when_idle_and_after_twelve_hours() {
    let world = world_with_user();
    let [busy, polling] = [(); 2].map(|()| sign_in(&world[A], "li.wei", PASSWORD, None).expect("signed in"));
    for minutes in (10..=12 * 60).step_by(10) {
        world.executor.advance(10 * MINUTE_MS);
        assert_eq!(resume(&world[A], &polling, Activity::Background).is_none(), minutes < 15, "{minutes}");
        assert_eq!(resume(&world[A], &busy, Activity::User).is_none(), minutes < 12 * 60, "{minutes}");
    }
}

#[test]
fn disabling_or_a_new_password_ends_sessions() {
    let world = world_with_user();
    let node = &world[A];
    let set = |change| ok(node.users.accounts.change(&node.caller(), "li.wei", change));
    let session = sign_in(node, "li.wei", PASSWORD, None).expect("signed in");
    let disable = || AccountChange { is_disabled: Some(true), ..AccountChange::default() };
    let by_self = ready(node.users.accounts.change(&session.account.principal.caller(), "LI.WEI", disable()));
    assert_eq!(error_code(by_self), Some("account.own_access"));
    set(disable());
    assert_eq!(error_code(sign_in(node, "li.wei", PASSWORD, None)), Some("account.wrong_credentials"));
    set(AccountChange { is_disabled: Some(false), ..AccountChange::default() });
    assert_eq!(resume(node, &session, Activity::User), Some("account.session_ended"));

    let [own, other] = [(); 2].map(|()| sign_in(node, "li.wei", PASSWORD, None).expect("signed in"));
    let change = |current: &str| {
        error_code(ready(node.users.sign_in.change_password(
            &own,
            current.to_owned().into(),
            "another good one".to_owned().into(),
        )))
    };
    assert_eq!([change("a wrong guess"), change(PASSWORD)], [Some("account.wrong_password"), None]);
    assert_eq!([&own, &other].map(|it| resume(node, it, Activity::User)), [None, Some("account.session_ended")]);
    set(AccountChange { password: Some(PASSWORD.to_owned().into()), ..AccountChange::default() });
    assert_eq!(resume(node, &own, Activity::User), Some("account.session_ended"));
}

#[test]
fn an_authenticator_is_required_once_confirmed_and_its_codes_count_towards_the_lock() {
    let world = world_with_user();
    let node = &world[A];
    let session = sign_in(node, "li.wei", PASSWORD, None).expect("signed in");
    let setup = ok(node.users.sign_in.begin_totp(&session, PASSWORD.to_owned().into()));
    let app =
        Builder::new().with_secret(Secret::try_from_base32(&setup.secret).expect("Base32")).build().expect("valid");
    let code = || app.generate(world.now().seconds()).to_string();
    let attempt = |code: Option<&str>| error_code(sign_in(node, "li.wei", PASSWORD, code));
    assert_eq!(attempt(None), None, "not confirmed yet");
    ok(node.users.sign_in.confirm_totp(&session, &code()));
    assert_eq!(attempt(Some(&code())), Some("account.wrong_code"), "it was used for the confirmation");
    world.executor.advance(MINUTE_MS);
    assert_eq!(attempt(Some(&code())), None);
    for _ in 0..5 {
        assert_eq!([attempt(None), attempt(Some("x"))], [Some("account.code_required"), Some("account.wrong_code")]);
    }
    assert_eq!(attempt(None), Some("account.locked"));
    let reset = AccountChange { remove_totp: true, unlock: true, ..AccountChange::default() };
    ok(node.users.accounts.change(&node.caller(), "li.wei", reset));
    assert_eq!(attempt(None), None);
}

#[test]
fn a_token_is_unattended_and_ends_by_expiry_or_revocation() {
    let world = world_with_user();
    let (node, tokens) = (&world[A], &world[A].users.tokens);
    let create = |name: &str, days| {
        ok(tokens
            .create(&node.caller(), NewToken { name: name.into(), site: None, roles: [Role::Physician].into(), days }))
        .1
    };
    let (short, long) = (create("pacs", 1), create("his", 2));
    let caller = tokens.authenticate(&short).expect("valid").acting_as(Role::Physician);
    assert_eq!((caller.user.as_str(), caller.role), ("pacs@token", Role::Service));
    world.executor.advance(DAY_MS + HOUR_MS);
    assert_eq!([&short, &long].map(|it| error_code(tokens.authenticate(it))), [Some("account.invalid_token"), None]);
    ok(tokens.revoke(&node.caller(), "HIS"));
    assert_eq!(error_code(tokens.authenticate(&long)), Some("account.invalid_token"));

    let findings = || {
        let all = node.expiries(&node.caller()).expect("a list");
        Vec::from_iter(all.iter().filter_map(|it| it.finding(node.base.clock.now(), "")).map(|it| it.code))
    };
    assert_eq!([&short, &long].map(|it| tokens.expired(it).expect("read").is_some()), [true, false]);
    assert_eq!(findings(), ["token.expired"]);
    ok(tokens.extend(&node.caller(), "pacs", 1));
    assert!(tokens.authenticate(&short).is_ok() && findings().is_empty());
}

#[test]
fn an_administrator_manages_only_the_own_site() {
    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let (node, accounts) = (&world[A], &world[A].users.accounts);
    let at = |name, site| NewAccount { site: Some(site_id(site)), ..new_account(name, PASSWORD) };
    ok(accounts.add(&node.caller(), at("first", "hospital-a")));
    let caller = ok(accounts.add(&node.caller(), at("second", "hospital-x"))).principal.caller();
    let names: Vec<_> = accounts.list(&caller).expect("listed").into_iter().map(|it| it.principal.name).collect();
    assert_eq!(names, ["second"]);
    assert_eq!(error_code(ready(accounts.add(&caller, at("third", "hospital-a")))), Some("input.foreign_caller"));
    assert_eq!(
        error_code(ready(accounts.change(&caller, "first", AccountChange::default()))),
        Some("account.not_found")
    );
}

#[test]
fn a_user_cannot_revoke_what_another_site_of_the_node_recorded() {
    let world = World::with_sites_at_a(&["hospital-a", "hospital-x"]);
    let consent = world.grant(A, &patient(1));
    let sibling = Caller { site: site_id("hospital-x"), is_confined: true, ..world[A].caller() };
    let request = RevokeConsent { consent, patient: Some(patient(1).reveal_command_form()) };
    assert_eq!(error_code(ready(world[A].consent.consents.revoke(&sibling, request))), Some("input.foreign_caller"));
}
