// The confirmation of the time.
import type { Entry } from '.';

export const CLOCK_TEXT = {
  clockWaits: ["The server's clock needs checking", '服务器时间有待核对'],
  clockHelp: [
    'Enter the date and time from your own watch or phone (UTC{offset}). Do not copy them from the server.',
    '请按自己的手表或手机填写当前日期和时间（UTC{offset}），不要照抄服务器时间。',
  ],
  clockNow: ['Date and time now', '当前日期和时间'],
  confirmClock: ['Confirm the time', '确认当前时间'],
} satisfies Record<string, Entry>;
