// The server's catalogue of messages. build.sh copies it from federation/site/messages.
import type { Entry } from '.';
import errors from 'catalogue/errors.txt';
import indirect from 'catalogue/indirect.txt';
import messages from 'catalogue/messages.txt';

export const rowsOf = (file: string) => file.split(/\r?\n/).filter(line => /^[^#]/.test(line)).map(line => line.split(' | '));

const entries = (file: string): Record<string, Entry> => Object.fromEntries(rowsOf(file).map(([code, ...texts]) => [code, texts]));

export const MESSAGES = entries(messages + indirect);
export const ERRORS = entries(errors);
