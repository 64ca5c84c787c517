/**
 * The files of `kvorum dashboards`: copies of the package's dashboards/ folder, and Prometheus' list of targets.
 *
 * A manifest records the SHA-256 of each file, so that a later run, also of another release, detects edits.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type OutputFile, recognizeText } from '../host/output/files.js';

type Digests = Readonly<Record<string, string>>;

const MANIFEST = '.kvorum-dashboards.json';
const COMPOSE = 'compose.yml';
const TARGETS = 'prometheus/targets.json';
/** The containers of Prometheus and Grafana run as other users. */
const FILE_MODE = 0o644;

/** The files of the releases that wrote no manifest. */
const DIGESTS_BEFORE_MANIFEST: Digests = {
  'compose.yml': '2e98fb4155d84f579fbbb1a62c4eac266b9f7e5965ee19eef6b2db4f16fd226e',
  'grafana/dashboards/client-api.json': 'd544c0a262df8a591679e8a5d4b4c067426f1565e9fadb2a57b5ebec6749b12d',
  'grafana/dashboards/cluster.json': '106308ba040e4e28fa32e00fe09b16cd3ceb1c5cff24aed28845d38bb657a6a2',
  'grafana/dashboards/member.json': '65918d211fa14afff09de0ff928ae79dbd13da0d987838ce9daae8d0a03e932d',
  'grafana/dashboards/rings-and-threads.json': 'e30235dce1b3f7ae0d8a4f6a7757c184c4366d6fe47dd149964c884639ecbeff',
  'grafana/provisioning/dashboards/kvorum.yml': '86681f5eff42b43976efde979061a021d1150b8b8ccdb664133ba8b987b5e44b',
  'grafana/provisioning/datasources/prometheus.yml': '8d6dbc5fef2328eae812ceacc53059725e4993d6df47c1198334e2b5044744a1',
  'prometheus/prometheus.yml': '6a0fd68248991b00e43f3f8e63acc379b198591f8bfb058f31683c73969f8fa7',
  'prometheus/rules/alerts.yml': 'f7a21a6e7a574a4491366e4618fee34ee73774b217c59486eed4c77f786e4685',
  'prometheus/rules/recording.yml': '306269f9b3682948511ff84e7eeeb017e076808428963cbc05db121e340bc5df',
};

/** A member's name and its `host:port` address. */
export interface Target {
  readonly member: string;
  readonly address: string;
}

/** Returns the files to write to `directory`. */
export function dashboardFiles(directory: string, targets: readonly Target[]): OutputFile[] {
  const texts = [...readTemplates().set(TARGETS, formatTargets(targets))];
  const recorded = readManifest(join(directory, MANIFEST));
  const files = texts.map(([name, text]) => {
    const digests = [digestOf(text), (recorded ?? DIGESTS_BEFORE_MANIFEST)[name]];
    const isOwn = (found: string): boolean =>
      digests.includes(digestOf(found)) || (recorded === undefined && name === TARGETS && isGeneratedTargets(found));
    return { name, text, mode: FILE_MODE, isOwn: recognizeText(isOwn) };
  });
  const sha256 = Object.fromEntries(texts.map(([name, text]) => [name, digestOf(text)]));
  const manifest = `${JSON.stringify({ generator: 'kvorum', sha256 }, undefined, 2)}\n`;
  return [...files, { name: MANIFEST, text: manifest, mode: FILE_MODE, isOwn: () => recorded !== undefined }];
}

/** Returns the texts of the package's files by name, without its screenshots. */
function readTemplates(): Map<string, string> {
  const folder = findTemplates(fileURLToPath(new URL('.', import.meta.url)));
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map(name => name.replaceAll(sep, '/'))
    .filter(name => name === COMPOSE || /^(prometheus|grafana)\//.test(name))
    .filter(name => statSync(join(folder, name)).isFile());
  return new Map(names.sort().map(name => [name, readFileSync(join(folder, name), 'utf8')]));
}

/** Searches upward, because the depth of this module depends on the build. */
function findTemplates(directory: string): string {
  const folder = join(directory, 'dashboards');
  if (existsSync(join(folder, COMPOSE)) || dirname(directory) === directory) return folder;
  return findTemplates(dirname(directory));
}

function readManifest(path: string): Digests | undefined {
  try {
    if (!statSync(path).isFile()) return undefined;
    const { generator, sha256 } = JSON.parse(readFileSync(path, 'utf8')) as { generator?: string; sha256?: Digests };
    return generator === 'kvorum' ? (sha256 ?? undefined) : undefined;
  } catch {
    return undefined;
  }
}

/** Ignores line endings, which Git may convert. */
function digestOf(text: string): string {
  return createHash('sha256').update(text.replaceAll('\r\n', '\n')).digest('hex');
}

/** Returns Prometheus' format for file-based service discovery. etcd's dashboards need the label. */
function formatTargets(targets: readonly Target[]): string {
  const cluster = targets[0]?.address;
  const groups = targets.map(({ member, address }) => ({ targets: [address], labels: { cluster, member } }));
  return `${JSON.stringify(groups, undefined, 2)}\n`;
}

function isGeneratedTargets(text: string): boolean {
  try {
    const [{ targets }] = JSON.parse(text) as [{ targets: string[] }];
    return digestOf(text) === digestOf(`${JSON.stringify([{ targets, labels: { cluster: 'dev' } }], undefined, 2)}\n`);
  } catch {
    return false;
  }
}
