//! Tables of text in bytes, what it reads as, and under which verdict.
//!
//! The examples of PS3.5 annexes H to K (known from pydicom's character set files), misspelt and wrong
//! declarations, and names in which one reading could pass for another.

use proptest::prelude::*;

use super::*;

fn decode(declared: &str, bytes: &[u8], kind: TextKind) -> String {
    CharacterSets::parse(declared).expect("declared sets of the table").decode(bytes, kind).text
}

fn gb(text: &str) -> Vec<u8> {
    encoding_rs::GB18030.encode(text).0.into_owned()
}

fn latin(text: &str) -> Vec<u8> {
    encoding_rs::WINDOWS_1252.encode(text).0.into_owned()
}

#[test]
fn person_names_of_the_standard() {
    let table: [(&str, &[u8], &str); 13] = [
        ("ISO_IR 100", b"Buc^J\xe9r\xf4me", "Buc^Jérôme"),
        ("ISO_IR 100", b"\xc4neas^R\xfcdiger", "Äneas^Rüdiger"),
        ("ISO_IR 127", b"\xe2\xc8\xc7\xe6\xea^\xe4\xe6\xd2\xc7\xd1", "قباني^لنزار"),
        ("ISO_IR 126", b"\xc4\xe9\xef\xed\xf5\xf3\xe9\xef\xf2", "Διονυσιος"),
        ("ISO_IR 138", b"\xf9\xf8\xe5\xef^\xe3\xe1\xe5\xf8\xe4", "שרון^דבורה"),
        ("ISO_IR 144", b"\xbb\xee\xdace\xdc\xd1yp\xd3", "Люкceмбypг"),
        (
            "\\ISO 2022 IR 87",
            b"Yamada^Tarou=\x1b$B;3ED\x1b(B^\x1b$BB@O:\x1b(B=\x1b$B$d$^$@\x1b(B^\x1b$B$?$m$&\x1b(B",
            "Yamada^Tarou=山田^太郎=やまだ^たろう",
        ),
        (
            "ISO 2022 IR 13\\ISO 2022 IR 87",
            b"\xd4\xcf\xc0\xde^\xc0\xdb\xb3=\x1b$B;3ED\x1b(J^\x1b$BB@O:\x1b(J=\x1b$B$d$^$@\x1b(J^\x1b$B$?$m$&\x1b(J",
            "ﾔﾏﾀﾞ^ﾀﾛｳ=山田^太郎=やまだ^たろう",
        ),
        (
            "\\ISO 2022 IR 149",
            b"Hong^Gildong=\x1b$)C\xfb\xf3^\x1b$)C\xd1\xce\xd4\xd7=\x1b$)C\xc8\xab^\x1b$)C\xb1\xe6\xb5\xbf",
            "Hong^Gildong=洪^吉洞=홍^길동",
        ),
        ("\\ISO 2022 IR 58", b"Zhang^XiaoDong=\x1b$)A\xd5\xc5^\x1b$)A\xd0\xa1\xb6\xab=", "Zhang^XiaoDong=张^小东="),
        ("ISO_IR 192", b"Wang^XiaoDong=\xe7\x8e\x8b^\xe5\xb0\x8f\xe6\x9d\xb1=", "Wang^XiaoDong=王^小東="),
        ("GB18030", b"Wang^XiaoDong=\xcd\xf5^\xd0\xa1\xb6\xab=", "Wang^XiaoDong=王^小东="),
        // The second byte of 乗 (81 5C) is a backslash, that of 乛 (81 5E is 乗's neighbour) a caret.
        ("GBK", b"\x81\x5c^\x81\x5e", "乗^乛"),
    ];
    for (declared, bytes, expected) in table {
        let name = decode(declared, bytes, TextKind::Name);
        if declared == "GBK" {
            assert_eq!(name, encoding_rs::GBK.decode(bytes).0, "{declared}");
            assert_eq!(name.matches('^').count(), 1, "a caret inside a character parts nothing");
        } else {
            assert_eq!(name, expected, "{declared}");
        }
    }
}

#[test]
fn escapes_are_reset_where_the_standard_says() {
    let sets = "ISO 2022 IR 100\\ISO 2022 IR 144";
    let table: [(&[u8], TextKind, &str); 4] = [
        (b"\x1b-L\xbb\xee\\\xe9", TextKind::Values, "Лю\\é"),
        (b"\x1b-L\xbb^\xe9", TextKind::Name, "Л^é"),
        (b"\x1b-L\xbb^\xe9", TextKind::Values, "Л^щ"),
        (b"\x1b-L\xbb\r\n\xe9", TextKind::Lines, "Л\r\né"),
    ];
    for (bytes, kind, expected) in table {
        assert_eq!(decode(sets, bytes, kind), expected);
    }
}

#[test]
fn supplementary_kanji_are_read() {
    let text = decode("\\ISO 2022 IR 87\\ISO 2022 IR 159", b"\x1b$(D\x30\x21\x1b(B", TextKind::Values);
    assert_eq!(text, "丂");
}

#[test]
fn declarations_are_forgiven_their_spelling() {
    let table = [
        ("ISO_IR 100", Some("ISO_IR 100")),
        ("ISO-IR 100", Some("ISO_IR 100")),
        ("iso ir 192 ", Some("ISO_IR 192")),
        ("ISO_2022_IR_58", Some("ISO 2022 IR 58")),
        ("\\ISO 2022 IR 149", Some("ISO_IR 6\\ISO 2022 IR 149")),
        ("GB2312", Some("GBK")),
        ("utf-8", Some("ISO_IR 192")),
        ("KLINGON", None),
    ];
    for (text, expected) in table {
        let declaration = Declaration::parse(text.as_bytes());
        assert_eq!(declaration.sets().map(ToString::to_string).as_deref(), expected, "{text}");
    }
}

/// A verdict in one word and the sets used.
fn judge(declared: &str, values: &[Vec<u8>]) -> String {
    judge_with(&CharsetPolicy::Detect, declared, values)
}

fn samples(values: &[Vec<u8>]) -> Samples {
    let mut samples = Samples::default();
    for value in values {
        samples.add(value, TextKind::Name);
    }
    samples
}

/// The policy for a sender that has sent these values, each under its declaration.
fn infer(sent: &[(&str, Vec<u8>)], site_default: &str) -> CharsetPolicy {
    let mut history = SenderHistory::default();
    for (declared, value) in sent {
        let samples = samples(std::slice::from_ref(value));
        let (_, observation) = CharsetVerdict::with_observation(declared.as_bytes(), &CharsetPolicy::Detect, &samples);
        history.add(observation.expect("the bytes prove their set"));
    }
    CharsetPolicy::Infer { history, site_default: CharacterSets::parse(site_default).expect("a set") }
}

fn read(policy: &CharsetPolicy, declared: &str, value: &[u8]) -> String {
    let verdict = CharsetVerdict::of(declared.as_bytes(), policy, &samples(&[value.to_vec()]));
    verdict.used().text(value, TextKind::Name)
}

fn judge_with(policy: &CharsetPolicy, declared: &str, values: &[Vec<u8>]) -> String {
    let verdict = CharsetVerdict::of(declared.as_bytes(), policy, &samples(values));
    let word = match verdict {
        CharsetVerdict::Declared { .. } => "declared",
        CharsetVerdict::Overridden { .. } => "overridden",
        CharsetVerdict::Detected { .. } => "detected",
        CharsetVerdict::Undecodable { .. } => "undecodable",
        CharsetVerdict::Assumed { .. } => "assumed",
    };
    format!("{word} {}", verdict.used())
}

#[test]
fn chinese_is_found_under_wrong_declarations() {
    let names = ["测试^患者一", "王", "李^明", "Wang^XiaoDong=王^小东", "胸部CT平扫+增强", "欧阳^娜娜", "T1加权"];
    for name in names {
        for declared in ["", "ISO_IR 100", "ISO_IR 192", "KLINGON"] {
            assert_eq!(judge(declared, &[gb(name)]), "detected GB18030", "{name} under {declared}");
        }
        assert_eq!(judge("GB18030", &[gb(name)]), "declared GB18030", "{name}");
        for declared in ["", "ISO_IR 100", "GB18030", "GBK"] {
            assert_eq!(judge(declared, &[name.into()]), "detected ISO_IR 192", "{name} under {declared}");
        }
        assert_eq!(judge("ISO_IR 192", &[name.into()]), "declared ISO_IR 192", "{name}");
    }
}

#[test]
fn latin_names_are_not_taken_for_chinese() {
    let names = [
        "Buc^Jérôme",
        "Äneas^Rüdiger",
        "CONCEIÇÃO^JOÃO",
        "Conceição^Simões",
        "Müller^Jürgen",
        "Ångström^Åse",
        "Ñandú^Íñigo",
        "Göring-Eckardt",
        "Žižek^Slavoj",
        "Größe 5 µm ±1°",
        "Noël^Zoë",
        "Élève^Éloïse",
    ];
    for name in names {
        assert_eq!(judge("ISO_IR 100", &[latin(name)]), "declared ISO_IR 100", "{name}");
        assert_eq!(judge("ISO_IR 100", &[name.into()]), "detected ISO_IR 192", "{name}");
    }
    for name in ["Buc^Jérôme", "Äneas^Rüdiger", "Conceição^Simões"] {
        assert_eq!(judge("", &[latin(name)]), "detected ISO_IR 100", "{name}");
        assert_eq!(judge("ISO_IR 192", &[latin(name)]), "detected ISO_IR 100", "{name}");
    }
}

const SURNAMES: &str = "王李张刘陈杨黄赵吴周徐孙马朱胡郭何林高罗郑梁谢宋唐许韩邓冯曹彭曾肖田董潘袁蔡蒋余于杜叶程魏苏吕\
                        丁任卢姚沈钟姜崔谭陆范汪廖石金韦贾夏付方邹熊白孟秦邱侯江尹薛闫雷龙史毛钱梅楼茅路濮岑臧宓缪覃";
/// Frequent and rare; the last ones are outside GB 2312, and outside GBK.
const GIVEN_NAMES: &str =
    "伟芳娜敏静丽强磊军洋勇艳杰娟涛明超霞平刚小博斌冰波辨宝鑫婷琪昊璐玥喆珺堃昇頔赟镕旻祎犇燚䶮㼆𠮷";

fn chinese_names() -> Vec<String> {
    let mut names = Vec::new();
    for surname in SURNAMES.chars() {
        for given in GIVEN_NAMES.chars() {
            names.extend([format!("{surname}{given}"), format!("{surname}^{given}"), format!("{surname}辨{given}")]);
        }
    }
    names
}

#[test]
fn short_and_rare_chinese_names_decode_as_sent() {
    let (unknown, utf8_sender) = (infer(&[], "GB18030"), infer(&[("", "测试患者".into())], "GB18030"));
    let mut wrong = Vec::new();
    for name in chinese_names() {
        let (as_gb, as_utf8) = (gb(&name), name.as_bytes());
        let gb_cases = ["", "ISO_IR 100", "GB18030", "GBK", "\\ISO 2022 IR 58"].map(|set| (&unknown, set, &as_gb[..]));
        let utf8_cases = [(&unknown, "ISO_IR 192", as_utf8), (&utf8_sender, "", as_utf8)];
        for (policy, declared, bytes) in gb_cases.into_iter().chain(utf8_cases) {
            let text = read(policy, declared, bytes);
            wrong.extend((text != name).then(|| format!("{name} as {text} under {declared:?}")));
        }
        // A few UTF-8 names are also plausible in GB18030. The site's default takes those, and says so.
        let verdict = judge_with(&unknown, "ISO_IR 100", &[as_utf8.to_vec()]);
        wrong.extend((!verdict.ends_with("ISO_IR 192") && verdict != "assumed GB18030").then_some(name));
    }
    assert!(wrong.is_empty(), "{} names, such as {:?}", wrong.len(), &wrong[..wrong.len().min(40)]);
}

#[test]
fn mixed_chinese_and_ascii_decodes_as_sent() {
    let policy = infer(&[], "GB18030");
    for text in
        ["B超", "X线", "X光", "CT室", "胸CT", "CT和MR", "头颅MRI平扫", "Ⅱ型", "腰3-4", "阿依古丽·买买提", "頭部診斷"]
    {
        for declared in ["", "ISO_IR 100", "GB18030"] {
            assert_eq!(read(&policy, declared, &gb(text)), text, "under {declared:?}");
        }
    }
    assert_eq!(judge("ISO_IR 100", &[gb("张三"), gb("B超")]), "detected GB18030");
    assert_eq!(judge("ISO_IR 100", &[gb("张三"), latin("30°")]), "detected GB18030");
}

#[test]
fn a_correct_declaration_is_kept_when_the_bytes_look_like_utf8() {
    let utf8_site = infer(&[("", "测试患者".into())], "ISO_IR 192");
    for name in ["濮斌", "岑斌", "濮辨博", "陆平", "毛伟", "谢小"] {
        let bytes = gb(name);
        assert!(std::str::from_utf8(&bytes).err().is_none_or(|error| error.error_len().is_none()), "{name}");
        for declared in ["GB18030", "GBK", "ISO 2022 IR 58"] {
            assert_eq!(read(&utf8_site, declared, &bytes), name, "under {declared}");
        }
    }
    for text in ["α", "5μm", "Иванов^Иван", "Nguyễn^Thị", "สมชาย", "ئابدۇللا", "བཀྲ་ཤིས"]
    {
        assert_eq!(read(&infer(&[], "GB18030"), "ISO_IR 192", text.as_bytes()), text);
    }
}

#[test]
fn western_text_survives_a_chinese_sender_and_site() {
    let policy = infer(&[("ISO_IR 100", gb("测试患者")), ("", gb("测试患者"))], "GB18030");
    let texts = "Müller José JOSÉ Öz Åse ASSUNÇÃO NÚÑEZ Ääni ÄÄNI GRÖßE Þórður Hämäläinen ANDRÉ^LUC O´Brien D’Arcy \
                 Søren Françoise créée Çelik Gülçin 37°C 30° 5µm µGy cm² 512×512 ±2 Aquilion® Nº1";
    for text in texts.split(' ') {
        assert_eq!(judge_with(&policy, "ISO_IR 100", &[latin(text)]), "declared ISO_IR 100", "{text}");
        assert_eq!(read(&policy, "", &latin(text)), text, "undeclared");
        assert_eq!(read(&policy, "", text.as_bytes()), text, "undeclared UTF-8");
    }
}

#[test]
fn ambiguous_bytes_follow_the_sender_and_then_the_site() {
    let (chinese, western) = (("ISO_IR 100", gb("测试患者")), ("ISO_IR 100", latin("Müller^Jürgen")));
    let table = [
        (vec![], "GB18030", "assumed GB18030"),
        (vec![], "GBK", "assumed GB18030"),
        (vec![], "ISO_IR 100", "assumed ISO_IR 100"),
        (vec![western.clone()], "GB18030", "assumed ISO_IR 100"),
        (vec![chinese.clone()], "ISO_IR 100", "assumed GB18030"),
        (vec![("GB18030", gb("测试患者"))], "ISO_IR 100", "assumed GB18030"),
        (vec![("GB18030", gb("测试患者")), western.clone()], "GB18030", "assumed ISO_IR 100"),
        (vec![chinese, western], "GB18030", "assumed GB18030"),
    ];
    for (sent, site_default, expected) in table {
        assert_eq!(judge_with(&infer(&sent, site_default), "ISO_IR 100", &[gb("X线")]), expected, "{sent:?}");
    }
    let pinned = CharsetPolicy::Assume(CharacterSets::one(CharacterSet::Latin1));
    assert_eq!(judge_with(&pinned, "ISO_IR 100", &[gb("X线")]), "assumed ISO_IR 100");
    assert_eq!(judge_with(&pinned, "ISO_IR 100", &[gb("张三")]), "detected GB18030");
}

#[test]
fn a_doubtful_multi_byte_declaration_yields_only_to_the_same_mistake() {
    // 鐭冲博 in GB18030.
    let doubtful = ["石岩".as_bytes().to_vec()];
    let mislabelled = ("GB18030", "测试患者".as_bytes().to_vec());
    let table = [
        (vec![mislabelled.clone()], "assumed ISO_IR 192"),
        (vec![mislabelled, ("GB18030", gb("测试患者"))], "assumed GB18030"),
        (vec![("ISO_IR 192", "测试患者".into())], "assumed GB18030"),
    ];
    for (sent, expected) in table {
        assert_eq!(judge_with(&infer(&sent, "ISO_IR 192"), "GB18030", &doubtful), expected, "{sent:?}");
    }
}

#[test]
fn other_sets_are_left_alone() {
    let table: [(&str, &[u8]); 5] = [
        ("ISO_IR 144", b"\xbb\xee\xdace\xdc\xd1yp\xd3"),
        ("ISO_IR 127", b"\xe2\xc8\xc7\xe6\xea^\xe4\xe6\xd2\xc7\xd1"),
        ("ISO_IR 13", b"\xd4\xcf\xc0\xde^\xc0\xdb\xb3"),
        ("ISO_IR 6\\ISO 2022 IR 149", b"Hong=\x1b$)C\xfb\xf3^\x1b$)C\xd1\xce\xd4\xd7"),
        ("ISO_IR 126", b"\xc4\xe9\xef\xed\xf5\xf3\xe9\xef\xf2"),
    ];
    for (declared, bytes) in table {
        assert_eq!(judge(declared, &[bytes.to_vec()]), format!("declared {declared}"));
    }
}

#[test]
fn characters_that_the_sender_lost_do_not_change_the_set() {
    let cut = "胸部\u{FFFD}平扫增强".as_bytes()[..20].to_vec();
    let whole = ["\u{FFFD}", "CT \u{FFFD}\u{FFFD}\u{FFFD}\u{FFFD}", "胸部\u{FFFD}\u{FFFD}平扫"];
    for damaged in whole.map(|text| text.as_bytes().to_vec()).into_iter().chain([cut]) {
        assert_eq!(judge("ISO_IR 192", &["张三".into(), damaged]), "declared ISO_IR 192");
    }
    // In GB18030, these contain the bytes of U+FFFD in UTF-8.
    for text in ["锟斤拷锟斤拷锟斤拷", "锟杰"] {
        assert_eq!(judge("", &[gb("张三"), gb(text)]), "detected GB18030", "{text}");
    }
}

#[test]
fn each_value_of_an_object_that_mixes_gbk_and_utf8_reads_as_sent() {
    let table = [("张三", "胸部CT平扫"), ("胸部CT平扫", "张三"), ("B超", "张三"), ("县人民医院放射科", "王小明")];
    for (in_gbk, in_utf8) in table {
        let values = [gb(in_gbk), in_utf8.as_bytes().to_vec(), gb("陆平")];
        for declared in ["", "ISO_IR 100", "ISO_IR 192", "GB18030"] {
            let verdict = CharsetVerdict::of(declared.as_bytes(), &CharsetPolicy::Detect, &samples(&values));
            let found = values.each_ref().map(|value| verdict.used().text(value, TextKind::Name));
            assert_eq!(found, [in_gbk, in_utf8, "陆平"], "under {declared:?}");
        }
    }
    for name in chinese_names() {
        assert_eq!(judge("GB18030", &[gb(&name), gb("胸部平扫")]), "declared GB18030", "{name}");
    }
}

#[test]
fn odd_cases() {
    let cut = gb("测试患者");
    let cut_utf8 = "测试患者".as_bytes();
    let table: [(&str, &str, Vec<u8>, &str); 6] = [
        ("cut character", "GB18030", cut[..7].to_vec(), "declared GB18030"),
        ("cut character, undeclared", "", cut[..7].to_vec(), "detected GB18030"),
        ("cut UTF-8", "ISO_IR 192", cut_utf8[..11].to_vec(), "declared ISO_IR 192"),
        ("undeclared escape", "ISO_IR 100", b"\x1b$)A\xd5\xc5".to_vec(), "detected ISO_IR 100\\ISO 2022 IR 58"),
        ("control bytes", "", b"\x81 \x8d ".to_vec(), "undecodable ISO_IR 100"),
        ("plain", "KLINGON", b"A^B".to_vec(), "declared ISO_IR 6"),
    ];
    for (what, declared, bytes, expected) in table {
        assert_eq!(judge(declared, &[bytes]), expected, "{what}");
    }
}

#[test]
fn the_operator_has_the_last_word() {
    let mut samples = Samples::default();
    samples.add(&gb("测试"), TextKind::Name);
    let gbk = CharacterSets::parse("GBK").expect("a set");
    let table = [
        (CharsetPolicy::Always(gbk.clone()), "ISO_IR 100", true),
        (CharsetPolicy::Always(gbk.clone()), "GBK", false),
        (CharsetPolicy::WhenMissing(gbk.clone()), "", true),
    ];
    for (policy, declared, overridden) in table {
        let verdict = CharsetVerdict::of(declared.as_bytes(), &policy, &samples);
        assert_eq!(matches!(verdict, CharsetVerdict::Overridden { .. }), overridden);
        assert_eq!(verdict.used(), &gbk);
    }
    let other = CharsetVerdict::of(b"ISO_IR 100", &CharsetPolicy::WhenMissing(gbk), &samples);
    assert!(matches!(other, CharsetVerdict::Detected { .. }));
}

#[test]
fn a_setting_repairs_wrong_declarations_and_spares_right_ones() {
    let [chinese, utf8] =
        [CharacterSet::Gb18030, CharacterSet::Utf8].map(|it| CharsetPolicy::Always(CharacterSets::one(it)));
    for text in ["测试甲", "石岩", "胸部CT平扫", "测试誠𠮷", "Müller", "\u{FFFD}\u{FFFD}"] {
        assert_eq!(read(&chinese, "ISO_IR 192", text.as_bytes()), text);
        assert_eq!(read(&utf8, "GB18030", text.as_bytes()), text);
    }
    for text in ["测试甲", "郑伟", "陆平", "毛伟", "谢小", "濮斌", "CT平扫"] {
        for declared in ["", "ISO_IR 100", "ISO_IR 192"] {
            assert_eq!(read(&chinese, declared, &gb(text)), text, "under {declared:?}");
        }
    }
    assert_eq!(judge_with(&chinese, "ISO_IR 192", &[gb("濮辨博"), gb("胸部平扫")]), "overridden GB18030");
    assert_eq!(judge_with(&chinese, "ISO_IR 192", &[]), "overridden GB18030");
    assert_eq!(read(&utf8, "GB18030", &gb("测试甲")), "测试甲");
}

#[test]
fn groups_of_a_name() {
    let table = [
        ("Wang^XiaoDong=王^小东=", ["Wang^XiaoDong", "王^小东", ""]),
        ("A^B ", ["A^B", "", ""]),
        ("=王", ["", "王", ""]),
        ("", ["", "", ""]),
    ];
    for (name, expected) in table {
        assert_eq!(name_groups(name), expected);
    }
}

#[test]
fn verdicts_are_kept_as_text() {
    let verdict =
        CharsetVerdict::Detected { declared: "ISO_IR 100".into(), used: CharacterSets::one(CharacterSet::Gb18030) };
    let json = serde_json::to_string(&verdict).expect("serializes");
    assert_eq!(json, r#"{"detected":{"declared":"ISO_IR 100","used":"GB18030"}}"#);
    assert_eq!(serde_json::from_str::<CharsetVerdict>(&json).expect("reads back"), verdict);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(36), ..Default::default() })]

    #[test]
    fn any_bytes_decode_to_at_most_one_character_each(
        declared in prop::sample::select(vec!["", "ISO_IR 192", "GBK", "\\ISO 2022 IR 58", "\\ISO 2022 IR 87"]),
        bytes in prop::collection::vec(prop_oneof![any::<u8>(), prop::sample::select(&b"\x1b$()AB^\\"[..])], 0..40),
    ) {
        let verdict = CharsetVerdict::of(declared.as_bytes(), &CharsetPolicy::Detect, &samples(&[bytes.to_vec()]));
        prop_assert!(verdict.used().decode(&bytes, TextKind::Name).text.chars().count() <= bytes.len());
    }
}
