/**
 * The rules of a cluster, for lab requests. A key or prefix is revealed only to a user who may read it; the other
 * properties of a rule need no login, so that a forgotten rule is always visible and removable.
 */
import { utf8Encode } from '../base/bytes.js';
import type { KeySpan } from '../base/key-ranges.js';
import { toRequestJson } from '../base/trace-json.js';
import { EtcdError, GrpcCode } from '../client/client.js';
import { parseRange } from '../client/kv/ranges.js';
import type { ReadAccess } from '../host/auth/read-access.js';
import type { Cluster } from '../host/cluster/cluster.js';
import type { HeldRequest, Rule, RuleOptions } from '../host/intercept/types.js';
import { realClock } from '../runtime/real-clock.js';
import { poll } from '../runtime/retry.js';
import { EtcdErrorCode, etcdError } from '../wire/errors.js';
import type { ActionBody } from './actions.js';
import { encodeField } from './encoding.js';
import { LabError } from './error.js';
import { decodeMatcher } from './matcher.js';
import { clampLimit, PageBudget } from './page-budget.js';
import { findProxy } from './proxies.js';
import { type QueryParams, WAIT_MS } from './queries.js';
import type { ClusterState, HeldRequestInfo, RuleInfo, RulePage, RuleState } from './responses.js';

/** Maximum number of rules at a time. Each request is compared with all of them, and `state` lists them. */
const RULES_MAX = 1_000;
/** Maximum number of held requests that a listed rule includes. */
const HELD_LISTED_MAX = 20;
/** Maximum number of used-up rules that are listed. */
const USED_UP_LISTED_MAX = 10;
const POLL_INTERVAL_MS = 5;

export class Rules {
  readonly #cluster: Cluster;
  readonly #isPrivate: boolean;
  /** The latest rules that the lab has added or reported. The cluster forgets a rule when it has ended. */
  readonly #known = new Set<Rule>();
  /** The rules that are no longer listed as used up. */
  readonly #dismissed = new WeakSet<Rule>();

  /** With `isPrivate`, the caller owns the cluster, and may add a rule for any key. */
  constructor(cluster: Cluster, isPrivate: boolean) {
    this.#cluster = cluster;
    this.#isPrivate = isPrivate;
  }

  readState(): Pick<ClusterState, 'rules' | 'usedUpRules'> {
    const { rules } = this.#cluster;
    for (const rule of rules) this.#remember(rule);
    const usedUp = this.#listUsedUp().slice(-USED_UP_LISTED_MAX);
    return { rules: rules.map(toRuleState), ...(usedUp.length > 0 && { usedUpRules: usedUp.map(toRuleState) }) };
  }

  /** Adds a rule. Its count reveals which keys are in use, so it needs permission to read its key or prefix. */
  async add({ always = false, ...body }: ActionBody<'inject'>, access: ReadAccess): Promise<{ rule: number }> {
    if (always && body.times !== undefined) {
      throw new LabError(400, 'body', 'inject: cannot combine always with times; remove one');
    }
    if (body.proxy !== undefined) findProxy(this.#cluster, body.proxy);
    const options = decodeMatcher({ ...body, times: always ? Number.POSITIVE_INFINITY : body.times });
    if (!this.#isPrivate && (options.key ?? options.prefix) !== undefined) await access.require(options);
    if (this.#cluster.rules.length >= RULES_MAX) {
      throw new LabError(409, 'rule', `there are already ${RULES_MAX} rules; end them with kvorum lab clear-rules`);
    }
    // The library checks `error` and `when`.
    const rule = this.#cluster.inject(options as RuleOptions);
    this.#remember(rule);
    return { rule: rule.id };
  }

  /** Removes a rule, and returns how often it has fired. */
  remove(id: number): { count: number } {
    const rule = this.#find(id);
    rule.remove();
    this.#dismissed.add(rule);
    return { count: rule.count };
  }

  /** Ends all rules. As after a heal, those that have never fired still fail a test. */
  clear(): { count: number } {
    const rules = [...this.#cluster.rules];
    for (const rule of [...rules, ...this.#listUsedUp()]) {
      rule[Symbol.dispose]();
      this.#dismissed.add(rule);
    }
    return { count: rules.length };
  }

  release({ rule, id }: ActionBody<'release-held'>): { request: number } {
    const request = this.#find(rule).held.find(each => id === undefined || each.id === id);
    if (request === undefined) {
      const cause =
        id === undefined
          ? `holds no request; wait for one with kvorum lab held ${rule}`
          : `does not hold request ${id}; it may have been released, or canceled by its client`;
      throw new LabError(404, 'request', `rule ${rule} ${cause}`);
    }
    request.release();
    return { request: request.id };
  }

  async list({ from = 0, limit, usedUp = false }: QueryParams<'rules'>, access: ReadAccess): Promise<RulePage> {
    const budget = new PageBudget();
    const rules: RuleInfo[] = [];
    const listed = [...this.#cluster.rules, ...(usedUp ? this.#listUsedUp().slice(-USED_UP_LISTED_MAX) : [])];
    for (const rule of listed.filter(({ id }) => id >= from).sort((a, b) => a.id - b.id)) {
      const info = rules.length < clampLimit(limit) ? await describeRule(rule, access) : undefined;
      if (info === undefined || !budget.take(info)) return { rules, next: rule.id };
      rules.push(info);
    }
    return { rules };
  }

  async waitForTrigger(params: QueryParams<'triggered'>, signal: AbortSignal): Promise<RuleState> {
    const rule = this.#find(params.rule);
    return await waitFor(rule, 'fired', () => (rule.count > 0 ? toRuleState(rule) : undefined), params, signal);
  }

  /** Returns the oldest held request whose id is greater than `after`. It stays held, so the query can be repeated. */
  async waitForHeld(params: QueryParams<'held'>, access: ReadAccess, signal: AbortSignal): Promise<HeldRequestInfo> {
    const { after = 0 } = params;
    const rule = this.#find(params.rule);
    if (rule.options.hold !== true) {
      throw new LabError(409, 'rule', `rule ${rule.id} has no hold; wait for it with kvorum lab triggered ${rule.id}`);
    }
    const outcome = after === 0 ? 'held a request' : `held a request after ${after}`;
    const request = await waitFor(rule, outcome, () => rule.held.find(({ id }) => id > after), params, signal);
    return describeHeld(rule, request, (await filterReadable([request], access)).length > 0);
  }

  #remember(rule: Rule): void {
    const [oldest] = this.#known.add(rule);
    if (oldest !== undefined && this.#known.size > RULES_MAX) this.#known.delete(oldest);
  }

  /** Returns the rules that have fired as often as they may, and for which no request waits. */
  #listUsedUp(): Rule[] {
    const current = new Set(this.#cluster.rules);
    return [...this.#known].filter(
      rule => rule.count >= rule.options.times && !current.has(rule) && !this.#dismissed.has(rule),
    );
  }

  #find(id: number): Rule {
    const rule = [...this.#cluster.rules, ...this.#known].find(each => each.id === id);
    if (rule !== undefined) return rule;
    throw new LabError(404, 'rule', `unknown rule ${id}; list the rules with kvorum lab rules`);
  }
}

/** Polls `find`, because `Rule.next` would take a request away from other readers, and cannot be canceled. */
async function waitFor<Found extends object>(
  rule: Rule,
  outcome: string,
  find: () => Found | undefined,
  { timeoutMs = WAIT_MS.default }: { readonly timeoutMs?: number },
  signal: AbortSignal,
): Promise<Found> {
  const check = (): Found | undefined => {
    const found = find();
    if (found !== undefined || rule.active) return found;
    const cause = rule.count < rule.options.times ? 'has ended' : 'is used up';
    throw new LabError(409, 'rule', `rule ${rule.id} ${cause}, so the wait cannot end; add another rule`);
  };
  const options = { delayMs: POLL_INTERVAL_MS, timeoutMs: Math.min(timeoutMs, WAIT_MS.max), ref: false, signal };
  const found = await poll(realClock, check, options);
  if (found !== undefined) return found;
  const remedy = 'compare its matchers with the output of kvorum trace';
  throw new LabError(504, 'timeout', `rule ${rule.id} has not ${outcome} within ${timeoutMs} ms; ${remedy}`);
}

function toRuleState({ id, options, count, active, held }: Rule): RuleState {
  const { method = [], key, prefix, proxy, error, delayMs, hold = false, when, skip, times } = options;
  return {
    id,
    methods: [method].flat(),
    proxy,
    matchesKeys: (key ?? prefix) !== undefined,
    error,
    delayMs,
    hold,
    when,
    skip,
    times: Number.isFinite(times) ? times : null,
    count,
    active,
    heldCount: held.length,
  };
}

async function describeRule(rule: Rule, access: ReadAccess): Promise<RuleInfo> {
  const state = toRuleState(rule);
  const { key, prefix } = rule.options;
  const given = key ?? prefix ?? '';
  const bytes = typeof given === 'string' ? utf8Encode(given) : given;
  const matcher = { keys: [parseRange(key === undefined ? { prefix: bytes } : bytes)] };
  const held = rule.held.slice(0, HELD_LISTED_MAX);
  const readable = await filterReadable([matcher, ...held], access);
  const keyField = state.matchesKeys && readable.includes(matcher) ? encodeField(key ? 'key' : 'prefix', bytes) : {};
  const requests = held.map(request => describeHeld(rule, request, readable.includes(request)));
  return { ...state, ...keyField, held: new PageBudget(keyField).takeFrom(requests) };
}

function describeHeld(rule: Rule, { pending, release, ...request }: HeldRequest, isReadable: boolean): HeldRequestInfo {
  const hidden = {
    key: undefined,
    keys: [],
    lease: undefined,
    client: undefined,
    clientName: undefined,
    user: undefined,
  };
  const visible = isReadable ? request : { ...request, ...hidden };
  return { rule: rule.id, ...toRequestJson(visible), isRedacted: !isReadable };
}

/** Nothing is readable without a login, or while no member responds. An invalid login is an error. */
async function filterReadable<Item extends { readonly keys: readonly KeySpan[] }>(
  items: readonly Item[],
  access: ReadAccess,
): Promise<readonly Item[]> {
  try {
    return await access.filter(items);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.code === GrpcCode.Unavailable || error.message === etcdError(EtcdErrorCode.UserEmpty).message) return [];
    throw error;
  }
}
