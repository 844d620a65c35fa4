// The server's messages about meetings.
import type { Entry } from '..';

export const MEETINGS = {
  'meetings.full': ['a meeting takes at most 20 invited people', '每次会议最多邀请 20 人'],
  'meetings.unconfirmed': ['that hospital cannot confirm the user name now; nothing was sent, so try again later', '暂时无法向该医院核实用户名，邀请未发出，请稍后重试'],
  'meetings.no_doctor': ['that hospital has no doctor with this user name', '该医院没有使用此用户名的医师'],
  'meetings.in_house': ['request a consultation before you invite another hospital', '邀请外院医师前，请先申请会诊'],
  'meetings.protocol': ["meetings need protocol 3; ask the federation's operators to activate it", '会议功能需要第 3 版协议，请联系联盟管理员启用'],
  'meetings.link': ["enter only the meeting's web address, beginning with https://", '请只填写会议的网址，并以 https:// 开头'],
  'meetings.view': ["a view shows only this case's studies, in at most 16 KiB", '只能同步本次会诊的检查，且画面状态不能超过 16 KiB'],
  'meetings.minute_missing': ['the report does not quote a later item of the minutes, by {text}: {text}', '报告未引用{1}后来补充的会议纪要：{2}'],
  'meetings.minute_struck': ['the report still has a struck item of the minutes, by {text}: {text}', '{1}的这条会议纪要已划除，但仍在报告中：{2}'],
  'meetings.invited': ['invite {word} in {word}', '会诊 {2}：邀请 {1} 参会'],
  'meetings.plan': ['meeting-plan', '安排会议'],
  'meetings.remove': ['meeting-remove', '取消会议邀请'],
  'meetings.join': ['meeting-join', '加入会议'],
  'meetings.minute': ['meeting-minute', '记录会议纪要'],
  'meetings.strike': ['meeting-strike', '划除会议纪要'],
  'meetings.mark': ['meeting-mark', '保存会议标注'],
  'meetings.unmark': ['meeting-unmark', '删除会议标注'],
  'meetings.end': ['meeting-end', '结束会议'],
} as const satisfies Record<string, Entry>;
