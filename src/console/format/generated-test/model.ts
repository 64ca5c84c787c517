/**
 * The state of a generated test's cluster after the steps so far. Members, rules and checkpoints have their recorded
 * names.
 *
 * The recorded states cannot serve for this: they include the effects of actions in progress and of unrecorded changes.
 */
import { type ActionBody, CHECKPOINTS_MAX } from '../../../lab/actions.js';
import { findElectable, type HealthLink } from '../../../lab/health.js';
import type { MemberState } from '../../../lab/responses.js';
import { type ActionStep, isRestart } from './step.js';

export interface ModelMember {
  readonly name: string;
  readonly isLearner: boolean;
  state: MemberState['state'];
  /** A failing fsync is absent, because the test uses it up at once. */
  disk: Pick<MemberState['disk'], 'delayMs' | 'full'>;
}

export type LinkFaults = Omit<HealthLink, 'from' | 'to'>;

/** The largest faults with which an operation still succeeds in every run. */
interface Tolerance {
  /** Applies to links and to disks. */
  readonly delayMs: number;
  readonly dropRate: number;
}

interface MajorityOptions {
  /** The voters that count. By default, all. */
  readonly voters?: readonly ModelMember[];
  /** The size of the cluster. By default, the number of `voters`. */
  readonly size?: number;
  readonly tolerance?: Tolerance;
}

/** Elections and replication repeat lost messages. */
const QUORUM_TOLERANCE: Tolerance = { delayMs: 200, dropRate: 0.05 };
/** A transfer of the leadership has one attempt, which must end within an election timeout. */
export const TRANSFER_TOLERANCE: Tolerance = { delayMs: 50, dropRate: 0 };

const NO_LINK_FAULTS: LinkFaults = { cut: false, delayMs: 0, dropRate: 0 };
const NO_DISK_FAULTS: ModelMember['disk'] = { delayMs: 0, full: false };

export class ClusterModel {
  members: readonly ModelMember[] = [];
  /** The leader, if the test has chosen it and no fault can have deposed it since. */
  leader: string | undefined;
  /** The IDs of the rules that were added and not removed. IDs start again after a restart of the server. */
  rules: readonly unknown[] = [];
  /** The checkpoints that exist, oldest first. */
  checkpoints: readonly { readonly name: string | undefined; readonly members: readonly ModelMember[] }[] = [];
  readonly #links = new Map<ModelMember, Map<ModelMember, LinkFaults>>();
  /** The groups of the last partition. It also applies to members that are added later. */
  #groups: readonly (readonly ModelMember[])[] = [];
  readonly #initialVoters: readonly string[];
  readonly #applied: ActionStep[] = [];

  constructor(voters: readonly string[]) {
    this.#initialVoters = voters;
    for (const name of voters) this.#add(name, false);
  }

  get voters(): readonly ModelMember[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  /** The voters that reach a majority. */
  get electable(): readonly ModelMember[] {
    const members = this.members.map(member => ({ ...member, role: null, term: 0, leader: null }));
    const links = this.#pairs.map(([from, to]) => ({ from: from.name, to: to.name, ...this.readLink(from, to) }));
    const names = findElectable(members, links);
    return this.members.filter(({ name }) => names.includes(name));
  }

  /** The members that lead in some run of the test. */
  get possibleLeaders(): readonly ModelMember[] {
    return this.leader === undefined ? this.electable : this.members.filter(({ name }) => name === this.leader);
  }

  /** Whether every run of the test has a leader that commits writes. */
  get hasStableQuorum(): boolean {
    const leaders = this.possibleLeaders;
    return leaders.length > 0 && leaders.every(leader => this.reachesMajority(leader));
  }

  get #pairs(): (readonly [from: ModelMember, to: ModelMember])[] {
    return this.members.flatMap(from => this.members.filter(to => to !== from).map(to => [from, to] as const));
  }

  findMember(name: unknown): ModelMember | undefined {
    return this.members.find(member => member.name === name);
  }

  findCheckpoint(name: string | undefined): ClusterModel['checkpoints'][number] | undefined {
    return this.checkpoints.findLast(checkpoint => checkpoint.name === name);
  }

  readLink(from: ModelMember, to: ModelMember): LinkFaults {
    return this.#links.get(from)?.get(to) ?? NO_LINK_FAULTS;
  }

  /** Returns whether the last partition separates `member` from a member that is added now. */
  isInGroup(member: ModelMember): boolean {
    return this.#groups.some(group => group.includes(member));
  }

  /** Returns whether both members run, and their disks and links have no fault beyond `tolerance`. */
  reaches(from: ModelMember, to: ModelMember, tolerance = QUORUM_TOLERANCE): boolean {
    const { delayMs, dropRate } = tolerance;
    const links = [this.readLink(from, to), this.readLink(to, from)];
    return (
      [from, to].every(({ state, disk }) => state === 'running' && !disk.full && disk.delayMs <= delayMs) &&
      links.every(link => !link.cut && link.delayMs <= delayMs && link.dropRate <= dropRate)
    );
  }

  /** Returns whether `member` reaches more than half of the cluster's voters. */
  reachesMajority(
    member: ModelMember,
    { voters = this.voters, size = voters.length, tolerance = QUORUM_TOLERANCE }: MajorityOptions = {},
  ): boolean {
    return voters.filter(voter => this.reaches(member, voter, tolerance)).length > size / 2;
  }

  /** Changes the model as `step` changes a cluster. The step must have no obstacle. */
  apply(step: ActionStep): void {
    this.#applied.push(step);
    this.#applyToMembers(step);
    this.#applyToLinks(step);
    this.#applyToCheckpoints(step);
    this.#applyToRules(step);
    const leader = this.findMember(this.leader);
    if (leader === undefined || !this.reachesMajority(leader)) this.leader = undefined;
  }

  /** Returns the model that `step` would lead to, and leaves this one unchanged. */
  after(step: ActionStep): ClusterModel {
    const model = new ClusterModel(this.#initialVoters);
    for (const each of [...this.#applied, step]) model.apply(each);
    return model;
  }

  #applyToMembers(step: ActionStep): void {
    const { action, body, added } = step;
    const member = this.findMember(body.member) as ModelMember;
    if (action === 'add') this.#add(added as string, body.learner === true);
    if (action === 'remove') this.members = this.members.filter(other => other !== member);
    if (action === 'kill' || action === 'stop') member.state = 'down';
    if (action === 'pause') member.state = 'paused';
    if (action === 'start' && member.state === 'down') member.state = 'running';
    if (action === 'resume' && member.state === 'paused') member.state = 'running';
    if (action === 'move-leader') this.leader = member.name;
    if (action === 'disk') member.disk = { delayMs: Number(body.delayMs ?? 0), full: body.full === true };
    if (action === 'heal' && body.all === true) {
      for (const each of this.members) Object.assign(each, { state: 'running', disk: NO_DISK_FAULTS });
    }
    if (isRestart(step)) {
      for (const each of this.members) if (each.state === 'paused') each.state = 'running';
      this.leader = undefined;
    }
  }

  #applyToLinks({ action, body }: ActionStep): void {
    if (action === 'cut' || action === 'delay' || action === 'drop' || action === 'reconnect') {
      const [from, to] = [body.from, body.to].map(name => this.findMember(name)) as [ModelMember, ModelMember];
      const faults = { cut: action === 'cut', delayMs: Number(body.ms ?? 0), dropRate: Number(body.dropRate ?? 0) };
      this.#links.get(from)?.set(to, faults);
      if (body.oneWay !== true) this.#links.get(to)?.set(from, faults);
    }
    if (action === 'partition') this.#partition(body.groups as ActionBody<'partition'>['groups']);
    if (action === 'incident' && body.name === 'isolate-member') this.#partition([[body.member]]);
    if (action === 'incident' && body.name === 'lose-quorum') {
      this.#partition([]);
      this.leader = undefined;
    }
    if (action === 'heal') {
      this.#groups = [];
      for (const links of this.#links.values()) links.clear();
    }
  }

  #applyToCheckpoints({ action, checkpoint: name }: ActionStep): void {
    const found = this.findCheckpoint(name);
    if (action === 'checkpoint') {
      this.checkpoints = [...this.checkpoints, { name, members: this.members }].slice(-CHECKPOINTS_MAX);
    } else if (action === 'release') {
      this.checkpoints = this.checkpoints.filter(other => other !== found);
    } else if (found !== undefined) {
      this.checkpoints = this.checkpoints.slice(0, this.checkpoints.indexOf(found) + 1);
      this.members = found.members;
    }
  }

  #applyToRules({ action, body, rule }: ActionStep): void {
    if (action === 'inject') this.rules = [...this.rules, rule];
    if (action === 'remove-rule') this.rules = this.rules.filter((_, at) => at !== this.rules.lastIndexOf(body.rule));
    if (action === 'heal' || action === 'clear-rules') this.rules = [];
  }

  #add(name: string, isLearner: boolean): void {
    const member: ModelMember = { name, isLearner, state: 'running', disk: NO_DISK_FAULTS };
    this.members = [...this.members, member];
    this.#links.set(member, new Map());
    this.#cutBetweenGroups(this.#pairs.filter(pair => pair.includes(member)));
  }

  #partition(groups: readonly (readonly unknown[])[]): void {
    this.#groups = groups.map(names => this.members.filter(({ name }) => names.includes(name)));
    this.#cutBetweenGroups(this.#pairs);
  }

  #cutBetweenGroups(pairs: readonly (readonly [from: ModelMember, to: ModelMember])[]): void {
    for (const [from, to] of pairs) {
      const cut = this.#groups.some(group => group.includes(from) !== group.includes(to));
      this.#links.get(from)?.set(to, { ...this.readLink(from, to), cut });
    }
  }
}
