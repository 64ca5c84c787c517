/** `kvorum dashboards --scrape` without a Prometheus: the flag, the jobs in the files of `--out`, and the relay. */
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import { httpGet } from '../../../src/cli/connect/http.js';
import { assumeMembers } from '../../../src/cli/dashboards/discovery.js';
import { readUserJobs, writeDashboardFiles } from '../../../src/cli/dashboards/files.js';
import { addUserJobs, describeJob } from '../../../src/cli/dashboards/jobs.js';
import { Relay } from '../../../src/cli/dashboards/relay.js';
import { connectServers } from '../../../src/cli/dashboards/runtime.js';
import { parseServiceTargets } from '../../../src/cli/dashboards/services.js';
import { DATA_SOURCE, PROMETHEUS_CONFIG, readTemplates } from '../../../src/cli/dashboards/templates.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { temporaryDirectory } from '../../support/directory.js';
import { startService } from './support.js';

/** It is only named in files, and never called. */
const CLUSTER = assumeMembers({ endpoints: ['127.0.0.1:2379'] });
const OWN_JOB = `
  # Mine.
  - job_name: mine
    honor_labels: yes
    sample_limit: 1000
    basic_auth: { username: me, password: 007 }
    static_configs:
      - targets:
          - old:1
`;

function createOutput(t: TestContext) {
  const directory = temporaryDirectory(t);
  const path = join(directory, PROMETHEUS_CONFIG);
  const write = async (targets: readonly string[] = [], overwrite = false): Promise<string[]> =>
    (await writeDashboardFiles(directory, CLUSTER, parseServiceTargets(targets), {}, overwrite)).jobs.map(describeJob);
  return { directory, path, write, read: () => readFileSync(path, 'utf8') };
}

test('--scrape accepts names, IPv4, IPv6 and paths, and ignores a repeated target', () => {
  assert.deepEqual(parseServiceTargets(['a=db_1:1', 'a=db_1:1/metrics', 'ü.1=[::1]:65535/', 'b=127.0.0.1:80/x=y']), [
    { name: 'a', address: 'db_1:1', path: '/metrics' },
    { name: 'ü.1', address: '[::1]:65535', path: '/' },
    { name: 'b', address: '127.0.0.1:80', path: '/x=y' },
  ]);
  assert.equal(parseServiceTargets([`${'n'.repeat(64)}=h:1/${'p'.repeat(255)}`]).length, 1);
});

test('--scrape rejects an invalid target with one line that has the remedy', () => {
  for (const [remedy, ...texts] of [
    ['write NAME=HOST:PORT', '', 'h:1'],
    ['the name must be', '=h:1', 'a\nb=h:1', 'a: b=h:1', `${'n'.repeat(65)}=h:1`],
    ['choose another name', 'etcd=h:1', 'my-etcd-app=h:1'],
    ['only HTTP', 'a=https://h:1'],
    ['the address must be', 'a=', 'a=h', 'a=:1', 'a=http://h:1', 'a=::1:80', 'a=[h]:1', 'a=u@h:1', 'a=h:1,h:2'],
    ['the port must be', 'a=h:0', 'a=h:65536'],
    ['the host must be', 'a=1.2.3.256:1', 'a=[1::2::3]:1'],
    ['the path must have', 'a=h:1/m?x', 'a=h:1/#', 'a=h:1/%20', 'a=h:1/a\nb', `a=h:1/${'p'.repeat(256)}`],
  ]) {
    const message = new RegExp(`^invalid --scrape ".*": .*${remedy}.*$`);
    for (const text of texts)
      assert.throws(() => parseServiceTargets([text]), { code: 'KVORUM_INVALID_OPTION', message });
  }
});

test('--scrape takes 100 targets, and rejects 101', () => {
  const texts = Array.from({ length: 101 }, (_, at) => `a=h:${at + 1}`);
  assert.equal(parseServiceTargets(texts.slice(1)).length, 100);
  assert.throws(() => parseServiceTargets(texts), /limited to 100 targets/);
});

test('dashboards --out writes the name and the path of --scrape as text, in YAML 1.1 and 1.2', async t => {
  const { write, read } = createOutput(t);
  const names = ['no', 'null', '1.0', '007', '-'];
  const targets = names.map(name => `${name}=[::1]:1/'"{a}:*&$b`);
  await write(targets);
  await write(targets);
  for (const version of ['1.1', '1.2'] as const) {
    const [, ...jobs] = parse(read(), { version }).scrape_configs as { job_name: string; static_configs: object }[];
    assert.deepEqual(
      jobs.map(job => [job.job_name, job.static_configs]),
      names.map(name => [name, [{ targets: ['[::1]:1'], labels: { __metrics_path__: `/'"{a}:*&$b` } }]]),
    );
  }
});

test('dashboards --out keeps the jobs of earlier runs, and --scrape replaces the targets of its job', async t => {
  const { write } = createOutput(t);
  assert.deepEqual(await write(['a=h:1', 'b=h:2', 'a=h:3']), ['a (h:1, h:3)', 'b (h:2)']);
  assert.deepEqual(await write(), ['a (h:1, h:3)', 'b (h:2)']);
  assert.deepEqual(await write(['c=h:4', 'a=h:5']), ['a (h:5)', 'b (h:2)', 'c (h:4)']);
});

test("dashboards --out keeps the user's own job as it is written, also with --overwrite and with new targets", async t => {
  const { path, write, read } = createOutput(t);
  await write();
  appendFileSync(path, OWN_JOB);
  const edited = read();
  await write();
  assert.equal(read(), edited);

  writeFileSync(path, edited.replace('evaluation_interval: 1s', 'evaluation_interval: 2s'));
  await assert.rejects(write(), { code: 'KVORUM_FILE_EXISTS' });
  await write([], true);
  assert.equal(read(), edited);

  assert.deepEqual(await write(['mine=new:1']), ['mine (new:1)']);
  assert.ok(read().startsWith(edited.replace('old:1', 'new:1')));
});

test('dashboards --out names the line of a syntax error in prometheus.yml, and leaves the file', async t => {
  const { path, write, read } = createOutput(t);
  await write();
  appendFileSync(path, '  - job_name: [mine\n');
  const edited = read();
  await assert.rejects(write(), {
    code: 'KVORUM_FILE_EXISTS',
    message: /^cannot read .* line \d+.*; correct the file.*$/,
  });
  assert.equal(read(), edited);
});

test('dashboards --up relays only the jobs with static HTTP targets, and allows for their scrape intervals', async t => {
  const { directory, path, write } = createOutput(t);
  await write(['a=h:1']);
  const settings = [
    'scrape_interval: 5s',
    'scheme: https',
    'dns_sd_configs: []',
    'relabel_configs: []',
    'proxy_url: p',
  ];
  appendFileSync(path, settings.map((setting, at) => `  - { job_name: j${at}, ${setting} }\n`).join(''));
  const texts = readTemplates();
  addUserJobs(texts, readUserJobs(directory), []);
  connectServers(texts, 'relay:1', 'prometheus:2');
  assert.deepEqual(
    parse(texts.get(PROMETHEUS_CONFIG) as string).scrape_configs.map((job: { proxy_url?: string }) => job.proxy_url),
    [undefined, 'http://relay:1', 'http://relay:1', undefined, undefined, undefined, 'p'],
  );
  assert.match(texts.get(DATA_SOURCE) as string, /timeInterval: 5s/);
});

test('the relay forwards a request to a configured service, and to no other address', async t => {
  const pages = { '/metrics': 'orders_total 1\n' };
  const [service, other] = await Promise.all([startService(t, pages), startService(t, pages)]);
  const lines: string[] = [];
  const relay = new Relay(
    async () => CLUSTER,
    [service],
    line => lines.push(line),
  );
  const [port] = (await freePorts(1)) as [number];
  await relay.listen(port);
  t.after(() => relay.close());
  const get = (path: string) => httpGet({ host: '127.0.0.1', port, path }, false);
  assert.equal(await get(`http://${service}/metrics`), 'orders_total 1\n');
  await assert.rejects(get(`http://${other}/metrics`), /404/);
  for (let count = 0; count < 2; count++) await assert.rejects(get(`http://${service}/missing?token=secret`), /404/);
  assert.deepEqual(lines, [`cannot scrape http://${service}/missing: HTTP status 404`]);
});
