// A case's meeting on the page: its record, the shared marks and the live connection.
import { useQuery, useQueryClient } from '@tanstack/react-query';
import { useEffect, useState, useSyncExternalStore } from 'react';
import { api, BACKGROUND, call, type Schema } from '../../../api/client';
import { type Case, CASES } from '../../../api/consultation';
import { useSession } from '../../../session/state';
import { type Mark, Marks, type ShownImage, useKeptMarks } from '../marks';
import { isSame, Live, type Who } from './live';

export type MeetingRecord = Schema['Meeting'];
export type Meeting = ReturnType<typeof useMeeting>;
type Act = (body: Schema['MeetingAction']) => Promise<MeetingRecord>;

/** Separates the ID of somebody else's mark from its version, so that the viewer draws a changed one anew. */
const VERSION = '~';

class SharedMarks extends Marks {
  live: Live;

  constructor(id: string, private own: Who, private act: Act) {
    super(id);
    this.live = new Live(id, own);
  }

  take(record?: MeetingRecord) {
    return (this.saved = record?.marks.map(({ mark, by, version }) => (isSame(by, this.own) ? mark : { ...mark, id: mark.id + VERSION + version })) ?? []);
  }

  isLocked = (id: string) => id.includes(VERSION);

  override save(mark: Mark) {
    return this.isLocked(mark.id) || super.save(mark);
  }

  /** Makes the shown image a key image. */
  keep({ place }: ShownImage) {
    const id = `${place.image.sop_instance_uid}/${place.frame}`;
    if (!this.all.some(it => it.id.startsWith(id + VERSION))) this.save({ ...place, id, text: '', lines: [] });
  }

  /** They come with the meeting's record. */
  protected override load() {
    return Promise.resolve(undefined);
  }

  protected override async send({ save, remove }: Schema['ReadingMarkChange']) {
    return this.take(await this.act(save ? { action: 'mark', mark: save } : { action: 'unmark', id: remove!.split(VERSION)[0]! }));
  }
}

export function useMeetingRecord({ summary: { id }, has_meeting }: Case) {
  const queryFn = () => call(api.GET('/consultations/{id}/meeting', { params: { path: { id } }, ...BACKGROUND }));
  return useQuery({ queryKey: [CASES, 'meeting', id], queryFn, enabled: !!has_meeting });
}

export function useMeeting(of: Case) {
  const [client, { session, isLocked }, { id }] = [useQueryClient(), useSession(), of.summary];
  const [{ data: record, error }, own] = [useMeetingRecord(of), { site: session.user.site, user: session.user.name }];
  const act: Act = async body => {
    const [queryKey, answer] = [[CASES, 'meeting', id], await call(api.POST('/consultations/{id}/meeting', { params: { path: { id } }, body }))];
    // A read that began before this step must not undo it on the page.
    await client.cancelQueries({ queryKey });
    client.setQueryData(queryKey, answer);
    void client.invalidateQueries({ queryKey });
    return answer;
  };
  const marks = useKeptMarks(of, `${id}/meeting`, !!record?.may_minute, () => new SharedMarks(id, own, act)) as SharedMarks;
  marks.mayRemove = mark => !!record?.may_strike && (of.outgoing || !marks.isLocked(mark));
  useEffect(() => {
    marks.take(record);
    marks.tell(marks.hint);
  }, [record, marks]);
  /** `review` shows the meeting's marks without taking part. */
  const [mode, setMode] = useState<'joined' | 'review'>();
  if (mode === 'joined' && record && !record.may_join) setMode(undefined);
  const [{ live }, isJoined] = [marks, mode === 'joined'];
  useEffect(() => (isJoined && !isLocked ? live.start() : undefined), [isJoined, isLocked, live]);
  useSyncExternalStore(live.subscribe, live.status);
  return { record, error, own, act, marks, live, mode, setMode };
}
