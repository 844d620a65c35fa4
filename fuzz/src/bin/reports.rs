//! Reads the input as the text of a report: its layout, conclusion, outcome, follow-up advice, the checks before
//! signing and template fields. Zero bytes separate findings, impression, advice, study description and a template.
#![no_main]

use std::sync::LazyLock;

use tessera_clinical::consultation::report::{self, Subject, Text, data};
use tessera_clinical::consultation::settings::{DEFAULT, Settings};
use tessera_clinical::{Day, conclusion, follow_up, layout};

const MEGABYTES_MAX: usize = 128;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(&String::from_utf8_lossy(input)));
});

fn check(text: &str) {
    let _ = (layout::parts(text), layout::normalise(text), layout::with_bars(text));
    let _ = (conclusion::conclusion(text), report::is_positive(text));
    let _ = follow_up::advice(text, Day::parse("2026-01-31").expect("a day"));
    check_sections(text);
}

fn check_sections(text: &str) {
    static SETTINGS: LazyLock<Settings> = LazyLock::new(|| Settings::parse(DEFAULT).expect("the default settings"));
    let mut parts = text.split('\0');
    let [findings, impression, advice, description, template] = [(); 5].map(|()| parts.next().unwrap_or_default());
    let sections = Text { findings, impression, advice };
    let _ = report::check(&sections, &Subject { sex: "M", description }, &SETTINGS.critical);
    let template = Text { findings: template, impression: "", advice: "" };
    let _ = data::observations(&sections, std::iter::once(("template", template)));
}

fn seeds() -> Vec<Vec<u8>> {
    let samples = [
        "影像所见：右肺上叶结节，约8×6mm。未见气胸。\n诊断意见：\n1. 肺结节，Lung-RADS 4A。\n2. 建议3-6个月后复查CT，或半年随访。",
        "部位\t大小\n左肾\t10.2 cm\n\nIMPRESSION: No fracture. Follow-up CT in 12 months.",
        "右肺上叶实性结节，约29mm×25mm。双肺未见异常。子宫___。\0左肺结节，Lung-RADS 2类；大量气胸。\0随访\0左膝CT",
        "1. 左乳肿块，直径12mm，边缘毛刺。\0BI-RADS Ⅳa\0\0乳腺\0{侧:左|右}乳肿块，直径{大小}mm，边缘{光整|毛刺}。",
    ];
    samples.iter().map(|it| it.as_bytes().to_vec()).collect()
}
