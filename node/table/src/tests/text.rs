//! Encodings, separators, quotes and text marks in delimited text.

use encoding_rs::{BIG5, GB18030, UTF_8, WINDOWS_1252};
use proptest::prelude::*;

use super::{outline, read, rows, rows_of};
use crate::{CellKind, FILE_BYTES_MAX, LINE_BYTES_MAX, Options, Table};

#[test]
fn encodings_are_detected() {
    let chinese = ["张试一", "郑伟", "李玥", "王喆", "男", "B超", "𠮷田", "阿依古丽·买买提"];
    let western = ["Müller", "José", "Conceição", "CONCEIÇÃO", "Éric", "O’Brien"];
    let cases = [(GB18030, &chinese[..]), (UTF_8, &chinese), (WINDOWS_1252, &western), (UTF_8, &western)];
    for (encoding, names) in cases.into_iter().chain([(UTF_8, &["Иван", "Νίκος"][..])]) {
        for name in names {
            let text = format!("id,name\n1,{name}\n");
            assert_eq!(read(encoding.encode(&text).0), format!("1:id/name 2:1/{name}"), "{}", encoding.name());
        }
    }
}

#[test]
fn unicode_is_read_with_and_without_a_byte_order_mark() {
    for mark in ["", "\u{feff}"] {
        // 上 is U+4E0A, so one of its bytes is a line feed.
        let text = format!("{mark}\"id\"\t姓名\r\n0012345\t上官一\r\n");
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [little, big, text.into_bytes()] {
            assert_eq!(read(bytes), "1:id/姓名 2:0012345/上官一");
        }
    }
}

#[test]
fn the_encoding_is_decided_by_the_whole_file() {
    let late = "1,a\n".repeat(50_000) + "2,张三\n";
    assert!(read(GB18030.encode(&late).0).ends_with("50001:2/张三"));
    let joined = [&*GB18030.encode("1,张三\n2,李四\n").0, "3,王五\n".as_bytes()].concat();
    assert_eq!(read(joined), "1:1/张三 2:2/李四 3:3/王五");
    let truncated = rows(["1,张三\n2,李四\n3,王".as_bytes(), b"\xe4\xba\n"].concat()).unwrap();
    let kinds: Vec<_> = truncated.iter().map(|row| row.cells[1].kind).collect();
    assert_eq!(kinds, [CellKind::Exact, CellKind::Exact, CellKind::Undecodable]);
}

#[test]
fn options_override_detection() {
    let options = Options { encoding: Some("big5".into()), separator: Some('~') };
    let mut table = Table::from_bytes(BIG5.encode("1,2~陳大文").0.into(), &options).unwrap();
    assert_eq!(outline(&rows_of(&mut table).unwrap()), "1:1,2/陳大文");
}

#[test]
fn rows_keep_their_line_numbers() {
    for (text, expected) in [
        ("a,b\r1,2\r\r3,4", "1:a/b 2:1/2 4:3/4"),
        ("a;b;c\r\n;;\r\n1,5;Doe, Jane;x\r\n", "1:a/b/c 3:1,5/Doe, Jane/x"),
        ("Report, 2026\na|b|c\n1|2|3\n", "1:Report, 2026 2:a/b/c 3:1/2/3"),
        ("a，b\n1，2\n", "1:a/b 2:1/2"),
        ("a,b\n1,甲，乙，丙，丁\n", "1:a/b 2:1/甲，乙，丙，丁"),
        ("a\t\tc\n\t2\t3\n", "1:a//c 2:/2/3"),
        ("\t1,\t2\n\t3,\t4\n", "1:1/2 2:3/4"),
        ("sep=;\na,b,c;d\n", "2:a,b,c/d"),
        ("a, \"b,c\" ,\"d\"\"e\"\n\u{1a}", "1:a/b,c/d\"e"),
        ("a,b,c\n1,\"x\r\n\r\ny\",2\n3,4,5\n", "1:a/b/c 2:1/x\n\ny/2 5:3/4/5"),
        ("a,b,c\n1,2,\"x\ny, z\"\n3,4,5\n", "1:a/b/c 2:1/2/x\ny, z 4:3/4/5"),
        ("a,b\n1,5\" disk\n", "1:a/b 2:1/5\" disk"),
        ("", ""),
    ] {
        assert_eq!(read(text), expected, "{text:?}");
    }
}

#[test]
fn an_unclosed_quote_costs_only_its_own_row() {
    for (text, expected) in [
        ("a,b\n1,\"x\n2,y\n3,z\n", "1:a/b 2! 3:2/y 4:3/z"),
        ("a,b\n1,\"x\n2,y\n3,\"z\"\n", "1:a/b 2! 3:2/y 4:3/z"),
        ("a,b\n1,\"x\n2,y\n3,z\"\n", "1:a/b 2! 3:2/y 4:3/z\""),
        ("a,b\n\"title\n2,\"y\"\n", "1:a/b 2! 3:2/y"),
        ("\"title\n1,x\n2,y\nend\"", "1! 2:1/x 3:2/y 4:end\""),
        ("a,b\n1,\"x", "1:a/b 2!"),
    ] {
        assert_eq!(read(text), expected, "{text:?}");
    }
}

#[test]
fn text_marks_are_removed_and_damage_is_marked() {
    for (written, text, kind) in [
        ("=\"001\"", "001", CellKind::Exact),
        ("\"=\"\"001\"\"\"", "001", CellKind::Exact),
        ("'001", "001", CellKind::Exact),
        ("\"\t001\"", "001", CellKind::Exact),
        ("\u{3000}001\u{a0}", "001", CellKind::Exact),
        ("123.0", "123", CellKind::Exact),
        ("'123.0", "123.0", CellKind::Exact),
        ("1.10", "1.10", CellKind::Exact),
        ("12E45", "12E45", CellKind::Exact),
        ("110101196203150020", "110101196203150020", CellKind::Exact),
        ("110101196203150016.0", "110101196203150016", CellKind::Rounded),
        ("1.10101E+17", "1.10101E+17", CellKind::Scientific),
        ("#N/A", "#N/A", CellKind::Error),
    ] {
        let cell = &rows(format!("a,{written}")).unwrap()[0].cells[1];
        assert_eq!((&*cell.text, cell.kind), (text, kind), "{written}");
    }
}

#[test]
fn other_formats_and_oversized_files_are_refused() {
    assert!(read("\u{feff}\n<HTML><table><tr><td>1").contains("a web page"));
    assert!(read("%PDF-1.7\n").contains("neither text nor"));
    assert!(read([0; 500]).contains("neither text nor"));
    assert!(read("a\n".to_owned() + &"x".repeat(LINE_BYTES_MAX + 1)).contains("line 2 is longer"));
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(FILE_BYTES_MAX + 1).unwrap();
    assert!(Table::open(file.path(), &Options::default()).err().unwrap().to_string().contains("1024 MiB"));
}

proptest! {
    #[test]
    fn no_input_causes_a_panic(bytes in any::<Vec<u8>>(), text in "[a\",;\t\r\n='，张sep]{0,40}") {
        read(bytes);
        read(text);
    }
}
