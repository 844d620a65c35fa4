// Names for the codes of mutual recognition, quality control and peer review, by group.
import type { Entry } from '.';

export const RECOGNITION_TERMS = {
  /** Why a study is not recognisable. */
  objection: {
    incomplete: ['It is incomplete: the hospital lacks some of its images.', '图像不完整：影像所在医院缺少部分图像。'],
    'identity-in-doubt': ["The holding hospital is reviewing whose study it is. It may be another person's.", '影像所在医院正在核实患者身份，该检查可能属于他人。'],
    'same-node': ['It belongs to another hospital on this node, and cannot be opened here. Ask that hospital.', '该检查属于共用本服务器的其他医院，无法在此打开，请向该院调阅。'],
    'own-site': ["It is this hospital's own study, which needs no mutual recognition.", '该检查为本院检查，无需互认。'],
    'not-assessed': ['The holding hospital has not published an assessment of it.', '影像所在医院尚未发布该检查的项目和质控信息。'],
    'not-mapped': ['The holding hospital has not mapped it to an item of the catalogue.', '影像所在医院尚未将该检查对照到互认项目。'],
    'other-side': ['It shows another side than the order names.', '检查侧别与本次申请不符。'],
    'other-contrast': ['It differs from the order in the use of contrast.', '平扫或增强方式与本次申请不符。'],
    'holder-left': ['Its hospital has left the federation.', '检查医院已退出联盟，影像无法调阅。'],
    'not-shared': ["Its hospital's images are not shared with this hospital.", '检查医院的影像不向本院开放。'],
    'outside-scope': ['The item is not recognised between the two hospitals.', '两家医院不在该项目的同一互认范围内。'],
    'order-unclear': ['Choose the ordered item to see whether it can be accepted.', '选定医嘱项目后，才能判断可否互认。'],
    'not-covered': ['It does not cover the ordered item.', '该检查不能涵盖本次申请的项目。'],
    'no-hr-mark': ['The item has no HR mark, so it is not mutually recognised.', '该项目没有 HR 标识，不在互认范围内。'],
    'date-unknown': ['Its date is unknown, so its validity cannot be established.', '检查日期不明，无法判断是否在有效期内。'],
    expired: ['Its validity period has ended.', '已超过互认有效期。'],
    'not-accredited': ['The hospital was not accredited for this item on the study date.', '检查当日该院不具备此项目的互认资质。'],
    'accreditation-lapsed': ["The hospital's accreditation for this item has lapsed.", '该院此项目的互认资质已失效。'],
    'quality-not-checked': ['Its images have not been checked.', '图像尚未经过质控。'],
    'quality-failed': ['It failed the technical quality check.', '技术质控不合格。'],
    'grade-missing': ["The item requires a reviewer's grade, and the study has none.", '该项目要求人工评级，但此检查尚未评级。'],
    'grade-too-low': ['Its grade is below the one that the item requires.', '图像质量等级低于该项目的要求。'],
  },
  recall: {
    moved: ['The holding hospital has moved it to another patient. Do not use it for this one.', '影像所在医院已将该检查改归其他患者，请勿用于本患者的诊疗。'],
    withdrawn: ['The holding hospital has withdrawn it. Do not use it.', '影像所在医院已撤回该检查，请勿继续使用。'],
    'in-doubt': ['The holding hospital raised a doubt about whose study it is. Look the patient up for its present state.', '影像所在医院曾提示该检查可能属于他人，请重新查询患者，查看最新状态。'],
    unlinked: ["A merge or link of the patient's records was undone. Check that the study is your patient's.", '患者档案的合并或关联已撤销，请核对该检查是否属于您的患者。'],
    revised: ["Images were removed, or the patient's details corrected. Open the study again.", '部分图像已删除或患者信息已更正，请重新调阅。'],
    'report-withdrawn': ['A report, or a critical finding in it, was withdrawn. Do not rely on its conclusion, and open the study again.', '该检查的报告已撤回，或其中的危急值已撤回。请勿再引用原结论，并请重新调阅。'],
    'report-corrected': ['A report was corrected. Open the study again, and read the new one.', '该检查的报告已更正，请重新调阅，以更正后的报告为准。'],
    unconfirmed: ["The holding hospital's PACS could not confirm it. Check the patient's identity.", '对方医院的 PACS 未能确认该检查，请核对患者身份。'],
  },
  alert: {
    'in-doubt': ['The holding hospital raised a doubt about whose study it is. Look the patient up for its present state.', '影像所在医院曾提示该检查可能属于他人，请重新查询患者，查看最新状态。'],
    'report-withdrawn': ['Its report was withdrawn.', '该检查的报告已撤回。'],
    revised: ['Its images or reports have changed.', '图像或报告已变更。'],
    reassessed: ['It is now another item, or no longer has the required quality.', '检查项目已更正，或图像质量不再符合要求。'],
    unlinked: ["A link between the patient's identifiers was removed, so it may be another person's.", '患者标识之间的关联已解除，该检查可能属于他人。'],
    withdrawn: ["It was withdrawn or moved to another patient, or its patient's details were corrected.", '检查已撤回、改归他人，或其患者信息已更正。'],
  },
  doubt: {
    'no-description': ['No description or procedure code', '缺少检查描述和项目代码'],
    'no-match': ['No item matches', '没有匹配的项目'],
    ambiguous: ['Several items match', '匹配到多个项目'],
    'side-missing': ['The side is not stated', '未注明左右侧'],
    conflict: ['The description disagrees with the code or the images', '检查描述与编码或图像信息矛盾'],
  },
  mappingScope: {
    text: ['Everything with this text', '应用于所有相同描述'],
    study: ['One study', '仅应用于单次检查'],
  },
  mappingMeaning: {
    items: ['Items of the catalogue', '对照到互认项目'],
    none: ['No item', '不属于任何项目'],
    automatic: ['Map it automatically again', '恢复自动对照'],
  },
  laterality: {
    none: ['', ''],
    left: ['left', '左侧'],
    right: ['right', '右侧'],
    both: ['both sides', '双侧'],
  },
  contrast: {
    plain: ['plain', '无对比剂'],
    enhanced: ['with contrast', '增强'],
    both: ['plain and contrast', '平扫+增强'],
  },
  grade: {
    A: ['Grade A (甲)', '甲级'],
    B: ['Grade B (乙)', '乙级'],
    C: ['Grade C (丙)', '丙级'],
    D: ['Grade D (丁)', '丁级'],
  },
  qualityResult: {
    pass: ['Quality passed', '质控合格'],
    warning: ['Quality warning', '质控警告'],
    fail: ['Quality failed', '质控不合格'],
    unchecked: ['Not checked', '未质控'],
  },
  qualityLevel: {
    national: ['National rule', '国家级规则'],
    alliance: ['Alliance rule', '联盟规则'],
    site: ['Hospital rule', '医院规则'],
  },
  doseQuantity: {
    'ctdi-vol': ['CTDIvol', '容积 CT 剂量指数'],
    dlp: ['Total DLP', '总剂量长度乘积'],
    dap: ['Dose area product', '剂量面积乘积'],
    'organ-dose': ['Organ dose', '器官剂量'],
    'entrance-dose': ['Entrance dose', '入射剂量'],
  },
  qualityCheck: {
    'required-attributes': ['Required attributes', '必填属性'],
    'slice-thickness': ['Slice thickness', '层厚'],
    'slice-gaps': ['Missing slices', '缺层'],
    duplicates: ['Duplicate images', '重复图像'],
    laterality: ['Laterality', '左右侧标记'],
    'protocol-name': ['Protocol name', '扫描协议命名'],
    'blank-pixels': ['Blank images', '空白图像'],
    'saturated-pixels': ['Saturated images', '图像过饱和'],
    readable: ['Readability', '图像可读性'],
  },
  reportForm: {
    text: ['Type or paste', '录入文字'],
    file: ['Upload a file', '上传文件'],
  },
  assignmentState: {
    open: ['Awaiting review', '待评审'],
    expired: ['Expired', '已过期'],
    cancelled: ['Cancelled', '已取消'],
    reviewed: ['Reviewed', '已评审'],
  },
} satisfies Record<string, Record<string, Entry>>;

export const CORRECTION_REASONS = {
  'identity-review': ['The hospital is reviewing whose study this is. Contact that hospital.', '该医院正在核实此检查的患者身份，暂不能调阅，请联系该医院。'],
  'identity-conflict': [
    "The patient's details in this study conflict with the hospital's other records. Ask it to resolve that, or obtain a consent for this study alone.",
    '此检查的患者信息与该医院的其他记录不一致。请该医院先核实，或由患者单独授权此次检查。',
  ],
  'fetch-limit': ['This study was fetched too often within a year. Telephone the hospital.', '该检查一年内的调阅次数已达上限，请致电该院。'],
  'list-cut': [
    'Only the newest restricted studies were searched: 100, or 10,000 once protocol 4 is active. Ask your administrator, or telephone the holder.',
    '仅查找了最近的受限检查（100 项，启用第 4 版协议后为 10,000 项）。请联系管理员，或致电该院。',
  ],
  'revision-gone': ['The study has just been corrected. Look the patient up again in a moment.', '该检查刚被更正，请稍后重新查询患者。'],
} satisfies Record<string, Entry>;
