// Tells the browser's other pages why a study on the screen was closed. viewer_arrival.js posts to the same channel.
const CHANNEL = 'tessera-closures';

export interface Closure {
  study: string;
  reason: string;
}

export function announceClosure(closure: Closure) {
  const channel = new BroadcastChannel(CHANNEL);
  channel.postMessage(closure);
  channel.close();
}

/** Returns the function that stops listening. */
export function onClosure(listener: (closure: Closure) => void) {
  const channel = new BroadcastChannel(CHANNEL);
  channel.onmessage = event => listener(event.data as Closure);
  return () => channel.close();
}
