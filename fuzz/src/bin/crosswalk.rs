//! Reads the input as an uploaded crosswalk: as a table, then through the node's layout detection.
//!
//! Checksums would reject nearly every mutated workbook. So an input that starts with `X` is packed as the parts of an
//! xlsx file, and one that starts with `B` as the records of an xls file.
#![no_main]

use std::collections::BTreeMap;
use std::io::{Cursor, Write};
use std::ops::ControlFlow;
use tessera_table::crosswalk;

use tessera_table::{COLUMNS_MAX, Table};
use zip::write::SimpleFileOptions;

/// calamine reserves, without touching it, memory for the 65,536 rows of 256 cells that an xls sheet may declare.
const XLS_MEGABYTES_MAX: usize = 2048;
const MEGABYTES_MAX: usize = 64;
const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
/// In the order in which an input holds them, separated by zero bytes.
const XLSX_PARTS: [&str; 6] = [
    "xl/worksheets/1.xml",
    "xl/sharedStrings.xml",
    "xl/styles.xml",
    "xl/workbook.xml",
    "xl/_rels/workbook.xml.rels",
    "_rels/.rels",
];

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    let file = pack(input);
    let limit = if file.starts_with(b"\xd0\xcf") { XLS_MEGABYTES_MAX } else { MEGABYTES_MAX };
    tessera_fuzz::within_memory(limit, || check(file));
});

fn check(file: Vec<u8>) {
    let _ = tessera_table::may_disguise_values(&file);
    let _ = tessera_table::staff::read(file.clone(), None);
    let Ok(mut table) = Table::from_bytes(file.clone(), &tessera_table::Options::default()) else { return };
    let lines = lines_of(&mut table);
    assert_eq!(lines, lines_of(&mut table), "a second pass reads other rows");
    let is_text = table.sheets().is_empty();
    assert!(!is_text || lines.is_sorted_by(|earlier, later| earlier < later), "lines are out of order");
    drop(table);

    let rows = match crosswalk::upload::read(file, &crosswalk::Options::default()).and_then(|upload| upload.rows) {
        Ok(rows) => rows,
        Err(cause) => return assert!(cause.code.starts_with("crosswalk.") && !cause.text.is_empty()),
    };
    let mut part_of_patient = BTreeMap::new();
    for (number, part) in rows.parts.iter().enumerate() {
        for row in part {
            let [issuer, patient_id, ..] = &row.fields;
            assert!(!is_text || lines.contains(&row.line), "line {} is not a row of the file", row.line);
            assert!(!patient_id.is_empty(), "a row without a patient ID is accepted");
            assert_eq!(*part_of_patient.entry((issuer, patient_id)).or_insert(number), number, "a patient is split");
        }
    }
}

/// The line numbers of the rows, up to the first error.
fn lines_of(table: &mut Table) -> Vec<u64> {
    let mut lines = Vec::new();
    let _ = table.read(|row| {
        assert!(row.line > 0 && row.width() > 0 && row.cells.len() <= COLUMNS_MAX);
        lines.push(row.line);
        ControlFlow::Continue(())
    });
    lines
}

fn pack(input: &[u8]) -> Vec<u8> {
    let packed = || -> anyhow::Result<Vec<u8>> {
        match input {
            [b'X', parts @ ..] => {
                let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
                for (name, part) in XLSX_PARTS.into_iter().zip(parts.split(|byte| *byte == 0)) {
                    let options = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
                    archive.start_file(name, options)?;
                    archive.write_all(part)?;
                }
                Ok(archive.finish()?.into_inner())
            }
            [b'B', records @ ..] => {
                let mut file = cfb::CompoundFile::create_with_version(cfb::Version::V3, Cursor::new(Vec::new()))?;
                file.create_stream("Workbook")?.write_all(records)?;
                Ok(file.into_inner().into_inner())
            }
            _ => Ok(input.to_vec()),
        }
    };
    packed().expect("writing to memory")
}

fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "姓名,性别,出生日期,身份证号,病人ID\n张三,男,1950/1/1,11010119500101005X,7\n合计,1\n",
        "患者名单\n\n患者编号\t性别(1男2女)\t生日\t证件类型\t证件号码\n007\t1\t18264\t01\t1.10101E+17\n",
        "sep=;\r\nPatient ID;Name;DOB;Passport;Country\r\n=\"7\";\"A\r\nB\";1/2/1950;E12345678;CHN\r\n",
        "# issuer,patient_id,kind,value\nHIS,7,resident,110101500101005\n",
    ];
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let encoded = |text: &str| [text.into(), encoding_rs::GBK.encode(text).0.into_owned(), utf16(text)];
    let workbooks = [pack(&xlsx()), xlsx(), pack(&xls()), xls()];
    texts.into_iter().flat_map(encoded).chain(workbooks).collect()
}

fn xlsx() -> Vec<u8> {
    let link = |kind: &str, target: &str| {
        let link = format!(r#"<Relationship Id="r1" Type="{RELATIONSHIPS}/{kind}" Target="{target}"/>"#);
        format!("<Relationships>{link}</Relationships>")
    };
    let parts = [
        r#"X<worksheet><dimension ref="A1:C2"/><sheetData><row r="1"><c r="A1" t="s"><v>0</v></c><c t="s"><v>1</v></c>
        <c t="inlineStr"><is><t>DOB</t></is></c></row><row><c s="1"><v>7</v></c><c t="str"><f>A1</f>
        <v>11010119500101005X</v></c><c s="2"><v>18264</v></c></row></sheetData></worksheet>"#,
        r#"<sst uniqueCount="2"><si><t>病人ID</t></si><si><r><t>身份证号</t></r></si></sst>"#,
        r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="0000"/></numFmts>
        <fonts><font><sz val="11"/></font></fonts><fills><fill><fgColor rgb="FFFFFF00"/></fill></fills><cellXfs count="3">
        <xf numFmtId="0"/><xf numFmtId="164"/><xf numFmtId="14"/></cellXfs></styleSheet>"#,
        &format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets><sheet name="A" r:id="r1"/></sheets></workbook>"#),
        &link("worksheet", "worksheets/1.xml"),
        &link("officeDocument", "xl/workbook.xml"),
    ];
    parts.join("\0").into_bytes()
}

fn xls() -> Vec<u8> {
    let record = |kind: u16, body: &[&[u8]]| {
        [&kind.to_le_bytes()[..], &(body.concat().len() as u16).to_le_bytes(), &body.concat()].concat()
    };
    let (begin, end) = (|kind: u8| record(0x0809, &[&[0, 6, kind, 0], &[0; 12]]), record(0x000a, &[]));
    let strings = record(0x00fc, &[&[1, 0, 0, 0, 1, 0, 0, 0], b"\x03\0\0pid"]);
    let sheet_at = |offset: usize| record(0x0085, &[&(offset as u32).to_le_bytes(), b"\0\0\x01\0A"]);
    let globals = |offset| [begin(5), sheet_at(offset), strings.clone(), end.clone()].concat();
    let sheet = [
        begin(0x10),
        record(0x0200, &[&[0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 2, 0, 0, 0]]),
        record(0x00fd, &[&[0; 10]]),
        record(0x0204, &[&[0, 0, 1, 0, 0, 0], b"\x04\0\0sfzh"]),
        record(0x0203, &[&[1, 0, 0, 0, 0, 0], &7f64.to_le_bytes()]),
        record(0x0204, &[&[1, 0, 1, 0, 0, 0], b"\x12\0\x0011010119500101005X"]),
        end.clone(),
    ];
    [b"B".to_vec(), globals(globals(0).len()), sheet.concat()].concat()
}
