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

/// The findings, and a correct impression. Each side in brackets must raise a warning if it is swapped.
const SIDED: &[(&str, &str)] = &[
    ("右肺上叶见肿块。双肺散在纤维条索。", "[右]肺上叶肺癌"),
    ("右肺上叶见肿块，左肺上叶见小结节。", "[右]肺上叶肺癌；[左]肺上叶小结节。"),
    ("双肺纹理增多、增粗，左下肺见片状模糊影。", "[左]肺感染。"),
    ("右肺上叶见磨玻璃结节。左肺下叶见实性结节。", "[右]肺上叶结节；[左]肺下叶结节。"),
    ("双肺见多发结节，较大者位于右肺下叶。", "双肺多发结节，[右]肺下叶者较大。"),
    ("右肺门见肿块，远端肺组织实变，邻近胸膜增厚。", "[右]肺中央型肺癌伴[右]肺实变；[右]侧胸膜增厚。"),
    ("左侧肋膈角变钝。右侧胸膜钙化。", "[左]侧少量胸腔积液；[右]侧胸膜钙化。"),
    ("左肺外带见无肺纹理区。", "[左]侧气胸。"),
    ("左肾见强回声伴声影。右肾见无回声区。", "[左]肾结石；[右]肾囊肿。"),
    ("左肾见囊肿，约2cm。右肾见囊肿，约1cm。", "[左]肾囊肿；[右]肾囊肿。"),
    ("双肾见囊性灶。右肾盂扩张，右侧输尿管下段见高密度影。", "双肾囊肿。[右]输尿管结石伴[右]肾积水。"),
    ("左肾大小正常。内见囊性灶。右肾大小正常。", "[左]肾囊肿。"),
    ("肝脏大小正常，左外叶见无回声区，右后叶见高回声结节。", "肝[左]叶囊肿；肝[右]叶血管瘤。"),
    ("甲状腺右叶见实性结节，左叶见囊肿。", "甲状腺[右]侧叶结节；甲状腺[左]侧叶囊肿。"),
    ("双侧基底节区见点状低密度影。左侧颞叶见团状高密度影。", "[左]侧颞叶出血；双侧腔隙性脑梗死。"),
    ("右侧额顶部颅板下见新月形高密度影，中线结构向左移位。", "[右]侧硬膜下血肿，中线[左]移。"),
    ("右侧放射冠见低密度灶。", "[右]侧腔隙性脑梗死。"),
    ("双侧上颌窦黏膜增厚，左侧筛窦见囊性灶。", "双侧上颌窦炎；[左]侧筛窦囊肿。"),
    ("右侧颈总动脉见低回声斑块。左侧椎动脉纤细。", "[右]侧颈动脉斑块；[左]侧椎动脉狭窄。"),
    ("左房增大，右室不大。", "[左]心房增大。"),
    ("左侧卵巢见无回声区。右侧附件区未见异常。", "[左]附件区囊肿。"),
    ("左乳缺如。右乳外上象限见肿块。", "[左]乳癌术后；[右]乳肿块。"),
    ("L4/5椎间盘向左后方突出。", "L4/5椎间盘向[左]后突出。"),
    ("右膝关节对位正常。胫骨平台边缘变尖。", "[右]膝关节退行性变。"),
    ("左腕诸骨未见骨折。", "[左]腕关节未见异常。"),
    ("右侧斜方肌内见肿块。", "[右]侧斜方肌脂肪瘤。"),
    ("右乳见肿块。", "左乳癌术后；[右]乳肿块。"),
    ("左肾区未探及肾脏。右肾约12cm×6cm。", "左肾缺如。"),
    ("右侧椎动脉纤细。", "左侧椎动脉优势。"),
    ("右肺见结节。", "[右]肺结节，建议与左肺对比。"),
    ("双侧胸腔积液，右侧为著。", "双侧胸腔积液，左侧少量。"),
    ("左、右肾各见一囊肿，右肾另见结石。", "左肾囊肿；右肾囊肿；[右]肾结石。"),
];

#[test]
fn a_lesion_is_compared_with_its_own_description() {
    let mut table = Vec::new();
    for (findings, impression) in SIDED {
        let bare = |text: &str| text.replace(['[', ']'], "");
        table.push(((findings, bare(impression)), false));
        for (at, _) in impression.match_indices('[') {
            let (before, after) = impression.split_at(at);
            let swapped = if after.starts_with("[左") {
                after.replacen('左', "右", 1)
            } else {
                after.replacen('右', "左", 1)
            };
            table.push(((findings, bare(&format!("{before}{swapped}"))), true));
        }
    }
    assert_cases(Kind::Side, &table, |(findings, impression)| kinds(findings, impression, "", ""));
}

#[test]
fn a_warning_quotes_both_statements_as_they_were_written() {
    for (findings, impression, expected) in [
        (
            "双肺散在纤维条索。\n  右肺上叶见 3 cm 肿块，边缘分叶。",
            "1. 左肺上叶Ca。",
            "诊断意见“左肺上叶Ca”为左侧，影像所见“右肺上叶见 3 cm 肿块”为右侧，请核对左右",
        ),
        ("双肾未见异常", "左肾结石", "“双肾未见异常”与“左肾结石”矛盾，可能是未删改的模板内容，请核对"),
        (
            "胆囊大小正常，腔内未见结石。",
            "胆囊结石。",
            "“胆囊大小正常，腔内未见结石”与“胆囊结石”矛盾，可能是未删改的模板内容，请核对",
        ),
    ] {
        let warnings = check(&Text { findings, impression, advice: "" }, &Subject { sex: "", description: "" }, &[]);
        assert_eq!(Vec::from_iter(warnings.iter().map(|warning| warning.message_zh.as_str())), [expected]);
    }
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
fn a_normal_sentence_about_a_place_excludes_lesions_there() {
    let contradictory = [
        ("双肾未见异常。左肾见结石。", "泌尿系结石。"),
        ("肝、胆、胰、脾未见明显异常。", "脾囊肿。"),
        ("胰腺、脾脏及双肾未见异常密度影。", "右肾囊肿。"),
        ("肝脏大小正常，实质内未见异常回声。", "肝血管瘤。"),
        ("脑实质内未见异常密度影。左侧丘脑见低密度灶。", "腔隙性脑梗死。"),
        ("大脑半球、小脑及脑干未见异常信号。", "脑桥梗死。"),
        ("大脑半球、小脑及脑干未见异常信号。", "右额叶梗死。"),
        ("双肺纹理清晰，未见实变。", "右肺下叶实变。"),
        ("纵隔及双侧肺门未见肿大淋巴结。", "纵隔淋巴结肿大。"),
        ("肝内外胆管未见扩张。", "胆总管扩张。"),
        ("颅骨未见骨折。", "左侧颞骨骨折。"),
        ("左侧膝关节对位正常，未见骨折及骨质破坏。", "左侧髌骨骨折。"),
        ("右肾未见异常。", "双肾结石。"),
        ("左肾见结石。肝内见囊肿。", "肝囊肿。双肾未见异常。"),
        ("The kidneys are normal.", "Left renal stone."),
    ];
    let consistent = [
        ("左肾见结石。余双肾未见异常。", "左肾结石。"),
        ("除左肾结石外，双肾未见异常。", "左肾结石。"),
        ("左肾见结石。右肾未见异常。", "左肾结石。"),
        ("双肾大小、形态未见异常。左肾见结石。", "左肾结石。"),
        ("双肾未见积水。左肾见结石。", "左肾结石。"),
        ("双肾实质未见异常密度。左肾盏见高密度影。", "左肾结石。"),
        ("右肾大小正常，输尿管未见扩张。左侧输尿管扩张。", "左侧输尿管扩张。"),
        ("肝内见囊肿，未见钙化。肝右叶另见钙化灶。", "肝囊肿；肝钙化灶。"),
        ("肝内见囊肿。肝内未见异常强化。", "肝囊肿。"),
        ("肝实质密度减低。肝内未见异常密度灶。", "脂肪肝。"),
        ("平扫肝内未见异常密度。增强后肝右叶见结节。", "肝结节。"),
        ("肝脏未见异常。肝周见积液。", "腹水。"),
        ("肝脏未见异常。右肾上腺见肿块，紧贴肝脏，内见囊变。", "右肾上腺肿瘤。"),
        ("脾脏未见异常。脾门见结节。", "副脾。"),
        ("膀胱未见异常。左输尿管膀胱入口处见结石。", "左输尿管结石。"),
        ("左侧卵巢见囊肿。双侧附件区未见异常。", "左卵巢囊肿。"),
        ("双肺未见肿块。双肺见多发结节。", "双肺转移瘤。"),
        ("右肺上叶见结节。右肺下叶未见异常。", "右肺上叶结节。"),
        ("双肺未见结节，肿块影。", "胸部CT平扫未见异常。"),
        ("左肺未见异常。", "左肺癌术后。"),
        ("胃未见异常。", "胃癌化疗后复查。"),
        ("肋骨未见骨折。", "肋骨隐匿性骨折不除外。"),
        ("脑实质未见异常。左额部头皮血肿。", "头皮血肿。"),
        ("双侧大脑半球未见异常。小脑见低密度灶。", "小脑梗死。"),
        ("脑实质未见异常密度。左侧额颞部见新月形高密度影。", "硬膜下血肿。"),
        ("膀胱未见异常。膀胱左侧见包块。", "盆腔包块。"),
        ("左侧：大小正常，肾盂未见扩张。右侧：肾盂扩张。", "右肾积水。"),
        ("右胫骨未见骨折。右腓骨骨折。", "右腓骨骨折。"),
        ("右膝关节诸骨未见异常。右膝关节积液。", "右膝关节积液。"),
        ("内侧半月板未见异常。外侧半月板撕裂。", "外侧半月板撕裂。"),
        ("腰椎未见骨折。胸椎骨折。", "胸椎骨折。"),
        ("右侧第5肋骨骨折。", "心肺未见异常。右侧肋骨骨折。"),
        ("周围软组织影清晰。肠腔内见气体。", "未见异常。"),
    ];
    let table =
        Vec::from_iter(contradictory.map(|case| (case, true)).into_iter().chain(consistent.map(|case| (case, false))));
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
fn a_normal_template_contradicts_an_impression_that_alone_was_changed() {
    for (name, impression) in [
        ("胸部CT平扫未见异常", "右肺上叶结节。"),
        ("头颅CT平扫未见异常", "左侧丘脑腔隙性脑梗死。"),
        ("上腹部CT平扫未见异常", "左肾结石。"),
        ("胸部正位片未见异常", "右下肺实变。"),
        ("头颅MR平扫未见异常", "右侧小脑梗死。"),
        ("膝关节正侧位片未见异常", "左侧髌骨骨折。"),
    ] {
        let template = SETTINGS.templates.iter().find(|template| template.name == name).unwrap();
        assert_eq!(kinds(&template.findings.replace(BLANK, "左"), impression, "", ""), [Kind::Template], "{name}");
    }
}

#[test]
fn long_texts_give_a_bounded_number_of_warnings() {
    for unit in [
        "左",
        "左肺",
        "术后",
        "阴性",
        "no ",
        ",",
        "_",
        "左肾见,",
        "左肾结石;双肾正常;",
        "肝、",
        "正常见",
        "脑疝",
        "İ𠀀 .",
    ] {
        let text = unit.repeat(8_000 / unit.chars().count());
        assert!(kinds(&text, &text, "M", &text).len() <= 2, "{unit}");
    }
    let text = Text { findings: "", impression: "心脏压塞", advice: "" };
    let many = vec![SETTINGS.critical_finding("tamponade").unwrap().clone(); 30];
    assert_eq!(check(&text, &Subject { sex: "", description: "" }, &many).len(), WARNINGS_MAX);
}

#[test]
fn a_raised_finding_counts_only_for_its_side() {
    let listed = SETTINGS.critical.iter().find(|listed| listed.code == "massive-pleural-collection").unwrap();
    let table: [(&[&str], &str, bool); 11] = [
        (&[], "大量气胸。", false),
        (&[""], "大量气胸。", true),
        (&[""], "左侧大量气胸。", false),
        (&["左侧"], "左侧大量气胸，纵隔向右移位。右肺结节。", true),
        (&["左侧"], "左侧大量气胸，肺压缩70%左右。", true),
        (&["左侧"], "右侧大量气胸。", false),
        (&["左侧，右肺未见异常"], "右侧大量气胸。", false),
        (&["左侧"], "双侧大量气胸。", false),
        (&["左侧", "右侧"], "双侧大量气胸。", true),
        (&["双侧"], "右侧大量气胸。", true),
        (&["Left"], "右侧大量气胸。", false),
    ];
    for (texts, impression, expected) in table {
        assert_eq!(raised::is_raised_as_concluded(listed, texts, impression), expected, "{texts:?}: {impression}");
    }
}
