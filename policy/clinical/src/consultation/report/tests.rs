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
        (("左侧基底节区高密度影", "右侧基底节区血肿"), true),
        (("左侧额叶异常信号。", "右侧额叶脑梗。"), true),
        (("左肾强回声。", "右肾结石。"), true),
        (("左侧基底节区未见高密度影", "右侧基底节区血肿"), false),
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
        ("左侧额颞顶叶大片脑梗", true),
        ("右侧大脑半球大范围梗死。", true),
        ("左侧额叶大片陈旧性脑梗死。", false),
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
fn everyday_wording_names_the_right_critical_finding() {
    let table = [
        ("intracranial-bleeding", "小脑半球出血|左侧丘脑血肿|右侧基底节区高密度影，考虑出血|硬脑膜下积血"),
        ("intracranial-bleeding", "未见骨折 左额叶出血|脑出血术后再出血|半卵圆中心出血|Bleed in the pons"),
        ("pulmonary-embolism", "双肺动脉多发栓塞|右肺下叶动脉血栓形成|肺动脉主干充盈缺损|肺栓塞难除外"),
        ("aortic-dissection", "升主动脉及弓部夹层|夹层动脉瘤（Stanford A型）"),
        ("intracranial-bleeding", "未见骨折 蛛网膜下腔出血"),
        ("massive-pleural-collection", "右侧液气胸，右肺压缩约2/3"),
        ("", "未见 蛛网膜下腔出血|脑出血 术后|未见骨折 及 脑出血|气胸，压缩约1/5"),
        ("aortic-rupture", "腹主动脉瘤，考虑破裂"),
        ("tamponade", "心包大量积液"),
        ("massive-pleural-collection", "右侧气胸，肺压缩约70％|大量左侧胸腔积液|左侧气胸（大量）"),
        ("airway-foreign-body", "右主支气管开口处异物"),
        ("brain-infarct", "左侧大脑中动脉供血区急性梗死|脑桥新鲜梗塞灶|左额叶脑梗死，急性期|急性-亚急性脑梗死"),
        ("brain-herniation", "海马沟回疝形成"),
        ("gut-perforation", "膈下游离气体|十二指肠球部溃疡并穿孔"),
        ("abdominal-organ-rupture", "脾脏挫裂伤|肝右叶肿瘤破裂出血"),
        ("strangulated-bowel", "小肠梗阻，不除外绞窄|闭袢性肠梗阻"),
        ("", "小脑半球未见出血|双肺动脉未见明显栓塞|未见新发脑出血|膈下未见游离气体|腹主动脉瘤，未破裂"),
        ("", "陈旧性丘脑出血|脑出血（陈旧性）|脑出血吸收期|腔隙性脑梗死|脑梗死（亚急性期）|脑内微出血灶"),
        ("", "脑萎缩伴头皮血肿|肺炎，下肢静脉血栓|食管异物|大量腹水伴少量胸腔积液|气胸，压缩约10%|鼓膜穿孔"),
    ];
    for (code, impressions) in table {
        for impression in impressions.split('|') {
            let text = fold(impression);
            let is_named = |it: &&CriticalFinding| !critical_findings(&text, std::slice::from_ref(*it)).is_empty();
            let named = Vec::from_iter(SETTINGS.critical.iter().filter(is_named).map(|it| it.code.as_str()));
            assert_eq!(named.join(" "), code, "{impression}");
        }
    }
}

#[test]
fn a_normal_statement_must_not_contradict_a_finding() {
    let table = [
        (("右肺上叶见一肿块，约 45 mm。", "胸部CT平扫未见明显异常。"), true),
        (("肝内见低密度灶。", "1.胸部未见异常，请结合临床。"), true),
        (("右肺见肿块。", "胸部CT平扫未见明显异常。右肺占位。"), true),
        (("肺内未见结节及实变。右肺上叶见结节。", "右肺结节。"), true),
        (("双侧胸腔未见积液。", "右侧胸腔积液。"), true),
        (("桡骨远端见无移位骨折。", "未见明显骨质异常。"), true),
        (("右侧第5肋骨骨皮质中断。", "胸部CT平扫未见明显异常。"), true),
        (("肋骨未见骨皮质中断。", "胸部CT平扫未见明显异常。"), false),
        (("A 45 mm mass in the right lung.", "Normal chest CT."), true),
        (("右肺见结节，余肺未见结节。", "右肺结节，余胸部CT未见异常。"), false),
        (("右肺见结节，左肺未见结节。", "右肺结节。左肺未见异常。"), false),
        (("右肺见结节。双肺未见新发结节。", "头颅CT未见异常。右肺结节。"), false),
        (("心包积液。胸腔未见积液。", "心包积液。"), false),
        (("肱骨大结节完整，未见骨折、脱位。", "未见异常，建议复查以明确隐匿性骨折。"), false),
    ];
    assert_cases(Kind::Template, &table, |(findings, impression)| kinds(findings, impression, "", ""));
}

#[test]
fn the_report_describes_the_examined_body_part() {
    let table = [
        (("头颅CT平扫", "双肺纹理清晰。", "未见异常。"), true),
        (("胸部CT平扫", "肝脏大小正常。", "脂肪肝。"), true),
        (("胸部CT平扫", "双肺纹理清晰。", "头颅CT平扫未见明显异常。"), true),
        (("左踝关节正侧位", "左膝关节对位正常。", "未见骨折。"), true),
        (("CT HEAD", "The lungs are clear.", "Normal."), true),
        (("胸部CT平扫", "双肺纹理清晰。肝内见囊性灶。", "肝囊肿。"), false),
        (("胸腹部CT", "肝脏大小正常。", "腹部CT未见异常。"), false),
        (("腰椎MR", "椎间盘突出。", "退行性变。"), false),
        (("头颅CT平扫", "同前。", "未见异常。"), false),
        (("Routine", "双肺纹理清晰。", "未见异常。"), false),
    ];
    assert_cases(Kind::BodyPart, &table, |(study, findings, impression)| kinds(findings, impression, "", study));
}

#[test]
fn an_unfilled_field_is_a_blank() {
    let table =
        [("肺结节{长径}mm", true), ("约XX mm", true), ("约××mm", true), ("约12×8x6 mm", false), ("46,XX", false)];
    assert_cases(Kind::Template, &table, |findings| kinds(findings, "肺结节。", "", ""));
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
