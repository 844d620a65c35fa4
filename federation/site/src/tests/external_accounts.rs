//! Accounts of an identity provider's users.

use tessera_policy::{Role, Title};

use super::harness::{A, Node, World, error_code, ok, ready};
use crate::Result;
use crate::features::accounts::{AccountChange, Activity, Credentials, ExternalUser, Grant, NewAccount, SignedIn};

const PASSWORD: &str = "长城 correct horse";
const MINUTE_MS: u64 = 60_000;

fn user(node: &Node, subject: &str, name: &str) -> ExternalUser {
    ExternalUser {
        issuer: "https://id.example".into(),
        subject: subject.into(),
        name: name.into(),
        display_name: "李\n伟".into(),
        grant: Some(Grant { site: node.caller().site, roles: [Role::Physician].into(), title: None }),
        authenticated_ago_ms: Some(0),
        has_second_factor: false,
    }
}

fn sign_in(node: &Node, user: &ExternalUser) -> Result<SignedIn> {
    ready(node.users.sign_in.sign_in_external(user, "10.0.0.1"))
}

#[test]
fn a_subject_keeps_its_own_account_whatever_name_it_claims() {
    let mut world = World::new();
    let (name, password, roles) = ("admin".to_owned(), PASSWORD.to_owned().into(), [Role::Administrator].into());
    let local = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
    let local = ok(world[A].users.accounts.add(&world[A].caller(), local));
    for (subject, name, expected) in [
        ("1", "li", Ok("li")),
        ("2", "LI", Ok("LI@oidc")),
        ("3", "li", Ok("li@oidc2")),
        ("4", "Admin", Ok("Admin@oidc")),
        ("1", "admin", Ok("li")),
        ("5", "pacs@token", Ok("pacs@token@oidc")),
        ("6", "two words", Err("account.unusable_name")),
        ("6", "", Err("account.unusable_name")),
    ] {
        let named = sign_in(&world[A], &user(&world[A], subject, name)).map(|it| it.account.principal.name);
        assert_eq!(named.as_deref().map_err(|error| error.code()), expected, "{subject} {name}");
    }
    world.restart(A);
    let node = &world[A];
    let account = sign_in(node, &user(node, "1", "")).expect("signed in").account;
    assert_eq!((account.principal.name.as_str(), account.display_name.as_str()), ("li", "李伟"));
    let elsewhere = ExternalUser { issuer: "https://other.example".into(), ..user(node, "1", "li") };
    assert_eq!(sign_in(node, &elsewhere).expect("signed in").account.principal.name, "li@oidc3");
    assert!(node.users.accounts.list(&node.caller()).expect("a list").contains(&local));
}

#[test]
fn each_sign_in_refreshes_the_roles_but_does_not_enable_the_account() {
    let world = World::new();
    let node = &world[A];
    let mut li = user(node, "1", "li");
    let unmapped = ExternalUser { grant: None, ..li.clone() };
    assert_eq!(error_code(sign_in(node, &unmapped)), Some("account.no_mapped_role"));
    assert!(!node.users.accounts.exist());
    let first = sign_in(node, &li).expect("signed in");
    assert!(node.users.accounts.exist());

    li.grant = Some(Grant { site: node.caller().site, roles: [Role::Nurse].into(), title: Some(Title::Chief) });
    sign_in(node, &li).expect("signed in");
    let resume = || node.users.sign_in.resume(first.key.clone(), Activity::User);
    let principal = resume().expect("still open").account.principal;
    assert_eq!((principal.roles, principal.title), ([Role::Nurse].into(), Some(Title::Chief)));
    assert_eq!(error_code(sign_in(node, &unmapped)), Some("account.no_mapped_role"));
    assert_eq!(error_code(resume()), Some("account.session_ended"));
    assert!(node.users.accounts.list(&node.caller()).expect("listed")[0].principal.roles.is_empty());

    let disable = AccountChange { is_disabled: Some(true), ..AccountChange::default() };
    ok(node.users.accounts.change(&node.caller(), "li", disable));
    assert_eq!(error_code(sign_in(node, &user(node, "1", "renamed"))), Some("account.disabled"));
}

#[test]
fn an_external_account_never_has_a_password() {
    let world = World::new();
    let node = &world[A];
    let session = sign_in(node, &user(node, "1", "li")).expect("signed in");
    let password = |text: &str| text.to_owned().into();
    let reset = AccountChange { password: Some(password(PASSWORD)), ..AccountChange::default() };
    assert_eq!(error_code(ready(node.users.accounts.change(&node.caller(), "li", reset))), Some("account.external"));
    let changed = ready(node.users.sign_in.change_password(&session, password(""), password(PASSWORD)));
    assert_eq!(error_code(changed), Some("account.external"));
    for text in ["", PASSWORD] {
        let credentials = Credentials { name: "li".into(), password: password(text), code: None, address: "".into() };
        assert_eq!(error_code(ready(node.users.sign_in.sign_in(credentials))), Some("account.wrong_credentials"));
    }
}

#[test]
fn an_authenticator_is_set_up_within_five_minutes_of_authenticating() {
    let world = World::new();
    let node = &world[A];
    for (ago_min, wait_min, is_allowed) in
        [(Some(0), 4, true), (Some(0), 5, false), (Some(3), 2, false), (Some(60), 0, false), (None, 0, false)]
    {
        let authenticated_ago_ms = ago_min.map(|minutes| minutes * MINUTE_MS);
        let session = sign_in(node, &ExternalUser { authenticated_ago_ms, ..user(node, "1", "li") }).expect("open");
        world.executor.advance(wait_min * MINUTE_MS);
        let refusal = error_code(ready(node.users.sign_in.begin_totp(&session, String::new().into())));
        assert_eq!(refusal, (!is_allowed).then_some("account.recent_sign_in_required"), "{ago_min:?} {wait_min}");
    }
}
