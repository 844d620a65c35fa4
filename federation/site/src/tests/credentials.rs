//! Credentials and their counters across restarts and restores.

use std::sync::Arc;

use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::machine::journal;
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{JOURNAL_ENTRY, JournalEntryPublic};
use tessera_policy::Role;
use tessera_storage::engine::Batch;
use totp_rs::{Builder, Secret, Totp};

use super::harness::{A, HOUR_MS, World, error_code, ok, ready};
use crate::features::accounts::{
    AccountChange, Activity, Credentials, ExportDecision, NewAccount, NewToken, SignedIn, Work,
};
use crate::store::journal::UNPUBLISHED;
use crate::store::journal::wire::{self, Reader};
use crate::store::{JournalFiles, LogEnd, ReplayedLog};
use crate::submission::CommandContext;
use crate::{DAY_MS, Result};

const OLD: &str = "长城 correct horse";
const NEW: &str = "黄河 battery staple";
const RESTRICTED: Option<&str> = Some("account.restricted_mode");

fn staffed() -> World {
    let world = World::with_study();
    world.activate_protocol_3();
    for name in ["li", "wang"] {
        let (name, roles, password) = (name.into(), [Role::Physician].into(), OLD.to_owned().into());
        let account = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
        ok(world[A].users.accounts.add(&world[A].caller(), account));
    }
    world
}

fn sign_in(world: &World, name: &str, password: &str, app: Option<&Totp>) -> Result<SignedIn> {
    let (name, password) = (name.into(), password.to_owned().into());
    let code = app.map(|it| it.generate(world.now().seconds()).to_string());
    ready(world[A].users.sign_in.sign_in(Credentials { name, password, code, address: String::new() }))
}

fn change(world: &World, name: &str, change: AccountChange) {
    ok(world[A].users.accounts.change(&world[A].caller(), name, change));
}

fn new_password() -> AccountChange {
    AccountChange { password: Some(NEW.to_owned().into()), ..AccountChange::default() }
}

fn enrol(world: &World, name: &str) -> Totp {
    let (service, session) = (&world[A].users.sign_in, sign_in(world, name, OLD, None).unwrap());
    let secret = ok(service.begin_totp(&session, OLD.to_owned().into())).secret;
    let app = Builder::new().with_secret(Secret::try_from_base32(&secret).unwrap()).build().unwrap();
    ok(service.confirm_totp(&session, &app.generate(world.now().seconds()).to_string()));
    app
}

fn export(world: &World, number: u32) -> Option<&'static str> {
    error_code(ready(world[A].users.accounts.admit_study_export(&world[A].physician(), &format!("1.2.{number}"))))
}

fn findings(world: &World) -> Vec<&'static str> {
    world[A].users.accounts.restore_findings().unwrap().iter().map(|it| it.code).collect()
}

fn ledger_contains(world: &World, wanted: &[u8]) -> bool {
    let (state, node, mut reader) = (world[A].base.ledger.state(), world[A].id(), Reader::default());
    let pieces = (0..journal::len(state, &node).unwrap()).map(|it| journal::entry(state, &node, it).unwrap().unwrap());
    let mut entries = pieces.filter_map(|it| reader.push(world[A].base.store.vault(), &it.sealed)).flatten();
    entries.any(|it| it.value.windows(wanted.len()).any(|part| part == wanted))
}

#[test]
fn the_ledger_only_invalidates_and_the_files_bring_new_credentials_in_either_order() {
    for remedy in ["files first", "files later", "reset"] {
        let mut world = staffed();
        let mut backup = world.backup_of(A);
        change(&world, "li", new_password());
        let app = enrol(&world, "wang");
        world.journal(A);
        let texts = [&b"wang"[..], b"argon2", app.secret().as_bytes()];
        assert_eq!(texts.map(|it| ledger_contains(&world, it)), [true, false, false]);

        let files = backup.files.read().unwrap();
        if remedy != "files first" {
            backup.files = Arc::default();
        }
        world.restore_from(A, &backup);
        world.journal(A);
        world.executor.advance(60_000);
        if remedy != "files first" {
            assert_eq!(
                [OLD, NEW].map(|it| error_code(sign_in(&world, "li", it, None))),
                [Some("account.password_lost"); 2]
            );
            for app in [None, Some(&app)] {
                assert_eq!(error_code(sign_in(&world, "wang", OLD, app)), Some("account.authenticator_lost"));
            }
            assert_eq!(findings(&world), ["credentials.password_lost", "credentials.authenticator_lost"]);
        }
        if remedy == "reset" {
            change(&world, "li", new_password());
            change(&world, "wang", AccountChange { remove_totp: true, ..AccountChange::default() });
        } else {
            files.iter().for_each(|it| backup.files.add(it).unwrap());
            ok(world[A].restrictions().reload());
            assert_eq!(error_code(sign_in(&world, "wang", OLD, None)), Some("account.code_required"));
        }
        let attempts = [("li", OLD), ("li", NEW), ("wang", OLD)].map(|it| sign_in(&world, it.0, it.1, Some(&app)));
        assert_eq!(attempts.map(error_code), [Some("account.wrong_credentials"), None, None], "{remedy}");
        assert!(findings(&world).is_empty());
    }
}

#[test]
fn restricted_mode_allows_care_and_points_out_what_proves_revoked() {
    let mut world = staffed();
    let token = NewToken { name: "his".into(), site: None, roles: [Role::Service].into(), days: 9 };
    let (_, secret) = ok(world[A].users.tokens.create(&world[A].caller(), token));
    let mut backup = world.backup_of(A);
    change(&world, "wang", AccountChange { is_disabled: Some(true), ..AccountChange::default() });
    ok(world[A].users.tokens.revoke(&world[A].caller(), "his"));
    world.journal(A);
    backup.files = Arc::default();
    world.restore_from(A, &backup);
    world.restart(A);

    let (users, [li, wang]) = (&world[A].users, ["li", "wang"].map(|it| sign_in(&world, it, OLD, None).unwrap()));
    let callers = [li.account.principal.caller(), users.tokens.authenticate(&secret).unwrap().caller()];
    for (work, expected) in [
        (Work::Ingest, [None, None]),
        (Work::Viewing, [None, RESTRICTED]),
        (Work::Emergency, [None, RESTRICTED]),
        (Work::Other, [RESTRICTED; 2]),
    ] {
        assert_eq!(callers.each_ref().map(|it| error_code(users.accounts.admit(Some(it), work))), expected, "{work:?}");
    }
    let renewed = ready(users.sign_in.change_password(&wang, OLD.to_owned().into(), NEW.to_owned().into()));
    let confirmed = ready(world[A].restrictions().confirm(&world[A].signed_in("it", Role::Administrator), "checked"));
    assert_eq!([renewed, confirmed].map(error_code), [RESTRICTED; 2]);
    let refusal = users.accounts.admit(Some(&callers[0]), Work::Other).unwrap_err();
    let says = crate::text::Message::of(&refusal).or_code(refusal.code());
    assert!(says.as_str().contains("Without a core to reach, it stays restricted"), "{says}");
    assert!(says.chinese().contains("连不上联盟的核心节点"), "{}", says.chinese());
    assert_eq!(findings(&world), ["credentials.restricted_mode"]);

    world.journal(A);
    assert!(users.accounts.admit(Some(&callers[0]), Work::Other).is_ok());
    assert_eq!([li, wang].map(|it| users.sign_in.resume(it.key, Activity::User).is_ok()), [true, false]);
    let flagged = users.accounts.flagged_uses(&world[A].caller()).unwrap();
    let flagged = Vec::from_iter(flagged.iter().map(|it| (it.user.as_str(), it.is_revoked)));
    assert_eq!(flagged, [("his@token", true), ("wang", true), ("li", false)]);
    assert_eq!(findings(&world), ["credentials.revoked_use"; 2]);
}

#[test]
fn only_a_whole_and_recent_log_or_the_operator_stands_in_for_the_ledger() {
    for (end, age_ms, expected) in
        [(LogEnd::Open, HOUR_MS, false), (LogEnd::Gap, 0, true), (LogEnd::Closed, 2 * DAY_MS, true)]
    {
        let mut world = World::new();
        world.restart(A);
        world[A].restrictions().open_replayed(None, ReplayedLog::new(UnixMillis(world.now().0 - age_ms), end)).unwrap();
        world.restart(A);
        assert_eq!(world[A].users.accounts.is_restricted(), expected, "{age_ms}");
        world[A].confirm_restrictions();
        ready(world[A].restrictions().await_ledger_copy());
    }
}

#[test]
fn a_code_that_the_lost_database_accepted_is_not_accepted_again() {
    let mut world = staffed();
    let (app, backup) = (enrol(&world, "li"), world.backup_of(A));
    world.executor.advance(60_000);
    assert!(sign_in(&world, "li", OLD, Some(&app)).is_ok());
    world.restore_from(A, &backup);
    assert_eq!(error_code(sign_in(&world, "li", OLD, Some(&app))), Some("account.wrong_code"));
    world.executor.advance(31_000);
    assert!(sign_in(&world, "li", OLD, Some(&app)).is_ok());
}

#[test]
fn lockouts_and_export_counts_survive_restarts_and_then_lapse() {
    let mut world = staffed();
    for round in 0..5 {
        world.restart_with(A, |host| host.config.is_level_3 = true);
        assert_eq!(error_code(sign_in(&world, "li", NEW, None)), Some("account.wrong_credentials"));
        assert!((0..4).all(|it| export(&world, 4 * round + it).is_none()));
    }
    for expected in [[Some("account.locked"), Some("account.approval_required")], [None; 2]] {
        world.restart(A);
        assert_eq!([error_code(sign_in(&world, "li", OLD, None)), export(&world, 20)], expected);
        world.executor.advance(DAY_MS);
    }
}

#[test]
fn locks_and_export_limits_outlast_a_restore_without_a_log_and_stay_out_of_the_ledger() {
    let mut world = staffed();
    world.restart_with(A, |host| host.config.is_level_3 = true);
    assert!((0..3).all(|it| export(&world, it).is_none()));
    let pieces = |world: &World| journal::len(world[A].base.ledger.state(), &world[A].id()).unwrap();
    let (backup, before) = (world.backup_of(A), pieces(&world));
    assert!((3..19).all(|it| export(&world, it).is_none()));
    assert!(["li", "wang"].repeat(5).into_iter().all(|name| sign_in(&world, name, NEW, None).is_err()));
    change(&world, "wang", AccountChange { unlock: true, ..AccountChange::default() });
    world.journal(A);
    assert_eq!(pieces(&world), before);

    world.restore_from(A, &backup);
    world.journal(A);
    for _ in 0..2 {
        assert_eq!(["li", "wang"].map(|it| error_code(sign_in(&world, it, OLD, None))), [Some("account.locked"), None]);
        assert_eq!([2, 19].map(|it| export(&world, it)), [None, Some("account.approval_required")]);
        world.restart(A);
    }
    world.executor.advance(DAY_MS);
    assert_eq!([error_code(sign_in(&world, "li", OLD, None)), export(&world, 30)], [None; 2]);
}

#[test]
fn after_a_rollback_only_a_new_approval_allows_exports() {
    let mut world = staffed();
    world.restart_with(A, |host| host.config.is_level_3 = true);
    let exported = |world: &World, from| (from..from + 40).filter(|it| export(world, *it).is_none()).count();
    let approve = |world: &World| {
        let (accounts, officer) = (&world[A].users.accounts, world[A].signed_in("officer", Role::LegalOfficer));
        let decision = ExportDecision { is_approved: true, reason: "转院".into(), studies: Some(30), days: Some(9) };
        ok(accounts.decide_export(&officer, &accounts.bulk_exports(&officer).unwrap()[0].id, decision));
    };
    let backup = world.backup_of(A);
    assert_eq!(exported(&world, 0), 20);
    approve(&world);
    assert_eq!(exported(&world, 40), 10);
    world.restore_from(A, &backup);
    world.journal(A);
    assert_eq!(exported(&world, 80), 0);
    approve(&world);
    assert_eq!(exported(&world, 120), 30);
}

#[test]
fn after_a_restore_only_the_exports_in_the_change_log_need_no_approval() {
    let mut world = staffed();
    world.restart_with(A, |host| host.config.is_level_3 = true);
    let copy = world.copy_of(A);
    assert!((0..19).all(|it| export(&world, it).is_none()));
    world.restore_copy(A, &copy);
    assert_eq!([18, 19].map(|it| export(&world, it)), [None, Some("account.approval_required")]);
}

#[test]
fn pieces_that_release_0_3_has_queued_reach_the_ledger_without_their_secrets() {
    [false, true].into_iter().for_each(upgrade_with_queued_pieces);
}

fn upgrade_with_queued_pieces(is_disk_full: bool) {
    let mut world = staffed();
    world.journal(A);
    change(&world, "li", AccountChange { display_name: Some("李医生".into()), ..new_password() });
    let (app, base, mut batch) = (enrol(&world, "wang"), &world[A].base, Batch::new());
    let entries = UNPUBLISHED.all(&base.store).unwrap();
    entries.iter().for_each(|it| UNPUBLISHED.delete(&base.store, &mut batch, &it.id()));
    let drafts = (0_u8..).zip(wire::seal(base.store.vault(), &entries)).map(|(id, piece)| {
        CommandContext::None.draft(Lane::Bulk, JOURNAL_ENTRY, JournalEntryPublic::new([id; 16], piece).to_bytes(), None)
    });
    base.commands.enqueue(drafts.collect(), batch).unwrap();
    world.restart(A);
    world[A].host.disk.set_full(is_disk_full);
    world[A].restrictions().open(None, false).unwrap();
    world[A].host.disk.set_full(false);
    assert!(is_disk_full || !world[A].restrictions().is_in_ledger().unwrap());
    world.journal(A);
    let texts = ["李医生".as_bytes(), b"argon2", app.secret().as_bytes()];
    assert_eq!(texts.map(|it| ledger_contains(&world, it)), [true, false, false]);
    assert!(world[A].restrictions().is_in_ledger().unwrap());
}
