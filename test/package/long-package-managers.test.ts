/** The installation guide with the package managers other than npm. */
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';
import { followGuide, guide, type Manager, registry } from './installation-guide.js';

const directory = temporaryDirectory();

const MANAGERS: readonly Manager[] = [
  {
    name: 'pnpm',
    source: ['pnpm@12.30.1', 'bin/pnpm.mjs'],
    variables: {
      pnpm_config_registry: registry,
      pnpm_config_store_dir: join(directory, 'pnpm-store'),
      pnpm_config_cache_dir: join(directory, 'pnpm-cache'),
      pnpm_config_update_notifier: 'false',
    },
    files: { 'pnpm-workspace.yaml': guide.blocks.find(({ text }) => text.startsWith('allowBuilds'))?.text ?? '' },
  },
  {
    name: 'Yarn 1',
    source: ['yarn@1.22.22', 'bin/yarn.js'],
    variables: {
      YARN_REGISTRY: registry,
      YARN_CACHE_FOLDER: join(directory, 'yarn-1-cache'),
      YARN_DISABLE_SELF_UPDATE_CHECK: 'true',
    },
  },
  {
    name: 'Yarn 4',
    source: ['@yarnpkg/cli-dist@4.19.0', 'bin/yarn.js'],
    variables: {
      YARN_NPM_REGISTRY_SERVER: registry,
      YARN_GLOBAL_FOLDER: join(directory, 'yarn-4-cache'),
      YARN_ENABLE_TELEMETRY: 'false',
    },
  },
];

for (const manager of MANAGERS) {
  test(`${manager.name}: the documented steps work, and SIGTERM stops its server`, async t =>
    void (await followGuide(t, manager)));
}
