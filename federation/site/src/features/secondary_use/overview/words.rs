//! The overview's terms in both languages. Pages, PDFs and workbooks all take them from here.

use crate::features::measures::Source;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Words {
    pub en: &'static str,
    pub zh: &'static str,
}

pub(super) const fn words(en: &'static str, zh: &'static str) -> Words {
    Words { en, zh }
}

/// Defines enums whose variants have a code and a text.
macro_rules! terms {
    ($($(#[$doc:meta])* $name:ident.$text:ident { $($variant:ident = $words:expr,)+ })+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        #[non_exhaustive]
        pub enum $name { $($variant),+ }

        impl $name {
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            pub fn code(self) -> &'static str {
                self.into()
            }

            pub const fn $text(self) -> Words {
                match self { $(Self::$variant => $words),+ }
            }
        }
    )+};
}

terms! {
    Question.title {
        Repeats = words("Repeated examinations and savings", "重复检查与节约费用"),
        Timeliness = words("Late reports and critical findings", "报告与危急值时效"),
        Quality = words("Image quality", "影像质量"),
        Activity = words("Nodes and registration", "节点运行与检查登记"),
        Access = words("Lookups and emergency access", "患者查询与紧急调阅"),
    }

    /// Why a figure has no value. A total takes the first reason that one of its sites has.
    Missing.name {
        NotReported = words("Not reported", "未上报"),
        OutOfScope = words("Outside this regulator's scope", "非本辖区"),
        RegulatorOnly = words("Known only to the regulator", "仅监管方可见"),
        AtFirstSite = words("Counted at its node's first site", "由牵头机构合并统计"),
        NotMember = words("Not a member", "未接入"),
        NoCases = words("No cases", "当月无病例"),
    }

    /// A node's condition, worst first.
    Condition.name {
        Silent = words("Silent", "失联"),
        Behind = words("Behind", "同步滞后"),
        New = words("Newly admitted", "新接入"),
        NotReported = words("Not reported", "未上报"),
        OutOfScope = words("Outside this regulator's scope", "非本辖区"),
        Current = words("Up to date", "正常"),
        Departed = words("Removed or suspended", "已退出或暂停"),
    }

    /// Why a site stands out, gravest first.
    FindingKind.name {
        Contradiction = words("Contradictory statement", "上报数据不符"),
        ManyKeyRequests = words("Unusually many lookups", "患者查询量异常"),
        NeverChecks = words("Orders are not checked", "开单时未查询"),
        Repeats = words("Many repeats", "重复检查偏多"),
        Unclassified = words("Many studies without an outcome", "未判定检查偏多"),
        LateCritical = words("Late critical findings", "危急值超时"),
        LateReports = words("Late reports", "报告超时"),
        UnreviewedEmergencies = words("Unreviewed emergency accesses", "紧急调阅未复核"),
        FallingQuality = words("Falling image quality", "影像质量下降"),
        Silent = words("Silent node", "节点失联"),
        Behind = words("Node is behind", "节点同步滞后"),
        FewStudies = words("Far fewer studies than usual", "登记量骤降"),
    }
}

impl FindingKind {
    pub const fn question(self) -> Question {
        match self {
            Self::Contradiction | Self::NeverChecks | Self::Repeats | Self::Unclassified => Question::Repeats,
            Self::LateCritical | Self::LateReports => Question::Timeliness,
            Self::FallingQuality => Question::Quality,
            Self::Silent | Self::Behind | Self::FewStudies => Question::Activity,
            Self::ManyKeyRequests | Self::UnreviewedEmergencies => Question::Access,
        }
    }
}

pub const fn source_name(source: Source) -> Words {
    match source {
        Source::Hospital => words("Stated by the hospital", "医院上报"),
        Source::Core => words("Counted by the core nodes", "核心节点统计"),
        Source::Ledger => words("Derived from the certified ledger", "账本核算"),
    }
}
