/**
 * Runs etcdctl against a cluster and normalizes its output for comparison between clusters.
 *
 * Cluster-specific values are replaced by labels: endpoints by E1, E2, E3 (the leader first), member IDs by ID1…,
 * member names by NAME1…, the cluster ID by CLUSTER, and peer addresses by PEER. Volatile values (terms, indexes,
 * sizes, times, the version) are replaced by placeholders. JSON, tables and `fields` output are compared as values, and
 * everything else as text.
 */

import type { CommandResult } from './command.js';
import { ControlSession } from './control-session.js';
import type { Subject } from './subject.js';

/** One command of a program. */
export interface ControlCommand {
  readonly flags: readonly string[];
  /** Standard input; none when absent. */
  readonly input?: string;
  /** The endpoints to use: the leader (default), a follower (the leader if there is none), or all. */
  readonly endpoints?: 'leader' | 'follower' | 'all';
}

/** The normalized result of a command, for deepEqual. */
export interface ControlResult {
  readonly command: string;
  /** The exit code, or the terminating signal. */
  readonly code: number | string | null;
  readonly output: unknown;
  /** The lines on stderr, without etcdctl's JSON log lines. */
  readonly errors: readonly string[];
}

/** Runs etcdctl against one cluster and replaces cluster-specific values by labels. */
export class ControlledCluster {
  readonly #control: string;
  readonly #endpoints: readonly string[];
  /** Pairs of text and label, longest text first. */
  #labels: readonly (readonly [string, string])[];

  private constructor(control: string, endpoints: readonly string[], labels: Map<string, string>) {
    this.#control = control;
    this.#endpoints = endpoints;
    this.#labels = [...labels].sort(([a], [b]) => b.length - a.length);
  }

  /** Queries the cluster's members to build the labels. `control` is the path of etcdctl. */
  static async of(subject: Subject, control: string): Promise<ControlledCluster> {
    const all = subject.endpoints.join(',');
    const status = await runControl(control, all, ['endpoint', 'status', '-w', 'json']);
    const list = await runControl(control, all, ['member', 'list', '-w', 'json']);
    if (status.code !== 0 || list.code !== 0) throw new Error(`etcdctl: ${status.stderr}\n${list.stderr}`);
    const statuses = parseJson(status.stdout) as { Endpoint: string; Status: StatusJson }[];
    const { members } = parseJson(list.stdout) as { members: { ID: string; name: string }[] };
    const leaderFirst = [...statuses].sort((a, b) => Number(leads(b.Status)) - Number(leads(a.Status)));
    const labels = new Map<string, string>();
    for (const [i, { Endpoint, Status }] of leaderFirst.entries()) {
      const id = Status.header.member_id;
      labels.set(Endpoint, `E${i + 1}`);
      for (const form of idForms(id)) labels.set(form, `ID${i + 1}`);
      const name = members.find(member => member.ID === id)?.name;
      if (name === undefined) throw new Error(`member ${id} responds but is not listed`);
      labels.set(name, `NAME${i + 1}`);
      for (const form of idForms(Status.header.cluster_id)) labels.set(form, 'CLUSTER');
    }
    const endpoints = leaderFirst.map(({ Endpoint }) => Endpoint);
    return new ControlledCluster(control, endpoints, labels);
  }

  async run(command: ControlCommand): Promise<ControlResult> {
    const { flags, input } = command;
    return this.result(flags, await this.#session(command, input ?? null).ended());
  }

  /** Starts a long-running command whose standard input stays open. */
  open(command: ControlCommand): ControlSession {
    return this.#session(command, command.input);
  }

  /** Normalizes the output of a finished session. */
  result(flags: readonly string[], { code, signal, stdout, stderr }: CommandResult): ControlResult {
    return {
      command: this.#label(flags.join(' ')),
      code: signal ?? code,
      output: this.#comparable(stdout, flags),
      errors: this.#label(stderr)
        .split('\n')
        .filter(line => line !== '' && !line.startsWith('{'))
        .map(withoutTimes)
        .sort(),
    };
  }

  /** Replaces a server-generated ID, given in hex, by `label` in all later output, in any of its formats. */
  name(id: string, label: string): void {
    const forms = [...idForms(BigInt(`0x${id}`).toString()), id.padStart(16, '0')];
    this.#labels = [...forms.map(form => [form, label] as const), ...this.#labels];
  }

  #session(command: ControlCommand, input: string | null | undefined): ControlSession {
    const { flags, endpoints = 'leader' } = command;
    const from = endpoints === 'follower' && this.#endpoints.length > 1 ? 1 : 0;
    const chosen = endpoints === 'all' ? this.#endpoints : this.#endpoints.slice(from, from + 1);
    return new ControlSession(this.#control, chosen.join(','), flags, input);
  }

  #comparable(printed: string, flags: readonly string[]): unknown {
    const stdout = flags[1] === 'timetolive' ? withoutTimeLeft(printed) : printed;
    const format = flags.includes('-w') ? flags[flags.indexOf('-w') + 1] : 'simple';
    if (format === 'json' && stdout.startsWith('[')) return sortByText(this.#jsonValue(parseJson(stdout)) as unknown[]);
    if (format === 'json' && stdout.startsWith('{')) {
      // A streaming command prints one value per line.
      const values = stdout.trimEnd().split('\n');
      return values.length === 1 ? this.#jsonValue(parseJson(stdout)) : values.map(v => this.#jsonValue(parseJson(v)));
    }
    const labelled = this.#label(stdout);
    if (format === 'table') return tableCells(labelled);
    // The responses of several members arrive in any order.
    const many = flags[0] === 'endpoint' || flags[0] === 'member';
    if (format === 'fields') {
      const blocks = labelled.split(/\n\n|\n(?="ID" )/).map(block => block.split('\n').map(withoutVolatileField));
      return many ? sortByText(blocks) : blocks;
    }
    const lines = labelled.split('\n').map(withMembersSorted);
    if (flags[0] === 'endpoint' && flags[1] === 'status') return lines.map(withoutVolatileColumns);
    return many ? lines.map(withoutTimes).sort() : lines.map(withoutTimes);
  }

  /** Replaces strings by labels and volatile numbers by placeholders in a parsed JSON value. */
  #jsonValue(value: unknown, name = ''): unknown {
    if (Array.isArray(value)) {
      const items = value.map(item => this.#jsonValue(item));
      return name === 'members' ? sortByText(items) : items;
    }
    if (typeof value === 'object' && value !== null) {
      return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.#jsonValue(item, key)]));
    }
    if (VOLATILE_JSON.has(name) || (name === 'version' && typeof value === 'string')) return kindOf(name);
    return typeof value === 'string' ? this.#label(value) : value;
  }

  #label(output: string): string {
    // Go's protobuf library varies the spaces in the text of a message from build to build.
    let labelled = output.replaceAll(/ +(alarm:\w+) ?/g, ' $1');
    for (const [from, to] of this.#labels) {
      labelled = labelled.replaceAll(new RegExp(`(?<![\\w.])${from.replaceAll('.', '\\.')}(?![\\w.])`, 'g'), to);
    }
    // etcdctl pads an ID with a leading zero with a space (%16x), which affects one ID in sixteen.
    return labelled.replaceAll(/\b(Member|cluster) {2,}/g, '$1 ').replaceAll(/127\.0\.0\.1:\d+/g, 'PEER');
  }
}

interface StatusJson {
  readonly header: { readonly cluster_id: string; readonly member_id: string };
  readonly leader: string;
}

const VOLATILE_JSON = new Set([
  'raft_term',
  'raftTerm',
  'raftIndex',
  'raftAppliedIndex',
  'dbSize',
  'dbSizeInUse',
  'took',
]);
const VOLATILE_FIELDS = /^("(?:RaftTerm|RaftIndex|RaftAppliedIndex|DBSize|DBSizeInUse|Took)") : .*$/;
const VERSION_FIELD = /^"Version" : "?\d+\.\d+\.\d+"?$/;
const VOLATILE_HEADS = new Set([
  'VERSION',
  'DB SIZE',
  'IN USE',
  'PERCENTAGE NOT IN USE',
  'RAFT TERM',
  'RAFT INDEX',
  'RAFT APPLIED INDEX',
  'TOOK',
]);
/** Positions of version, sizes, term and indexes in `endpoint status`. */
const VOLATILE_COLUMNS = new Set([2, 4, 5, 6, 10, 11, 12]);

function runControl(control: string, endpoints: string, flags: readonly string[]): Promise<CommandResult> {
  return new ControlSession(control, endpoints, flags, null).ended();
}

/**
 * Parses etcdctl's JSON, turning 64-bit IDs into strings so that they keep their digits. Almost all IDs have at least
 * 13 digits, and no other number does.
 */
function parseJson(output: string): unknown {
  return JSON.parse(output.replaceAll(/:(\d{13,})\b/g, ':"$1"'));
}

function leads(status: StatusJson): boolean {
  return status.header.member_id === status.leader;
}

function idForms(decimal: string): string[] {
  return [decimal, BigInt(decimal).toString(16)];
}

function kindOf(name: string): string {
  return `<${name}>`;
}

function sortByText(items: unknown[]): unknown[] {
  return items.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

function withoutTimes(line: string): string {
  return line.replace(/(took (?:= )?)[\d.]+(?:µs|ms|s)/, '$1<time>');
}

/** Masks the remaining seconds and sorts the keys in the output of `lease timetolive`. */
function withoutTimeLeft(printed: string): string {
  return printed
    .replace(/remaining\(\d+s\)/, 'remaining(<time>)')
    .replace(/"ttl":\d+/, '"ttl":"<time>"')
    .replace(/"TTL" : \d+/, '"TTL" : <time>')
    .replace(/attached keys\(\[(.*)\]\)/, (_, keys: string) => `attached keys([${keys.split(' ').sort().join(' ')}])`)
    .replace(/"keys":(\[.*?\])/, (_, keys: string) => `"keys":${JSON.stringify((JSON.parse(keys) as string[]).sort())}`)
    .replace(/(?:"Key" : .*\n)+/, keys => keys.split('\n').sort().join('\n'));
}

function withoutVolatileField(line: string): string {
  return VERSION_FIELD.test(line) ? '"Version" : <version>' : line.replace(VOLATILE_FIELDS, '$1 : <volatile>');
}

function withoutVolatileColumns(line: string): string {
  const cells = line.split(', ');
  return cells
    .map((cell, column) => (cells.length > 5 && VOLATILE_COLUMNS.has(column) ? '<volatile>' : cell))
    .join(', ');
}

/** Sorts the members in the output of `member add`, which orders them by ID. */
function withMembersSorted(line: string): string {
  const [name, members] = line.split('="');
  if (name !== 'ETCD_INITIAL_CLUSTER' || members === undefined) return line;
  return `${name}="${members.slice(0, -1).split(',').sort().join(',')}"`;
}

/** Parses a table into objects keyed by column header. */
function tableCells(output: string): unknown {
  const rows = output
    .split('\n')
    .filter(line => line.startsWith('│'))
    .map(line =>
      line
        .slice(1, -1)
        .split('│')
        .map(cell => cell.trim()),
    );
  const [heads = [], ...cells] = rows;
  const objects = cells.map(row =>
    Object.fromEntries(heads.map((head, i) => [head, VOLATILE_HEADS.has(head) ? kindOf(head) : row[i]])),
  );
  return { heads, rows: sortByText(objects) };
}

/** Replaces the box-drawing characters that some builds, and all since 3.7, use for tables. */
export function toAsciiTable(table: string): string {
  return table
    .replace(/[┌┬┐├┼┤└┴┘]/g, '+')
    .replaceAll('─', '-')
    .replaceAll('│', '|');
}
