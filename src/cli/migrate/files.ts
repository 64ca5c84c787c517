/**
 * Generates the files that start etcd on the planned hosts.
 *
 *     README.md        the steps, in order
 *     m1/restore.sh    creates the data directory from snapshot.db
 *     m1/etcd.service  starts etcd with systemd
 *     m1/etcd.yaml     starts etcd as a static pod, instead of systemd
 */
import { dirname } from 'node:path/posix';
import { stringify } from 'yaml';
import { posixQuote } from '../../base/escape.js';
import type { OutputFile } from '../../host/output/files.js';
import { clientUrls, liveCommand, type SourceAccess, statusCommand } from './commands.js';
import { etcdFlags, listHostFiles, type Plan, type PlannedMember } from './plan.js';

export const SNAPSHOT_NAME = 'snapshot.db';

/** The source of the snapshot, and the settings that are not part of the plan. */
interface Origin {
  readonly source: SourceAccess;
  readonly revision: number;
  /** The container image of the static pods. */
  readonly image: string;
}

type PlannedFile = Omit<OutputFile, 'isOwn'>;

/** The name of the installed unit, manifest and pod. `etcd` belongs to kubeadm, or to the distribution's package. */
const INSTALLED_NAME = 'etcd-migrated';

export function generateFiles(plan: Plan, origin: Origin): PlannedFile[] {
  const memberFiles = plan.members.flatMap(member => [
    { name: `${member.name}/restore.sh`, text: restoreScript(plan, member), mode: 0o755 },
    { name: `${member.name}/etcd.service`, text: serviceUnit(plan, member), mode: 0o644 },
    { name: `${member.name}/etcd.yaml`, text: staticPod(plan, member, origin.image), mode: 0o644 },
  ]);
  return [{ name: 'README.md', text: readme(plan, origin), mode: 0o644 }, ...memberFiles];
}

function restoreScript(plan: Plan, { name, host, peerUrl, dataDir }: PlannedMember): string {
  return `#!/bin/sh
# Creates the data directory of ${name} (${host}) from ${SNAPSHOT_NAME}. Run it once on that host, before etcd starts.
set -eu
here=$(dirname -- "$0")
snapshot=$here/${SNAPSHOT_NAME}
[ -e "$snapshot" ] || snapshot=$here/../${SNAPSHOT_NAME}

if [ -e ${dataDir} ]; then
  echo "${dataDir} already exists; nothing was changed" >&2
  exit 1
fi
if [ -d ${dirname(dataDir)}/member/wal ]; then
  echo "${dirname(dataDir)} is the data directory of another etcd, such as kubeadm's, and may be deleted with it;" \\
    "move it away if that etcd is retired, or run kvorum migrate with another --data-dir" >&2
  exit 1
fi
# The user etcd must be able to enter the parent directories, whatever the umask is.
(umask 022 && mkdir -p ${dirname(dataDir)})

# Since etcd 3.6 only etcdutl can restore; etcd 3.4 has only etcdctl.
if command -v etcdutl >/dev/null; then tool=etcdutl; else tool=etcdctl; fi
ETCDCTL_API=3 "$tool" snapshot restore "$snapshot" \\
  --name=${name} \\
  --data-dir=${dataDir} \\
  --initial-cluster=${posixQuote(plan.initialCluster)} \\
  --initial-cluster-token=${plan.token} \\
  --initial-advertise-peer-urls=${posixQuote(peerUrl)}

if [ "$(id -u)" = 0 ] && id etcd >/dev/null 2>&1; then
  chown -R etcd: ${dataDir}
  if command -v runuser >/dev/null && ! runuser -u etcd -- test -w ${dataDir}; then
    echo "warning: the user etcd cannot reach ${dataDir}; run chmod o+x on the directories above it" >&2
  fi
fi
`;
}

function serviceUnit(plan: Plan, member: PlannedMember): string {
  return `[Unit]
Description=etcd, member ${member.name}
After=network-online.target
Wants=network-online.target

[Service]
User=etcd
ExecStart=etcd \\
  ${etcdFlags(plan, member).join(' \\\n  ')}
Restart=always
RestartSec=5
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`;
}

function staticPod(plan: Plan, member: PlannedMember, image: string): string {
  const { metricsPort } = plan;
  const certificates = new Set(listHostFiles(plan).map(path => dirname(path)));
  const folders = [
    { name: 'data', path: member.dataDir, isReadOnly: false },
    ...[...certificates].map((path, at) => ({ name: `certificates-${at + 1}`, path, isReadOnly: true })),
  ];
  const probe = (failureThreshold: number): object => ({
    httpGet: { host: '127.0.0.1', port: metricsPort, path: '/health?exclude=NOSPACE&serializable=true' },
    periodSeconds: 10,
    timeoutSeconds: 15,
    failureThreshold,
  });
  const manifest = stringify(
    {
      apiVersion: 'v1',
      kind: 'Pod',
      // kubeadm finds the members of its own etcd by the labels `component: etcd` and `tier: control-plane`.
      metadata: { name: INSTALLED_NAME, namespace: 'kube-system', labels: { component: INSTALLED_NAME } },
      spec: {
        hostNetwork: true,
        priorityClassName: 'system-node-critical',
        containers: [
          {
            name: 'etcd',
            image,
            command: ['etcd', ...etcdFlags(plan, member), `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`],
            startupProbe: probe(24),
            livenessProbe: probe(8),
            volumeMounts: folders.map(({ name, path, isReadOnly }) => ({
              name,
              mountPath: path,
              ...(isReadOnly ? { readOnly: true } : {}),
            })),
          },
        ],
        volumes: folders.map(({ name, path }) => ({ name, hostPath: { path, type: 'Directory' } })),
      },
    },
    { lineWidth: 0 },
  );
  return `# Install this file as ${INSTALLED_NAME}.yaml: kubeadm has its own etcd.yaml.\n${manifest}`;
}

function readme(plan: Plan, { source, revision }: Origin): string {
  const { members } = plan;
  const copies = members.map(({ name, host }) => {
    const [home, folder] = [posixQuote(`root@${host}:`), posixQuote(`root@${host}:${name}/`)];
    return `scp -r ${name} ${home} && scp ${SNAPSHOT_NAME} ${folder}`;
  });
  return `# Migration to etcd on ${members.map(({ name }) => name).join(', ')}

\`${SNAPSHOT_NAME}\` contains the cluster at ${source.endpoints.join(', ')} as of revision ${revision}: keys with their
history, leases, users and roles.

1. Install etcd 3.4 or later on every host. For systemd, create its user: \`useradd --system etcd\`. Stop and disable an
   unused etcd that a package has started there. Next to an etcd that is in use, such as kubeadm's, generate these files
   with another \`--data-dir\`, \`--client-port\` and \`--peer-port\`.${certificateStep(plan)}
2. Copy each host's directory and the snapshot to that host:

   \`\`\`sh
   ${copies.join('\n   ')}
   \`\`\`

3. On every host, create the data directory. Run this in the copied directory:

   \`\`\`sh
   sh restore.sh
   \`\`\`

4. Start etcd on every host, either with systemd:

   \`\`\`sh
   cp -i etcd.service /etc/systemd/system/${INSTALLED_NAME}.service
   systemctl daemon-reload && systemctl enable --now ${INSTALLED_NAME}
   \`\`\`

   or as a static pod:

   \`\`\`sh
   cp -i etcd.yaml /etc/kubernetes/manifests/${INSTALLED_NAME}.yaml
   \`\`\`

   The members serve requests as soon as a majority is running.
5. Check that all members are up:

   \`\`\`sh
   ${statusCommand(plan, source)}
   \`\`\`

6. The snapshot lacks the writes after revision ${revision}. Copy them until the clients have moved:

   \`\`\`sh
   ${liveCommand(plan, source, revision)}
   \`\`\`
${accessNotes(plan, source)}
   Stop the clients and press Ctrl-C. The command copies the rest and compares both clusters. It fails if a client
   still writes, or if their users or roles differ. When it has exited with code 0, start the clients with the endpoints
   \`${clientUrls(plan)}\`.

A snapshot contains no configuration. Review the flags in \`etcd.service\` or \`etcd.yaml\`, and add those that you need,
such as compaction. Alarms come with the snapshot, so check \`etcdctl alarm list\`.
`;
}

function accessNotes({ clientTls, restrictions }: Plan, { username }: SourceAccess): string {
  const notes: string[] = [];
  if (username !== undefined) notes.push('The command prompts for the password, or reads it from `ETCDCTL_PASSWORD`.');
  if (clientTls?.ca !== undefined) {
    notes.push('The `--to-*` paths refer to the new hosts. On another machine, use a local client certificate.');
  } else if (clientTls !== undefined) {
    notes.push('If another CA signed the new certificates, add `--to-cacert FILE`, and `--to-user` if auth is on.');
  }
  if ('client-cert-allowed-hostname' in restrictions) {
    notes.push('Here and in step 5, use a certificate for a name in `--client-cert-allowed-hostname`.');
  }
  return notes.map(note => `\n   ${note}\n`).join('');
}

function certificateStep(plan: Plan): string {
  const files = listHostFiles(plan);
  if (files.length === 0) return '';
  const named = files.map(path => `\`${path}\``).join(', ');
  return `\n   Install the certificates, readable by the user etcd: ${named}.`;
}
