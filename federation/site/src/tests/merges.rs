//! Undoing merges, and consents among the sites of one node. Hospital A has the patients W, X, Y and Z.

use futures::FutureExt;
use tessera_policy::{ConsentId, Identifier, Role};

use super::harness::{
    A, B, CLINIC, EXAMINED, Node, World, error_code, examined, identifier, image, image_of, ok, paged, patient, ready,
    site_id, treatment_at_b,
};
use crate::catalogue::Description;
use crate::features::accounts::NewAccount;
use crate::features::consent::{ConsentState, GrantConsent, IssueCode};
use crate::features::encounters::OpenEncounter;
use crate::features::identity::{FeedOutcome, PatientRecord, Undone};
use crate::features::image_export::{Category, Verdict};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest, Step};
use crate::features::registration::EraseStudy;
use crate::{Caller, DAY_MS, Result};

/// Each has a document of another kind or issuer, so that any two can be merged.
fn document(id: &str) -> Identifier {
    identifier(match id {
        "W" => "passport:FRA/19AB37465",
        "X" => "passport:DEU/C01X00T47",
        "Y" => "resident:11010519491231002X",
        _ => "passport:GBR/925076473",
    })
}

fn record(id: &str) -> PatientRecord {
    PatientRecord {
        issuer: "TRIAL".into(),
        patient_id: format!("P4{id}"),
        name: "Phantom^One".into(),
        ..Default::default()
    }
}

fn typed(id: &str) -> String {
    format!("hospital:TRIAL/P4{id}")
}

fn uid(id: &str) -> String {
    format!("1.2.{}", id.as_bytes()[0])
}

fn update(node: &Node, id: &str, document: &Identifier) -> FeedOutcome {
    ok(node.feeds.identity.update(&node.caller(), &record(id), &[document.reveal_command_form()]))
}

/// Every patient has a document, and these have a study.
fn world_with(examined: &[&str]) -> World {
    let world = World::new();
    for id in ["W", "X", "Y", "Z"] {
        assert!(update(&world[A], id, &document(id)).refused.is_empty());
    }
    examined.iter().for_each(|id| world[A].store_quiet(image_of(&uid(id), "TRIAL", &record(id).patient_id)));
    world.register(A);
    world
}

fn try_merge(node: &Node, retired: &str, survivor: &str) -> Result<()> {
    let (caller, prior, survivor) = (node.caller(), record(retired).patient_id, record(survivor));
    ready(node.feeds.identity.merge(&caller, (&survivor, &[]), (Some(&prior), &[])))?;
    ready(node.orders.update_patient(&caller, &prior, &survivor))
}

fn merge(world: &World, retired: &str, survivor: &str) {
    try_merge(&world[A], retired, survivor).unwrap();
    world.register(A);
}

fn undo_at(node: &Node, retired: &str) -> Undone {
    ok(node.feeds.merges.undo(&node.caller(), &typed(retired), "two persons"))
}

fn undo(world: &World, retired: &str) -> Undone {
    undo_at(&world[A], retired);
    world.register(A);
    world.register(A);
    let undone = undo_at(&world[A], retired);
    assert!(!undone.is_pending && world[A].pending_commands().unwrap() == 0);
    undone
}

fn is_open(world: &World, study: &str) -> bool {
    world[A].decide(world[A].registration_of(study).expect("registered")).unwrap()
}

/// Whether hospital B gets X's study, and Y's.
fn open(world: &World) -> [bool; 2] {
    ["X", "Y"].map(|id| is_open(world, &uid(id)))
}

/// Whose studies hospital B finds under each patient's document.
fn found(world: &World) -> String {
    let ids = ["W", "X", "Y", "Z"];
    let under = |id| {
        let studies = world[B].history_of(&document(id), "li.wei").studies;
        let has = |id: &&str| studies.iter().flat_map(|it| &it.study).any(|it| it.study_uid.as_str() == uid(id));
        ids.into_iter().filter(has).collect::<String>()
    };
    ids.map(under).join(" ")
}

fn place(node: &Node, details: OrderDetails) {
    let (study_uid, sent) = Default::default();
    let request = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
    ok(node.orders.apply(&node.caller(), &[request]));
}

fn opt_out(world: &World, id: &str) -> Vec<ConsentId> {
    let done = world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &typed(id), None)).unwrap();
    [vec![done.denial.consent], done.others].concat()
}

#[test]
fn a_dose_stays_with_its_images() {
    let (mut world, study) = (world_with(&["Y"]), uid("X"));
    for (number, dose) in [(1, "7 mGy"), (2, "5 mGy"), (3, "6 mGy")] {
        let image = examined(&study, number, "胸部CT平扫");
        world[A].store_quiet(Description {
            issuer: "TRIAL".into(),
            patient_id: record("X").patient_id,
            patient_name: record("X").name,
            series_description: dose.into(),
            ..image
        });
        world.publish(A);
    }
    let check = |world: &World, after: &str| {
        let [own, other] = ["X", "Y"].map(|id| world[A].quality.assessor.doses(&uid(id)).unwrap());
        assert_eq!(Vec::from_iter(own.iter().map(|it| (it.least, it.greatest))), [(5.0, 7.0)], "after {after}");
        assert!(other.is_empty(), "after {after}");
    };
    merge(&world, "X", "Y");
    world.publish(A);
    check(&world, "a merge");
    undo(&world, "X");
    world.publish(A);
    check(&world, "its undo");
    let backup = world.backup_of(A);
    let request = EraseStudy { study, reason: "the patient asked".into() };
    ok(world[A].registration.erasure.erase(&world[A].caller(), request));
    world.publish(A);
    check(&world, "an erasure, which leaves the hospital its images");
    world.restart(A);
    check(&world, "a restart");
    world.restore_from(A, &backup);
    check(&world, "a restore");
}

#[test]
fn an_export_of_a_backup_doubts_the_studies_of_a_merge_that_was_undone_later() {
    let mut world = world_with(&["X"]);
    merge(&world, "X", "Y");
    let PatientRecord { patient_id, name, .. } = record("Y");
    world[A].store_quiet(Description { patient_id, patient_name: name, ..image(&uid("Y"), 1) });
    world.publish(A);
    let backup = world.backup_of(A);
    undo(&world, "X");
    world.restore_from(A, &backup);
    let export = world[A].image_export().unwrap();
    for (id, expected) in [("X", Category::Ordinary), ("Y", Category::Doubtful)] {
        assert!(matches!(export.judge(&uid(id)).unwrap(), Verdict::Export(it) if it.category == expected), "{id}");
    }
}

#[test]
fn any_merge_of_a_chain_can_be_undone() {
    // `XY` merges X into Y, and `X` undoes that.
    for (steps, expected) in [
        ("XY", "W XY XY Z"),
        ("XY XY X", "W X Y Z"),
        ("XY YX Y", "W X Y Z"),
        ("XY WY X", "WY X WY Z"),
        ("XY WY W", "W XY XY Z"),
        ("XY WY X W", "W X Y Z"),
        ("XY YZ X", "W X YZ YZ"),
        ("XY YZ Y", "W XY XY Z"),
        ("XY YZ X Y", "W X Y Z"),
        ("XY YZ Y X", "W X Y Z"),
        ("WX XY YZ X", "WX WX YZ YZ"),
        ("WX XY YZ X Y W", "W X Y Z"),
        ("XY X XZ", "W XZ Y XZ"),
    ] {
        let world = world_with(&["W", "X", "Y", "Z"]);
        for step in steps.split(' ') {
            match step.split_at(1) {
                (retired, "") => drop(undo(&world, retired)),
                (retired, survivor) => merge(&world, retired, survivor),
            }
        }
        assert_eq!(found(&world), expected, "{steps}");
    }
}

#[test]
fn later_studies_register_although_the_survivor_had_none() {
    let world = world_with(&["X"]);
    merge(&world, "X", "Y");
    undo(&world, "X");
    for (study, id) in [("1.3.1", "X"), ("1.3.2", "Y")] {
        world[A].store_quiet(image_of(study, "TRIAL", &record(id).patient_id));
        world.register(A);
        assert_eq!(world[A].registration_of(study).map(|it| it.identifier), Some(document(id)));
    }
}

#[test]
fn only_the_grants_and_codes_of_the_merge_end_however_it_is_undone() {
    for is_by_hand in [false, true] {
        let world = world_with(&["X", "Y"]);
        let code = |id| world[A].issue_code(&document(id), treatment_at_b()).unwrap().reveal();
        let (_, earlier) = (world[A].record_grant(&document("X")), code("Y"));
        merge(&world, "X", "Y");
        let (grant, unused) = (world.grant(A, &document("Y")), code("Y"));
        world.grant_for(B, &document("Y"), DAY_MS, Some(&code("Y")));
        assert_eq!(open(&world), [true, true]);
        world[A].record_grant(&document("Y"));
        if is_by_hand {
            let report =
                world[A].remove_rows(&["TRIAL,P4X,hospital,TRIAL/P4Y", "TRIAL,P4X,resident,11010519491231002X"]);
            assert_eq!((report.removed, report.refused.len(), report.warnings.len()), (2, 0, 1));
        } else {
            undo_at(&world[A], "X");
        }
        assert_eq!(open(&world), [true, false], "before the ledger knows");
        let undone = undo(&world, "X");
        assert_eq!((undone.ended_grants.len(), undone.ended_codes), (2, 2));
        assert_eq!(world[B].listed(&document("Y"), grant).state, ConsentState::Revoked);
        for (code, opens) in [(unused, false), (earlier, true)] {
            world.grant_for(B, &document("Y"), DAY_MS, Some(&code));
            assert_eq!(open(&world), [true, opens]);
        }
    }
}

#[test]
fn a_denial_protects_whoever_may_have_declared_it_and_nobody_else() {
    for (steps, expected) in [
        ("Y merge undo", [true, false]),
        ("merge undo Y", [true, false]),
        ("merge X undo", [false, false]),
        ("Y merge X undo", [false, false]),
        ("Y merge lift undo", [true, false]),
        ("Y lift merge undo", [true, true]),
        ("merge X undo lift", [false, true]),
    ] {
        let (world, mut denials) = (world_with(&["X", "Y"]), Vec::new());
        world[A].remove_rows(&["TRIAL,P4X,passport,DEU/C01X00T47"]);
        ["X", "Y"].iter().for_each(|id| _ = world.grant(A, &identifier(&typed(id))));
        for step in steps.split(' ') {
            match step {
                "merge" => merge(&world, "X", "Y"),
                "undo" => drop(undo(&world, "X")),
                "lift" => denials.iter().for_each(|denial| _ = world.revoke(A, *denial, None).unwrap()),
                id => denials = opt_out(&world, id),
            }
        }
        assert_eq!(open(&world), expected, "{steps}");
    }
}

#[test]
fn orders_and_encounters_return_and_those_of_the_merge_are_set_aside() {
    let world = world_with(&["X", "Y"]);
    let (node, caller) = (&world[A], world[A].caller());
    let visit = |id, number: &str| {
        let details = OrderDetails {
            patient: record(id),
            accession: number.into(),
            clinician: "li.wei".into(),
            ..Default::default()
        };
        place(node, details);
        let encounter = OpenEncounter { patient: typed(id), reference: number.into(), ..Default::default() };
        ok(node.access.encounters.open(&node.physician(), encounter));
    };
    visit("X", "A1");
    visit("Y", "A2");
    merge(&world, "X", "Y");
    visit("Y", "A3");
    node.store_quiet(image_of("1.3.1", "TRIAL", "P4Y"));
    let undone = undo(&world, "X");
    let listed = [&undone.returned_orders, &undone.orders_to_check, &undone.studies_to_check];
    assert_eq!(listed.map(|all| Vec::from_iter(all.iter().map(|it| it.accession.as_str()))), [["A1"], ["A3"], [""]]);
    let orders = node.orders.scheduled(&node.site_id());
    let mut orders =
        Vec::from_iter(orders.iter().map(|it| [&it.details.accession, it.patient.reveal(), &it.details.clinician]));
    orders.sort_unstable();
    assert_eq!(orders, [["A1", "P4X", "li.wei"], ["A2", "P4Y", "li.wei"], ["A3", "P4Y", ""]]);
    for (id, visit) in [("X", "A1"), ("Y", "A2")] {
        let open = ok(node.access.encounters.list(&caller, Some(&typed(id))));
        assert_eq!(Vec::from_iter(open.iter().map(|it| &it.reference)), [visit]);
    }
}

#[test]
fn an_orders_prompt_ends_with_the_link_that_led_to_its_study() {
    for (wrong_at, order, prompts) in
        [(A, "胸部CT平扫", 1), (B, "胸部CT平扫", 1), (A, "头颅+胸部CT平扫", 2), (B, "头颅+胸部CT平扫", 2)]
    {
        let world = World::with_study();
        let (node, row) = (&world[B], [",P4X,passport,DEU/C01X00T47"]);
        world[A].store_quiet(Description {
            issuer: "HOSPITAL-A".into(),
            patient_id: "P4X".into(),
            ..examined(EXAMINED, 1, order)
        });
        [A, B].iter().for_each(|at| _ = world[*at].load_rows(&row));
        world.publish(A);
        let (name, password, roles) =
            ("doctor".into(), "长城 correct horse".to_owned().into(), [Role::Physician].into());
        let account = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
        let doctor = ok(node.users.accounts.add(&node.caller(), account)).principal.caller();
        let (patient, clinician) = (PatientRecord { issuer: String::new(), ..record("X") }, doctor.user.clone());
        place(node, OrderDetails { patient, clinician, procedure_text: order.into(), ..Default::default() });
        let follow_up = &node.feeds.follow_up;
        assert!(follow_up.clone().run(Step::Check, node.transfer_queue.clone()).now_or_never().is_none());
        assert_eq!(ok(follow_up.pending_prompts(&doctor)).len(), prompts);
        assert_eq!(node.orders.topics_with_patients(&doctor), crate::features::consoles::Topic::OF_ORDERS);
        world[wrong_at].remove_rows(&row);
        world.register(A);
        assert!(node.orders.clone().run_closing().now_or_never().is_none());
        assert_eq!(node.orders.scheduled(&node.site_id())[0].step == Step::Check, wrong_at == B);
        assert!(ok(follow_up.pending_prompts(&doctor)).is_empty());
    }
}

#[test]
fn the_feed_does_not_join_the_two_again_until_that_is_allowed() {
    let (world, later) = (world_with(&["X", "Y"]), identifier("passport:USA/488839667"));
    let node = &world[A];
    merge(&world, "X", "Y");
    update(node, "Y", &later);
    assert_eq!(error_code(try_merge(node, "X", "Z")), Some("identity.already_merged"));
    assert_eq!(undo(&world, "X").removed_documents, [later.clone()].into());
    assert_eq!(
        [try_merge(node, "X", "Y"), try_merge(node, "Y", "X")].map(error_code),
        [Some("identity.merge_undone"); 2]
    );
    assert_eq!([document("X"), later].map(|it| update(node, "Y", &it).refused.len()), [1, 0]);
    ok(node.feeds.merges.allow(&node.caller(), "P4X", "one person after all"));
    merge(&world, "X", "Y");
    assert_eq!(found(&world), " XY XY ");
}

#[test]
fn a_document_that_the_merge_replaced_returns() {
    let (world, other) = (world_with(&["X", "Y"]), ["passport:DEU/C22Y81K53".to_owned()]);
    let prior = (Some("P4X"), &[document("X").reveal_command_form()][..]);
    ok(world[A].feeds.identity.merge(&world[A].caller(), (&record("Y"), &other), prior));
    world.register(A);
    assert!(undo(&world, "X").removed_documents.is_empty());
    assert_eq!(found(&world), " X Y ");
}

#[test]
fn without_a_journal_nothing_shared_is_left_to_either() {
    let world = world_with(&["X", "Y"]);
    world[A].load_rows(&["TRIAL,P4X,hospital,TRIAL/P4Y", "TRIAL,P4X,resident,11010519491231002X"]);
    world.grant(A, &document("Y"));
    let listed = ok(world[A].feeds.merges.list(&world[A].caller(), Some("P4Y")));
    assert!(matches!(&listed[..], [only] if only.made.is_none() && only.retired.1.name == "Phantom^One"));
    assert_eq!(undo(&world, "X").removed_documents, [document("Y")].into());
    update(&world[A], "Y", &document("Y"));
    world.register(A);
    assert_eq!((found(&world).as_str(), open(&world)), (" X Y ", [false; 2]));
}

#[test]
fn an_undo_removes_the_link_from_a_document_to_a_survivor_without_studies() {
    let world = World::new();
    world[A].load_rows(&[
        "TRIAL,P4Y,resident,11010519491231002X",
        "TRIAL,P4X,hospital,TRIAL/P4Y",
        "TRIAL,P4X,resident,11010519491231002X",
    ]);
    world[A].store_quiet(image_of(&uid("X"), "TRIAL", "P4X"));
    world.register(A);
    assert_eq!(found(&world).trim(), "X");
    undo(&world, "X");
    world[A].store_quiet(image_of(&uid("Y"), "TRIAL", "P4Y"));
    world.register(A);
    assert_eq!(found(&world).trim(), "");
}

#[test]
fn an_undo_goes_on_after_a_crash_and_without_the_core() {
    let mut world = World::new();
    let (node, x) = (&world[CLINIC], identifier(&typed("X")));
    update(node, "Y", &document("Y"));
    try_merge(node, "X", "Y").unwrap();
    let grant = world.grant(CLINIC, &document("Y"));
    world.while_committing(node.consent.consents.opt_out(&node.caller(), "P4X", None)).unwrap();
    world.network.set_down(true);
    let obstacle = ready(node.consent.codes.last_redemption.lock());
    assert!(node.feeds.merges.undo(&node.caller(), "P4X", "two persons").now_or_never().is_none());
    drop(obstacle);
    world.restart(CLINIC);
    let node = &world[CLINIC];
    assert!(undo_at(node, "X").is_pending && node.consent.records.is_revoked_here(&grant).unwrap());
    world.network.set_down(false);
    world.commit_times(10);
    let undone = ok(node.feeds.merges.list(&node.caller(), None)).remove(0).undone.unwrap();
    assert!(!undone.is_pending);
    assert_eq!(world[B].listed(&x, undone.added_denials[0].consent).state, ConsentState::Denial);
}

#[test]
fn a_sites_evidence_opens_only_its_own_studies_and_its_denial_closes_all() {
    for evidence in ["code", "code entered at the sibling", "attestation", "form"] {
        let world = World::with_sites_at_a(&["hospital-a", "annex"]);
        let (node, id) = (&world[A], patient(1).reveal_command_form());
        node.store_at("hospital-a", image("1.2.1", 1), 1);
        node.store_at("annex", image("1.2.2", 1), 1);
        world.register(A);
        let (annex, consents) = (Caller { site: site_id("annex"), ..node.caller() }, &node.consent.consents);
        let code =
            ok(node.consent.codes.issue(&annex, IssueCode { patient: id.clone(), scope: treatment_at_b() })).reveal();
        let grant = |code| GrantConsent { patient: id.clone(), scope: treatment_at_b(), code };
        let granted = match evidence {
            "code" => world.while_committing(world[B].consent.consents.grant(&world[B].caller(), grant(Some(code)))),
            "attestation" => world.while_committing(consents.grant(&annex, grant(None))),
            "form" => world.while_committing(consents.record_form(&annex, &id, treatment_at_b(), "F1")),
            _ => world.while_committing(consents.grant(&node.caller(), grant(Some(code)))),
        };
        assert!(granted.unwrap().is_certified);
        assert_eq!(["1.2.1", "1.2.2"].map(|study| is_open(&world, study)), [false, true], "{evidence}");
        world.while_committing(consents.opt_out(&node.caller(), &id, None)).unwrap();
        assert!(!is_open(&world, "1.2.2"));
    }
}

#[test]
fn pages_have_more_than_a_hundred_merges_and_the_undone_ones() {
    let world = world_with(&[]);
    let names = Vec::from_iter((0..105).map(|it| format!("R{it}")));
    for name in &names {
        try_merge(&world[A], name, &format!("S{name}")).unwrap();
        world.executor.advance(1);
    }
    undo_at(&world[A], "R0");
    let listed = paged(|paging| ok(world[A].feeds.merges.page(&world[A].caller(), None, paging)));
    let expected = names[..1].iter().chain(names[1..].iter().rev()).map(|it| identifier(&typed(it)));
    assert!(listed.into_iter().map(|it| it.retired.0).eq(expected));
}
