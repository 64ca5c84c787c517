/** The option schema, and the artifacts that must agree with it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { OPTIONS_PAGE, updateOptionsPage } from '../../scripts/docs/options.js';
import { clusterOptions, readFlags } from '../../src/cli/args/cluster-options.js';
import { variableOf } from '../../src/cli/args/flag.js';
import { formatDefault, KUBERNETES_FLAGS, START_FLAGS } from '../../src/cli/args/start-flags.js';
import { startHelp } from '../../src/cli/start/help.js';
import { MEMBER_DEFAULTS } from '../../src/host/config/defaults.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../../src/host/config/schema.js';
import { resolveOptions } from '../../src/host/resolve-options.js';
import { packageRoot } from '../support/package-root.js';

const SPECS: OptionSpecs = { ...OPTIONS, ...TLS_OPTIONS };

test('docs/options.md matches the schema', () => {
  const page = readFileSync(OPTIONS_PAGE, 'utf8');
  assert.equal(page, updateOptionsPage(page), 'run npm run docs:options');
});

test('every option has TSDoc whose @default matches the schema', () => {
  const source = readFileSync(join(packageRoot, 'src/host/config/options.ts'), 'utf8');
  for (const [name, spec] of Object.entries(SPECS)) {
    const comment = new RegExp(`/\\*\\*((?:(?!\\*/).)*)\\*/\\n  readonly ${name}\\?`, 's').exec(source)?.[1];
    assert.ok(comment !== undefined, `${name} has no TSDoc`);
    const documented = /@default (.*)/.exec(comment)?.[1]?.replaceAll("'", '"').replaceAll('_', '');
    assert.equal(documented, JSON.stringify(spec.default), name);
  }
});

test('MEMBER_DEFAULTS equals the settings of a durable cluster with default options', () => {
  assert.deepEqual(resolveOptions({ dataDir: 'data' }).settings, MEMBER_DEFAULTS);
});

test('the default that the help shows parses to the default of the option, as a flag and as a variable', () => {
  for (const [name, spec] of Object.entries(OPTIONS as OptionSpecs)) {
    const text = formatDefault(spec);
    if (spec.flag === undefined || text === '' || name === 'ephemeral') continue;
    for (const values of [
      readFlags([`--${spec.flag}=${text}`], {}),
      readFlags([], { [variableOf(spec.flag)]: text }),
    ]) {
      assert.ok(values.has(spec.flag), name);
      assert.deepEqual(Reflect.get(clusterOptions(values, []), name), spec.commandDefault ?? spec.default, name);
    }
  }
});

test('resolveOptions accepts the bounds of each range and rejects the values beyond them', () => {
  for (const [name, { min, max, zeroMeansDefault }] of Object.entries(SPECS)) {
    if (min === undefined || !Number.isFinite(min)) continue;
    const resolve = (value: number) => resolveOptions({ backupDir: 'backups', [name]: value });
    // The election timeout also depends on the heartbeat interval.
    if (name !== 'electionTimeoutMs') for (const bound of [min, max ?? min]) resolve(bound);
    const below = zeroMeansDefault && min === 1 ? -1 : min - 1;
    for (const value of [below, max === undefined ? Number.POSITIVE_INFINITY : max + 1]) {
      assert.throws(() => resolve(value), { code: 'KVORUM_INVALID_OPTION', message: new RegExp(`^${name} must be`) });
    }
  }
});

test('--help names exactly the flags whose environment variable is ignored', () => {
  const environment = Object.fromEntries(Object.keys(START_FLAGS).map(flag => [variableOf(flag), '0']));
  const values = readFlags([], environment);
  const ignored = Object.keys(START_FLAGS)
    .filter(flag => !values.has(flag))
    .map(flag => `--${flag}`);
  const named = ['--port', '--lab', '--no-lab', '--help', '--help-all', '--version'];
  assert.deepEqual(
    ignored.toSorted(),
    [...named, ...Object.keys(KUBERNETES_FLAGS).map(flag => `--${flag}`)].toSorted(),
  );
  const exceptions = startHelp(false).split('except')[1] ?? '';
  assert.deepEqual(exceptions.match(/--[a-z-]+/g), named);
  assert.match(exceptions, /those\s+of\s+Kubernetes/);
});
