//! A new HIS's numbering, what approvers are told, and the upgrade drill's reading of all tables.

use tessera_storage::engine::Batch;

use super::harness::{A, World, identifier, image_of, ok, site_id};
use crate::catalogue::Description;
use crate::catalogue::numberings::{self, FormerIssuer};
use crate::features::identity::PatientRecord;
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::policy::{Change, PolicyDocument};
use crate::store::Prefix;

fn order(issuer: &str) -> [OrderRequest; 1] {
    let patient = PatientRecord { issuer: issuer.into(), patient_id: "H-1".into(), ..Default::default() };
    let (placer_number, procedure_text, modality) = ("1001".into(), "胸部CT平扫".into(), "CT".into());
    let details = OrderDetails { patient, placer_number, procedure_text, modality, ..Default::default() };
    [OrderRequest { change: OrderChange::New, details, study_uid: String::new(), sent: String::new(), prefetch_max: 0 }]
}

#[test]
fn a_new_his_may_reuse_patient_ids_and_order_numbers() {
    let mut world = World::new();
    world.restart_with(A, |host| host.config.sites[0].issuer = "OLD".into());
    world[A].store_quiet(image_of("1.2.3", "OLD", "H-1"));
    world.register(A);
    let former = FormerIssuer::new("hospital-a", "old", "2026-01-04");
    world[A].base.catalogue.set_former_issuers(Vec::from_iter(former)).unwrap();
    ok(world[A].orders.apply(&world[A].caller(), &order("OLD")));
    world.restart_with(A, |host| host.config.sites[0].issuer = "NEW".into());

    let (node, view) = (&world[A], world[A].base.catalogue.view());
    let study = crate::catalogue::study(view, "1.2.3").unwrap().unwrap();
    assert_eq!(node.identity.input.local_id(&study).as_deref(), Some("hospital:OLD/H-1"));
    assert_eq!(node.identity.input.parse("H-1").unwrap(), identifier("hospital:NEW/H-1"));
    for (uid, date, expected) in
        [("1.2.4", "20260104", Some("OLD")), ("1.2.4", "20260105", None), ("1.2.3", "", Some("OLD"))]
    {
        let object = Description { study_date: date.into(), ..image_of(uid, "NEW", "H-1") };
        assert_eq!(numberings::implied(view, "hospital-a", &object).unwrap().as_deref(), expected, "{uid} {date}");
    }
    ok(node.orders.apply(&node.caller(), &order("NEW")));
    assert_eq!(node.orders.open_count(), 2);
}

#[test]
fn an_approver_reads_what_changes_in_chinese() {
    let world = World::new();
    let told = |document: PolicyDocument, before: &str, after: &str| {
        let (subject, before, after) = (document.subject(&site_id("hospital-a")), before.into(), after.into());
        let change = Change { document, subject, replaces: 0, before, after, proposal: None };
        Vec::from_iter(change.briefing(&world[A].base.ledger).unwrap().iter().map(|it| it.chinese()))
    };
    assert!(PolicyDocument::all().all(|it| told(it, "", "")[0].starts_with("修改")));
    let allowance = "[[allowance]]\nnode = 'x'\nlive = 5\n";
    for (document, before, after, expected) in [
        (
            PolicyDocument::AccessSettings,
            "",
            "encounter_access = true",
            "就诊期间无需授权码即可调阅图像：由“关闭”改为“开启”",
        ),
        (PolicyDocument::AccessSettings, "break_glass_budget = 0", "", "由“0”改为“10”"),
        (
            PolicyDocument::ConsultationSettings,
            "",
            "[answer_minutes]\nurgent = 9",
            "接诊时限（分钟），加急：由“15”改为“9”",
        ),
        (PolicyDocument::LookupAllowances, allowance, allowance.repeat(2).as_str(), "为 x 追加额度：每天查询 5 次"),
        (PolicyDocument::Catalogue, "a\nb", "a\nc\nd", "新增 2 行，删除 1 行"),
    ] {
        let lines = told(document, before, after);
        assert!(lines.len() == 2 && lines[1].contains(expected), "{lines:?}");
    }
}

#[test]
fn the_drill_names_a_table_with_an_unreadable_record() {
    let world = World::with_study();
    let (store, mut batch) = (&world[A].base.store, Batch::new());
    store.vault().put(&mut batch, Prefix::Orders, b"x", &7_u8);
    store.submit(batch).unwrap();
    let mut counts = store.read_every_table().unwrap();
    assert!(counts.len() > 1);
    counts.retain(|_, it| it.unreadable > 0);
    assert_eq!(Vec::from_iter(counts.into_keys()), ["ORDERS"]);
}
