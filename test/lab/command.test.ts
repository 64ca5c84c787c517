/** The output and error messages of `kvorum lab`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { labCommand } from '../../src/cli/lab.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';

const cluster = await Cluster.start({ members: 1 });
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

/** Runs `kvorum lab` and returns its output. */
async function run(url: string, ...args: readonly string[]): Promise<string> {
  let printed = '';
  const out = (text: string): void => {
    printed += text;
  };
  assert.equal(await labCommand([...args, '--lab', url], { out, error: out }), 0);
  return printed;
}

test('lab accepts both the browser URL and the KVORUM_LAB URL', async () => {
  for (const url of [lab.url, lab.variable]) {
    assert.match(await run(url, 'heal'), /"verb":"heal"/);
    assert.match(await run(url, 'leader', '--timeout', '5s'), /"leader": "m1"/);
  }
});

test('lab accepts mend as an alias of reconnect, but lists only reconnect', async () => {
  for (const name of ['reconnect', 'mend']) await assert.rejects(run(lab.url, name, 'm1', 'm9'), /unknown member m9/);
  const help = await run(lab.url, '--help-all');
  assert.match(help, /reconnect MEMBER MEMBER/);
  assert.doesNotMatch(help, /mend/);
});

test('lab rejects invalid arguments with a message and leaves the cluster unchanged', async () => {
  const cases: readonly (readonly [args: readonly string[], message: RegExp])[] = [
    [['kill', 'm1', '--one-way'], /^kvorum lab kill has no flag --one-way; see kvorum lab --help$/],
    [['kill'], /^usage: kvorum lab kill MEMBER$/],
    [['kil', 'm1'], /did you mean kill/],
    [['leader', '--timeout', 'soon'], /^--timeout must be a non-negative integer number of milliseconds, got soon$/],
    [['kill', 'm9'], /^unknown member m9; available members: m1$/],
  ];
  for (const [args, message] of cases) await assert.rejects(run(lab.url, ...args), { name: 'StartError', message });
  assert.equal(cluster.members[0]?.running, true);
});

test('lab reports a URL that does not point to a lab server', async t => {
  const other = createServer((_, response) => response.end('<h1>Elsewhere</h1>'));
  await once(other.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
  t.after(() => other.close());
  await assert.rejects(run(`${url}/#%`, 'state'), /^StartError: the server at http:\S+ is not a lab; set KVORUM_LAB/);
  await assert.rejects(run(url, 'state'), /^StartError: invalid lab URL/);
});
