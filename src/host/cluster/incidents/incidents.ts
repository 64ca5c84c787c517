/**
 * Causes the incidents of base/incidents.ts, each as a sequence of the cluster's faults.
 *
 * Invariants: incidents run one at a time. An incident that was requested before a heal leaves no fault after it.
 */
import { INCIDENT_NAMES, INCIDENTS } from '../../../base/incidents.js';
import { invalidOption } from '../../../base/start-error.js';
import { TIMER_MS_MAX } from '../../../runtime/clock.js';
import { allowManyListeners } from '../../../runtime/signals.js';
import { DURATION, OBJECT, oneOf } from '../../../runtime/value-rules.js';
import { Scalar } from '../../../transport/metric-cells.js';
import { checkOptionsArgument, invalidArgument, MEMBER, nullableRules } from '../../arguments.js';
import { readRevision } from '../revision.js';
import { SerialQueue } from '../serial-queue.js';
import { toUnknownOutcome } from '../unknown-outcome.js';
import { checkNotHealed, type Effects, type IncidentContext, type IncidentTarget } from './context.js';
import { compactWatches, loseLeases, restoreBackup } from './losses.js';
import { isolateMember, loseQuorum, restart, silenceConnections } from './outages.js';
import { expireTokens } from './tokens.js';
import type { IncidentName, IncidentOptions, IncidentResult } from './types.js';

const STEPS: Readonly<Record<IncidentName, (context: IncidentContext) => Promise<Effects>>> = {
  restart,
  'lose-leases': loseLeases,
  'compact-watches': compactWatches,
  'expire-tokens': expireTokens,
  'lose-quorum': loseQuorum,
  'isolate-member': isolateMember,
  'silent-connections': silenceConnections,
  'restore-backup': restoreBackup,
};

const OPTION_RULES = nullableRules<IncidentOptions>({ durationMs: DURATION, member: MEMBER, checkpoint: OBJECT });
const NO_EFFECTS = { members: [], watches: 0, leases: 0, tokens: 0, connections: 0, lostRevisions: 0 };

export class Incidents {
  readonly #target: IncidentTarget;
  readonly #queue = new SerialQueue();
  #healed: AbortController | undefined;
  #initialRevision = 1;

  constructor(target: IncidentTarget) {
    this.#target = target;
  }

  /** Notes the revision of the started cluster. The members' gauges may lag behind a write of the start. */
  async noteStart(hasWritten: boolean): Promise<void> {
    const { client, members, resources } = this.#target;
    const published = members.map(({ handle }) => handle.metrics.get(Scalar.currentRevision));
    this.#initialRevision =
      resources.directory.isEphemeral && hasWritten ? await readRevision(client) : Math.max(1, ...published);
  }

  async cause(name: IncidentName, given: IncidentOptions = {}): Promise<IncidentResult> {
    const options = checkOptions(name, given);
    const { logger } = this.#target.resources;
    this.#healed ??= new AbortController();
    const healed = this.#healed.signal;
    allowManyListeners(healed);
    return await this.#queue.run(async () => {
      const leader = await this.#target.controls.waitForLeader();
      checkNotHealed(name, healed);
      logger.info(`the incident ${name} began`);
      const effects = await STEPS[name]({
        ...this.#target,
        ...options,
        leader,
        healed,
        initialRevision: this.#initialRevision,
      }).catch(error => {
        throw toUnknownOutcome(error, `the incident ${name} may have happened only in part`, 'repeat it');
      });
      logger.info(`the incident ${name} ${effects.summary}`);
      return { name, ...NO_EFFECTS, ...effects };
    });
  }

  /** Ends an outage early, closes the silent connections, and fails the incidents that have not begun. */
  heal(): void {
    this.#healed?.abort();
    this.#healed = undefined;
  }
}

/** Returns the options that are set. Throws StartError. */
function checkOptions(name: IncidentName, options: IncidentOptions): IncidentOptions {
  const problem = oneOf(INCIDENT_NAMES)(name);
  if (problem !== undefined) throw invalidArgument(`the name of an incident ${problem}`);
  checkOptionsArgument("incident('restart', { durationMs: 5000 })", options, OPTION_RULES);
  const entries = Object.entries(options).filter(([, value]) => value != null);
  const other = entries.find(([option]) => !INCIDENTS[name].options.some(known => known === option));
  if (other !== undefined) throw invalidOption(`the incident ${name} does not take ${other[0]}; remove it`);
  if ((options.durationMs ?? 0) > TIMER_MS_MAX) {
    throw invalidOption(`durationMs must be at most ${TIMER_MS_MAX}, not ${options.durationMs}`);
  }
  return Object.fromEntries(entries);
}
