//! Rosters as offices write them. The cases are model-labelled, and the staff are generated.

use super::*;

const OFFICE: &str = "\u{feff}示例医院会诊专家名单\n\
    序号,机构编码,工号,姓名,职称,医院层级,医院等级,执业证有效期,CT上岗证,MRI上岗证,第一专业,专业2,专业三,值班时间,容量（例）,优秀\n\
    1,demo,００７,测试甲,副主任医师,省级,三级甲等,2030年6月30日,有,46203,神经影像,胸部,无,周一至周五 8：00－17：30,8,是\n\
    2,,Test.B,\"Test, B\",主任医师/教授,县级医院,未定级,长期,无,/,骨肌,肿瘤,,,0,\n";
const CANONICAL: &str = "\
    user,name,title,level,hospital_grade,licence,ct_certificate,mr_certificate,specialties,duty_hours,capacity,outstanding\n\
    007,测试甲,associate-chief,province,3A,2030-06-30,permanent,2026-06-30,neuro;chest,Mon-Fri 08:00-17:30,8,yes\n\
    Test.B,\"Test, B\",chief,county,none,permanent,,,musculoskeletal;肿瘤,24h,0,\n";
const VALID: [&str; 16] = ["a", "A", "chief", "city", "3A", "长期", "", "", "chest", "", "5", "", "", "", "", ""];

/// A roster of one expert with some cells changed.
fn roster_with(changes: &[(&str, &str)]) -> Result<Roster, LineError> {
    let header = COLUMNS.map(|it| it.name);
    let cell = |(name, valid): (&&str, &str)| changes.iter().find(|it| it.0 == *name).map_or(valid, |it| it.1).into();
    let cells = header.iter().zip(VALID).map(cell).collect();
    Roster::from_rows(&[Row { line: 1, cells: header.map(String::from).into() }, Row { line: 2, cells }])
}

#[test]
fn an_office_table_becomes_canonical() {
    let roster = Roster::parse(OFFICE).unwrap();
    assert_eq!(roster.to_text(), CANONICAL);
    assert_eq!(Roster::parse(CANONICAL).unwrap().to_text(), CANONICAL);
    assert_eq!(Vec::from_iter(roster.sites()), [(3, "demo")]);
    assert_eq!(["test.b", "007", "7"].map(|user| roster.expert(user).map(|it| it.line)), [Some(4), Some(3), None]);
    assert!(!format!("{:?}", roster.experts()).contains("测试"));
}

#[test]
fn certificates_include_their_last_day() {
    let (roster, last) = (Roster::parse(OFFICE).unwrap(), Day::new(2026, 6, 30).unwrap());
    for (user, modality, day, expected) in [
        ("007", "MR", last, Some(true)),
        ("007", "MR", last.plus(1), Some(false)),
        ("007", "CT", last.plus(1), Some(true)),
        ("Test.B", "CT", last, Some(false)),
        ("Test.B", "DX", last, None),
    ] {
        let held = roster.expert(user).unwrap().certificate(modality);
        assert_eq!(held.map(|it| it.is_valid(day)), expected, "{user} {modality} {day}");
    }
}

#[test]
fn a_header_alone_is_a_roster() {
    let roster = Roster::parse(EMPTY).unwrap();
    assert!(roster.experts().is_empty() && EMPTY.ends_with(&roster.to_text()));
}

#[test]
fn a_list_of_specialties_keeps_its_order() {
    for text in ["头颈、胸部", "头颈 胸部", "头颈/五官/胸部", "Head and Neck; chest"] {
        assert_eq!(roster_with(&[("specialties", text)]).expect(text).experts()[0].specialties, ["head-neck", "chest"]);
    }
}

#[test]
fn an_invalid_cell_names_its_line_and_column() {
    let long = "x".repeat(65);
    for (column, texts) in [
        ("user", vec!["", "a b", "1.2E+11", &long]),
        ("name", vec!["", "a\\b", &long]),
        ("title", vec!["", "主任", "副主任技师", "教授", "主治医师/副主任医师"]),
        ("level", vec!["", "三级"]),
        ("hospital_grade", vec!["", "三级", "4A"]),
        ("licence", vec!["", "无", "2030-02-30", "2030.6", "2025-01-01 - 2030-01-01", "2025-01-01 至今"]),
        ("ct_certificate", vec!["待考", "不限"]),
        ("specialties", vec!["a;b;c;d", &long]),
        ("specialty_1", vec!["neuro"]),
        ("duty_hours", vec!["上午"]),
        ("capacity", vec!["", "201", "-1", "2.5"]),
        ("outstanding", vec!["良好"]),
    ] {
        for text in texts {
            let error = roster_with(&[(column, text)]).expect_err(text).to_string();
            assert!(error.starts_with(&format!("line 2: column {column}: ")), "{text}: {error}");
        }
    }
}

#[test]
fn an_invalid_table_names_its_cause() {
    let rows = (0..=EXPERTS_MAX).map(|number| format!("u{number},A,chief,city,3A,permanent,,,chest,,5,\n"));
    for (result, expected) in [
        (Roster::parse(""), "the table is empty"),
        (Roster::parse("工号,姓名"), "the column title (职称) is missing"),
        (Roster::parse(&CANONICAL.replace("007", "TEST.b")), "line 3: column user: line 2 has the same user"),
        (Roster::parse(&format!("{EMPTY}{}", String::from_iter(rows))), "more than 1000 rows"),
        (roster_with(&[("specialties", "")]), "one to three specialties"),
        (roster_with(&[("specialties", ""), ("specialty_2", "chest")]), "a higher rank is empty"),
    ] {
        let error = result.expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
