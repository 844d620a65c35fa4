//! Rows, as the HL7 parser reads their messages.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tessera_api::intake::{OrderRow, PatientRow, ReportRow, VisitRow};
use tessera_api::internal::WithAge;
use tessera_hl7::{Event, Message, OrderAction, Profile, REMOVED, ReportContent, ReportStatus, VisitChange, Zone};
use tessera_site::features::reports::{FeedKind, FeedMessage};

use super::former::{has_same_key, stage_after};
use super::messages::{Row, Stage, Writer};

/// 2026-01-05 08:00 in China.
const NOW_MS: u64 = 1_767_571_200_000;

fn profile() -> Profile {
    Profile { local_zone: Some(Zone::from_hours(8)), ..Profile::default() }
}

fn read<R: Row + DeserializeOwned>(mut row: Value, stage: &mut Stage) -> Event {
    row["changed"] = json!("2026-01-05 08:00:00");
    if row["patient"].is_null() {
        row["patient"] = json!({"id": "P|1", "name": "测试", "sex": null, "resident_id": "000000198001010021"});
    }
    let (row, profile) = (serde_json::from_value::<R>(row).expect("a row"), profile());
    let mut writer = Writer::new(&profile, NOW_MS);
    let (kind, next) = row.write(&mut writer, stage.clone()).expect("a valid row");
    *stage = next;
    let message = Message::parse(writer.finish("HIS", row.changed(), kind, "1").as_bytes(), None).expect("a message");
    tessera_hl7::read_update(&message, &profile).expect("an event").event
}

#[test]
fn times_sort_across_zones_and_within_a_second() {
    for (text, expected) in [
        ("2026-01-05T01:30:00.25Z", Some("20260105093000250000000")),
        ("2026-01-05T09:30:00.000001+08:00", Some("20260105093000000001000")),
        ("2026.1.5 9:30", Some("20260105093000000000000")),
        ("yesterday", None),
    ] {
        assert_eq!(Writer::new(&profile(), NOW_MS).sortable_time(text).ok().as_deref(), expected, "{text}");
    }
}

#[test]
fn an_old_outpatient_visit_opens_nothing() {
    for (status, started, inpatient, is_open) in [
        ("active", "2026-01-04 08:01", false, true),
        ("active", "2026-01-04 07:59", false, false),
        ("active", "2025-12-20", true, true),
        ("ended", "2026-01-05", true, false),
    ] {
        let row = json!({"visit_id": "V1", "status": status, "started": started, "inpatient": inpatient});
        let Event::Patient(_, Some(visit)) = read::<VisitRow>(row, &mut Stage::Other) else { panic!("not a visit") };
        assert_eq!(visit.change != VisitChange::Ended, is_open, "{started}");
    }
}

#[test]
fn an_orders_states_become_its_events() {
    let mut stage = Stage::Other;
    for (status, expected) in [
        ("scheduled", OrderAction::New),
        ("scheduled", OrderAction::Change),
        ("cancelled", OrderAction::Cancel),
        ("scheduled", OrderAction::New),
        ("completed", OrderAction::Complete),
    ] {
        let row = json!({"order_id": "R^1", "status": status, "procedure": "CT HEAD & NECK"});
        let Event::Orders(patient, orders) = read::<OrderRow>(row, &mut stage) else { panic!("not an order") };
        assert_eq!((patient.id.as_str(), orders[0].placer_number.as_str(), orders[0].action), ("P|1", "R^1", expected));
        assert_eq!(patient.documents, ["resident:000000198001010021"]);
    }
}

#[test]
fn an_edited_report_is_a_correction_and_an_unsigned_one_is_withdrawn() {
    let mut stage = Stage::Other;
    for (status, text, expected) in [
        ("preliminary", "草稿", ReportStatus::Preliminary),
        ("final", "结节", ReportStatus::Final),
        ("final", "结节", ReportStatus::Final),
        ("final", "3~5mm ^ T1 & T2 \\F\\\nPID|||P2", ReportStatus::Corrected),
        ("preliminary", "草稿", ReportStatus::Withdrawn),
        ("final", "结节", ReportStatus::Corrected),
        ("withdrawn", "结节", ReportStatus::Withdrawn),
    ] {
        let row = json!({"accession": "A1", "status": status, "issued": "2026-01-05", "impression": text});
        let Event::Reports(_, reports) = read::<ReportRow>(row, &mut stage) else { panic!("not a report") };
        assert_eq!(reports[0].status, expected, "{text}");
        assert_eq!(reports[0].issued == "20260105080000", expected == ReportStatus::Corrected);
        assert_eq!(reports[0].contents == [ReportContent::Text(format!("诊断意见:\n{text}"))], status == "final");
    }
}

#[test]
fn a_report_that_nobody_audited_is_not_signed() {
    for (author, issued, expected) in [
        ("张三、李四", "2026-01-05", ReportStatus::Final),
        ("", "2026-01-05", ReportStatus::Final),
        ("无", "2026-01-05", ReportStatus::Preliminary),
        ("张三、-", "2026-01-05", ReportStatus::Preliminary),
        ("张三", "1900-01-01 00:00:00", ReportStatus::Preliminary),
    ] {
        let row = json!({"accession": "A1", "status": "final", "issued": issued, "author": author, "findings": "无"});
        let Event::Reports(_, reports) = read::<ReportRow>(row, &mut Stage::Other) else { panic!("not a report") };
        assert_eq!(reports[0].status, expected, "{author} {issued}");
    }
}

#[test]
fn the_auditor_is_not_the_author() {
    for (names, author, signature) in
        [("张三、李四", "张三", "\n\n审核医师:\n李四"), ("无、李四", "", "\n\n审核医师:\n李四"), ("张三", "张三", "")]
    {
        let row = json!({"accession": "A1", "status": "final", "issued": "2026-01-05", "author": names, "impression": "结节"});
        let Event::Reports(_, reports) = read::<ReportRow>(row, &mut Stage::Other) else { panic!("not a report") };
        assert_eq!(reports[0].author, author);
        assert!(reports[0].contents == [ReportContent::Text(format!("诊断意见:\n结节{signature}"))], "{names}");
    }
}

#[test]
fn a_report_under_a_placeholder_is_corrected_withdrawn_or_repeated() {
    let message = |kind: FeedKind, content: u8| FeedMessage {
        kind,
        order: Default::default(),
        issued: "20260105070000".to_owned(),
        sent: "20260105080000".to_owned(),
        received_ms: 0,
        content: [content; 32],
        objects: Vec::new(),
    };
    for (filed, content, status, expected) in [
        (FeedKind::Final, 1, "final", ReportStatus::Final),
        (FeedKind::Final, 2, "final", ReportStatus::Corrected),
        (FeedKind::Final, 2, "withdrawn", ReportStatus::Withdrawn),
        (FeedKind::Final, 2, "preliminary", ReportStatus::Withdrawn),
        (FeedKind::Correction, 1, "final", ReportStatus::Corrected),
        (FeedKind::Withdrawal, 2, "final", ReportStatus::Corrected),
    ] {
        let row =
            json!({"order_id": "-", "accession": "A1", "status": status, "issued": "2026-01-05", "impression": "结节"});
        let mut first = Stage::Other;
        read::<ReportRow>(row.clone(), &mut first);
        let mut stage = stage_after(&message(filed, 1), &message(FeedKind::Final, content), first);
        let Event::Reports(_, reports) = read::<ReportRow>(row, &mut stage) else { panic!("not a report") };
        assert_eq!(reports[0].status, expected, "{filed:?} {content} {status}");
    }
}

/// A final report with a report number and an order number.
fn filed_under([filler, placer]: [&str; 2]) -> FeedMessage {
    FeedMessage {
        kind: FeedKind::Final,
        order: ["A1", filler, placer, ""].map(str::to_owned),
        issued: "20260105070000".to_owned(),
        sent: "20260105080000".to_owned(),
        received_ms: 0,
        content: [1; 32],
        objects: Vec::new(),
    }
}

#[test]
fn a_report_under_a_placeholder_that_is_resent_later_is_no_correction() {
    let filed = filed_under(["", "无"]);
    let first = Stage::Final([7; 32]);
    for (issued, is_resent) in [("20260105070000", true), ("20260106070000", false)] {
        let later = FeedMessage { issued: issued.to_owned(), sent: "20260107080000".to_owned(), ..filed.clone() };
        assert_eq!(stage_after(&filed, &later, first.clone()) == first, is_resent, "{issued}");
    }
}

#[test]
fn a_report_with_other_numbers_does_not_continue_one_under_a_placeholder() {
    for (filed, arriving, is_same) in [
        (["无", "R1"], ["", "R1"], true),
        (["B1", "-"], ["B1", ""], true),
        (["无", "R1"], ["B2", "R1"], false),
        (["B1", "-"], ["B1", "R2"], false),
        (["", "R1"], ["", ""], false),
    ] {
        assert_eq!(has_same_key(&filed_under(filed), &filed_under(arriving)), is_same, "{filed:?} {arriving:?}");
    }
}

#[test]
fn an_auditors_name_alone_is_no_text() {
    let row = json!({
        "changed": "2026-01-05", "patient": {"id": "P1"}, "accession": "A1", "status": "final", "issued": "2026-01-05",
        "author": "张三、李四", "impression": "<br>",
    });
    let row: ReportRow = serde_json::from_value(row).expect("a row");
    let profile = profile();
    let mut writer = Writer::new(&profile, NOW_MS);
    row.write(&mut writer, Stage::Other).expect("a message");
    assert!(!writer.finish("HIS", "2026-01-05", "ORU^R01", "1").contains("审核医师"));
}

#[test]
fn an_order_under_a_placeholder_is_cancelled_by_its_accession_number() {
    let row = json!({"order_id": "无", "accession": "A1", "status": "cancelled"});
    let Event::Orders(_, orders) = read::<OrderRow>(row, &mut Stage::Scheduled) else { panic!("not an order") };
    assert_eq!((orders[0].accession.as_str(), orders[0].action), ("A1", OrderAction::Cancel));
}

#[test]
fn the_notes_for_a_soap_sender_are_in_both_languages() {
    for warning in [
        super::MAY_HAVE_MOVED,
        tessera_hl7::internal::UNAUDITED,
        "this links nobody: send a resident ID number",
        "the resident ID number and the message disagree on sex",
        "the study has not arrived; the report will be attached when it does",
    ] {
        let both = super::soap::bilingual_note(warning);
        let chinese = both.strip_suffix(&format!(" ({warning})")).expect(warning);
        assert!(!chinese.is_ascii() && !chinese.contains(" the "), "{both}");
    }
}

#[test]
fn a_rows_placeholders_and_escaped_line_breaks_are_read() {
    let row = json!({
        "changed": "2026-01-05", "patient": {"id": "P1"}, "order_id": "无", "accession": "A1", "status": "final",
        "examined": "1700-01-01", "issued": "2026-01-05", "findings": "无", "impression": r"结节\.br\积液<br>随访",
    });
    assert_eq!(serde_json::from_value::<ReportRow>(row.clone()).expect("a row").key()[2], "A1");
    let Event::Reports(_, reports) = read::<ReportRow>(row, &mut Stage::Other) else { panic!("not a report") };
    assert_eq!([&reports[0].placer_number, &reports[0].observed], ["", ""]);
    assert!(reports[0].contents == [ReportContent::Text("影像所见:\n无\n\n诊断意见:\n结节\n积液\n随访".to_owned())]);
}

#[test]
fn a_childs_age_leaves_out_an_adults_number() {
    for (age, documents) in [("0", 0), ("3天", 0), ("46", 1), ("-1", 1)] {
        let row = json!({"age": age, "order_id": "R1", "status": "scheduled", "procedure": "CT"});
        let Event::Orders(patient, _) = read::<WithAge<OrderRow>>(row, &mut Stage::Other) else { panic!("no order") };
        assert_eq!(patient.documents.len(), documents, "{age}");
    }
}

#[test]
fn only_a_childs_age_makes_a_repeated_row_a_new_one() {
    let mut row = json!({"changed": "2026-01-05", "patient": {"id": "P1"}});
    let original = serde_json::from_value::<PatientRow>(row.clone()).expect("a row");
    let original = serde_json::to_vec(&original).expect("JSON");
    for (age, is_repeat) in [(None, true), (Some("46"), true), (Some("-1"), true), (Some("3天"), false)] {
        row["age"] = json!(age);
        let resent = serde_json::from_value::<WithAge<PatientRow>>(row.clone()).expect("a row");
        assert_eq!(resent.content().expect("JSON") == original, is_repeat, "{age:?}");
    }
}

#[test]
fn only_the_marker_clears_a_value_and_only_of_the_rows_own_record() {
    let clear = "<clear>";
    let mut row = json!({"patient": {
        "id": "P1", "name": clear, "sex": clear, "birth_date": "", "resident_id": clear, "passport": clear,
    }});
    let Event::Patient(it, _) = read::<PatientRow>(row.clone(), &mut Stage::Other) else { panic!("not a patient") };
    assert_eq!([it.id, it.name, it.sex, it.birth_date], ["P1", "", REMOVED, ""]);
    assert_eq!(it.documents.join(",").replace(REMOVED, "∅"), "∅,passport:∅");
    for (field, value) in
        [("order_id", "R1"), ("status", "scheduled"), ("procedure", "CT"), ("reason", clear), ("location", "")]
    {
        row[field] = json!(value);
    }
    let Event::Orders(patient, mut orders) = read::<OrderRow>(row, &mut Stage::Other) else { panic!("not an order") };
    let it = orders.remove(0);
    assert_eq!([patient.sex, patient.documents.concat(), it.reason, it.location], ["", "", REMOVED, ""]);
}

#[test]
fn two_quotes_remove_nothing() {
    let quotes = "\"\"";
    let mut row = json!({"order_id": "R1", "status": "scheduled", "procedure": "CT HEAD"});
    row["patient"] = json!({"id": "P1", "name": quotes, "sex": quotes, "birth_date": quotes, "resident_id": quotes});
    for field in ["reason", "location", "clinician", "accession", "station", "visit_id", "study_uid"] {
        row[field] = json!(quotes);
    }
    let Event::Orders(patient, mut orders) = read::<OrderRow>(row, &mut Stage::Other) else { panic!("not an order") };
    let it = orders.remove(0);
    assert_eq!([patient.name, it.reason, it.location], [quotes; 3]);
    assert_eq!([patient.sex, patient.birth_date, patient.documents.concat()], [""; 3]);
    assert_eq!([it.clinician, it.accession, it.station_ae, it.visit, it.study_uid], [""; 5]);
}
