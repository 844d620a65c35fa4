//! Orders, visits and reports as hospital systems send them: in several steps, late, and under other patient IDs.

use futures::FutureExt;
use tessera_policy::Role;

use super::harness::{A, Node, World, identifier, image_of, ok};
use crate::catalogue::Description;
use crate::features::accounts::NewAccount;
use crate::features::encounters::{Visit, VisitEvent};
use crate::features::identity::PatientRecord;
use crate::features::orders::{
    AccessionCache, OrderChange, OrderDetails, OrderRequest, ReportSubject, worklist_accession,
};

pub(super) const ARRIVALS: [[usize; 3]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

/// From `CONTROL,TEXT,STEP,MODALITY`. All texts have the same code, unless a fifth part extends it.
fn request(number: &str, second: usize, text: &str) -> OrderRequest {
    let part = |at: usize| text.split(',').nth(at).unwrap_or_default().to_owned();
    let change = match part(0).as_str() {
        "NW" => OrderChange::New,
        "XO" => OrderChange::Change,
        "CA" => OrderChange::Cancel,
        _ => OrderChange::Complete,
    };
    let details = OrderDetails {
        patient: PatientRecord { issuer: "TRIAL".into(), patient_id: "P41".into(), ..Default::default() },
        placer_number: number.into(),
        procedure_code: if part(1).is_empty() { String::new() } else { format!("4711{}", part(4)) },
        procedure_text: part(1),
        step_id: part(2),
        modality: part(3),
        ..Default::default()
    };
    OrderRequest { change, details, study_uid: String::new(), sent: format!("2026010508000{second}"), prefetch_max: 0 }
}

fn worklist(node: &Node, number: &str) -> String {
    let all = node.orders.scheduled(&node.site_id());
    let steps = all.iter().map(|it| &it.details).filter(|it| it.placer_number == number);
    let mut shown = Vec::from_iter(steps.map(|it| format!("{}:{}", it.procedure_text, it.modality)));
    shown.sort();
    shown.join(" ")
}

#[test]
fn order_messages_give_the_same_worklist_however_they_arrive() {
    let world = World::new();
    let node = &world[A];
    let table = [
        (["NW,左膝,,DX NW,右膝,,DX"; 3], "右膝:DX 左膝:DX"),
        (["NW,膝,,DX NW,膝,,DX"; 3], "膝:DX 膝:DX"),
        (["NW,Q,1,CT NW,Q,1,CT NW,Q,2,PT"; 3], "Q:CT Q:PT"),
        (["NW,胸部CT平扫"; 3], "胸部CT平扫:CT"),
        (["CA,Q NW,Q,,CT"; 3], "Q:CT"),
        (["NW,左膝,,DX", "NW,右膝,,DX", "CA,右膝"], "左膝:DX"),
        (["NW,左膝,,DX", "NW,右膝,,DX", "CA"], ""),
        (["NW,Q,1,CT", "NW,Q,2,PT", "CM,Q,1"], "Q:PT"),
        (["NW,Q,,CT", "CA", "NW,Q,,MR"], "Q:MR"),
        (["NW,Q,,CT", "XO,Q", "CA,Q"], ""),
        (["NW,Q,,CT", "XO,Q", "XO,Q"], "Q:CT"),
        (["NW,Q,,CT", "XO,,,MR", "XO,,,US"], "Q:US"),
        (["NW,Q,,CT", "XO,,,MR", "CA"], ""),
        (["NW,Q,1,CT", "NW,Q,2,CT", "XO,,2,PT"], "Q:CT Q:PT"),
        (["NW,Q,,CT", "XO,R", "XO,S"], "S:CT"),
        (["NW,Q,,CT,a", "XO,R,,MR,b", "XO,S,,US,c"], "S:US"),
        (["NW,左膝,,DX", "NW,左膝,,DX", "XO,右膝,,DX"], "右膝:DX"),
        (["NW,Q,,CT,a", "NW,R,,MR,b", "XO,R,,MR,b"], "Q:CT R:MR"),
        (["NW,Q,,CT,a", "XO,R,,MR,b", "CA"], ""),
    ];
    for (row, (messages, expected)) in table.into_iter().enumerate() {
        for (column, arrival) in ARRIVALS.into_iter().enumerate() {
            let number = format!("R{row}-{column}");
            for at in arrival {
                let requests = Vec::from_iter(messages[at].split(' ').map(|it| request(&number, at, it)));
                ok(node.orders.apply(&node.caller(), &requests));
            }
            assert_eq!(worklist(node, &number), expected, "{messages:?} {arrival:?}");
        }
    }
}

#[test]
fn no_late_message_brings_back_a_removed_value() {
    let world = World::new();
    let (node, caller) = (&world[A], world[A].caller());
    for (number, arrival) in ARRIVALS.into_iter().enumerate() {
        let (id, documents) = (format!("P5{number}"), [format!("passport:CHN/E4027193{number}")]);
        for at in arrival {
            let mut it = request(&id, at, if at == 0 { "NW,Q,,CT" } else { "XO,Q" });
            let value = |text: &str| if at == 2 { crate::REMOVED } else { text }.to_owned();
            (it.details.station_ae, it.details.scheduled_date) = (value("CT1"), value("20260601"));
            let (patient_id, name, birth_date) = (id.clone(), "Li".to_owned(), value("19800101"));
            let patient = PatientRecord { patient_id, name, birth_date, ..it.details.patient.clone() };
            let named = (&patient, if at == 0 { &documents[..] } else { &documents[..0] });
            ok(node.feeds.identity.report_orders(&caller, named, vec![it]));
        }
        let orders = node.orders.scheduled(&node.site_id());
        let order = orders.iter().find(|it| it.details.placer_number == id).unwrap();
        let (it, today) = (&order.details, node.orders.standards.today().unwrap().compact());
        assert_eq!([&it.station_ae, &it.patient.birth_date, &it.modality], ["", "", "CT"], "{arrival:?}");
        assert_eq!(it.scheduled_date, today, "{arrival:?}");
        let rows = node.identity.identities.rows.of(&order.patient).unwrap();
        assert!(rows.len() == 1 && rows[0].parsed.demographics().birth_date().is_none(), "{arrival:?}");
    }
}

#[test]
fn a_change_follows_an_order_of_the_same_second() {
    let world = World::new();
    let node = &world[A];
    for (number, messages) in [("R1", ["NW,Q,,CT,a", "XO,R,,MR,b"]), ("R2", ["XO,R,,MR,b", "NW,Q,,CT,a"])] {
        for message in messages {
            ok(node.orders.apply(&node.caller(), &[request(number, 0, message)]));
        }
        assert_eq!(worklist(node, number), "R:MR");
    }
}

#[test]
fn a_study_closes_only_the_step_that_it_is_certain_to_be() {
    for (steps, expected) in [(["NW,Q,1,CT", "NW,Q,2,PT"], "Q:PT"), (["NW,Q,1,CT", "NW,Q,2,CT"], "Q:CT Q:CT")] {
        let world = World::new();
        let node = &world[A];
        let requests = steps.map(|it| OrderRequest { study_uid: "1.2.3".into(), ..request("R1", 0, it) });
        ok(node.orders.apply(&node.caller(), &requests));
        node.store_quiet(image_of("1.2.3", "TRIAL", "P41"));
        assert!(node.orders.clone().run_closing().now_or_never().is_none());
        assert_eq!(worklist(node, "R1"), expected);
    }
}

#[test]
fn visit_events_give_the_same_encounter_however_they_arrive() {
    use VisitEvent::{Active, Ended, Moved, Resumed, Updated};
    let world = World::new();
    let (node, caller) = (&world[A], world[A].caller());
    for name in ["li", "zhao"] {
        let (name, password, roles) = (name.into(), "长城 correct horse".to_owned().into(), [Role::Physician].into());
        let account = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
        ok(node.users.accounts.add(&caller, account));
    }
    let table = [
        ([(Active, "li"), (Active, "zhao"), (Ended, "zhao")], ""),
        ([(Active, "li"), (Ended, "li"), (Updated, "li")], ""),
        ([(Active, "li"), (Ended, "li"), (Active, "zhao")], "zhao"),
        ([(Active, "li"), (Updated, "li"), (Updated, "zhao")], "zhao"),
        ([(Active, "li"), (Ended, "li"), (Moved, "zhao")], ""),
        ([(Active, "li"), (Moved, "li"), (Moved, "zhao")], "zhao"),
        ([(Ended, "li"), (Resumed, "li"), (Moved, "zhao")], "zhao"),
    ];
    for (row, (events, expected)) in table.into_iter().enumerate() {
        for (column, arrival) in ARRIVALS.into_iter().enumerate() {
            let reference = format!("V{row}-{column}");
            for at in arrival {
                let visit = Visit {
                    patient: identifier("hospital:TRIAL/P41"),
                    reference: reference.clone(),
                    clinician: Some(events[at].1.to_owned()),
                    is_inpatient: true,
                    is_notice_given: true,
                };
                ok(node.access.encounters.report_visit(&caller, visit, events[at].0, &format!("2026010508000{at}")));
            }
            let open = ok(node.access.encounters.list(&caller, None)).into_iter();
            let names: String = open.filter(|it| it.reference == reference).map(|it| it.clinician).collect();
            assert_eq!(names, expected, "{events:?} {arrival:?}");
        }
    }
}

#[test]
fn a_report_under_another_patient_id_needs_the_number_name_and_birth_date() {
    let (world, long) = (World::new(), "SQ20260131000000004711");
    let (node, accession) = (&world[A], worklist_accession(long));
    assert!(accession.len() == 16 && accession.ends_with("00004711"), "{accession}");
    node.store_quiet(Description { accession, birth_date: "19800102".into(), ..image_of("1.2.3", "TRIAL", "P41") });
    node.load_rows(&["TRIAL,P41,passport,CHN/E40271935", "HIS,H78,passport,CHN/E58302746"]);
    for (id, number, name, born, expected) in [
        ("H78", long, "Phantom^One", "19800102", "patient's identity document;"),
        ("H77", long, "Phantom^One", "19800102", "found"),
        ("H77", "SQ20260130000000004711", "Phantom^One", "19800102", "waits"),
        ("H77", long, "Sample^Two", "19800102", "patient's name;"),
        ("H77", long, "张三", "19800102", "patient's name;"),
        ("H77", long, "Phantom^One", "19810304", "patient's birth date;"),
        ("H77", long, "Phantom^One", "", "patient's birth date;"),
        ("H77", long, "", "19800102", "patient's name;"),
    ] {
        let (issuer, patient_id) = ("HIS".into(), id.into());
        let subject = ReportSubject {
            site: node.site_id(),
            patient: PatientRecord {
                issuer,
                patient_id,
                name: name.into(),
                sex: String::new(),
                birth_date: born.into(),
            },
            study_uid: String::new(),
            accession: number.into(),
            order_numbers: Default::default(),
            procedure: String::new(),
            observed: "20260131093000".into(),
        };
        let found = match node.orders.study_by_accession(&subject, &mut AccessionCache::default()) {
            Ok(Some(_)) => "found".to_owned(),
            Ok(None) => "waits".to_owned(),
            Err(error) => error.to_string(),
        };
        let indexed = node.orders.study_by_indexed_accession(&subject, &mut AccessionCache::default(), &|it| {
            Ok(Some(Vec::from_iter((it.text.len() == 16).then(|| "1.2.3".to_owned()))))
        });
        assert_eq!(indexed.map_or_else(|it| it.to_string(), |it| it.map_or("waits", |_| "found").to_owned()), found);
        assert!(found.contains(expected), "{number} {name} {born}: {found}");
        assert!(node.orders.study_for_report(&subject).unwrap().is_none());
    }
}

#[test]
fn a_late_or_partly_performed_order_leads_to_its_study() {
    let world = World::new();
    let node = &world[A];
    let (earlier, today, both) = ("20260525", "20260528", "NW,Q,1,CT NW,R,2,DX,b");
    // Whether it is the report's study, and whether it is some item's.
    let table = [
        (both, today, "", [false, true]),
        (both, earlier, earlier, [false, true]),
        (both, earlier, "", [false, false]),
        ("NW,Q,,CT", earlier, earlier, [true, true]),
        ("NW,Q,,CT", earlier, today, [false, false]),
        ("NW,Q,,CT", earlier, "", [false, false]),
        ("NW,Q,,MR", earlier, earlier, [false, false]),
    ];
    for (row, (items, date, observed, expected)) in table.into_iter().enumerate() {
        let (number, image) = (format!("R{row}"), image_of(&format!("1.2.7{row}"), "TRIAL", "P41"));
        node.store_quiet(Description {
            accession: number.clone(),
            study_date: date.into(),
            modality: "CT".into(),
            ..image
        });
        let requests = Vec::from_iter(items.split(' ').map(|it| request(&number, 0, it)));
        ok(node.orders.apply(&node.caller(), &requests));
        let subject = ReportSubject {
            site: node.site_id(),
            patient: requests[0].details.patient.clone(),
            study_uid: String::new(),
            accession: number,
            order_numbers: Default::default(),
            procedure: String::new(),
            observed: observed.into(),
        };
        let find = |it: &ReportSubject| node.orders.study_for_report(it);
        let found = [find(&subject), node.orders.study_of_any_item(&subject, find)];
        assert_eq!(found.map(|it| it.unwrap().is_some()), expected, "{row}");
        assert!(node.orders.has_numbered_study(&subject).unwrap());
    }
}

#[test]
fn orders_are_cancelled_and_placed_while_the_clock_is_held() {
    let world = World::new();
    let node = &world[A];
    let send = |number, second, text| ok(node.orders.apply(&node.caller(), &[request(number, second, text)]));
    send("R1", 0, "NW,Q,,CT");
    node.host.runtime.set_wall_error(365 * crate::DAY_MS as i64);
    assert_eq!(worklist(node, "R1"), "Q:CT");
    send("R1", 1, "CA");
    send("R2", 2, "NW,R,,MR");
    node.host.runtime.set_wall_error(0);
    node.orders.correct_false_dates().unwrap();
    assert_eq!([worklist(node, "R1"), worklist(node, "R2")], ["", "R:MR"]);
    let order = &node.orders.scheduled(&node.site_id())[0];
    assert!(order.placed == world.now() && order.expires <= world.now().plus_ms(10 * crate::DAY_MS));
}
