// Labels, terms and errors for the HL7 feed and the prompts for its orders.
import type { Entry } from '.';

export const HL7_TEXT = {
  hl7: ['HL7 feed', 'HL7 接口'],
  hl7Messages: ['Kept messages', '留存的消息'],
  hl7Help: [
    'Messages that were not applied, and reports whose images have not arrived. Remove the cause and retry, oldest first.',
    '未能处理的消息，以及图像尚未到达的报告。请先排除原因，再按时间先后重试。',
  ],
  hl7Message: ['Message', '消息'],
  hl7Applied: ['The message was applied.', '消息已处理。'],
  hl7StillKept: ['The message is still kept.', '消息仍在留存中。'],
  hl7AskDiscard: ['Delete this message for good?', '确定永久删除这条消息？'],
  hl7Orders: ['Orders', '检查申请'],
  hl7Procedure: ['Procedure', '检查项目'],
  hl7Scheduled: ['Scheduled for', '预约时间'],
  hl7OrderedBy: ['Ordered by', '申请医师'],
  pendingCount: ['Orders and alerts that need you: {count}', '{count} 项互认提醒待处理'],
  pendingPrompts: ['Your orders with a recognisable study', '您开立的申请有可互认的检查'],
  pendingPromptsHelp: [
    'Open each one to accept the earlier study or to give the reason for repeating it. After an acceptance, cancel the order in the HIS.',
    '请逐条查看，选择互认或填写不互认的原因。互认后请在 HIS 中撤销该申请。',
  ],
} satisfies Record<string, Entry>;

export const HL7_TERMS = {
  hl7State: {
    rejected: ['Rejected', '已拒收'],
    disputed: ['Identity or report in dispute', '身份信息冲突或报告待核对'],
    waiting: ['Waiting for images', '等待图像'],
  },
  orderState: {
    scheduled: ['Scheduled', '待检查'],
    cancelled: ['Cancelled', '已撤销'],
    completed: ['Completed', '已完成'],
    performed: ['Images received', '已收到图像'],
  },
} satisfies Record<string, Record<string, Entry>>;

export const HL7_ERRORS = {
  'hl7.not_found': ['The message was already applied, discarded or has expired.', '该消息已被处理、丢弃或已过期。'],
} satisfies Record<string, Entry>;
