/** The saved files that a data directory keeps after a move or a copy, in the current form and in that of 0.7.0. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { toRealPath } from '../../../src/host/data/files.js';
import { BACKUP_LIST_FILE, IDENTITY_FILE } from '../../../src/host/data/identity.js';
import { LAB_ADDRESS_FILE, MEMBER_PORTS_FILE, SavedFiles } from '../../../src/host/data/saved-files.js';
import { temporaryDirectory } from '../../support/directory.js';

const FILES = [MEMBER_PORTS_FILE, LAB_ADDRESS_FILE, BACKUP_LIST_FILE] as const;

const open = (path: string) => new SavedFiles(path, () => {});
const copy = (from: string, to: string) => cpSync(from, to, { recursive: true });
const listKept = (files: SavedFiles) => FILES.filter(file => files.read(file)?.mark === file);

/** Each function fills a directory, and returns its id. */
const WRITERS: Record<string, (path: string) => string> = {
  'this release': path => {
    const files = open(path);
    for (const file of FILES) files.write(file, { mark: file });
    return files.id;
  },
  '0.7.0': path => {
    const id = randomUUID();
    for (const file of FILES) {
      const content = { ...(file === BACKUP_LIST_FILE && { id }), dataDir: toRealPath(path), mark: file };
      writeFileSync(join(path, file), JSON.stringify(content));
    }
    return id;
  },
};

/** What happens to the directory at `from`, so that it is opened at `to`, and the files that it then keeps. */
const CHANGES: Record<string, { change(from: string, to: string): void; kept: readonly string[] }> = {
  'a link to it': { change: (from, to) => symlinkSync(from, to, 'junction'), kept: FILES },
  'a move': { change: renameSync, kept: [BACKUP_LIST_FILE] },
  'a move of its visible files': {
    change(from, to) {
      mkdirSync(to);
      for (const name of readdirSync(from)) if (!name.startsWith('.')) renameSync(join(from, name), join(to, name));
    },
    kept: [BACKUP_LIST_FILE],
  },
  'a move, with another directory in its place': {
    change(from, to) {
      renameSync(from, to);
      mkdirSync(from);
      open(from).write(BACKUP_LIST_FILE, {});
    },
    kept: [BACKUP_LIST_FILE],
  },
  'a copy': { change: copy, kept: [] },
  'a copy, and a start of the original': {
    change(from, to) {
      copy(from, to);
      open(from).write(BACKUP_LIST_FILE, {});
    },
    kept: [],
  },
  'a copy whose original has a damaged identity': {
    change(from, to) {
      copy(from, to);
      writeFileSync(join(from, IDENTITY_FILE), '{');
    },
    kept: [],
  },
};

function createDirectories(t: TestContext): { from: string; to: string } {
  const base = temporaryDirectory(t);
  mkdirSync(join(base, 'from'));
  return { from: join(base, 'from'), to: join(base, 'to') };
}

for (const [release, write] of Object.entries(WRITERS)) {
  for (const [title, { change, kept }] of Object.entries(CHANGES)) {
    test(`a directory of ${release} keeps ${kept.length} of its saved files after ${title}`, t => {
      const { from, to } = createDirectories(t);
      const id = write(from);
      change(from, to);
      const before = readdirSync(to);
      const first = open(to);
      assert.deepEqual([listKept(first), first.id === id, readdirSync(to)], [kept, kept.length > 0, before]);
      // Any write records the decision, which then no longer depends on the old path.
      first.write(MEMBER_PORTS_FILE, first.read(MEMBER_PORTS_FILE) ?? {});
      if (kept !== FILES) rmSync(from, { recursive: true, force: true });
      const second = open(to);
      assert.deepEqual([listKept(second), second.id], [kept, first.id]);
    });
  }
}

test("a copy that 0.7.0 has started keeps its own ports, but neither the original's lab nor its backups", t => {
  const { from, to } = createDirectories(t);
  WRITERS['0.7.0']?.(from);
  copy(from, to);
  writeFileSync(join(to, MEMBER_PORTS_FILE), JSON.stringify({ dataDir: toRealPath(to), mark: MEMBER_PORTS_FILE }));
  assert.deepEqual(listKept(open(to)), [MEMBER_PORTS_FILE]);
});

test('a copy whose identity cannot be written saves nothing, and stays a copy', t => {
  const { from, to } = createDirectories(t);
  const id = WRITERS['this release']?.(from);
  copy(from, to);
  mkdirSync(join(to, `${IDENTITY_FILE}.new`));
  const files = open(to);
  assert.throws(() => files.write(BACKUP_LIST_FILE, { mark: BACKUP_LIST_FILE }), { code: 'ERR_FS_EISDIR' });
  assert.deepEqual([files.hasStoredId, listKept(open(to)), open(to).id === id], [false, [], false]);
});
