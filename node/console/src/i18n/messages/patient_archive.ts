// Messages about the patient's archive.
import type { Entry } from '..';

export const PATIENT_ARCHIVE: Record<string, Entry> = {
  'patient_archive.name': ['patient archive', '影像档案'],
  'patient_archive.change': ['patient archive: {phrase}', '影像档案：{1}'],
  'patient_archive.no_examination': ['this hospital has no examination of this patient', '本院没有该患者的检查'],
  'patient_archive.guardian': ['a guardian holds the archive only if the images show a patient under {count}', '影像中的出生日期显示患者未满 {1} 周岁的，才能由监护人持有影像档案'],
  'patient_archive.empty': ['write a few words', '请简要填写'],
  'patient_archive.requested': ['the patient asked for a reading', '患者申请专家阅片'],
  'patient_archive.requests': ['reading requests', '患者阅片申请列表'],
  'patient_archive.declined': ["declined the patient's request: {text}", '未受理患者的申请：{1}'],
  'patient_archive.confirmed': ["confirmed the patient's request with {word}", '已受理患者的申请，会诊 {1}'],
  'patient_archive.no_case': ['request a consultation on this study first', '请先为该检查申请会诊'],
  'patient_archive.no_gateway': ['this hospital sends no text messages; leave the number out', '本院未开通短信，请不要填写手机号'],
  'patient_archive.phone': ['enter a mobile number of 11 digits', '请输入 11 位手机号'],
  'patient_archive.text_failed': ['a text message to a patient or an invited expert failed; check the SMS gateway', '发给患者或受邀专家的短信发送失败，请检查短信网关'],
};
