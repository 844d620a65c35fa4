// Why a study that was on the screen is no longer shown.
import type { Entry } from '.';

export const CLOSED_TERMS = {
  closed: {
    moved: ['The study has been moved to another patient. Do not use it for this one.', '该检查已改归其他患者，请勿用于本患者的诊疗。'],
    withdrawn: ['Its hospital has withdrawn or corrected the study. Do not rely on what you saw.', '影像所在医院已撤回或更正该检查，请勿依据此前看到的内容诊疗。'],
    'in-doubt': ['The study may belong to another patient, and is under review.', '该检查可能属于他人，正在核对患者身份。'],
    unlinked: ['A link between patient records was undone, so the study may belong to another patient.', '患者档案的合并或关联已撤销，该检查可能属于他人。'],
    revised: ['Images or reports were removed, or patient details corrected. Open the study again.', '部分图像或报告已撤除，或患者信息已更正，请重新调阅。'],
    'report-corrected': ['A report was corrected. Open the study again, and read the new one.', '该检查的报告已更正，请重新调阅，以更正后的报告为准。'],
    'report-withdrawn': ['A report was withdrawn, or its critical finding was withdrawn or disputed. Do not rely on its conclusion, and open the study again.', '该检查的报告已撤回，或其中的危急值已撤回或经复核否定。请勿再引用其结论，并请重新调阅。'],
    revoked: ['The patient has withdrawn consent or refused access.', '患者已撤回授权或禁止调阅。'],
    expired: ['This copy is no longer valid. Open the study again from the console.', '本次调阅已失效，请在控制台重新调阅。'],
    restricted: ['Your access to this study has ended.', '您对该检查的调阅权限已终止。'],
  },
} satisfies Record<string, Record<string, Entry>>;
