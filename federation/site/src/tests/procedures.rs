//! A new HIS's numbering, what approvers are told, and the upgrade drill's reading of all tables.

use tessera_policy::ConsentId;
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

fn study_of(number: usize, [issuer, id, name, born]: [&str; 4]) -> Description {
    let (patient_name, birth_date) = (name.into(), born.into());
    Description { patient_name, birth_date, ..image_of(&format!("1.2.{number}"), issuer, id) }
}

fn opt_out(world: &World, patient: &str) -> ConsentId {
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), patient, None)).unwrap().denial.consent
}

fn finding_codes(world: &World) -> Vec<&'static str> {
    world[A].renumbering_findings().unwrap().iter().map(|it| it.code).collect()
}

#[test]
fn a_denial_follows_its_patient_across_a_renumbering_and_a_grant_does_not() {
    let mut world = World::new();
    world.restart_with(A, |host| host.config.sites[0].issuer = "OLD".into());
    world[A].store_quiet(study_of(1, ["OLD", "H-1", "张三", "19600102"]));
    world[A].store_quiet(study_of(2, ["OLD", "H-2", "王五", "19700304"]));
    world.register(A);
    world.grant(A, &identifier("hospital:OLD/H-2"));
    let [denial, nameless] = ["H-1", "H-9"].map(|it| opt_out(&world, it));
    let former = FormerIssuer::new("hospital-a", "OLD", "2026-01-04");
    world[A].base.catalogue.set_former_issuers(Vec::from_iter(former)).unwrap();
    world.restart_with(A, |host| host.config.sites[0].issuer = "NEW".into());

    let is_open = |number| world[A].decide(world[A].registration_of(&format!("1.2.{number}")).unwrap()).unwrap();
    for (number, [id, name, born], has_grant, expected) in [
        (3, ["H-3", "张三", "19600102"], true, false),
        (4, ["H-4", "ZHANG^SAN", ""], true, false),
        (5, ["H-5", "张三", "19990909"], true, true),
        (6, ["H-1", "LI^SI", "19600102"], true, true),
        (7, ["H-7", "王五", "19700304"], false, false),
    ] {
        world[A].store_quiet(study_of(number, ["NEW", id, name, born]));
        world.register(A);
        if has_grant {
            world.grant(A, &identifier(&format!("hospital:NEW/{id}")));
        }
        assert_eq!(is_open(number), expected, "{id}");
    }
    assert!(is_open(2));
    opt_out(&world, "H-7");
    assert!(!is_open(2), "a new denial covers the old studies");
    assert_eq!(finding_codes(&world), ["identity.denials_unmatched"]);
    for it in [denial, nameless] {
        world.revoke(A, it, None).unwrap();
    }
    assert!(is_open(3) && finding_codes(&world).is_empty());
}

#[test]
fn the_new_crosswalk_is_neither_advised_nor_stored_under_the_former_issuer() {
    let mut world = World::new();
    world.restart_with(A, |host| host.config.sites[0].issuer = "OLD".into());
    world[A].store_quiet(study_of(1, ["OLD", "H-1", "张三", "19600102"]));
    assert_eq!(world[A].load_rows(&["OLD,H-2,passport,CHN/E10000002"]).new, 1);
    let former = FormerIssuer::new("hospital-a", "OLD", "2026-01-04");
    world[A].base.catalogue.set_former_issuers(Vec::from_iter(former)).unwrap();
    world.restart_with(A, |host| host.config.sites[0].issuer = "NEW".into());

    let report = world[A].load_rows(&["NEW,H-1,resident,110101199003070003,李四"]);
    assert!(report.new == 1 && report.warnings.is_empty(), "{report:?}");
    for row in ["OLD,H-1,resident,110101199003070003,李四", "OLD,H-2,passport,CHN/E10000003"] {
        assert_eq!(world[A].load_rows(&[row]).refused[0].1.code(), "input.former_patient");
        assert_eq!(world[A].remove_rows(&[row]).removed, 0, "{row}");
    }
    for row in ["NEW,H-1,passport,CHN/E10000001,张三", "NEW,H-2,passport,CHN/E10000002"] {
        let warnings = format!("{:?}", world[A].load_rows(&[row]).warnings);
        assert!(warnings.contains(r#"known: "OLD""#), "{row} is the old HIS's: {warnings}");
    }
    assert_eq!(world[A].load_rows(&["OLD,H-1,passport,CHN/E10000001,张三"]).new, 1);
}

#[test]
fn a_burst_of_reused_patient_ids_is_a_finding() {
    let world = World::new();
    let today = world[A].quality.standards.today().unwrap().compact();
    for number in 1..=10 {
        assert!(finding_codes(&world).is_empty());
        let id = format!("H-{number}");
        world[A].store_quiet(study_of(number, ["HOSPITAL-A", &id, "张三", "19600102"]));
        let other = study_of(100 + number, ["HOSPITAL-A", &id, "李四", "19700304"]);
        world[A].store_quiet(Description { study_date: today.clone(), ..other });
        world.register(A);
    }
    assert_eq!(finding_codes(&world), ["identity.renumbered"]);
}

#[test]
fn a_core_node_is_among_the_approvers_that_it_lists() {
    let world = World::new();
    let (ledger, own) = (&world[A].base.ledger, world[A].id());
    let label = ledger.node_label(&own).unwrap();
    assert!(ledger.approval_lines(&own, &[], 1).unwrap()[1].as_str().contains(&label));
    assert!(!ledger.approval_lines(&own, &[own], 1).unwrap()[1].as_str().contains(&label));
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
        (PolicyDocument::ExpertRoster, "# help\nuser", "user\nli", "新增 1 行，删除 0 行"),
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
