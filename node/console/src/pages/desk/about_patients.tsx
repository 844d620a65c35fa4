// Shows the patients in a text of the server as the console writes them.
import type { Schema } from '../../api/client';
import { Readable } from '../../components/technical';
import { formatDate, formatName } from '../../format';
import { shownId, useText } from '../../i18n';

const IDENTIFIER = /\b(?:hospital:[^/]*\/|(?:resident|passport):)[^\s,()，、。：]+/g;
/** The server writes a patient as `ISSUER/ID (NAME, SEX, BIRTH DATE)`, with a dash for what is unknown. */
const PARTICULARS = /\(([^()]*), ([MFO-]), (\d{8}|-)\)/g;

/** A text of the server that names patients. */
export function AboutPatients({ text = '' }: { text?: Schema['Message'] | string }) {
  const { say, term } = useText();
  const particulars = (_: string, name: string, sex: string, born: string) => `(${formatName(name)} · ${term('sex', sex)} · ${formatDate(born)})`;
  return <Readable text={say(text).replace(PARTICULARS, particulars).replace(IDENTIFIER, shownId).replace(/(^|[ 、])\/(?=\w)/g, '$1')} />;
}
