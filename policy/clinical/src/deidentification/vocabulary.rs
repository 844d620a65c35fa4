//! The words that may stay in a de-identified text. There are no diagnoses, which would give an exercise away.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use crate::mapping::anatomy;

/// Anatomy and technique, besides the catalogue's body parts.
const DESCRIPTIVE: &str = "ct cta hrct mr mri mra mrv mrcp pet spect us dx dr cr mg nm xa rf mm ap pa lat cc mlo \
    l r c t w o head brain skull neck face orbit sinus temporal pituitary thyroid carotid chest thorax lung heart \
    cardiac coronary aorta breast mediastinum rib abdomen abd liver spleen pancreas kidney renal adrenal bowel colon \
    rectum stomach pelvis bladder prostate uterus spine cervical thoracic lumbar shoulder elbow wrist hand hip knee \
    ankle foot femur bone soft tissue body whole upper lower left right bilateral segment segmentation axial ax tra \
    sagittal sag coronal cor oblique lateral scout localizer topogram plain native contrast with without pre post \
    arterial venous portal delayed phase thin thick low dose standard std sharp smooth routine helical mpr mip vr \
    flair dwi adc swi dti tof stir pd fs se tse fse gre epi mprage dixon perfusion diffusion dynamic cine doppler \
    iohexol iodixanol iopromide gadolinium no non not and of wo lt rt middle lobe t1w t2w t1wi t2wi 2d 3d 4d ep2d \
    diff bold asl vibe haste tirm blade propeller lava water fat in opp iso p2 window adult ac nac 1.5t 3t 3.0t \
    siemens philips canon toshiba uih neusoft mindray hitachi fujifilm carestream hologic \
    纵隔 胃 肠 关节 骨 软组织 左 右 双 左侧 右侧 双侧 上叶 中叶 下叶 上肺 下肺 心室 心房 股骨头 及 \
    不增强 非增强 未增强 无增强 增强前 增强后 平扫 增强 扫描 造影 动脉 静脉 动脉期 静脉期 门脉期 延迟期 薄层 低剂量 \
    重建 三维 定位 定位像 轴位 横断位 矢状位 冠状位 正位 侧位 斜位 正侧位 窗 血管 灌注 弥散 超声 彩超 磁共振";

pub const TRACERS: &str = "fdg fluorodeoxyglucose psma fapi dotatate dotatoc dotanoc fdopa fmiso naf choline \
    methionine florbetapir mdp mibi mibg dtpa dmsa";
/// They stay only beside a tracer, because `18F` is also a woman's age.
pub const NUCLIDES: &str = "18f f18 11c c11 68ga ga68 99mtc tc99m 123i i123 131i i131 177lu lu177";

/// In the names of makers, models, software, kernels and sequences.
const TECHNICAL: &str = "medical systems healthcare healthineers united imaging mec mgml eff edw mod pct syngo \
    software release somatom magnetom biograph definition force prisma skyra verio avanto aera vida signa discovery \
    optima revolution lightspeed brightspeed ingenia achieva brilliance aquilion uct umr umi boneplus detail edge \
    epfid epse spcir osem psf";

static DESCRIPTIVE_WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    // The catalogue's abbreviations could be initials.
    let parts = anatomy::part_words().filter(|it| it.len() > 3 || !it.is_ascii());
    DESCRIPTIVE.split_whitespace().chain(TRACERS.split_whitespace()).chain(parts).collect()
});

pub fn is_in(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace().any(|it| it == word)
}

pub fn is_descriptive(word: &str) -> bool {
    DESCRIPTIVE_WORDS.contains(word)
}

pub fn is_technical(word: &str) -> bool {
    is_descriptive(word) || is_in(TECHNICAL, word)
}
