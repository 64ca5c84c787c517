/**
 * Installs the real peers: the programs that the interoperability tests and the benchmarks run against.
 *
 *     npm run peers [-- --skip-soak]
 *
 * | What                                      | From                     | Into                           |
 * | ----------------------------------------- | ------------------------ | ------------------------------ |
 * | etcd 3.4, h2load, Prometheus, Chromium, … | apt, as root or via sudo | the system                     |
 * | etcd 3.7, etcdctl, etcdutl, the Go client | Go, by peers/go.mod      | node_modules/.cache/etcd       |
 * | kvorum-go-load, from bench/go-load.go     | Go, by peers/go.mod      | node_modules/.cache/etcd       |
 * | controller-runtime                        | Go, by the Go operator   | Go's build cache               |
 * | Python clients, pytest, Ruff and mypy     | pip, by peers/*.txt      | node_modules/.cache/python     |
 * | nginx                                     | apt, only unpacked       | node_modules/.cache/nginx      |
 * | Node.js 26, the current LTS               | micromamba (conda-forge) | node_modules/.cache/node26     |
 * | Docker Compose, without an engine         | micromamba (conda-forge) | node_modules/.cache/compose    |
 * | actionlint                                | micromamba (conda-forge) | node_modules/.cache/actionlint |
 * | Kubernetes: its control plane and kubectl | micromamba (conda-forge) | node_modules/.cache/kubernetes |
 *
 * Skips what is already installed. Attempts every step, and exits with code 1 if any of them failed. `npm ci` deletes
 * node_modules/.cache, so run this script after it. `--skip-soak` omits controller-runtime, which takes minutes to
 * compile and which only soak-only tests need.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const CACHE = join(ROOT, 'node_modules', '.cache');
const MANIFESTS = join(ROOT, 'scripts', 'peers');
const APT = [...(process.getuid?.() === 0 ? [] : ['sudo']), 'env', 'DEBIAN_FRONTEND=noninteractive', 'apt-get'];

/** Each group is installed unless all of its shell `checks` succeed. */
const DEBIAN_GROUPS = [
  {
    checks: [
      'command -v etcd',
      'command -v etcdctl',
      'command -v h2load',
      'command -v promtool',
      'command -v gcc',
      'command -v g++',
      'command -v chromium',
      'command -v javac',
      'command -v mvn',
      'test -x /sbin/mkfs.btrfs',
      "python3 -c 'import ensurepip'",
    ],
    flags: [],
    packages: [
      'etcd-server',
      'etcd-client',
      'nghttp2-client',
      'prometheus',
      'gcc',
      'g++',
      'libc6-dev',
      'python3-venv',
      'chromium',
      'default-jdk-headless',
      'maven',
      'btrfs-progs',
    ],
  },
  {
    // Without the preloader, Linux sometimes places a new process's heap on an address that Wine needs, and the start
    // of that process fails with `spawn UNKNOWN`.
    checks: ['command -v wine', 'command -v wineserver', 'test -x /usr/lib/wine/wine64-preloader'],
    flags: ['--no-install-recommends'],
    packages: ['wine', 'wine64', 'wine64-preloader'],
  },
];

/** @param {string} check a shell command */
function succeeds(check) {
  return spawnSync(check, { shell: true, stdio: 'ignore' }).status === 0;
}

/**
 * Prints a command and runs it. Its standard output is discarded. Rejects if it fails.
 * @param {string[]} command
 * @param {string} [cwd]
 */
async function run(command, cwd) {
  const [program = '', ...args] = command;
  console.log(`$ ${command.join(' ')}`);
  const child = spawn(program, args, { cwd, stdio: ['inherit', 'ignore', 'inherit'] });
  const [status, signal] = await once(child, 'exit').catch(error => {
    throw new Error(`cannot run ${program}: ${error.message}`);
  });
  if (status !== 0) throw new Error(`${program} exited with ${status ?? signal}`);
}

function checkApt() {
  if (process.platform === 'linux' && succeeds('command -v apt-get')) return;
  throw new Error('this system has no apt; see "Real peers" in CONTRIBUTING.md for the programs to install manually');
}

async function installDebianPackages() {
  checkApt();
  const missing = DEBIAN_GROUPS.filter(({ checks }) => !checks.every(succeeds));
  if (missing.length === 0) return;
  await run([...APT, 'update', '-qq']);
  for (const { flags, packages } of missing) await run([...APT, 'install', '-y', '-qq', ...flags, ...packages]);
}

/** Builds etcd's programs from their published modules, and the load program on its client. Go skips a program that is up to date. */
async function buildEtcd() {
  if (!succeeds('go version')) throw new Error('Go is not installed; etcd needs Go 1.26 or later');
  const sources = {
    etcd: 'go.etcd.io/etcd/server/v3',
    etcdctl: 'go.etcd.io/etcd/etcdctl/v3',
    etcdutl: 'go.etcd.io/etcd/etcdutl/v3',
    'kvorum-go-load': join(ROOT, 'bench', 'go-load.go'),
  };
  for (const [program, source] of Object.entries(sources)) {
    const output = join(CACHE, 'etcd', 'bin', program);
    await run(['go', 'build', '-buildvcs=false', '-ldflags=-s', '-o', output, source], MANIFESTS);
  }
}

/** Fills Go's build cache. Compiling controller-runtime would take most of the time limit of a test. */
async function compileOperator() {
  await run(['go', 'vet', '.'], join(ROOT, 'examples', 'go-operator'));
}

async function installPythonClients() {
  const target = join(CACHE, 'python');
  const pip = join(target, 'bin', 'pip');
  if (!existsSync(pip)) await run(['python3', '-m', 'venv', target]);
  await run([pip, 'install', '--quiet', '--disable-pip-version-check', '-r', join(MANIFESTS, 'requirements.txt')]);
}

/** Unpacks nginx, because installing the package would start a system service on port 80. */
async function fetchNginx() {
  const target = join(CACHE, 'nginx');
  if (existsSync(join(target, 'usr', 'sbin', 'nginx'))) return;
  checkApt();
  mkdirSync(CACHE, { recursive: true });
  const staging = mkdtempSync(`${target}.`);
  try {
    // Since Debian 12, the program is in the package nginx, on which nginx-light depends.
    const download = ['apt-get', 'download', '-qq', 'nginx-light', 'nginx'];
    try {
      await run(download, staging);
    } catch {
      // The package lists may be missing, or name a version that the mirror no longer has.
      await run([...APT, 'update', '-qq']);
      await run(download, staging);
    }
    for (const name of readdirSync(staging)) await run(['dpkg', '-x', name, 'root'], staging);
    await run([join(staging, 'root', 'usr', 'sbin', 'nginx'), '-v']);
    renameSync(join(staging, 'root'), target);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/**
 * Installs conda-forge packages into their own folder of the cache.
 * @param {string} folder
 * @param {string | string[]} spec
 * @param {string} program - A program of the package, which shows that it is installed.
 */
async function fetchFromConda(folder, spec, program) {
  const target = join(CACHE, folder);
  if (existsSync(join(target, 'bin', program))) return;
  if (!succeeds('micromamba --version')) throw new Error('micromamba is not installed');
  await run(['micromamba', 'create', '-q', '-y', '-p', target, '-c', 'conda-forge', ...[spec].flat()]);
}

const { values } = parseArgs({ options: { 'skip-soak': { type: 'boolean' } } });

const COMPILATIONS = { 'etcd 3.7': buildEtcd, ...(!values['skip-soak'] && { 'controller-runtime': compileOperator }) };

const DOWNLOADS = {
  'Python clients': installPythonClients,
  nginx: fetchNginx,
  'Node.js 26': () => fetchFromConda('node26', 'nodejs=26', 'node'),
  'Docker Compose': () => fetchFromConda('compose', 'docker-compose', 'docker-compose'),
  actionlint: () => fetchFromConda('actionlint', 'actionlint', 'actionlint'),
  Kubernetes: () => fetchFromConda('kubernetes', ['kubernetes-server=1.34', 'kubernetes-client=1.34'], 'kubectl'),
};

/** @param {Record<string, () => Promise<void>>} steps */
async function runSteps(steps) {
  for (const [name, step] of Object.entries(steps)) {
    try {
      await step();
      console.log(`${name}: ready`);
    } catch (error) {
      console.error(`${name}: ${error instanceof Error ? error.message : error}`);
      process.exitCode = 1;
    }
  }
}

// First, because Go's builds use the C compiler.
await runSteps({ 'Debian packages': installDebianPackages });
// The downloads mostly wait for the network and the disk, so Go compiles meanwhile.
await Promise.all([runSteps(COMPILATIONS), runSteps(DOWNLOADS)]);
