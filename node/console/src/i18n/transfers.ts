// The words of the transfers from other hospitals.
import type { Entry } from '.';

export const TRANSFER_TEXT = {
  transfers: ['Transfers', '影像传输'],
  transfersHelp: [
    'Studies from other hospitals keep arriving after you close the page. An interrupted transfer is retried for 24 hours.',
    '关闭页面后，外院影像仍会继续传输。传输中断时，系统会在 24 小时内自动重试。',
  ],
  transferIncomplete: ['Incomplete', '影像不完整'],
  transferProgress: ['Progress', '进度'],
  transferRemaining: ['about {time} left', '约剩 {time}'],
  transferNextRetry: ['next retry in {time}', '{time}后重试'],
  transferSeconds: ['{count} s', '{count} 秒'],
  transferMinutes: ['{count} min', '{count} 分钟'],
  transferHours: ['{count} h', '{count} 小时'],
  transferCompressed: ['compressed {ratio}:1', '压缩比 {ratio}:1'],
  transferAwaitsHolder: ['The images will be fetched as soon as that hospital answers.', '与该院恢复连接后，将自动调取影像。'],
  transferStuck: ['No progress for a long time', '长时间无进展'],
  transferContinues: ['The transfer continues in the background. You can close this and come back later.', '传输将在后台继续，您可以先关闭，稍后再查看。'],
  transferArrived: ['The study has arrived. Retry to open it.', '影像已传输完成，请点击重试打开。'],
} satisfies Record<string, Entry>;

export const TRANSFER_TERMS = {
  transferState: {
    queued: ['Queued', '排队中'],
    running: ['Arriving', '传输中'],
    waiting: ['Interrupted', '已中断'],
    completed: ['Complete', '已完成'],
    failed: ['Failed', '已失败'],
    cancelled: ['Cancelled', '已取消'],
  },
  transferKind: {
    fetch: ['Fetch', '调取'],
    prefetch: ['Prefetch for an order', '开单预取'],
    emergency: ['Emergency', '紧急调阅'],
    'peer-review': ['Peer review', '同行评审'],
    consultation: ['Consultation', '会诊'],
  },
} satisfies Record<string, Record<string, Entry>>;
