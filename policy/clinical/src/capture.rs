//! What a picture, video or PDF file from a device without DICOM shows. The user states it.

/// The Manufacturer's Model Name of the objects that are made of such files.
pub const MODEL: &str = "Tessera Capture";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaptureKind {
    Photograph,
    Ultrasound,
    Endoscopy,
    /// A photographed or scanned film. It has a study of its own, which is never recognisable.
    Film,
    RequestForm,
    LaboratoryResult,
    Report,
}

impl CaptureKind {
    pub fn is_document(self) -> bool {
        matches!(self, Self::RequestForm | Self::LaboratoryResult | Self::Report)
    }

    pub fn modality(self) -> &'static str {
        match self {
            Self::Photograph => "XC",
            Self::Ultrasound => "US",
            Self::Endoscopy => "ES",
            Self::Film => "OT",
            Self::RequestForm | Self::LaboratoryResult | Self::Report => "DOC",
        }
    }

    /// The description of its series, and of a study of its own. UIDs derive from it and a film is known by it, so it
    /// must not change.
    pub fn title(self) -> &'static str {
        match self {
            Self::Photograph => "临床照片",
            Self::Ultrasound => "超声采集图像",
            Self::Endoscopy => "内镜采集图像",
            Self::Film => "翻拍胶片 仅供参考",
            Self::RequestForm => "申请单",
            Self::LaboratoryResult => "检验结果",
            Self::Report => "诊断报告",
        }
    }
}
