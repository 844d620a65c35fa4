// What an approver should know about a proposal.
import type { Schema } from '../api/client';
import { Said } from './feedback';

export function Briefing({ lines }: { lines?: Schema['Message'][] }) {
  return <>{lines?.map((it, index) => <p key={index} className="prose"><Said text={it} /></p>)}</>;
}
