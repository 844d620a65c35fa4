// Translates the CSV files that the server writes. Their headers are codes, which an English page keeps.
import type { Entry } from '.';
import { csvCell, download } from '../download';
import { inChinese } from './decode';
import { TERMS } from './terms';

export const COLUMNS: Record<string, string> = {
  number: '序号',
  time: '时间',
  site: '医院代码',
  site_name: '医院',
  user: '用户',
  role: '角色',
  action: '操作',
  patient: '患者',
  study: '检查UID',
  detail: '详情',
  requester: '申请医院代码',
  requester_name: '申请医院',
  title: '职称',
  purpose: '用途',
  holder: '来源医院',
  pseudonym: '受试者代号',
  sex: '性别',
  shifted_date: '检查日期（已偏移）',
  modalities: '检查类型',
  description: '检查描述',
  images: '图像数',
  left_out: '未提供文件数',
  same_person: '同一人的统一代号',
  left_out_documents: '未提供的报告等文档数',
  left_out_unsupported: '不支持的图像数',
  left_out_withheld: '含身份信息的图像数',
  left_out_excluded: '审核剔除的图像数',
  removed_values: '已去除的文字和日期等取值数',
  dropped_elements: '已删除的数据元素数',
  bytes: '字节数',
  copy_state: '状态',
  recall: '召回原因',
  recalled: '召回时间',
  closure: '关闭原因',
  basis: '依据',
  rules: '规则',
  policies: '策略版本',
  month: '月份',
  modality: '检查类型',
  department: '科室',
  doctor: '医师账号',
  doctor_name: '医师',
  prompted: '提醒数',
  viewed: '调阅数',
  accepted: '互认数',
  repeated: '重复检查数',
  exempt: '豁免数',
  decided_not_exempt: '已决定数（不含豁免）',
  unanswered: '未处理数',
  cost_avoided_yuan: '节约费用（元）',
  device: '设备',
  technologist: '技师',
  checked: '质控数',
  pass: '通过数',
  warning: '警告数',
  fail: '不通过数',
  graded: '评级数',
  grade_a: '甲级',
  grade_b: '乙级',
  grade_c: '丙级',
  grade_d: '丁级',
  provider: '会诊医院代码',
  provider_name: '会诊医院',
  service: '会诊类型',
  expert: '专家',
  readings: '阅片数',
  fee_note: '费用说明',
  fee_yuan: '费用（元）',
  case_number: '会诊编号',
  date: '日期',
  requested_by: '申请医师',
  expert_name: '阅片医师',
  duty: '工作内容',
  tariff_yuan: '标准费用（元）',
  waived_yuan: '减免（元）',
  waived_by: '减免人',
};

/** A regulator's table counts first decisions on prompts, whatever was performed afterwards. */
export const FIRST_DECISION_COLUMNS = {
  ...COLUMNS,
  accepted: '首次选择互认',
  repeated: '首次选择重新检查',
  cost_avoided_yuan: '首次选择互认的项目金额（元，非实际节约）',
};

const { role, action, title, purpose, basis, service, duty } = TERMS;
const CODED: Record<string, Record<string, Entry>> = { role, action, title, purpose, basis, service, duty, copy_state: TERMS.deidentifiedState, recall: TERMS.copyClosure, closure: TERMS.copyClosure };
const CELL = /("(?:[^"]|"")*"|[^,\r\n]*)(,|\r?\n)/g;

export function tableInChinese(table: string, columns = COLUMNS): string {
  const head: string[] = [];
  let [isHead, position] = [true, 0];
  const translated = (value: string, column = '') => {
    if (isHead) return columns[value] ?? value.replace(/^reason_/, '不互认原因 ');
    return column === 'detail' ? inChinese(value) : (CODED[column]?.[value]?.[1] ?? value);
  };
  return table.replace(CELL, (_, cell: string, end: string) => {
    const value = cell.startsWith('"') ? cell.slice(1, -1).replaceAll('""', '"') : cell;
    if (isHead) head.push(value);
    const chinese = translated(value, head[position++]);
    if (end !== ',') [isHead, position] = [false, 0];
    return (chinese === value ? cell : csvCell(chinese)) + end;
  });
}

/** Puts each note in a row of its own below the header, where it is seen however long the table is. */
export function withNotes(table: string, notes: string[]): string {
  const rows = notes.map(note => `${csvCell(note)}\r\n`).join('');
  return table.replace('\n', () => `\n${rows}`);
}

export async function downloadTable(name: string, content: Blob, columns = COLUMNS, notes: string[] = []) {
  const isChinese = document.documentElement.lang.startsWith('zh');
  const written = await content.text();
  const table = isChinese ? tableInChinese(written, columns) : written;
  download(name, new Blob(['\ufeff', withNotes(table, notes)], { type: 'text/csv' }));
}
