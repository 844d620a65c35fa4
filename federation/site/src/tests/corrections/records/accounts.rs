//! Samples of the tables of accounts, audit, consent and keys.

use futures::FutureExt;
use serde_bytes::ByteBuf;
use tessera_consensus::Epoch;
use tessera_federation::retrieve::wire::v1::Challenge;
use tessera_policy::{Purpose, Role, SensitiveMark, VisibilityClass};
use tessera_storage::engine::Batch;

use super::{PERSON, Probe, Sample, Scene};
use crate::catalogue::{self, LocalPatient};
use crate::features::accounts::{
    AccountChange, Credentials, ExportDecision, ExportKind, ExternalUser, Grant, NewToken, Work,
};
use crate::features::audit::{Action, Concerning, DISCLOSURE_GROUNDS};
use crate::features::consent::GrantScope;
use crate::features::disclosure::Grounds;
use crate::features::sensitivity::{Class, Rule};
use crate::store::{NodeValue, Prefix, node_tables};
use crate::tests::harness::{A, B, C, CLINIC, EXAMINED, STUDY, World, identifier, ok, patient, ready, treatment_at_b};

pub(super) fn samples() -> Vec<Sample> {
    let settle = |scene: &Scene| _ = scene[A].lookups.log.chain_staged().unwrap();
    vec![
        Sample { world: at_level_3, early: node_records, ..Sample::new("accounts and their exports", staff) },
        Sample::new("accounts: restricted mode", restricted_use),
        Sample { early: classify, settle, ..Sample::new("accounts: consents and disclosures", disclosure) },
    ]
}

/// The index key is shared among the core.
fn at_level_3() -> World {
    let mut world = World::without_keys();
    for _ in 0..5 {
        [A, B, C, CLINIC].into_iter().for_each(|at| world[at].base.dealer.step().unwrap());
        world.commit();
    }
    world.restart_with(A, |host| host.config.is_level_3 = true);
    world
}

fn staff(scene: &mut Scene) -> Vec<Probe> {
    let (users, operator) = (&scene[A].users, &scene[A].caller());
    let (doctor, password) = (scene.account(A, "li", Role::Physician, None), || "长城 correct horse".to_owned().into());
    ok(users.accounts.set_department(operator, "li", "ICU"));
    let credentials = Credentials { name: "li".into(), password: password(), code: None, address: String::new() };
    let session = ok(users.sign_in.sign_in(credentials));
    ok(users.sign_in.change_password(&session, password(), "黄河 battery staple".to_owned().into()));
    ready(users.sign_in.begin_totp(&session, password())).map(drop).unwrap_err();
    (0..5).for_each(|it| ok(users.accounts.admit_study_export(&doctor, &format!("{EXAMINED}.{it}"))));
    let token = NewToken { name: "his".into(), site: None, roles: [Role::Service].into(), days: 30 };
    ok(users.tokens.create_with(operator, token, true));
    let officer = ExternalUser {
        issuer: "https://id.example".into(),
        subject: "1".into(),
        name: "wang".into(),
        display_name: String::new(),
        grant: Some(Grant { site: scene[A].site_id(), roles: [Role::LegalOfficer].into(), title: None }),
        authenticated_ago_ms: None,
        has_second_factor: true,
    };
    let officer = ok(users.sign_in.sign_in_external(&officer, "")).account.principal.caller();
    ready(users.accounts.admit_list_export(&doctor, ExportKind::AuditTrail, "")).unwrap_err();
    let refusal = ExportDecision { reason: "no need".into(), ..ExportDecision::default() };
    ok(users.accounts.decide_export(&officer, &users.accounts.bulk_exports(operator).unwrap()[0].id, refusal));
    scene.account(A, "zhao", Role::Administrator, None);
    let demotion = AccountChange { roles: Some([Role::Physician].into()), ..AccountChange::default() };
    ok(users.accounts.change(operator, "zhao", demotion));
    users.accounts.note_provider_answer("wang", false);
    ok(users.audit.set_export_cursor(1));
    Vec::new()
}

fn restricted_use(scene: &mut Scene) -> Vec<Probe> {
    scene[A].base.store.note_restore(false).unwrap();
    scene[A].users.accounts.admit(Some(&scene[A].physician()), Work::Viewing).unwrap();
    scene[A].confirm_restrictions();
    Vec::new()
}

/// Only the node's crates and earlier releases write these.
fn node_records(scene: &mut Scene) {
    let (store, mut batch, digest) = (&scene[A].base.store, Batch::new(), [7; 32]);
    node_tables::COMPRESSION_AGREED.put(store, &mut batch, &(), &true);
    node_tables::COMPRESSION_PROGRESS.put(store, &mut batch, &(), &(5, 3));
    node_tables::VOTER.put(store, &mut batch, &Epoch(0), &NodeValue);
    node_tables::DEVICES.put(store, &mut batch, "CT1", &NodeValue);
    node_tables::HL7_KEPT.put(store, &mut batch, &[1; 8], &NodeValue);
    node_tables::HL7_KEPT_MESSAGES.put(store, &mut batch, &[1; 8], &ByteBuf::from("PID|||X||Phantom^One"));
    node_tables::HL7_EVICTED.put(store, &mut batch, &(), &1);
    node_tables::HL7_RECEIPTS.put(store, &mut batch, &digest, &());
    node_tables::HL7_RECEIPT_RING.put(store, &mut batch, &0, &digest);
    node_tables::HL7_RECEIPT_COUNT.put(store, &mut batch, &(), &1);
    node_tables::ROW_VERSIONS.put(store, &mut batch, &digest, &NodeValue);
    node_tables::ROW_VERSION_RING.put(store, &mut batch, &0, &digest);
    node_tables::ROW_VERSION_COUNT.put(store, &mut batch, &(), &1);
    store.put(&mut batch, Prefix::Budgets, scene[B].id().hash().as_bytes(), &());
    store.submit(batch).unwrap();
    scene[A].users.audit.note_patient("1.2.9", 0, "hospital-b", &LocalPatient::of("HOSPITAL-B", "X")).unwrap();
}

fn classify(scene: &mut Scene) {
    let class = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
    let rule = Rule { name: "hiv".into(), description: vec!["hiv".into()], class, ..Rule::default() };
    ok(scene[A].access.sensitivity.put_rule(&scene[A].caller(), None, rule));
    scene.conceal(STUDY, VisibilityClass::Hidden);
}

fn disclosure(scene: &mut Scene) -> Vec<Probe> {
    let (node, operator, person) = (&scene[A], &scene[A].caller(), identifier(PERSON));
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    ok(node.users.audit.record_access(operator, Action::View, Concerning::Study(EXAMINED.into()), String::new()));
    // The harness's transfers store neither the signed request nor the grounds.
    crate::tests::indexes::disclose(scene, 2);
    let grounds = Grounds { basis: Vec::new(), versions: Vec::new() };
    DISCLOSURE_GROUNDS.write(&node.base.store, &Challenge::from_bytes([2; 32]), &grounds).unwrap();
    // The harness has no node that joins the core later.
    let sealed = scene[B].base.evaluator.seal_keys_for(&node.id()).unwrap().unwrap();
    node.base.store.write(Prefix::Voter, b"index key", &sealed).unwrap();
    node.issue_code(&person, GrantScope { purpose: Purpose::Research, ..treatment_at_b() }).unwrap();
    scene.revoke(A, scene.grant(A, &patient(2)), None).unwrap();
    node.record_grant(&person);
    for _ in 0..2 {
        assert!(node.consent.consents.opt_out(operator, PERSON, Some(scene[C].site_id())).now_or_never().is_none());
    }
    std::mem::forget(ok(node.users.audit.begin(operator, Action::Import, Concerning::Nobody, "".into())));
    // As a crash before its chaining leaves it.
    node.base.store.submit(node.users.audit.batch(operator, Action::AccountChanged, "").unwrap()).unwrap();
    let shows_accesses = |scene: &Scene| {
        let study = catalogue::study(scene[A].base.catalogue.view(), EXAMINED).unwrap().unwrap();
        !scene[A].users.audit.accesses(&study).unwrap().0.is_empty()
    };
    vec![(&["STUDY_ACCESSES"], Box::new(shows_accesses))]
}
