// Labels, terms and errors for the results that go to the HIS.
import type { Entry } from '.';

export const RESULT_TEXT = {
  hisResults: ['Undelivered results', '未回传的结果'],
  hisResultsHelp: [
    'Results that the HIS has not acknowledged. They are retried automatically. For a critical finding, telephone the doctor now.',
    'HIS 尚未确认接收的结果，系统会自动重试。如有危急值，请立即电话通知医师。',
  ],
  hisDestination: ['Destination', '接收系统'],
  hisDoctor: ['Requesting doctor', '申请医师'],
  hisAskDiscard: ['Never send this result to the HIS?', '确定不再向 HIS 回传这条结果？'],
} satisfies Record<string, Entry>;

export const RESULT_TERMS = {
  hisResultKind: {
    report: ['Report', '诊断报告'],
    correction: ['Corrected report', '更正报告'],
    withdrawal: ['Withdrawal', '撤回通知'],
    'critical-finding': ['Critical finding', '危急值'],
    recognition: ['Recognition decision', '互认结果'],
    'recognition-withdrawal': ['Withdrawn recognition decision', '互认撤回通知'],
  },
  hisResultCause: {
    queued: ['Waiting for its turn', '排队等待发送'],
    unreachable: ['The destination cannot be reached', '无法连接接收系统'],
    unacknowledged: ['Refused or not answered', '对方拒收或未应答'],
    'in-doubt': ['Held back: the identity is in doubt', '患者身份待核实，暂缓回传'],
    moved: ['The study has moved to another patient. Tell the doctor, and discard it', '检查已转至其他患者名下，请告知医师后丢弃'],
    'no-patient-id': ['The patient has no single ID at the destination', '无法确定患者在接收系统中的编号'],
    restored: ['Held back until the restore is confirmed', '备份恢复尚未确认，暂缓回传'],
    'no-destination': ['The destination is no longer configured', '该接收系统已从配置中移除'],
    unreadable: ['Its records cannot be read', '无法读取相关记录'],
  },
} satisfies Record<string, Record<string, Entry>>;
