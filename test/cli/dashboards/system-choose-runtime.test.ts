/** The choice of a runtime on Windows, by imitation and with fake engines. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { chooseRuntime } from '../../../src/cli/dashboards/choose-runtime.js';
import { imitatePlatform, needsPosix } from '../../support/platform.js';
import { Machine } from './support.js';

const NEEDS_SHELL = needsPosix('runs shell scripts');
const WSL_KERNEL = '5.15.167.4-microsoft-standard-WSL2';
const PODMAN_IN_WSL = { host: { kernel: WSL_KERNEL } };

/** Installs an engine that prints `info`, and returns a function that chooses a runtime. */
function setUp(t: TestContext, program: string, info: object, runsContainersNatively = false) {
  imitatePlatform(t, { runsContainersNatively });
  const machine = new Machine(t);
  machine.write(`bin/${program}`, `#!/bin/sh\n[ $1 = info ] && echo '${JSON.stringify(info)}' || [ $1 = compose ]\n`);
  const { PATH } = process.env;
  process.env.PATH = machine.env.PATH;
  t.after(() => void Object.assign(process.env, { PATH }));
  const warnings: string[] = [];
  const print = { out: assert.fail, error: (text: string) => void warnings.push(text) };
  const choose = async (wanted?: string) => (await chooseRuntime(wanted, undefined, print)).description;
  return { machine, choose, warnings };
}

for (const [program, info] of [
  ['podman', PODMAN_IN_WSL],
  ['docker', { OperatingSystem: 'fedora', KernelVersion: WSL_KERNEL }],
] as const) {
  test(`chooseRuntime on Windows uses a ${program} engine in WSL only on request`, NEEDS_SHELL, async t => {
    const { machine, choose, warnings } = setUp(t, program, info);
    await assert.rejects(choose(), {
      code: 'KVORUM_UNSUPPORTED_ENVIRONMENT',
      message: new RegExp(`runs in WSL.*--runtime ${program}.*to install Prometheus`),
    });
    machine.write('bin/prometheus', '');
    assert.ok((await choose()).startsWith(machine.at('bin/prometheus')));
    assert.match(await choose(program), /with (Podman|Docker)$/);
    assert.match(warnings.join(''), /^kvorum: warning: .*runs in WSL.*--runtime binaries$/m);
  });
}

for (const [engine, program, info, isLinux] of [
  ['Docker Desktop in WSL', 'docker', { OperatingSystem: 'Docker Desktop', KernelVersion: WSL_KERNEL }, false],
  ['Podman in Hyper-V', 'podman', { host: { kernel: '6.12.7-200.fc41.x86_64' } }, false],
  ['Podman in WSL, from inside WSL,', 'podman', PODMAN_IN_WSL, true],
] as const) {
  test(`chooseRuntime prefers ${engine} to installed programs`, NEEDS_SHELL, async t => {
    const { machine, choose, warnings } = setUp(t, program, info, isLinux);
    machine.write('bin/prometheus', '');
    assert.match(await choose(), /with (Podman|Docker)$/);
    assert.deepEqual(warnings, []);
  });
}
