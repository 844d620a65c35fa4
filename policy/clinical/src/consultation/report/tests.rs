//! Reports and their warnings. The cases are model-labelled.

use super::super::settings::{DEFAULT, Settings};
use super::*;

static SETTINGS: LazyLock<Settings> = LazyLock::new(|| Settings::parse(DEFAULT).unwrap());

fn kinds(findings: &str, impression: &str, sex: &str, description: &str) -> Vec<Kind> {
    let warnings = check(&Text { findings, impression, advice: "" }, &Subject { sex, description }, &SETTINGS.critical);
    warnings.iter().map(|it| it.kind).collect()
}

/// Asserts that exactly the cases marked `true` have a warning of this kind.
fn assert_cases<T: std::fmt::Debug>(kind: Kind, table: &[(T, bool)], run: impl Fn(&T) -> Vec<Kind>) {
    let wrong = Vec::from_iter(table.iter().filter(|(case, warns)| run(case).contains(&kind) != *warns));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_impression_keeps_the_side_of_the_findings() {
    let table = [
        (("右肺上叶见结节，直径约3cm左右。左肺未见异常。", "左肺上叶结节。"), true),
        (("双肺纹理增多，右肺下叶见斑片影。余肺未见异常。", "左下肺炎症。"), true),
        (("左肾大小正常，内见囊性灶。右肾未见异常。", "1.右肾囊肿"), true),
        (("甲状腺大小正常，左叶见低回声结节。", "甲状腺右叶结节。"), true),
        (("左侧基底节区见低密度灶。", "右侧基底节区腔隙性梗死。"), true),
        (("右侧胸腔见大量气体，右肺压缩约 70%。", "左侧大量气胸。"), true),
        (("右侧第5、6肋骨骨折。", "左侧第5、6肋骨骨折。"), true),
        (("A 1.5 cm nodule in the right upper lobe. The left lung is clear.", "Left upper lobe nodule."), true),
        (("Small left pneumothorax.", "Right-sided pneumothorax."), true),
        (("右肺上叶见结节，约3cm左右。", "右肺上叶结节，左心室增大。"), false),
        (("双肺见多发结节，右肺较大者约8mm。", "左肺结节。"), false),
        (("左右肾均见囊肿，左肾见结石。", "右肾囊肿。"), false),
        (("右侧胸腔积液。", "双侧胸腔积液。"), false),
        (("左肾见结石。右肾轮廓呈分叶状。", "左肾结石，右肾病变。"), false),
        (("左肾见结石。右肾大小正常。内见囊性灶。", "左肾结石；右肾囊肿。"), false),
        (("左肾见结石。右肾形态正常，集合系统分离。", "右肾积水。"), false),
        (("左肾见结石，右侧亦见一枚。", "右肾结石。"), false),
        (("左肾见结石。右侧肾上腺见结节。", "右肾上腺结节。"), false),
        (("左肾见囊肿。", "左肾囊肿，右肾未见异常。"), false),
        (("左肺见结节。", "左肺结节，右侧锁骨上淋巴结肿大。"), false),
        (("Left renal cyst.", "Left renal cyst and normal right kidney."), false),
        (("Left lung nodule.", "The nodule grew right after the lung biopsy."), false),
    ];
    assert_cases(Kind::Side, &table, |(findings, impression)| kinds(findings, impression, "", ""));
}

#[test]
fn the_report_speaks_of_the_examined_side() {
    let table = [
        (("左膝关节正侧位", "右膝关节未见异常。"), true),
        (("左膝关节MR", "右侧股骨远端见水肿，范围2cm左右。"), true),
        (("MR KNEE RT", "The left knee is normal."), true),
        (("左膝关节正侧位", "左膝关节间隙较右膝窄。"), false),
        (("左膝关节正侧位", "膝关节未见异常。"), false),
        (("双膝关节正侧位", "右膝关节骨折。"), false),
        (("左肩关节", "肩关节未见异常。右肺见结节。"), false),
        (("胸部左侧位", "右肺见结节。"), false),
    ];
    assert_cases(Kind::Side, &table, |(description, findings)| kinds(findings, "", "", description));
}

#[test]
fn organs_fit_the_sex() {
    let table = [
        (("F", "前列腺未见增大。"), true),
        (("M", "子宫大小正常。"), true),
        (("M", "The Ovaries are normal."), true),
        (("F", "子宫大小正常。曾用前列腺素。"), false),
        (("M", "Cervical spine and prostate are normal. 椎体及附件完整。"), false),
        (("O", "子宫、前列腺"), false),
    ];
    assert_cases(Kind::Sex, &table, |(sex, findings)| kinds(findings, "", sex, ""));
}

#[test]
fn only_an_asserted_critical_finding_warns() {
    let table = [
        ("主动脉夹层（Stanford A型）。", true),
        ("未见骨折，蛛网膜下腔出血。", true),
        ("不除外肺栓塞。", true),
        ("肺栓塞不能排除。", true),
        ("脑出血较前无明显变化。", true),
        ("慢性支气管炎、肺栓塞。", true),
        ("胃癌术后，消化道穿孔。", true),
        ("左侧额叶脑梗死（急性期）。", true),
        ("No fracture, but acute subdural hematomas.", true),
        ("Acute on chronic subdural hematoma without midline shift.", true),
        ("Pulmonary embolism cannot be excluded.", true),
        ("未见明显肺栓塞、主动脉夹层征象。", false),
        ("可排除主动脉夹层。", false),
        ("肺栓塞基本排除，请结合临床。", false),
        ("暂不考虑脑疝。", false),
        ("亚急性脑梗死；陈旧性脑出血；主动脉夹层术后。", false),
        ("少量胸腔积液。", false),
        ("No evidence of pulmonary embolism.", false),
        ("No mass, intracranial hemorrhage, or acute infarct.", false),
        ("Aortic dissection is ruled out. Subacute infarct.", false),
    ];
    assert_cases(Kind::Critical, &table, |impression| kinds("", impression, "", ""));
}

#[test]
fn a_template_warns_only_of_its_blanks() {
    for template in &SETTINGS.templates {
        for (sex, filling) in [("M", "左"), ("F", "右"), ("F", "＿＿＿")] {
            let [findings, impression] =
                [&template.findings, &template.impression].map(|it| it.replace(BLANK, filling));
            let blanks = [&findings, &impression].iter().filter(|it| it.contains('＿')).count();
            assert_eq!(kinds(&findings, &impression, sex, &template.name), vec![Kind::Template; blanks], "{findings}");
        }
    }
}

#[test]
fn long_texts_give_a_bounded_number_of_warnings() {
    for unit in ["左", "左肺", "术后", "阴性", "no ", ",", "_", "左肾见,", "脑疝", "İ𠀀 ."] {
        let text = unit.repeat(8_000 / unit.chars().count());
        assert!(kinds(&text, &text, "M", &text).len() <= 2, "{unit}");
    }
    let text = Text { findings: "", impression: "心脏压塞", advice: "" };
    let many = vec![SETTINGS.critical_finding("tamponade").unwrap().clone(); 30];
    assert_eq!(check(&text, &Subject { sex: "", description: "" }, &many).len(), WARNINGS_MAX);
}
