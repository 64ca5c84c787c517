/**
 * Runs the `not-run=session` commands of docs/kubernetes-storage.md in one shell. The output of a block must contain
 * the lines of the text block that follows it, in their order. `…` stands for any text.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { pages } from './pages.js';
import { Sandbox } from './sandbox.js';

const SEPARATOR = '== next block ==';
/** After a failed command, a background job would keep the shell's output open. */
const PROLOGUE = `exec 2>&1; trap 'code=$?; trap "" TERM; kill 0; exit $code' EXIT`;

const blocks = pages.find(({ path }) => path === 'docs/kubernetes-storage.md')?.blocks ?? [];

function toPattern(line: string): RegExp {
  const escaped = line.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  // The widths of kubectl's columns depend on their content.
  return new RegExp(`^${escaped.replace(/(?<=\S) +/g, ' +').replaceAll('…', '.*')}$`);
}

test('the shell session of the Kubernetes guide runs as written', NEEDS_KUBERNETES, async () => {
  const sandbox = await Sandbox.open();
  const directory = sandbox.checkout();
  const commands = blocks.filter(({ settings }) => settings.get('not-run') === 'session');
  assert.ok(commands.length > 0);
  const script = [PROLOGUE, ...commands.map(({ text }) => `${text}echo '${SEPARATOR}'`)].join('\n');
  const { code, output } = await sandbox.run(['/bin/sh', '-ec', script], directory, {
    ...KUBERNETES_ENVIRONMENT,
    PATH: `${KUBERNETES_BINARIES}:${process.env.PATH}`,
    KUBECACHEDIR: directory,
    ETCD_LISTEN_CLIENT_URLS: (await freePorts(3)).map(port => `http://127.0.0.1:${port}`).join(),
    ETCDCTL_COMMAND_TIMEOUT: '5m',
    ETCDCTL_DIAL_TIMEOUT: '5m',
  });
  assert.equal(code, 0, output);

  const outputs = output.split(SEPARATOR);
  for (const [at, command] of commands.entries()) {
    const expected = blocks[blocks.indexOf(command) + 1];
    if (expected?.language !== 'text') continue;
    let lines = (outputs[at] as string).split('\n');
    for (const line of expected.text.split('\n').filter(each => !['', '…'].includes(each.trim()))) {
      const found = lines.findIndex(printed => toPattern(line).test(printed));
      assert.ok(found >= 0, `${command.location} should print "${line}", but prints:\n${outputs[at]}`);
      lines = lines.slice(found + 1);
    }
  }
});
