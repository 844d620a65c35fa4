// Forwards connections: `forward.mjs FROM TO`. Each is a loopback port, or a Unix socket, which crosses network namespaces.

import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';

const [from, to] = process.argv.slice(2).map(it => (Number(it) ? { host: '127.0.0.1', port: Number(it), noDelay: true } : { path: it }));
createServer({ noDelay: true }, client => pipeline(client, connect(to), client, () => client.destroy())).listen(from, () => console.log('listening'));
