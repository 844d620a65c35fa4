//! Tests of reading, writing and querying catalogues.

use super::*;

const SAVED_BY_HAND: &str = "\u{feff}检查互认项目目录,,,\r\n\r\n# 草案\r\n\
    序号,项目名称,项目编码,检查类型,部位,侧别,平扫/增强,有效期（天）,质量要求,\
    是否互认,互认范围,价格(元),别名,覆盖项目,备注\r\n\
    一、CT\r\n\
    1,胸部CT平扫,Ａ１,ｃｔ,胸部,,平扫,30天,,是,全国,\"¥1,200.00\",肺CT；肺部平扫、=1+1,,x\r\n\
    2,\"胸部CT\n\"\"双期\"\"\",A2,CT,胸部,无,平扫＋增强,30.0,乙级,是,,199.899999,,胸部CT平扫|a1,\r\n\
    3,左膝正侧位,-A3,X线,膝关节,,,９０,A,否,全国,60元,,,\r\n\
    4,@双乳,A4,钼靶,乳腺,双侧,否,60 days,丙级及以上,本省HR,,,,无,\r\n";

fn describe(item: &Item) -> String {
    let Item { code, modality, validity_days, hr_mark, price_fen, covers, .. } = item;
    let (side, contrast, grade) = (item.laterality.name(), item.contrast.name(), item.required_grade.letter());
    let mark = hr_mark.as_deref().unwrap_or("-");
    format!("{code} {modality} {side} {contrast} {validity_days} {grade} {mark} {price_fen} {covers:?}")
}

#[test]
fn a_table_is_read_as_people_save_it() {
    let catalogue = Catalogue::parse(SAVED_BY_HAND).unwrap();
    let expected = [
        "A1 CT none plain 30 C 全国HR 120000 []",
        "A2 CT none both 30 B 联盟HR 19990 [\"A1\"]",
        "-A3 DX left plain 90 A - 6000 []",
        "A4 MG both plain 60 C 本省HR 0 []",
    ];
    assert_eq!(catalogue.items().iter().map(describe).collect::<Vec<_>>(), expected);
    assert_eq!(catalogue.items()[0].aliases, ["肺CT", "肺部平扫", "=1+1"]);
}

#[test]
fn canonical_text_reads_back_identically_and_holds_no_formula() {
    for source in [STARTER, SAVED_BY_HAND, "Days,Modality,Name,Code\n7,MRI,''=x\u{7}y,1.1"] {
        let catalogue = Catalogue::parse(source).unwrap();
        let text = catalogue.to_text();
        assert_eq!(Catalogue::parse(&text).unwrap().items(), catalogue.items());
        assert_eq!(text.matches(char::is_control).count(), catalogue.items().len() + 1);
        let rows = table::csv_rows(&text).unwrap();
        assert!(rows.iter().flat_map(|row| &row.cells).all(|cell| !cell.starts_with(['=', '+', '-', '@'])));
    }
    assert!(STARTER.ends_with(&Catalogue::parse(STARTER).unwrap().to_text()));
}

#[test]
fn invalid_rows_name_line_column_and_cause() {
    for (row, expected) in [
        ("a,x,CT,30", "column code: duplicate code a, first used on line 2"),
        ("B 1,x,CT,30", "column code: \"B 1\" is not valid"),
        ("B,,CT,30", "column name: the cell is empty"),
        ("B,x,CT/MR,30", "column modality"),
        ("B,x,CT,", "column validity_days: the cell is empty"),
        ("B,x,CT,3个月", "column validity_days"),
        ("B,x,CT,30.5", "column validity_days"),
        ("B,x,CT,-1", "column validity_days"),
        ("B,x,CT,30,上", "column laterality"),
        ("B,左膝,CT,30,右", "column laterality: the name says left"),
        ("B,胸部增强,CT,30,,平扫", "column contrast: the name says enhanced"),
        ("B,x,CT,30,,maybe", "column contrast"),
        ("B,x,CT,30,,,丁", "column required_grade"),
        ("B,x,CT,30,,,,-5", "column price"),
        ("B,x,CT,30,,,,\"12,5\"", "column price"),
        ("B,x,CT,30,,,,99999999999999999999", "column price"),
        ("B,x,CT,30,,,,,Z", "column covers: unknown code \"Z\""),
        ("B,x,MR,30,右,增强,,,A", "column covers: B cannot cover A: it does not show the other side"),
        ("B,x,MR,30,左,平扫,,,A", "column covers: B cannot cover A: a plain examination"),
        ("B,x,CT,30,,,,1,200,A", "the row has more cells than the header"),
        ("B,\"x,CT,30\nC,y,CT,30", "a quotation mark is not closed"),
    ] {
        for newline in ["\n", "\r\n"] {
            let text = ["code,name,modality,days,side,contrast,grade,price,covers", "A,左膝增强,MR,30", "", row];
            let error = Catalogue::parse(&text.join(newline)).unwrap_err();
            assert!(error.line == 4 && error.cause.starts_with(expected), "{row}: {error}");
        }
    }
}

#[test]
fn invalid_tables_are_refused() {
    let rows = (0..=ITEMS_MAX).map(|number| format!("A{number},x,CT,30\n")).collect::<String>();
    for (text, expected) in [
        ("# nothing", "line 1: the table is empty"),
        ("目录\ncode,name,modality,days\n", "line 2: the table is empty"),
        ("目录\ncode,name,days\nA,x,30", "line 2: the column modality (检查类型) is missing"),
        ("code,name,modality,days,Name\nA,x,CT,30,y", "line 1: the column name appears twice"),
        ("code,name,modality,有效期(月)\nA,x,CT,3", "line 1: column validity_days"),
        (&format!("code,name,modality,days\n{rows}"), "line 5002: the table has more than 5000 rows"),
    ] {
        let error = Catalogue::parse(text).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{expected}: {error}");
    }
}

#[test]
fn covers_are_transitive_and_never_reach_the_other_side() {
    let starter = Catalogue::parse(STARTER).unwrap();
    let cycle = Catalogue::parse("code,name,modality,days,covers\nL,左膝,MR,9,N\nN,膝,MR,9,L;R\nR,右膝,MR,9").unwrap();
    for (catalogue, done, ordered, expected) in [
        (&starter, "CT-CHEST", "CT-CHEST", true),
        (&starter, "CT-CHEST-PC", "CT-CHEST", true),
        (&starter, "CT-CHEST", "CT-CHEST-PC", false),
        (&starter, "CT-CHEST-C", "CT-CHEST", false),
        (&starter, "CT-ABDOMEN-PC", "CT-PELVIS", true),
        (&starter, "MR-KNEE-B", "MR-KNEE-R", true),
        (&starter, "MR-KNEE-L", "MR-KNEE-R", false),
        (&cycle, "N", "R", true),
        (&cycle, "L", "R", false),
    ] {
        let [done, ordered] = [done, ordered].map(|code| catalogue.item(code).unwrap());
        assert_eq!(catalogue.covers(done, ordered), expected, "{} {}", done.code, ordered.code);
    }
}

#[test]
fn items_know_their_modality_and_anatomy() {
    let catalogue = Catalogue::parse(&format!("{STARTER}X,岩尖CT,,,CT,岩尖,,,30")).unwrap();
    let item = |code| catalogue.item(code).unwrap();
    for (code, region, expected) in [
        ("CT-CHEST", "chest", true),
        ("CT-CHEST", "head", false),
        ("CT-CHEST", "unspecified", true),
        ("CT-ABDOMEN", "pelvis", true),
        ("MR-KNEE-L", "upper-limb", false),
        ("CTA-HEAD-NECK", "vessels", true),
        ("X", "chest", true),
    ] {
        assert_eq!(item(code).may_be_in_region(region), expected, "{code} {region}");
    }
    assert!(item("DX-CHEST").has_modality("CR") && !item("CT-CHEST").has_modality("CR"));
    assert!(item("MR-KNEE-L").has_same_body_part(item("DX-KNEE-R")));
    assert!(!item("CT-CHEST").has_same_body_part(item("MR-TSPINE")));
}
