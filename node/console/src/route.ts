// Hash routing. A route names a page and never a patient.
import { useSyncExternalStore } from 'react';

function subscribe(changed: () => void) {
  window.addEventListener('hashchange', changed);
  return () => window.removeEventListener('hashchange', changed);
}

/** The part of the address after `#/`. */
export const useRoute = () => useSyncExternalStore(subscribe, () => window.location.hash.replace(/^#\/?/, ''));

/** The route's parameters, which follow a `?`. */
export const useRouteQuery = () => new URLSearchParams(useRoute().replace(/^[^?]*/, ''));
