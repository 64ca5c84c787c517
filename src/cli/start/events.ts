/** Reports on the terminal of `kvorum start`: elections, members going down, proxies, rules and health. */
import type { Cluster } from '../../host/cluster/cluster.js';
import { openStandardOutput } from '../../host/logger.js';
import { describeProxyFault, describeRule } from '../../lab/client-faults.js';
import { assessHealth, type HealthInput, type HealthMember } from '../../lab/health.js';
import { createStateReader } from '../../lab/lab.js';
import type { LabServer } from '../../lab/server.js';
import { formatHealth, type Paint } from '../terminal/style.js';

const POLL_INTERVAL_MS = 100;
/** The interval while the cluster is healthy and its lab is unused. A poll costs more than an idle member's tick. */
const IDLE_POLL_INTERVAL_MS = 1_000;
/** A new health sentence is reported after this many polls, so that the steps of an election are not. */
const STABLE_POLLS = 10;

/** Turns successive states of a cluster into lines. */
export class ChangeReporter {
  readonly #paint: Paint;
  #members: readonly HealthMember[];
  #clients: Pick<HealthInput, 'proxies' | 'rules'>;
  #leaderTerm: number;
  #reported: string;
  #pending = { sentence: '', polls: 0 };
  #isHealthy = false;

  constructor(initial: HealthInput, paint: Paint) {
    const { leader, sentence } = assessHealth(initial);
    this.#paint = paint;
    this.#members = initial.members;
    this.#clients = initial;
    this.#leaderTerm = initial.members.find(({ name }) => name === leader)?.term ?? 0;
    this.#reported = sentence;
  }

  /** Whether the last state was healthy and has been reported. */
  get isSteady(): boolean {
    return this.#isHealthy && this.#pending.sentence === this.#reported;
  }

  /** Returns the lines for the changes since the previous state. */
  report(state: HealthInput): string[] {
    const lines = [...this.#reportMembers(state.members), ...this.#reportClients(state)];
    const health = assessHealth(state);
    const leader = state.members.find(({ name }) => name === health.leader);
    if (leader !== undefined && leader.term > this.#leaderTerm) {
      this.#leaderTerm = leader.term;
      lines.push(this.#paint('green', `${leader.name} was elected leader for term ${leader.term}`));
    }
    const { sentence } = health;
    this.#isHealthy = health.level === 'healthy';
    this.#pending = { sentence, polls: sentence === this.#pending.sentence ? this.#pending.polls + 1 : 1 };
    if (sentence !== this.#reported && this.#pending.polls >= STABLE_POLLS) {
      this.#reported = sentence;
      lines.push(formatHealth(health, this.#paint));
    }
    return lines;
  }

  #reportClients({ proxies = [], rules = [] }: HealthInput): string[] {
    const { proxies: previousProxies = [], rules: previousRules = [] } = this.#clients;
    this.#clients = { proxies, rules };
    const closed = previousProxies.filter(({ name }) => !proxies.some(proxy => proxy.name === name));
    const lines = closed.map(({ name }) => this.#paint(undefined, `proxy ${name} was closed`));
    for (const proxy of proxies) {
      const before = previousProxies.find(({ name }) => name === proxy.name);
      if (before === undefined) lines.push(this.#paint(undefined, `proxy ${proxy.name} was opened`));
      const fault = describeProxyFault(proxy);
      if (fault === (before === undefined ? '' : describeProxyFault(before))) continue;
      lines.push(this.#paint(fault === '' ? 'green' : 'yellow', `proxy ${proxy.name} is ${fault || 'healed'}`));
    }
    const [previousIds, ids] = [new Set(previousRules.map(({ id }) => id)), new Set(rules.map(({ id }) => id))];
    for (const id of previousIds) if (!ids.has(id)) lines.push(this.#paint('green', `rule ${id} has ended`));
    for (const rule of rules) {
      if (!previousIds.has(rule.id)) lines.push(this.#paint('yellow', `rule ${rule.id} ${describeRule(rule)}`));
    }
    return lines;
  }

  #reportMembers(members: readonly HealthMember[]): string[] {
    const previous = this.#members;
    this.#members = members;
    const removed = previous.filter(({ name }) => !members.some(member => member.name === name));
    const lines = removed.map(({ name }) => this.#paint(undefined, `${name} was removed`));
    for (const { name, state, isDamaged, failure } of members) {
      const before = previous.find(member => member.name === name);
      if (before === undefined) lines.push(this.#paint(undefined, `${name} was added`));
      else if (before.state === state) continue;
      else if (state === 'running') lines.push(this.#paint('green', `${name} is running`));
      else {
        const subject = before.role === 'leader' && before.state === 'running' ? `${name}, the leader,` : name;
        const reason = failure === undefined ? ' with damaged or unreadable files' : ' after dying repeatedly';
        lines.push(this.#paint('red', `${subject} is ${state}${isDamaged === true ? reason : ''}`));
      }
    }
    return lines;
  }
}

/** Prints the changes of `cluster` until it is closed. `server` is its lab, if that is open. */
export function printChanges(cluster: Cluster, paint: Paint, server: LabServer | undefined): void {
  const readState = createStateReader(cluster);
  const reporter = new ChangeReporter(readState(), paint);
  const write = openStandardOutput();
  let fastPolls = 0;
  let timer = setTimeout(poll, POLL_INTERVAL_MS).unref();

  function poll(): void {
    if (cluster.closed) return;
    const lines = reporter.report(readState());
    for (const line of lines) write(`${paint('dim', new Date().toTimeString().slice(0, 8))}  ${line}\n`);
    fastPolls = lines.length > 0 || !reporter.isSteady ? STABLE_POLLS : Math.max(0, fastPolls - 1);
    timer = setTimeout(poll, fastPolls > 0 ? POLL_INTERVAL_MS : IDLE_POLL_INTERVAL_MS).unref();
  }

  server?.onAction(() => {
    if (fastPolls === 0) {
      clearTimeout(timer);
      timer = setTimeout(poll, POLL_INTERVAL_MS).unref();
    }
    fastPolls = STABLE_POLLS;
  });
}
