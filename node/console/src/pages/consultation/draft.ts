// Saves a report's draft as it is typed. Only the author changes the text: no answer, update or failure does.
import { type QueryClient, useQueryClient } from '@tanstack/react-query';
import { useEffect, useState, useSyncExternalStore } from 'react';
import { api, call, problemOf, type Schema } from '../../api/client';
import { type Case, caseKey, isOpenAssignment } from '../../api/consultation';
import { useSession } from '../../session/state';
import { flushMarks } from './marks';

export type Text = Schema['ReportText'];

const DELAY_MS = 800;
const RETRY_MS = 3000;

interface State {
  text: Text;
  /** The text that needs no saving. */
  saved: Text;
  revision: number;
  error?: unknown;
  /** The text that was not chosen in a conflict, or was replaced. */
  setAside?: Text;
}

export const isConflict = (error: unknown) => problemOf(error).code === 'consultation.draft_changed';

const EMPTY: Text = { findings: '', impression: '', advice: '' };

/** Without a draft, an audit, a revision and a correction start from the newest version. */
export function storedDraft({ draft, reports, actions, summary: { own } }: Case): Schema['ReportDraft'] {
  const continues = actions.includes('correct') || (isOpenAssignment(own) && own.duty !== 'advise');
  return draft ?? { text: (continues && reports.filter(it => it.version).at(-1)?.text) || EMPTY, revision: 0 };
}

export class Draft {
  state: State;
  private listeners = new Set<() => void>();
  isActive = false;
  /** How often the author has written in it. */
  edits = 0;
  /** Inserts the template whose fields are being filled in, so that leaving the case does not lose them. */
  insertPending?: () => void;
  private timer?: number;
  private saving?: Promise<void>;
  /** The node may have stored it without answering, and accepts the old revision only with the same text. */
  private unanswered?: Text;

  constructor(private id: string, private client: QueryClient, { text, revision }: Schema['ReportDraft']) {
    this.state = { text, saved: text, revision };
  }

  get isUnsaved() {
    return this.state.text !== this.state.saved;
  }

  subscribe = (changed: () => void) => {
    this.listeners.add(changed);
    return () => void this.listeners.delete(changed);
  };

  private set(changed: Partial<State>) {
    this.state = { ...this.state, ...changed };
    this.listeners.forEach(listener => listener());
  }

  /** It saves by itself only while its editor is shown, so never in the session of a later user. */
  setActive(isActive: boolean) {
    this.isActive = isActive;
    this.schedule(DELAY_MS);
  }

  edit(changed: Partial<Text>) {
    this.edits++;
    this.amend(changed);
  }

  /** A change that does not show that the author has read the report. */
  amend(changed: Partial<Text>) {
    this.set({ text: { ...this.state.text, ...changed } });
    if (this.timer === undefined) this.schedule(DELAY_MS);
  }

  /** The earlier text stays on the page. */
  replace(changed: Partial<Text>) {
    this.set({ setAside: this.state.text });
    this.edit(changed);
  }

  private schedule(delayMs: number) {
    clearTimeout(this.timer);
    const isDue = this.isActive && this.isUnsaved && !isConflict(this.state.error);
    this.timer = isDue ? setTimeout(() => this.save(), delayMs) : undefined;
  }

  /** Resolves when no request is under way. A failure is kept in the state. */
  save(): Promise<void> {
    return (this.saving ??= this.write().finally(() => {
      this.saving = undefined;
      this.schedule(this.state.error ? RETRY_MS : DELAY_MS);
    }));
  }

  /** Saves all that was typed, including during a save that is under way. Fails if a key image is not saved. */
  async flush() {
    await this.save();
    if (!this.state.error) await this.save();
    await flushMarks(this.client, this.id);
  }

  private async write() {
    if (!this.isUnsaved) return;
    const text = this.unanswered ?? this.state.text;
    try {
      const body = { text, revision: this.state.revision };
      const draft = await call(api.PUT('/consultations/{id}/draft', { params: { path: { id: this.id } }, body }));
      this.unanswered = undefined;
      this.set({ saved: text, revision: draft.revision, error: undefined });
      this.client.setQueryData<Case>(caseKey(this.id), old => old && { ...old, draft });
    } catch (error) {
      if (problemOf(error).code.startsWith('console.')) this.unanswered = text;
      this.set({ error });
    }
  }

  /** The node has refused to take the text as a report, because another window has a newer draft. */
  refuse(error: unknown) {
    this.set({ saved: { ...this.state.saved }, error });
  }

  /** A window in which nothing was typed shows the newest text. */
  follow({ text, revision }: Schema['ReportDraft']) {
    if (!this.state.revision && !this.isUnsaved) this.set({ text, saved: text, revision });
  }

  /** Ends a conflict with the draft that the author was shown. A still newer one is another conflict. */
  async resolve(other: Schema['ReportDraft'], text: Text, setAside?: Text) {
    this.unanswered = undefined;
    this.set({ text, saved: other.text, revision: other.revision, error: undefined, setAside });
    await this.flush();
  }

  /** After the text was submitted or given up. */
  abandon() {
    this.set({ saved: this.state.text, error: undefined });
    this.setActive(false);
  }
}

/** By workspace and case. A draft that could not be saved is still there when its author comes back to the case. */
const workspaces = new WeakMap<QueryClient, Map<string, Draft>>();

function draftsOf(client: QueryClient) {
  const drafts = workspaces.get(client) ?? new Map<string, Draft>();
  workspaces.set(client, drafts);
  return drafts;
}

/** The draft in the case's editor, if that is open. */
export function openDraft(client: QueryClient, id: string) {
  const draft = draftsOf(client).get(id);
  return draft?.isActive ? draft : undefined;
}

export const useHasUnsavedDraft = (id: string) => !!draftsOf(useQueryClient()).get(id)?.isUnsaved;

export function useDraft(id: string, initial: Schema['ReportDraft'], mayWrite: boolean) {
  const client = useQueryClient();
  const { isLocked } = useSession();
  const [draft] = useState(() => {
    const kept = draftsOf(client).get(id);
    return kept?.isUnsaved ? kept : new Draft(id, client, initial);
  });
  useEffect(() => {
    draftsOf(client).set(id, draft);
    if (!mayWrite || isLocked) return;
    draft.setActive(true);
    return () => {
      draft.insertPending?.();
      draft.setActive(false);
      draft.flush().catch(() => {});
    };
  }, [mayWrite, isLocked]);
  useEffect(() => draft.follow(initial), [initial.text]);
  return { draft, ...useSyncExternalStore(draft.subscribe, () => draft.state) };
}

/** Makes the browser ask before it discards unsaved text. */
export function useDraftGuard() {
  const client = useQueryClient();
  useEffect(() => {
    function guard(event: BeforeUnloadEvent) {
      if (![...draftsOf(client).values()].some(it => it.isUnsaved || it.insertPending)) return;
      event.preventDefault();
      // Chrome before 119 needs it.
      event.returnValue = true;
    }
    window.addEventListener('beforeunload', guard);
    return () => window.removeEventListener('beforeunload', guard);
  }, [client]);
}
