/**
 * A jest environment with the globals of {@link "kvorum/testing/jest" | kvorum/testing/jest}. Select it with
 * `testEnvironment: 'kvorum/testing/jest-environment'`, which leaves `preset` free for ts-jest and others. It takes the
 * options of the cluster from `testEnvironmentOptions`.
 *
 * @module kvorum/testing/jest-environment
 */
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { argumentError } from '../base/errors.js';
import { FILE_OPTIONS_KEY, type FileOptions } from './jest-options.js';
import type { KubernetesFixtureOptions } from './types.js';

/** The parts of jest's configuration that the environment reads. */
export interface Config {
  readonly projectConfig: {
    readonly rootDir: string;
    readonly runner: string;
    readonly setupFilesAfterEnv: string[];
    readonly testEnvironmentOptions: Readonly<Record<string, unknown>>;
  };
}

/** The parts of a jest environment that kvorum uses. */
export interface Environment {
  readonly global: object;
  /** Ends the environment after a test file. */
  teardown(): Promise<void>;
}

type EnvironmentClass = new (config: Config, context: unknown) => Environment;

const SETUP_FILE = join(dirname(fileURLToPath(import.meta.url)), 'jest-setup.js');
/** The options of jest-environment-node and jest-environment-jsdom. */
const BASE_OPTIONS = new Set(['customExportConditions', 'globalsCleanup', 'html', 'url', 'userAgent']);
/** The options of a cluster that have methods. */
const APPLICATION_OBJECTS = ['logger', 'metricsRegistry'];

/**
 * Creates the environment of one test file. jest calls this function with `new`.
 *
 * @param config - jest's configuration.
 * @param context - jest's context, which is passed on to the base environment.
 * @returns The base environment, by default jest-environment-node, with kvorum's setup file.
 */
export default function KvorumEnvironment(config: Config, context: unknown): Environment {
  // The base class depends on the configuration, so it cannot be extended statically.
  const { rootDir, setupFilesAfterEnv, testEnvironmentOptions } = config.projectConfig;
  const { baseEnvironment = 'node', baseOptions, setup, kubernetes, ...rest } = testEnvironmentOptions;
  const entries = Object.entries(rest);
  const cluster = resolveKeysPath(Object.fromEntries(entries.filter(([name]) => !BASE_OPTIONS.has(name))), rootDir);
  const unsupported = APPLICATION_OBJECTS.find(name => (rest[name] ?? Object(kubernetes).cluster?.[name]) != null);
  if (unsupported !== undefined) {
    const reason = 'because jest cannot pass its methods to a worker';
    throw invalidOption(`${unsupported} is not supported, ${reason}; start the cluster in the test file`);
  }
  const options: FileOptions = {
    cluster: { ...cluster, ...(kubernetes !== undefined && { kubernetes: resolveKubernetes(kubernetes, rootDir) }) },
    setupPath: resolveSetup('setup', setup, rootDir),
    kubernetesSetupPath: resolveSetup('kubernetes.setup', Object(kubernetes).setup, rootDir),
  };
  const forBase = { ...Object.fromEntries(entries.filter(([name]) => BASE_OPTIONS.has(name))), ...(baseOptions ?? {}) };
  const Base = loadBase(baseEnvironment, config);
  const projectConfig = { ...config.projectConfig, testEnvironmentOptions: forBase };
  const environment = new Base({ ...config, projectConfig }, context);
  Object.defineProperty(environment.global, FILE_OPTIONS_KEY, { value: options });
  if (setupFilesAfterEnv.includes(SETUP_FILE)) return environment;
  setupFilesAfterEnv.unshift(SETUP_FILE);
  const teardown = environment.teardown.bind(environment);
  environment.teardown = () => {
    // The next file may have another environment, and the configuration is part of jest's cache keys.
    setupFilesAfterEnv.splice(setupFilesAfterEnv.indexOf(SETUP_FILE), 1);
    return teardown();
  };
  return environment;
}

/** Resolves the paths in the option against `rootDir`, and omits `setup`. The fixture rejects invalid values. */
function resolveKubernetes(option: unknown, rootDir: string): KubernetesFixtureOptions {
  if (typeof option !== 'object' || option === null || Array.isArray(option)) return option as KubernetesFixtureOptions;
  const { setup: _setup, ...given } = option as KubernetesFixtureOptions;
  const rest = given.cluster ? { ...given, cluster: resolveKeysPath(given.cluster, rootDir) } : given;
  if (!Array.isArray(rest.manifests)) return rest;
  return {
    ...rest,
    manifests: rest.manifests.map(path => (typeof path === 'string' ? resolvePath(path, rootDir) : path)),
  };
}

function resolveKeysPath<Options extends { readonly initialKeys?: unknown }>(
  options: Options,
  rootDir: string,
): Options {
  const { initialKeys } = options;
  return typeof initialKeys === 'string' ? { ...options, initialKeys: resolvePath(initialKeys, rootDir) } : options;
}

function resolvePath(path: string, rootDir: string): string {
  return resolve(rootDir, path.replace(/^<rootDir>/, '.'));
}

function resolveSetup(name: string, setup: unknown, rootDir: string): string | undefined {
  if (setup === undefined) return undefined;
  if (typeof setup !== 'string') {
    const reason = 'because jest cannot pass a function to its workers';
    throw invalidOption(`${name} must be the path of a module, ${reason}; for example './test/seed.js'`);
  }
  const path = resolvePath(setup, rootDir);
  const resolved = tryResolve(path, path);
  if (resolved === undefined) throw invalidOption(`${name}: cannot find ${path}; include the file extension`);
  return resolved;
}

function loadBase(name: unknown, { projectConfig: { rootDir, runner } }: Config): EnvironmentClass {
  const id = String(name).replace(/^<rootDir>/, '.');
  // jest-runner depends on jest-environment-node, which the project itself cannot resolve under pnpm.
  const parents = id === 'node' ? [runner, join(rootDir, 'package.json')] : [join(rootDir, 'package.json')];
  const paths = [`jest-environment-${id}`, id].flatMap(candidate => parents.map(at => tryResolve(candidate, at)));
  const path = paths.find(each => each !== undefined);
  const loaded = path === undefined ? undefined : createRequire(path)(path);
  const Base: unknown = loaded?.default ?? loaded;
  if (typeof Base === 'function' && 'teardown' in (Base.prototype ?? {})) return Base as EnvironmentClass;
  throw invalidOption(`baseEnvironment: cannot find the jest environment ${id}; install jest-environment-${id}`);
}

function tryResolve(id: string, parent: string): string | undefined {
  try {
    return createRequire(parent).resolve(id);
  } catch {
    return undefined;
  }
}

function invalidOption(message: string): TypeError {
  return argumentError('KVORUM_INVALID_OPTION', `testEnvironmentOptions.${message}`);
}
