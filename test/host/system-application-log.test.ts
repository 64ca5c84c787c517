/** The option `logger`. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { type ClusterOptions, startCluster } from 'kvorum';
import pino, { type LoggerOptions } from 'pino';
import { followerOf, startTestCluster, withTestDefaults } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { eventually } from '../support/wait.js';

function createLogger(options: LoggerOptions = {}) {
  const records: Record<string, unknown>[] = [];
  const calls: string[] = [];
  const destination = {
    write: (line: string) => void records.push(JSON.parse(line)),
    flush: () => void calls.push('flush'),
    end: () => void calls.push('end'),
  };
  return { logger: pino(options, destination), records, calls };
}

test("the records of the host, the members and a fork have the logger's format and bindings", async () => {
  const { logger, records, calls } = createLogger({ messageKey: 'text', base: { service: 'shop' } });
  const child = logger.child({ component: 'etcd' });
  const before = Object.getOwnPropertyDescriptors(child);
  await using cluster = await startCluster(withTestDefaults({ logger: child }));
  await eventually(() => records.some(({ text, member }) => text === 'became leader' && member !== undefined));
  await (await cluster.fork()).close();
  await cluster.close();
  assert.equal(records.filter(({ text }) => text === 'closed').length, 2);
  for (const { service, component, level, time, ts } of records) {
    assert.deepEqual(
      [service, component, typeof level, typeof time, ts],
      ['shop', 'etcd', 'number', 'number', undefined],
    );
  }
  assert.deepEqual(Object.getOwnPropertyDescriptors(child), before);
  assert.deepEqual(calls, []);
});

test("the logger's level applies, also after the application has changed it", async () => {
  const { logger, records } = createLogger({ level: 'error' });
  await using cluster = await startCluster({ members: 1, logger });
  assert.equal(records.length, 0);
  logger.level = 'info';
  await cluster.close();
  assert.equal(records.at(-1)?.msg, 'closed');
});

test("logLevel and cluster.logger.level replace the logger's level for the cluster only", async () => {
  for (const [own, logLevel, isLogged] of [
    ['silent', 'info', true],
    ['debug', 'silent', false],
    ['debug', 'panic', false],
  ] as const) {
    const { logger, records } = createLogger({ level: own });
    const cluster = await startCluster({ members: 1, logger, logLevel });
    await cluster.close();
    const ofMember = records.some(({ member }) => member === 'm1');
    assert.deepEqual([records.length > 0, ofMember], [isLogged, isLogged], logLevel);
    cluster.logger.level = 'warn';
    cluster.logger.warn('of the user');
    assert.deepEqual([logger.level, records.at(-1)?.msg], [own, 'of the user']);
  }
});

test("a logLevel that equals the logger's level at the start outlasts a change of that level", async () => {
  const { logger, records } = createLogger({ level: 'warn' });
  await using cluster = await startCluster({ members: 1, logger, logLevel: 'warn' });
  logger.level = 'debug';
  await cluster.member('m1').kill();
  await cluster.member('m1').start();
  logger.level = 'silent';
  cluster.logger.warn('of the user');
  await cluster.close();
  assert.ok(records.some(({ msg }) => msg === 'of the user'));
  assert.deepEqual([...new Set(records.map(({ level }) => level))], [logger.levels.values.warn]);
});

test('a logger that throws stops no member, and causes one warning', async t => {
  const fail = (): never => {
    throw new Error('broken');
  };
  const loggers = [
    pino({}, { write: fail }),
    pino({ hooks: { logMethod: fail } }, { write: () => {} }),
    { debug: fail, info: fail, warn: fail, error: fail, fatal: fail, child: fail },
  ];
  const emitWarning = t.mock.method(process, 'emitWarning', () => {});
  for (const logger of loggers) {
    emitWarning.mock.resetCalls();
    const cluster = await startTestCluster(t, { logger, logLevel: 'debug' });
    const follower = followerOf(cluster);
    await follower.kill();
    await follower.start();
    await cluster.moveLeader(follower);
    await cluster.client().put('key', 'value');
    assert.equal((await cluster.client({ member: follower }).get('key'))?.value, 'value');
    assert.ok(cluster.members.every(({ running }) => running));
    await cluster.close();
    assert.deepEqual(
      emitWarning.mock.calls.map(call => call.arguments[1]),
      [{ code: 'KVORUM_LOGGER_FAILED' }],
    );
  }
});

test('a logger next to logFormat or logOutputs, and a value that is no pino logger, are rejected', async () => {
  const { logger } = createLogger();
  const cases: [options: object, message: RegExp][] = [
    [{ logger, logFormat: 'json' }, /logger and logFormat/],
    [{ logger, logOutputs: ['default'] }, /logger and logOutputs/],
    [{ logger: console }, /no method child/],
    [{ logger: pino }, /a pino logger, not a function/],
    [{ logger: true }, /a pino logger, not a boolean/],
  ];
  for (const [options, message] of cases) {
    await assert.rejects(startCluster(options as ClusterOptions), { code: 'KVORUM_INVALID_OPTION', message });
  }
});

test('no later record has the context of a request that has started the cluster or one of its parts', async () => {
  const storage = new AsyncLocalStorage<string>();
  const { logger, records } = createLogger({ mixin: () => ({ request: storage.getStore() }) });
  await using cluster = await storage.run('start', () => startCluster(withTestDefaults({ logger, members: 1 })));
  await cluster.member('m1').kill();
  await storage.run('restart', () => cluster.member('m1').start());
  await storage.run('add', () => cluster.addMember({ learner: true }));
  await using fork = await storage.run('fork', () => cluster.fork());
  records.length = 0;
  await cluster.removeMember('m2');
  await Promise.all([fork.close(), cluster.close()]);
  assert.deepEqual(new Set(records.map(({ member }) => member)), new Set([undefined, 'm1', 'm2']));
  assert.deepEqual(
    records.filter(({ request }) => request !== undefined),
    [],
  );
});

test('a cluster has no context of the request that has loaded the package', async () => {
  const script = `
    import { AsyncLocalStorage } from 'node:async_hooks';
    import { pino } from 'pino';
    const storage = new AsyncLocalStorage();
    const logger = pino({ mixin: () => ({ request: storage.getStore() }) });
    const cluster = await storage.run('first', async () => (await import('kvorum')).startCluster({ logger, members: 1 }));
    await cluster.close();`;
  const output = await readOutput(process.execPath, ['--input-type=module', '-e', script], { cwd: packageRoot });
  assert.match(output, /became leader/);
  assert.doesNotMatch(output, /"request"/);
});
