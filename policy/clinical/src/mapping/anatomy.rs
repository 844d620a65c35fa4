//! Body parts, their names, and the regions of the index in which they lie.

use std::collections::BTreeSet;

use self::Shape::{Paired, Section, Segment, Single};
use super::phrase::{Phrase, Term};

const REGIONS: [&str; 11] =
    ["head", "neck", "chest", "heart", "breast", "abdomen", "pelvis", "spine", "upper-limb", "lower-limb", "vessels"];
const HEAD: u16 = 1;
const NECK: u16 = 1 << 1;
const CHEST: u16 = 1 << 2;
const HEART: u16 = 1 << 3;
const BREAST: u16 = 1 << 4;
const ABDOMEN: u16 = 1 << 5;
const PELVIS: u16 = 1 << 6;
const SPINE: u16 = 1 << 7;
const ARM: u16 = 1 << 8;
const LEG: u16 = 1 << 9;
const VESSELS: u16 = 1 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    /// A section of the body. Two sections side by side, as in 胸腹部, are two examinations.
    Section,
    /// A segment of the spine, which combines with other segments in the same way.
    Segment,
    /// Needs a side.
    Paired,
    Single,
}

/// Name, shape, regions and other words. A word of several Latin words is written without blanks.
pub(super) const PARTS: &[(&str, Shape, u16, &str)] = &[
    ("head", Section, HEAD, "头 头部 头颅 颅脑 脑 脑部 颅 颅内 brain cranial cranium"),
    ("neck", Section, NECK, "颈 颈部 颈部软组织 necksofttissue softtissueneck"),
    ("chest", Section, CHEST, "胸 胸部 肺 肺部 thorax lung lungs"),
    ("abdomen", Section, ABDOMEN, "腹 腹部 abd abdominal"),
    ("upperabdomen", Section, ABDOMEN, "上腹 上腹部 upperabd abdomenupper"),
    ("lowerabdomen", Section, ABDOMEN | PELVIS, "下腹 下腹部 lowerabd abdomenlower"),
    (
        "wholeabdomen",
        Section,
        ABDOMEN | PELVIS,
        "全腹 全腹部 腹盆 腹盆部 腹盆腔 abdomenpelvis abdomenandpelvis abdomen+pelvis abdpelvis abdpel",
    ),
    ("pelvis", Section, PELVIS, "盆腔 盆部 pelvic"),
    ("bonypelvis", Single, PELVIS, "骨盆"),
    ("skull", Single, HEAD, "颅骨"),
    ("sinuses", Single, HEAD, "鼻窦 副鼻窦 鼻旁窦 sinus paranasalsinuses paranasalsinus"),
    ("orbits", Single, HEAD, "眼眶 眼部 orbit"),
    ("temporalbone", Single, HEAD, "颞骨 temporalbones"),
    ("pituitary", Single, HEAD, "垂体 脑垂体 鞍区 sella"),
    ("nasopharynx", Single, HEAD | NECK, "鼻咽 鼻咽部"),
    ("thyroid", Single, NECK, "甲状腺"),
    ("carotid", Single, NECK | VESSELS, "颈动脉 carotids carotidartery carotidarteries"),
    ("heart", Single, HEART | CHEST, "心脏 cardiac"),
    ("coronary", Single, HEART | CHEST | VESSELS, "冠脉 冠状动脉 coronaryartery coronaryarteries"),
    ("pulmonaryartery", Single, CHEST | VESSELS, "肺动脉 pulmonaryarteries"),
    ("aorta", Single, CHEST | ABDOMEN | VESSELS, "主动脉 aortic"),
    ("ribs", Single, CHEST, "肋骨 rib"),
    ("breast", Paired, BREAST | CHEST, "乳 乳腺 乳房 breasts"),
    ("liver", Single, ABDOMEN, "肝 肝脏"),
    ("gallbladder", Single, ABDOMEN, "胆 胆囊"),
    ("pancreas", Single, ABDOMEN, "胰 胰腺"),
    ("spleen", Single, ABDOMEN, "脾 脾脏"),
    ("kidney", Single, ABDOMEN, "肾 肾脏 kidneys renal"),
    ("adrenal", Single, ABDOMEN, "肾上腺 adrenals"),
    ("urinarytract", Single, ABDOMEN | PELVIS, "泌尿系 泌尿系统 urinarysystem"),
    ("bladder", Single, PELVIS, "膀胱"),
    ("prostate", Single, PELVIS, "前列腺"),
    ("uterus", Single, PELVIS, "子宫"),
    ("spine", Single, SPINE, "脊柱 脊椎"),
    ("cervicalspine", Segment, SPINE | NECK, "颈椎 cspine spinecervical"),
    ("thoracicspine", Segment, SPINE | CHEST, "胸椎 tspine spinethoracic"),
    ("lumbarspine", Segment, SPINE, "腰椎 lspine lumbar spinelumbar"),
    ("sacrum", Segment, SPINE | PELVIS, "骶椎 骶骨 sspine"),
    ("shoulder", Paired, ARM, "肩 肩部 肩关节 shoulders shoulderjoint"),
    ("humerus", Paired, ARM, "肱骨 上臂"),
    ("elbow", Paired, ARM, "肘 肘部 肘关节 elbows elbowjoint"),
    ("forearm", Paired, ARM, "前臂 尺桡骨"),
    ("wrist", Paired, ARM, "腕 腕部 手腕 腕关节 wrists wristjoint"),
    ("hand", Paired, ARM, "手 手部 hands"),
    ("upperlimb", Paired, ARM, "上肢 arm upperextremity upperextremities"),
    ("hip", Paired, PELVIS | LEG, "髋 髋部 髋关节 hips hipjoint"),
    ("femur", Paired, LEG, "股骨 大腿"),
    ("knee", Paired, LEG, "膝 膝部 膝盖 膝关节 knees kneejoint"),
    ("lowerleg", Paired, LEG, "小腿 胫腓骨"),
    ("ankle", Paired, LEG, "踝 踝部 脚踝 踝关节 ankles anklejoint"),
    ("foot", Paired, LEG, "足 足部 脚 feet"),
    ("lowerlimb", Paired, LEG, "下肢 leg lowerextremity lowerextremities"),
    ("wholebody", Single, u16::MAX, "全身"),
];

/// What an item examines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Anatomy {
    terms: BTreeSet<Term>,
    /// 0 if unknown.
    pub(super) regions: u16,
}

impl Anatomy {
    /// From an item's body part or, if that is blank, from its name.
    pub(crate) fn of(body_part: &Phrase, name: &Phrase) -> Self {
        let source = if body_part.whole.terms.is_empty() { name } else { body_part };
        let terms: BTreeSet<_> = source.terms().filter(|it| it.shape().is_some() || !it.is_known()).cloned().collect();
        let vessels = if name.terms().any(|term| term.name == "angiography") { VESSELS } else { 0 };
        let is_known = !terms.is_empty() && terms.iter().all(Term::is_known);
        Self { regions: if is_known { source.regions() | name.regions() | vessels } else { 0 }, terms }
    }

    pub(crate) fn may_be_in(&self, region: &str) -> bool {
        REGIONS.iter().position(|name| *name == region).is_none_or(|bit| self.may_overlap(1 << bit))
    }

    pub(super) fn may_overlap(&self, regions: u16) -> bool {
        self.regions == 0 || regions == 0 || self.regions & regions != 0
    }

    pub(crate) fn is_same(&self, other: &Self) -> bool {
        !self.terms.is_empty() && self.terms == other.terms
    }

    pub(super) fn is_paired(&self) -> bool {
        self.terms.iter().any(|term| term.shape() == Some(Paired))
    }

    /// Whether an item without a side may be taken to include both: true of the breasts, but not of limbs.
    pub(super) fn implies_both_sides(&self) -> bool {
        !self.is_paired() || self.regions & BREAST != 0
    }
}
