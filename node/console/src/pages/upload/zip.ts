// Lists a ZIP archive's files and unpacks them one at a time, without reading the whole archive (PKWARE APPNOTE 4.3).

/** A file to upload. Its content is read only when its turn comes. */
export interface Source {
  name: string;
  read: () => Promise<Blob>;
}

const END_OF_DIRECTORY = 0x06054b50;
const ZIP64_LOCATOR = 0x07064b50;
const DIRECTORY_ENTRY = 0x02014b50;
/** The end record, its comment and the ZIP64 locator. */
const TAIL_BYTES = 22 + 0xffff + 20;
const DIRECTORY_BYTES_MAX = 64 << 20;
const IN_ZIP64 = 0xffffffff;
const DEFLATE = 8;

const view = async (blob: Blob, start: number, bytes: number) => new DataView(await blob.slice(start, start + bytes).arrayBuffer());
const uint64 = (bytes: DataView, at: number) => Number(bytes.getBigUint64(at, true));

export async function isZip(file: Blob): Promise<boolean> {
  return file.size >= 22 && (await view(file, 0, 4)).getUint32(0, true) === 0x04034b50;
}

async function readDirectory(zip: Blob): Promise<DataView> {
  const tail = await view(zip, Math.max(0, zip.size - TAIL_BYTES), TAIL_BYTES);
  let end = tail.byteLength - 22;
  while (end >= 0 && tail.getUint32(end, true) !== END_OF_DIRECTORY) end--;
  if (end < 0) throw new Error('the ZIP archive is truncated');
  let [bytes, start] = [tail.getUint32(end + 12, true), tail.getUint32(end + 16, true)];
  if (end >= 20 && tail.getUint32(end - 20, true) === ZIP64_LOCATOR) {
    const record = await view(zip, uint64(tail, end - 12), 56);
    [bytes, start] = [uint64(record, 40), uint64(record, 48)];
  }
  if (bytes > DIRECTORY_BYTES_MAX) throw new Error('the ZIP archive has too many files');
  return view(zip, start, bytes);
}

/** Chinese Windows writes names in GBK. */
function decodeName(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder('gb18030').decode(bytes);
  }
}

export async function listZip(zip: Blob): Promise<Source[]> {
  const directory = await readDirectory(zip);
  const [short, long] = [(at: number) => directory.getUint16(at, true), (at: number) => directory.getUint32(at, true)];
  const sources: Source[] = [];
  for (let at = 0; at < directory.byteLength; at += 46 + short(at + 28) + short(at + 30) + short(at + 32)) {
    if (long(at) !== DIRECTORY_ENTRY) throw new Error('the ZIP archive is damaged');
    const name = decodeName(new Uint8Array(directory.buffer, at + 46, short(at + 28)));
    let extra = at + 46 + short(at + 28);
    const widen = (value: number) => {
      if (value !== IN_ZIP64) return value;
      return uint64(directory, (extra += 8) - 4);
    };
    if ([24, 20, 42].some(field => long(at + field) === IN_ZIP64)) while (short(extra) !== 1) extra += 4 + short(extra + 2);
    const entry = {
      size: widen(long(at + 24)),
      packed: widen(long(at + 20)),
      offset: widen(long(at + 42)),
      isEncrypted: (short(at + 8) & 1) === 1,
      method: short(at + 10),
      checksum: long(at + 16),
    };
    if (!/[/\\]$|(^|\/)__MACOSX\//.test(name)) sources.push({ name, read: () => unpack(zip, entry) });
  }
  return sources;
}

type Entry = Record<'size' | 'packed' | 'offset' | 'method' | 'checksum', number> & { isEncrypted: boolean };

/** Wraps the data as gzip, so that the browser checks its length and checksum. */
async function unpack(zip: Blob, { size, packed, offset, method, checksum, isEncrypted }: Entry): Promise<Blob> {
  if (isEncrypted) throw new Error('the ZIP archive is protected by a password');
  if (method !== 0 && method !== DEFLATE) throw new Error('only Deflate compression is supported');
  const header = await view(zip, offset, 30);
  const start = offset + 30 + header.getUint16(26, true) + header.getUint16(28, true);
  const data = zip.slice(start, start + packed);
  const parts = [Uint8Array.of(0x1f, 0x8b, DEFLATE, 0, 0, 0, 0, 0, 0, 0), ...(method === DEFLATE ? [data] : storedBlocks(data))];
  const gzip = new Blob([...parts, Uint32Array.of(checksum, size)]);
  return new Response(gzip.stream().pipeThrough(new DecompressionStream('gzip'))).blob().catch(() => {
    throw new Error('the file in the ZIP archive is damaged');
  });
}

/** Uncompressed data as a deflate stream (RFC 1951 section 3.2.4). */
function storedBlocks(data: Blob): BlobPart[] {
  const blocks: BlobPart[] = [];
  for (let at = 0; at <= data.size; at += 0xffff) {
    const block = data.slice(at, at + 0xffff);
    blocks.push(Uint8Array.of(block.size < 0xffff ? 1 : 0), Uint16Array.of(block.size, ~block.size), block);
  }
  return blocks;
}
