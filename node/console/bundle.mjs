// Bundles src/ into dist/: the compressed script and style sheet, and the page that names them by their hashes.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const { outputFiles } = await build({
  entryPoints: { app: 'src/main.tsx' },
  outdir: 'dist',
  write: false,
  bundle: true,
  minify: true,
  charset: 'utf8',
  target: ['chrome100', 'firefox102', 'safari15.4'],
  define: { 'process.env.NODE_ENV': '"production"' },
  logLevel: 'warning',
});

mkdirSync('dist', { recursive: true });
let page = readFileSync('src/index.html', 'utf8');
for (const { path, contents } of outputFiles) {
  const name = basename(path);
  const hash = createHash('sha256').update(contents).digest('hex').slice(0, 16);
  page = page.replace(`/console/${name}`, `/console/${name}?v=${hash}`);
  writeFileSync(`dist/${name}.gz`, gzipSync(contents, { level: 9 }));
}
writeFileSync('dist/index.html', page);
