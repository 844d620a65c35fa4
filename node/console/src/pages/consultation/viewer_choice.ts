// Remembers which viewer a user has chosen for cases on this computer.
import { useState } from 'react';
import { useSession } from '../../session/state';

type Choice = 'light' | 'full';

function stored(key: string): Choice | undefined {
  try {
    const choice = localStorage.getItem(key);
    return choice === 'light' || choice === 'full' ? choice : undefined;
  } catch {
    return undefined;
  }
}

/** A narrow screen begins every case in the light viewer, since the full one has no layout for it. */
export function useViewerChoice(isWide: boolean) {
  const { user } = useSession().session;
  const key = `tessera.viewer.${user.site}.${user.name}`;
  const [choice, setChoice] = useState(() => (isWide ? stored(key) : undefined));
  function choose(chosen: Choice) {
    setChoice(chosen);
    try {
      if (isWide) localStorage.setItem(key, chosen);
    } catch {
      // Without storage, the choice lasts for this case.
    }
  }
  return { choice, choose };
}
