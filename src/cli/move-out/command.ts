/**
 * `kvorum move-out`: from a running cluster, of kvorum or of etcd, to etcd on machines of its own.
 *
 *     kvorum move-out --hosts m1=10.0.0.1,… --out DIR    the snapshot, and the files that start etcd from it
 *     kvorum move-out --live --to URL,…                  what is written since, until the clients have moved
 */
import { randomBytes } from 'node:crypto';
import { ETCD_VERSION } from '../../base/version.js';
import { invalidOption } from '../../host/start-error.js';
import { defaultEndpoints, type Printer, readArgs } from '../arguments.js';
import { evenSizeWarning } from '../flags.js';
import { askedHelp, type FlagTable, helpFlags } from '../help.js';
import { accessFlags, endpointsFlag, endpointsOf, type Server, serverOf } from '../server.js';
import { sourceAccess } from './commands.js';
import { type CertificateFiles, checkPath, planOf } from './plan.js';
import { writeFolder } from './write.js';

const fileFlags = {
  hosts: { type: 'string', placeholder: 'NAME=ADDRESS,…', help: 'the members to be, and where' },
  out: { type: 'string', placeholder: 'DIR', help: 'where the files are written' },
  overwrite: { type: 'boolean', help: 'write over what is there already' },
} as const satisfies FlagTable;

const liveFlags = {
  live: { type: 'boolean', help: 'keep a running etcd up to date, until Ctrl-C' },
  to: { type: 'string', placeholder: 'URL,…', help: 'its client URLs' },
  'snapshot-revision': { type: 'string', placeholder: 'N', help: 'revision of the snapshot that it was restored from' },
} as const satisfies FlagTable;

/** Without any of them the new etcd is spoken to as the present cluster is. */
const targetAccess = ['cacert', 'cert', 'key', 'user', 'password'] as const;
const targetFlags = {
  'to-cacert': { type: 'string', placeholder: 'FILE', help: 'authorities of its servers, PEM' },
  'to-cert': { type: 'string', placeholder: 'FILE', help: "this client's certificate there, PEM" },
  'to-key': { type: 'string', placeholder: 'FILE', help: 'key of that certificate, PEM' },
  'to-user': { type: 'string', placeholder: 'NAME[:PASSWORD]', help: 'whom to log in as there' },
  'to-password': { type: 'string', placeholder: 'PASSWORD', help: 'the password' },
} as const satisfies FlagTable;

const etcdSettings = {
  'data-dir': { type: 'string', placeholder: 'DIR', help: 'parent of the data directories (default /var/lib/etcd)' },
  'initial-cluster-token': { type: 'string', placeholder: 'TOKEN', help: 'of the new cluster (default: a new one)' },
  'client-port': { type: 'string', placeholder: 'N', help: 'default 2379' },
  'peer-port': { type: 'string', placeholder: 'N', help: 'default 2380' },
  image: { type: 'string', placeholder: 'IMAGE', help: `of the static pods (default: etcd ${ETCD_VERSION})` },
} as const satisfies FlagTable;

const certificateFlags = {
  'cert-file': { type: 'string', placeholder: 'FILE', help: 'certificate for clients, which then use https' },
  'key-file': { type: 'string', placeholder: 'FILE', help: 'key of that certificate, PEM' },
  'trusted-ca-file': { type: 'string', placeholder: 'FILE', help: "authority of the clients' certificates" },
  'client-cert-auth': { type: 'boolean', help: 'require a certificate from every client' },
  'peer-cert-file': { type: 'string', placeholder: 'FILE', help: 'certificate for peers, which then use https' },
  'peer-key-file': { type: 'string', placeholder: 'FILE', help: 'key of that certificate, PEM' },
  'peer-trusted-ca-file': { type: 'string', placeholder: 'FILE', help: "authority of the peers' certificates" },
  'peer-client-cert-auth': { type: 'boolean', help: 'let in only peers with a certificate' },
} as const satisfies FlagTable;

const flags = {
  ...{ ...fileFlags, ...liveFlags, ...endpointsFlag, ...etcdSettings },
  ...{ ...certificateFlags, ...accessFlags, ...targetFlags, ...helpFlags },
};

const help = {
  usage: ['move-out --hosts NAME=ADDRESS,… --out DIR [flags]', 'move-out --live --to URL,… [flags]'],
  about: 'Moves a cluster to etcd on machines of its own.',
  examples: [
    'kvorum move-out --hosts m1=10.0.0.1,m2=10.0.0.2,m3=10.0.0.3 --out production',
    'kvorum move-out --live --to http://10.0.0.1:2379,http://10.0.0.2:2379',
  ],
  groups: {
    Flags: { ...fileFlags, ...liveFlags, ...endpointsFlag, ...helpFlags },
    'The new etcd': etcdSettings,
    'Certificates, by their paths on the hosts': certificateFlags,
  },
  rest: {
    'TLS and users of the present cluster': accessFlags,
    'The same for --to, where they differ': targetFlags,
  },
};

type Values = ReturnType<typeof readArgs<typeof flags>>['values'];

/** Runs the verb; the exit code. Rejects with StartError for a wrong command line and for what cannot be done. */
export async function moveOutCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, flags);
  const asked = askedHelp(values, help);
  if (asked !== undefined) {
    print.out(asked);
    return 0;
  }
  if (positionals.length > 0) throw invalidOption(`move-out takes nothing but flags, not ${positionals[0]}`);
  if (values.live === true || values.to !== undefined) return await live(values, print);
  if (values['snapshot-revision'] !== undefined) throw invalidOption('--snapshot-revision goes with --live');
  const { hosts, out } = values;
  if (hosts === undefined) throw invalidOption('move-out needs the new hosts: --hosts m1=10.0.0.1,m2=10.0.0.2,…');
  if (out === undefined) throw invalidOption('move-out needs a directory for its files: --out DIR');
  const plan = planOf({
    hosts,
    token: values['initial-cluster-token'] ?? `moved-${randomBytes(4).toString('hex')}`,
    dataDir: values['data-dir'] ?? '/var/lib/etcd',
    clientPort: portOf('client-port', values['client-port'] ?? '2379'),
    peerPort: portOf('peer-port', values['peer-port'] ?? '2380'),
    clientTls: certificatesOf(values, ''),
    peerTls: certificatesOf(values, 'peer-'),
  });
  const warning = evenSizeWarning(plan.members.length);
  if (warning !== undefined) print.error(`warning: ${warning}\n`);
  const server = await serverOf(values, process.env, defaultEndpoints);
  const source = sourceAccess(server, values, process.env);
  const image = imageOf(values.image);
  const revision = await writeFolder(
    { folder: out, plan, server, source, image, mayOverwrite: values.overwrite === true },
    print,
  );
  print.out(`written to ${out}: revision ${revision}, for ${plan.members.map(({ name }) => name).join(', ')}\n`);
  print.out(`what to do next: ${out}/README.md\n`);
  return 0;
}

async function live(values: Values, print: Printer): Promise<number> {
  if (values.live !== true) throw invalidOption('--to goes with --live: kvorum move-out --live --to URL,…');
  if (values.to === undefined) throw invalidOption('--live needs the client URLs of the new etcd: --to URL,…');
  if (values.out !== undefined || values.hosts !== undefined) {
    throw invalidOption('--live writes to a running etcd, --hosts and --out write files; one after the other');
  }
  const snapshotRevision = parseRevision(values['snapshot-revision']);
  const from = await serverOf(values, process.env, defaultEndpoints);
  const to = await targetServer(values.to, values, from);
  const { keepUpToDate } = await import('./live/live.js');
  await keepUpToDate(from, to, { mayOverwrite: values.overwrite === true, snapshotRevision }, print);
  return 0;
}

async function targetServer(endpoints: string, values: Values, from: Server): Promise<Server> {
  const given = targetAccess.flatMap(name => {
    const value = values[`to-${name}`];
    return value === undefined ? [] : [[name, value] as const];
  });
  if (given.length === 0) return { ...from, endpoints: endpointsOf(endpoints, {}, '') };
  // The snapshot has copied the users, so the password is asked for only once.
  const isSameLogin =
    values['to-user'] === values.user && values.user === from.username && values.password === undefined;
  const password = isSameLogin ? from.password : undefined;
  return await serverOf({ endpoints, password, ...Object.fromEntries(given) }, {}, '');
}

function parseRevision(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalidOption(`--snapshot-revision must be an integer, not ${text}; kvorum snapshot status prints it`);
}

function portOf(flag: string, text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  // The port behind the last one is that of the health check.
  if (port >= 1 && port < 65_535) return port;
  throw invalidOption(`--${flag} is a port from 1 to 65534, not ${text}`);
}

function imageOf(image = `gcr.io/etcd-development/etcd:v${ETCD_VERSION}`): string {
  if (/^[\w./:@-]+$/.test(image)) return image;
  throw invalidOption(`--image: "${image}" is not the name of an image`);
}

/** Undefined: no TLS. Throws StartError for a set that is not whole. */
function certificatesOf(values: Values, prefix: '' | 'peer-'): CertificateFiles | undefined {
  const [cert, key, ca] = [
    values[`${prefix}cert-file`],
    values[`${prefix}key-file`],
    values[`${prefix}trusted-ca-file`],
  ];
  const authFlag = prefix === '' ? 'client-cert-auth' : 'peer-client-cert-auth';
  const clientAuth = values[authFlag] === true;
  for (const [name, path] of Object.entries({ 'cert-file': cert, 'key-file': key, 'trusted-ca-file': ca })) {
    if (path !== undefined) checkPath(`${prefix}${name}`, path);
  }
  if (cert === undefined && key === undefined && ca === undefined && !clientAuth) return undefined;
  if (cert === undefined || key === undefined) {
    throw invalidOption(
      `--${prefix}cert-file and --${prefix}key-file go together, and the other flags of TLS with them`,
    );
  }
  if (clientAuth && ca === undefined) throw invalidOption(`--${authFlag} needs --${prefix}trusted-ca-file`);
  return { cert, key, ca, clientAuth };
}
