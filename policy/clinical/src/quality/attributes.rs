//! The attributes that a rule can require, and the check for them.

use strum::{EnumString, IntoStaticStr, VariantArray};

use super::series::Series;
use super::{Derivation, Remark};

/// Named by its DICOM keyword. An equivalent counts too, such as the birth date for the age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, EnumString, IntoStaticStr, VariantArray)]
pub enum Attribute {
    PatientName,
    #[strum(serialize = "PatientID")]
    PatientId,
    PatientSex,
    PatientAge,
    PatientBirthDate,
    PatientWeight,
    InstitutionName,
    StudyDate,
    StudyTime,
    AccessionNumber,
    StudyDescription,
    SeriesDescription,
    ProtocolName,
    BodyPartExamined,
    Laterality,
    ViewPosition,
    PatientPosition,
    OperatorsName,
    ReferringPhysicianName,
    Manufacturer,
    ManufacturerModelName,
    StationName,
    AcquisitionTime,
    #[strum(serialize = "KVP")]
    Kvp,
    Exposure,
    #[strum(serialize = "CTDIvol")]
    CtdiVol,
    ConvolutionKernel,
    SliceThickness,
    SpacingBetweenSlices,
    PixelSpacing,
    ReconstructionDiameter,
    ImagePositionPatient,
    ImageOrientationPatient,
    ReceiveCoilName,
    MagneticFieldStrength,
    ScanningSequence,
    RepetitionTime,
    EchoTime,
    FlipAngle,
    WindowWidth,
    ContrastBolusAgent,
}

const _: () = assert!(Attribute::ALL.len() <= u64::BITS as usize);

impl Attribute {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    pub fn keyword(self) -> &'static str {
        self.into()
    }

    fn chinese(self) -> &'static str {
        match self {
            Self::PatientName => "患者姓名",
            Self::PatientId => "患者编号",
            Self::PatientSex => "性别",
            Self::PatientAge => "年龄",
            Self::PatientBirthDate => "出生日期",
            Self::PatientWeight => "体重",
            Self::InstitutionName => "医院名称",
            Self::StudyDate => "检查日期",
            Self::StudyTime => "检查时间",
            Self::AccessionNumber => "检查号",
            Self::StudyDescription => "检查描述",
            Self::SeriesDescription => "序列描述",
            Self::ProtocolName => "协议名称",
            Self::BodyPartExamined => "检查部位",
            Self::Laterality => "左右标识",
            Self::ViewPosition => "投照体位",
            Self::PatientPosition => "患者体位",
            Self::OperatorsName => "技师姓名",
            Self::ReferringPhysicianName => "申请医师",
            Self::Manufacturer => "设备厂商",
            Self::ManufacturerModelName => "设备型号",
            Self::StationName => "设备名称",
            Self::AcquisitionTime => "扫描时间",
            Self::Kvp => "管电压",
            Self::Exposure => "毫安秒",
            Self::CtdiVol => "容积CT剂量指数",
            Self::ConvolutionKernel => "重建算法",
            Self::SliceThickness => "层厚",
            Self::SpacingBetweenSlices => "层间距",
            Self::PixelSpacing => "像素间距",
            Self::ReconstructionDiameter => "视野",
            Self::ImagePositionPatient => "层面位置",
            Self::ImageOrientationPatient => "层面方向",
            Self::ReceiveCoilName => "线圈",
            Self::MagneticFieldStrength => "场强",
            Self::ScanningSequence => "扫描序列",
            Self::RepetitionTime => "重复时间",
            Self::EchoTime => "回波时间",
            Self::FlipAngle => "翻转角",
            Self::WindowWidth => "窗宽窗位",
            Self::ContrastBolusAgent => "对比剂",
        }
    }
}

/// A set of attributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attributes(u64);

impl Attributes {
    pub fn contains(self, attribute: Attribute) -> bool {
        self.0 & (1 << attribute as u32) != 0
    }
}

impl FromIterator<Attribute> for Attributes {
    fn from_iter<I: IntoIterator<Item = Attribute>>(attributes: I) -> Self {
        Self(attributes.into_iter().fold(0, |bits, attribute| bits | (1 << attribute as u32)))
    }
}

pub(super) fn missing(series: &Series<'_>, required: &[Attribute], originals_only: bool) -> Option<Remark> {
    let judged = series.images.iter().filter(|image| !originals_only || image.derivation == Derivation::Original);
    let lacking: Vec<Attributes> =
        judged.map(|image| image.attributes).filter(|has| required.iter().any(|it| !has.contains(*it))).collect();
    if lacking.is_empty() {
        return None;
    }
    let absent = required.iter().filter(|it| lacking.iter().any(|has| !has.contains(**it)));
    let (english, chinese): (Vec<_>, Vec<_>) = absent.map(|it| (it.keyword(), it.chinese())).unzip();
    let english = format!("missing or empty attributes: {}", english.join(", "));
    Some(Remark::found(lacking.len(), english, format!("缺少必需信息：{}", chinese.join("、"))))
}
