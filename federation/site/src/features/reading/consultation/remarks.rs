//! What the owner's node says in a case's log about the patient's identity and about withdrawn reports.
//!
//! Release 0.2 cannot decode new events. A remark is therefore a text without an author, which no user can write, and
//! which that release shows as it is. The texts are part of the wire format.

use strum::IntoStaticStr;
use tessera_consensus::UnixMillis;

use super::wire::{Entry, Event, Material};

const DOUBT: &str = "【患者身份待核实】本检查的患者信息与申请医院的其他记录不一致，图像可能不属于该患者。";
const CONFIRMED: &str = "【送出时患者身份待核实】经医师确认患者后送出，未附既往检查。确认医师：";
const RESOLVED: &str = "【患者身份已核实】申请医院已核实本检查属于该患者。";
const MOVED: &str = "【检查已改归其他患者】本检查及其危急值不属于该患者。";
const LOST: &str = "【报告版本缺失】系统曾从备份恢复，丢失且已作废的报告版本号不再使用。最后一个作废版本：";
const WITHDRAWN: &str = "【报告已撤回】请勿再作为诊疗依据。报告版本：";

/// Whether the study to report on is known to be the patient's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Identity {
    Undoubted,
    /// No other site may read it.
    InDoubt,
    /// It is still under review, but a clinician has confirmed the patient. It is read without priors.
    Confirmed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Remark<'a> {
    Doubt,
    /// By this clinician.
    Confirmed(&'a str),
    Resolved,
    /// The study is another patient's, who is not named.
    Moved,
    /// This version.
    ReportWithdrawn(u32),
    /// A restore lost the versions up to this one, so the next report has a higher number.
    VersionsLost(u32),
}

impl<'a> Remark<'a> {
    pub fn of(entry: &'a Entry) -> Option<Self> {
        match &entry.event {
            _ if entry.by.is_some() => None,
            Event::Supplemented(material, _) => material.text.strip_prefix(CONFIRMED).map(Self::Confirmed),
            Event::Note { text, .. } if text == DOUBT => Some(Self::Doubt),
            Event::Note { text, .. } if text == RESOLVED => Some(Self::Resolved),
            Event::Note { text, .. } if text == MOVED => Some(Self::Moved),
            Event::Note { text, .. } if text.starts_with(LOST) => {
                text.strip_prefix(LOST)?.parse().ok().map(Self::VersionsLost)
            }
            Event::Note { text, .. } => text.strip_prefix(WITHDRAWN)?.parse().ok().map(Self::ReportWithdrawn),
            _ => None,
        }
    }

    pub(super) fn event(self) -> Event {
        let note = |text| Event::Note { text, key_image: None };
        match self {
            Self::Doubt => note(DOUBT.into()),
            Self::Resolved => note(RESOLVED.into()),
            Self::Moved => note(MOVED.into()),
            Self::ReportWithdrawn(version) => note(format!("{WITHDRAWN}{version}")),
            Self::VersionsLost(version) => note(format!("{LOST}{version}")),
            // As further history, it is printed on the report.
            Self::Confirmed(by) => {
                Event::Supplemented(Material { text: format!("{CONFIRMED}{by}"), ..Material::default() }, UnixMillis(0))
            }
        }
    }
}
