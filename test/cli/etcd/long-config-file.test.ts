/** Configuration files in unusual YAML mean to kvorum what they mean to a real etcd, which logs its settings. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { readConfigFile } from '../../../src/cli/etcd/config-file.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { environmentWithout } from '../../support/server-process.js';

const KEYS = ['name', 'quota-backend-bytes', 'snapshot-count', 'pre-vote'];
const plain = (quota: string, count: string, preVote: string) =>
  `name: a\nquota-backend-bytes: ${quota}\nsnapshot-count: ${count}\npre-vote: ${preVote}\n`;
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le');

/** The settings, and the encoding of the whole file. */
const FILES: readonly (readonly [string, (text: string) => string | Buffer])[] = [
  [plain('4.294967296e+09', '10_000', 'no'), text => `---\n${text}---\n`],
  [plain('1e9', '0x1F', 'Off'), text => text.replaceAll('\n', '\r')],
  [plain('+100000000', '017', 'Y'), utf16],
  [plain('1.e9', '0o17', 'yes'), text => utf16(text).swap16()],
  [plain('0b111111111111111111111111111', '09', 'n'), text => `${text.replace('name', 'Name')}---\nname: b\n---\n{{`],
  [`x: &x {name: b, snapshot-count: 5}\n${plain('1e9', '7', 'ON')}<<: [{name: c}, *x]\n`, text => text],
  [`<<: {name: b}\n${plain('1e9', '7', 'N')}`, text => text.replaceAll('\n', '\u0085')],
];

/** Runs etcd until it has logged its settings. */
async function settingsOfEtcd(etcd: string, file: string, cwd: string): Promise<Record<string, unknown>> {
  const child = spawn(etcd, ['--config-file', file], {
    cwd,
    env: environmentWithout('ETCD_'),
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(child, 'exit');
  let last = '';
  for await (last of createInterface({ input: child.stderr })) if (last.includes('starting an etcd server')) break;
  child.kill('SIGKILL');
  await exited;
  assert.match(last, /starting an etcd server/);
  return JSON.parse(last);
}

test("readConfigFile reads etcd's YAML as etcd does", async t => {
  const binaries = await requireEtcd(t, '3.5');
  if (binaries === undefined) return;
  const path = temporaryDirectory(t);
  const [peer, client] = (await freePorts(2)).map(port => `http://127.0.0.1:${port}`);
  const urls = `listen-peer-urls: ${peer}\nlisten-client-urls: ${client}\nadvertise-client-urls: ${client}\n`;
  for (const [at, [settings, encode]] of FILES.entries()) {
    const file = join(path, `${at}.yaml`);
    await writeFile(file, encode(`data-dir: data-${at}\n${urls}${settings}`));
    const expected = await settingsOfEtcd(binaries.server, file, path);
    const { values } = readConfigFile(file);
    assert.deepEqual(
      KEYS.map(key => values.get(key)),
      KEYS.map(key => String(expected[key])),
      settings,
    );
  }
});
