//! `tessera crosswalk` on the files that hospital systems and Excel export, against a node with three patients.

use std::io::{Cursor, Write};

use serde_json::{Value, json};
use tessera_tests::{Node, Outcome, Role, Scratch, Seat, WORK_DEADLINE, objects, wait_until};

const HEADER: &str = "issuer,patient_id,kind,value,name,sex,birth_date";
/// Patient ID, resident ID number, name, sex and birth date.
const PATIENTS: [[&str; 5]; 3] = [
    ["0012345", "11010119500101005X", "张试一", "M", "19500101"],
    ["0012346", "110101196203150020", "李试二", "F", "19620315"],
    ["0012347", "110101197812030037", "王试三", "M", "19781203"],
];
const PLACEHOLDERS: [&str; 5] = ["{id}", "{number}", "{name}", "{sex}", "{born}"];
const ROW: &str = "COUNTY-A,{id},resident,{number},{name},{sex},{born}";

struct Hospital {
    node: Node,
    scratch: Scratch,
}

impl Hospital {
    fn new() -> Hospital {
        let scratch = Scratch::new();
        let mut node = Node::init(&scratch, Seat::new("county-a", "COUNTY-A", Role::Member).dials_out_only());
        node.start();
        let images = PATIENTS.map(|[id, _, name, sex, born]| {
            json!({"StudyInstanceUID": format!("2.25.1{id}"), "PatientID": id, "PatientName": name,
                   "PatientSex": sex, "PatientBirthDate": born})
        });
        let folder = scratch.folder("images");
        objects(&folder, &images);
        node.run(&["import", "--wait", &folder.display().to_string()]).success();
        Hospital { node, scratch }
    }

    fn load(&self, content: impl AsRef<[u8]>, options: &[&str]) -> Outcome {
        let file = self.scratch.file("export", content).display().to_string();
        self.node.run(&[&["crosswalk", &file], options].concat())
    }

    fn linked(&self) -> usize {
        self.node.await_status("nothing is pending", |status| status["outbox_pending"] == 0);
        PATIENTS.iter().filter(|[_, number, ..]| !self.node.history(&format!("resident:{number}")).is_empty()).count()
    }
}

/// A header and one row for each patient.
fn table(header: &str, row: &str) -> String {
    let fill = |patient: [&str; 5]| {
        PLACEHOLDERS
            .iter()
            .zip(patient)
            .fold(row.to_owned(), |row, (placeholder, value)| row.replace(placeholder, value))
    };
    format!("{header}\n{}\n", PATIENTS.map(fill).join("\n"))
}

fn clean() -> String {
    table(HEADER, ROW)
}

fn result(outcome: &Outcome) -> Value {
    serde_json::from_str(&outcome.stdout).unwrap_or_else(|error| panic!("{error}: {}", outcome.stderr))
}

fn lines(result: &Value, list: &str) -> Vec<u64> {
    result[list].as_array().expect(list).iter().map(|finding| finding[0].as_u64().expect("a line")).collect()
}

/// A workbook of named sheets, each given as CSV. A cell that starts with `+` is a number.
pub fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |id: usize, kind: &str, target: &str| {
        format!(r#"<Relationship Id="r{id}" Type="{RELATIONSHIPS}/{kind}" Target="{target}"/>"#)
    };
    let cell = |text: &str| match text.strip_prefix('+') {
        Some(number) => format!("<c><v>{number}</v></c>"),
        None => format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#),
    };
    let row = |line: &str| format!("<row>{}</row>", line.split(',').map(cell).collect::<String>());
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, content: String| {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("a part");
        archive.write_all(content.as_bytes()).expect("written to memory");
    };
    let (mut list, mut links) = (String::new(), String::new());
    for (id, (name, csv)) in sheets.iter().enumerate() {
        let rows: String = csv.lines().map(row).collect();
        add(&format!("xl/worksheets/{id}.xml"), format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"));
        list += &format!(r#"<sheet name="{name}" sheetId="{id}" r:id="r{id}"/>"#);
        links += &link(id, "worksheet", &format!("worksheets/{id}.xml"));
    }
    add("_rels/.rels", format!("<Relationships>{}</Relationships>", link(0, "officeDocument", "xl/workbook.xml")));
    add("xl/_rels/workbook.xml.rels", format!("<Relationships>{links}</Relationships>"));
    add("xl/workbook.xml", format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets>{list}</sheets></workbook>"#));
    archive.finish().expect("an archive").into_inner()
}

#[test]
fn every_usual_export_reads_like_the_clean_file() {
    let hospital = Hospital::new();
    let reversed = "{name},{sex},{born},{number},resident,{id},COUNTY-A";
    let his =
        table("序号;门诊号;病人ID;姓名;性别;出生日期;身份证号", "1;9;=\"{id}\";{name};{sex};{born} 0:00;'{number}");
    let his = format!("患者清单\n\n{his}合计;3\n").replace(";M;", ";男;").replace('\n', "\r\n");
    let texts = [
        ("reordered", table("name,sex,birth_date,value,kind,patient_id,issuer", reversed)),
        ("Chinese kind", clean().replace("resident", "身份证")),
        ("extra column", table(&format!("{HEADER},Remarks"), &format!("{ROW},checked"))),
        ("tabs", clean().replace(',', "\t")),
        ("Chinese headers", table("机构,患者编号,证件类型,证件号码,姓名,性别,出生日期", ROW)),
        ("title rows", format!("Report,,,,,,\n,,,,,,\n{}", clean())),
        ("no header", table("# patients", ROW)),
    ];
    let binary = [
        ("GBK", encoding_rs::GBK.encode(&clean()).0.into_owned()),
        ("HIS report", encoding_rs::GBK.encode(&his).0.into_owned()),
        ("UTF-16", format!("\u{feff}{}", clean()).encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("workbook", workbook(&[("说明", "Exported for Tessera"), ("患者", &clean())])),
    ];
    let files: Vec<_> = texts.map(|(name, text)| (name, text.into_bytes())).into_iter().chain(binary).collect();
    let expected = result(&hospital.load(clean(), &["--dry-run", "--json"]).success());
    assert_eq!((&expected["rows"], &expected["usable"]), (&json!(3), &json!(3)), "{expected}");
    for (name, file) in &files {
        assert_eq!(result(&hospital.load(file, &["--dry-run", "--json"])), expected, "{name}");
    }
    let name_first = table("issuer,patient_id,kind,name,value", "COUNTY-A,{id},resident,{name},{number}");
    assert_eq!(result(&hospital.load(name_first, &["--dry-run", "--json"])), expected);
    assert_eq!(hospital.linked(), 0, "a dry run changes nothing");

    hospital.load(&files[8].1, &["--strict"]).success().says("3 rows, 3 new, 3 patients linked, 0 rejected");
    wait_until("the links", WORK_DEADLINE, || (hospital.linked() == 3).then_some(()));
    hospital.load(clean(), &[]).success().says("3 rows, 0 new");
    hospital.load(clean(), &["--remove"]).success().says("3 rows, 3 removed");
    hospital.load(clean(), &["--remove"]).exits_with(1);
}

#[test]
fn rows_that_contradict_the_images_are_named_and_not_linked() {
    let hospital = Hospital::new();
    let dates = clean().replace(",19500101", ",19880202").replace(",19620315", ",1988/2/2");
    let dates = dates.replace(",19781203", ",1988年2月2日");
    let sexes = clean().replace("一,M", "一,F").replace("二,F", "二,男").replace("三,M", "三,2");
    let shifted = clean().replace("0012347", "0012344").replace("0012346", "0012347").replace("0012345", "0012346");
    for (file, cause) in [(dates, "birth date"), (sexes, "sex"), (shifted.replace("0012344", "0012345"), "name")] {
        let outcome = hospital.load(file, &["--dry-run"]).exits_with(1).says("no usable row");
        for line in 2..=4 {
            let is_named = |text: &str| text.starts_with(&format!("line {line}: ")) && text.contains(cause);
            assert!(outcome.stderr.lines().any(is_named), "line {line}, {cause}: {}", outcome.stderr);
        }
    }
    hospital.load(clean().replace(",19620315", ",1988/2/2"), &[]).success().says("2 patients linked").says("line 3: ");
    assert!(hospital.node.history(&format!("resident:{}", PATIENTS[1][1])).is_empty());
}

#[test]
fn damage_by_excel_and_a_wrong_issuer_are_named() {
    let hospital = Hospital::new();
    let stripped = hospital.load(clean().replace(",00123", ",123"), &["--dry-run", "--json"]);
    assert_eq!(lines(&result(&stripped), "doubtful"), [2, 3, 4]);
    stripped.says("line 2: warning: ").says("0012345");
    hospital.load(clean().replace("COUNTY-A", "SITEA"), &["--dry-run"]).says("line 2: warning: ").says("COUNTY-A");

    let second = PATIENTS[1][1];
    let numeric = workbook(&[("患者", &clean().replace(second, &format!("+{second}")))]);
    for (file, cause) in [
        (clean().replace(second, "1.10101E+17").into_bytes(), "Excel's scientific notation"),
        (clean().replace(second, "110101196203150000").into_bytes(), "Excel's rounding"),
        (numeric, "Excel's rounding"),
    ] {
        let outcome = hospital.load(file, &["--json"]).exits_with(1).says(cause);
        assert_eq!(lines(&result(&outcome), "refused"), [3]);
    }
    hospital.load(clean(), &["--strict"]).success().says("3 rows, 1 new");
}

#[test]
fn nothing_is_loaded_from_an_unusable_file_or_a_strict_load_with_faults() {
    let hospital = Hospital::new();
    let placeholders = table(HEADER, &ROW.replace("{number}", "无"));
    for (file, cause) in [
        (Vec::new(), "the file is empty"),
        (HEADER.into(), "no usable row"),
        (placeholders.into_bytes(), "no usable row"),
        ("<html><table><tr><td>1</td></tr></table></html>".into(), "a web page"),
        (table("门诊号,住院号,身份证号", "{id},1,{number}").into_bytes(), "--column patient-id=门诊号"),
        (workbook(&[("门诊", &clean()), ("住院", &clean())]), "--sheet"),
    ] {
        hospital.load(file, &[]).exits_with(1).says(cause);
    }
    for faulty in [clean().replace("二,F", "二,?"), clean().replace("李试二", "赵试四")] {
        hospital.load(faulty, &["--strict"]).exits_with(1).says("line 3: ").says("nothing was changed");
    }
    assert_eq!(hospital.linked(), 0);
    hospital.load(workbook(&[("门诊", &clean()), ("住院", HEADER)]), &["--sheet", "门诊"]).success().says("3 new");
}
