/**
 * `etcdctl watch` survives killed leaders and server restarts, with and without a login, on kvorum as on a real etcd.
 */
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM, startCommand } from '../support/command.js';
import { ControlSession } from '../support/control-session.js';
import type { Family } from '../support/differential.js';
import { temporaryDirectory } from '../support/directory.js';
import { findEtcd, requireEtcd } from '../support/etcd.js';
import { startSubject } from '../support/subject.js';
import { eventually } from '../support/wait.js';

const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];

/** Runs commands and watches with one etcdctl binary. */
class Etcdctl {
  readonly #program: string;
  readonly #endpoints: readonly string[];
  /** The flags of every command. A command that times out on a dead member is retried. */
  flags: readonly string[] = ['--command-timeout=10s'];

  constructor(program: string, endpoints: readonly string[]) {
    this.#program = program;
    this.#endpoints = endpoints;
  }

  /** Retries a command until it succeeds, and returns its output. */
  async run(...flags: string[]): Promise<string> {
    const attempt = () => this.#session(this.#endpoints, flags).ended();
    return (await eventually(attempt, ({ code }) => code === 0)).stdout;
  }

  /** Watches a key from revision 1, starting at the endpoint with index `first`. */
  watch(first: number): ControlSession {
    const endpoints = [...this.#endpoints.slice(first), ...this.#endpoints.slice(0, first)];
    return this.#session(endpoints, ['watch', 'key', '--rev=1']);
  }

  async leader(): Promise<number> {
    return this.#endpoints.indexOf(await eventually(() => this.#findLeaderEndpoint()));
  }

  async #findLeaderEndpoint(): Promise<string | undefined> {
    const status = (await this.run('endpoint', 'status', '-w', 'json')).replaceAll(/:(\d{13,})\b/g, ':"$1"');
    const members = JSON.parse(status) as {
      Endpoint: string;
      Status: { header: { member_id: string }; leader: string };
    }[];
    return members.find(({ Status }) => Status.leader === Status.header.member_id)?.Endpoint;
  }

  #session(endpoints: readonly string[], flags: readonly string[]): ControlSession {
    return new ControlSession(this.#program, endpoints.join(','), [...this.flags, ...flags], null);
  }
}

async function endAll(watches: readonly ControlSession[]): Promise<void> {
  await Promise.all(watches.map(watch => watch.end('SIGKILL')));
}

for (const family of FAMILIES) {
  test(`${family}: every etcdctl watch continues after the leader is killed`, async t => {
    if ((await requireEtcd(t)) === undefined) return;
    const cluster = await startSubject(family, { members: 3, kvorumFlags: ['--lab'] });
    t.after(() => cluster.stop());
    const control = new Etcdctl((await findEtcd())!.control, cluster.endpoints);
    const watches = [0, 1, 2, 0, 1, 2].map(first => control.watch(first));
    t.after(() => endAll(watches));
    await control.run('put', 'key', 'value-0');
    for (const watch of watches) await watch.shows(/value-0/);
    for (const round of [1, 2]) {
      const leader = await control.leader();
      await cluster.kill(leader);
      await control.run('put', 'key', `value-${round}`);
      for (const watch of watches) await watch.shows(new RegExp(`value-${round}`));
      await cluster.restart(leader);
    }
  });

  test(`${family}: every authenticated etcdctl watch continues after a server restart`, async t => {
    if ((await requireEtcd(t)) === undefined) return;
    const server = await startRestartableServer(t, family);
    const control = new Etcdctl((await findEtcd())!.control, [server.endpoint]);
    await control.run('user', 'add', 'root:secret');
    await control.run('user', 'grant-role', 'root', 'root');
    await control.run('role', 'add', 'reader');
    await control.run('auth', 'enable');
    control.flags = [...control.flags, '--user=root:secret'];
    await control.run('put', 'key', 'value-0');
    const watches = Array.from({ length: 6 }, () => control.watch(0));
    t.after(() => endAll(watches));
    for (const watch of watches) await watch.shows(/value-0/);
    for (const [round, signal] of (['SIGTERM', 'SIGKILL', 'SIGTERM'] as const).entries()) {
      await server.restart(signal);
      await control.run('put', 'key', `value-${round + 1}`);
      for (const watch of watches) await watch.shows(new RegExp(`value-${round + 1}`));
    }
  });
}

/** Starts a single-member server that can be restarted with its data and port. Does not wait until it is ready. */
async function startRestartableServer(t: TestContext, family: Family) {
  const [clients, peers] = (await freePorts(2)).map(port => `http://127.0.0.1:${port}`) as [string, string];
  const data = ['--data-dir', join(temporaryDirectory(t), 'data'), '--bcrypt-cost=4', '--listen-client-urls', clients];
  const [program, flags] =
    family === 'kvorum'
      ? [process.execPath, [KVORUM, ...data]]
      : [
          (await findEtcd())!.server,
          [
            ...data,
            '--advertise-client-urls',
            clients,
            '--listen-peer-urls',
            peers,
            '--initial-advertise-peer-urls',
            peers,
            '--initial-cluster',
            `default=${peers}`,
          ],
        ];
  let server = startCommand(t, program, flags);
  return {
    endpoint: clients.replace('http://', ''),
    restart: async (signal: NodeJS.Signals) => {
      await server.stop(signal);
      server = startCommand(t, program, flags);
    },
  };
}
