// The standbys on the storage page.
import type { Entry } from '.';

export const STANDBY_TEXT = {
  standbys: ['Standby', '备用机'],
  noStandby: [
    'There is no standby. Set one up on a second server with tessera standby init.',
    '尚未设置备用机。可在另一台服务器上用 tessera standby init 设置。',
  ],
  standbyHelp: [
    'If this server fails, run tessera standby promote on the standby. A drill stops neither machine.',
    '本服务器故障时，请在备用机上执行 tessera standby promote 接管。演练期间两台服务器均照常运行。',
  ],
  recordsLag: ['Records behind by', '记录延迟'],
  imagesLag: ['Images behind by', '影像延迟'],
  lagUnknown: ['Not caught up', '尚未同步'],
  lagSeconds: ['{seconds} s', '{seconds} 秒'],
  standbySilence: ['Since its last report', '距上次报告'],
  standbyDrill: ['Promotion drill', '接管演练'],
  standbyDrilling: ['The drill is requested or running.', '已发起演练，正在等待备用机的结果。'],
  standbyDrillPassed: ['The drill passed at {time}.', '演练通过（{time}）'],
  standbyDrillFailed: ['The drill failed at {time}.', '演练未通过（{time}）'],
  forgetStandby: ['Forget', '移除'],
  askForgetStandby: [
    'Stop warning about this standby? It still holds keys and images, so erase its disk.',
    '不再监测这台备用机？其中仍有密钥和影像，请清除其磁盘。',
  ],
} satisfies Record<string, Entry>;
