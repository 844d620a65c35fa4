//! Cloud films and consent credentials of hospital A.

use std::sync::Arc;

use serde::Deserialize;
use serde::de::value::{Error, SeqDeserializer};
use tessera_policy::{Role, SensitiveMark};

use super::harness::{A, STUDY, World, error_code, ok, patient, ready};
use crate::features::film::{
    Accessor, Desk, GrantState, IdentityCheck, IssueCredential, IssueFilm, Issued, LinkKind, LinkState, NewGrant,
    Portal, Settings, Token, Visit, WRONG_CODES_MAX, issuer,
};
use crate::features::sensitivity::Class;
use crate::store::Prefix;
use crate::{Caller, DAY_MS, Result};

pub(super) const SETTINGS: Settings = Settings {
    film_days: 2,
    consent_days: 9,
    expert_link_seconds: 60,
    expert_session_minutes: 5,
    guardian_until_age: 18,
};
const FROM: &str = "192.0.2.1";

pub(super) fn services(world: &World) -> (Desk, Portal) {
    let desk = world[A].film_desk(Some(SETTINGS));
    let portal = world[A].portal(&desk, Arc::new(|_| true)).unwrap();
    (desk, portal)
}

fn issue(desk: &Desk, caller: &Caller, reason: Option<&str>) -> Result<Issued> {
    let request = IssueFilm { study: STUDY.into(), days: None, sensitive_reason: reason.map(str::to_owned) };
    ready(desk.issue_film(caller, request))
}

pub(super) fn open(portal: &Portal, issued: &Issued) -> Result<(Visit, String)> {
    ready(portal.sign_in(issued.status.link.kind(), &issued.token, &issued.code, FROM))
}

fn mark_sensitive(world: &World) {
    let class = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
    ok(world[A].access.sensitivity.set_override(&world[A].caller(), STUDY, Some(class), "asked"));
}

#[test]
fn a_film_that_has_ended_opens_nothing_and_ends_its_sessions() {
    type Ending = fn(&World, &Desk, &str);
    let table: [(Ending, LinkState); 4] = [
        (|world, desk, id| drop(ok(desk.revoke(&world[A].caller(), id, None))), LinkState::Revoked),
        (|world, desk, id| drop(ok(desk.reissue(&world[A].caller(), id))), LinkState::Revoked),
        (|world, _, _| world.executor.advance(2 * DAY_MS), LinkState::Expired),
        (|world, _, _| mark_sensitive(world), LinkState::Closed),
    ];
    for (end, expected) in table {
        let world = World::with_study();
        let (desk, portal) = services(&world);
        let film = issue(&desk, &world[A].caller(), None).unwrap();
        let (visit, _) = open(&portal, &film).unwrap();
        let (_, expert) = ok(portal.create_expert_link(&visit));
        let prints = |code: &str| {
            desk.printable(&world[A].caller(), &film.status.link.id, film.token.clone(), code.into()).is_ok()
        };
        assert_eq!([prints(&film.code), prints("0"), prints(&format!("{} 另注", film.code))], [true, false, false]);
        end(&world, &desk, &film.status.link.id);
        assert!(!prints(&film.code));
        assert_eq!(desk.films(&world[A].caller(), STUDY).unwrap().pop().unwrap().state, expected);
        assert_eq!(error_code(open(&portal, &film)), Some("portal.not_found"));
        assert_eq!(error_code(ready(portal.open_expert_link(&expert, "", FROM))), Some("portal.not_found"));
        assert_eq!(error_code(portal.recheck(&visit)), Some("portal.no_session"));
    }
}

#[test]
fn wrong_codes_lock_a_film_across_a_restart_until_the_desk_unlocks_it() {
    let mut world = World::with_study();
    let (desk, portal) = services(&world);
    let film = issue(&desk, &world[A].caller(), None).unwrap();
    let (visit, _) = open(&portal, &film).unwrap();
    for attempt in 1..=WRONG_CODES_MAX {
        let expected = if attempt < WRONG_CODES_MAX { "portal.wrong_code" } else { "portal.locked" };
        assert_eq!(error_code(ready(portal.sign_in(LinkKind::Film, &film.token, "0000", FROM))), Some(expected));
    }
    assert_eq!(error_code(portal.recheck(&visit)), None, "a lock ends no session");
    world.restart(A);
    let (desk, portal) = services(&world);
    assert_eq!(error_code(open(&portal, &film)), Some("portal.locked"));
    ok(desk.unlock(&world[A].caller(), &film.status.link.id, None));
    assert_eq!(error_code(open(&portal, &film)), None);
}

#[test]
fn a_lock_and_its_lifting_survive_a_restore_and_guesses_add_one_entry() {
    let mut world = World::with_study();
    let (desk, portal) = services(&world);
    let film = issue(&desk, &world[A].caller(), None).unwrap();
    let (backup, entries) = (world.backup_of(A), world[A].base.store.journal_entries().unwrap().len());
    assert!((0..20).all(|_| ready(portal.sign_in(LinkKind::Film, &film.token, "0000", FROM)).is_err()));
    assert_eq!(world[A].base.store.journal_entries().unwrap().len(), entries + 1);
    for expected in [Some("portal.locked"), None] {
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
        let (desk, portal) = services(&world);
        assert_eq!(error_code(open(&portal, &film)), expected);
        ok(desk.unlock(&world[A].caller(), &film.status.link.id, None));
    }
}

#[test]
fn only_a_registrar_with_a_reason_issues_a_sensitive_studys_film() {
    let world = World::with_study();
    let (desk, physician) = (services(&world).0, world[A].physician());
    mark_sensitive(&world);
    let registrar = issuer(&physician, &[Role::Physician, Role::Registrar].into());
    for (caller, reason, expected) in [
        (&registrar, None, Some("portal.sensitive")),
        (&issuer(&physician, &[Role::Physician].into()), Some("asked"), Some("portal.forbidden")),
        (&registrar, Some("asked"), None),
    ] {
        assert_eq!(error_code(issue(&desk, caller, reason)), expected);
    }
    assert_eq!(error_code(issue(&world[A].film_desk(None), &registrar, Some("asked"))), Some("portal.disabled"));
}

#[test]
fn an_expert_link_opens_once_and_gives_none_of_the_patients_rights() {
    let world = World::with_study();
    let (desk, portal) = services(&world);
    let (visit, _) = open(&portal, &issue(&desk, &world[A].caller(), None).unwrap()).unwrap();
    let (status, token) = ok(portal.create_expert_link(&visit));
    let (expert, key) = ok(portal.open_expert_link(&token, "", FROM));
    let again = |key| error_code(ready(portal.open_expert_link(&token, key, FROM)));
    assert_eq!([again(""), again(&key)], [Some("portal.not_found"), None]);
    assert_eq!(error_code(ready(portal.create_expert_link(&expert))), Some("portal.forbidden"));
    assert_eq!(error_code(portal.accesses(&expert)), Some("portal.forbidden"));
    ok(portal.record_download(&expert, 1));
    assert_eq!(portal.accesses(&visit).unwrap().0[0].who, Accessor::Expert);
    ok(portal.revoke_expert_link(&visit, &status.id));
    assert_eq!(error_code(portal.recheck(&expert)), Some("portal.no_session"));
}

#[test]
fn the_newest_credential_grants_and_withdraws_a_consent() {
    let world = World::with_study();
    let (desk, portal) = services(&world);
    let [lost, credential] = [(); 2].map(|()| {
        let (patient, identity_check) = (patient(1).reveal_command_form(), IdentityCheck::IdCard);
        ok(desk
            .issue_credential(&world[A].caller(), IssueCredential { patient, identity_check, note: None, days: None }))
    });
    assert_eq!(credential.status.link.note.as_deref(), Some("id-card"));
    assert_eq!(error_code(open(&portal, &lost)), Some("portal.not_found"));
    let (visit, key) = open(&portal, &credential).unwrap();
    assert_eq!(error_code(portal.resume(LinkKind::Film, &key)), Some("portal.no_session"));
    let state = || (GrantState::of(&ok(portal.grants(&visit))[0]), world[A].allows(&patient(1)));
    let grant = NewGrant { hospital: "hospital-b".into(), purpose: "treatment".into(), days: 30 };
    let consent = world.while_committing(portal.grant(&visit, grant)).unwrap().consent;
    assert_eq!(state(), (GrantState::Active, true));
    world.while_committing(portal.withdraw(&visit, &consent.to_string())).unwrap();
    assert_eq!(state(), (GrantState::Withdrawn, false));
}

/// The records are written as plain tuples, in the released layout and under the released names.
#[test]
fn a_film_of_release_0_2_opens_and_is_swept_a_month_after_its_end() {
    let world = World::with_study();
    let (store, expires_ms) = (&world[A].base.store, world.now().0 + DAY_MS);
    let digest = |input: &[u8]| blake3::derive_key("tessera 2026-12 portal secret", input);
    let secrets = (digest(b"\0\0\0\0\0\0\0\x04f1.s"), digest(b"\0\0\0\0\0\0\0\x04f1.s\0\0\0\0\0\0\0\x0801234567"));
    let subject = (0_u8, STUDY, "TRIAL", "1", Class::default());
    let link = ("f1", "hospital-a", subject, secrets, 1_u64, "desk", expires_ms, [0_u8; 4]);
    store.write(Prefix::PortalLinks, b"f1", &link).unwrap();
    store.write(Prefix::PortalSubjects, STUDY.as_bytes(), b"\x01\x02f1").unwrap();
    store.write(Prefix::StudyAccesses, b"since", b"\x01").unwrap();

    let (desk, portal) = services(&world);
    let token = Token::deserialize(SeqDeserializer::<_, Error>::new(["f1.s"].into_iter())).unwrap();
    let (visit, _) = ok(portal.sign_in(LinkKind::Film, &token, "0123 4567", FROM));
    assert!(!portal.accesses(&visit).unwrap().1, "the study is no older than the index of accesses");
    desk.start(&world[A].supervisor);
    for (days, listed) in [(29, 1), (3, 0)] {
        world.executor.advance(days * DAY_MS);
        world.commit();
        world.executor.advance(DAY_MS);
        world.executor.run_until_stalled();
        assert_eq!(desk.films(&world[A].caller(), STUDY).unwrap().len(), listed);
    }
    assert_eq!(store.get::<Vec<String>>(Prefix::PortalSubjects, STUDY.as_bytes()).unwrap(), None);
}

#[test]
fn a_sites_credential_opens_no_study_of_its_sibling() {
    use super::harness::{image, site_id};
    let world = World::with_sites_at_a(&["hospital-a", "annex"]);
    let (node, (desk, portal)) = (&world[A], services(&world));
    node.store_at("hospital-a", image("1.2.1", 1), 1);
    node.store_at("annex", image("1.2.2", 1), 1);
    world.register(A);
    let annex = Caller { site: site_id("annex"), ..node.signed_in("desk", Role::Registrar) };
    let (patient, identity_check) = (patient(1).reveal_command_form(), IdentityCheck::IdCard);
    let credential =
        ok(desk.issue_credential(&annex, IssueCredential { patient, identity_check, note: None, days: None }));
    let grant = NewGrant { hospital: "hospital-b".into(), purpose: "treatment".into(), days: 30 };
    world.while_committing(portal.grant(&open(&portal, &credential).unwrap().0, grant)).unwrap();
    assert_eq!(["1.2.1", "1.2.2"].map(|uid| node.decide(node.registration_of(uid).unwrap()).unwrap()), [false, true]);
}
