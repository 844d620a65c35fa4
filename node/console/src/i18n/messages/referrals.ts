// The server's messages about referrals.
import type { Entry } from '..';

export const REFERRALS = {
  'referrals.day': ['choose a day from today to 90 days ahead', '请选择今天起 90 天内的日期'],
  'referrals.time': ['write a time such as 09:30', '请按 09:30 的格式填写时间'],
  'referrals.time_passed': ['this time has passed; choose a later time or day', '该时间已过，请选择之后的时间或日期'],
  'referrals.no_patient': ['this hospital has no such patient; check the patient ID, or register the patient', '本院没有该患者，请核对患者号，或先登记'],
  'referrals.other_patient': ["this patient's number, name, sex or birth date does not match the referral", '该患者的证件号、姓名、性别或出生日期与转诊单不符'],
  'referrals.many_studies': ['send at most 16 studies', '最多随附 16 项检查'],
  'referrals.other_study': ["a study is not this patient's, is withdrawn, or is under review", '有检查不属于该患者、已撤回或身份待核实'],
  'referrals.other_case': ['the consultation is about another patient', '该会诊不属于此患者'],
  'referrals.duplicate': ['the same referral to this hospital is already open', '已向该医院发起相同的转诊，尚未办结'],
  'referrals.full': ['the referral has reached its size limit; make a new one', '该转诊单的内容已达上限，请重新发起转诊'],
  'referrals.no_step': ['a referral has no such step', '转诊没有此项操作'],
  'referrals.list': ['referrals', '双向转诊'],
  'referrals.read': ['referral {word}', '转诊 {1}'],
  'referrals.sent': ['sent referral {word}', '发起转诊 {1}'],
  'referrals.accepted': ['referral {word}: accepted', '转诊 {1}：接诊并预约'],
  'referrals.declined': ['referral {word}: declined', '转诊 {1}：退回'],
  'referrals.cancelled': ['referral {word}: cancelled', '转诊 {1}：撤销'],
  'referrals.completed': ['referral {word}: completed', '转诊 {1}：回传结果'],
  'referrals.seen': ['referral {word}: seen', '转诊 {1}：已读'],
} satisfies Record<string, Entry>;
