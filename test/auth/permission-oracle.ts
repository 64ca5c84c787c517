/**
 * The oracle of the tests that change permissions under load. It records which permissions were in effect when.
 *
 * One administrator makes changes sequentially. A change takes effect between its request and its acknowledgment, so
 * its state may be in effect from its request until the next change is acknowledged:
 *
 *     change 1   |--------|                       state 0  ════════╡
 *     change 2                 |------|           state 1  ╞═══════════════════╡
 *                                                 state 2               ╞═══════
 *
 * A call may observe any state that may have been in effect between its `start` and `end`. If no such state allows the
 * call, it must not be served. If all do, it must not be denied. Times are ticks of a logical clock.
 */

export interface State {
  readonly enabled: boolean;
  /** The users that exist and have the permission under test. */
  readonly allowed: ReadonlySet<string>;
  /** The password version of the user whose password changes. */
  readonly password: number;
}

export interface Span {
  readonly start: number;
  /** Infinity if the call never completed. */
  readonly end: number;
}

interface Change {
  readonly start: number;
  acknowledged: number;
  readonly state: State;
  /** Returns true for the users whose tokens this change invalidates. */
  readonly invalidates: (user: string) => boolean;
}

export class PermissionOracle {
  readonly #changes: Change[] = [];
  #now = 0;

  constructor(initial: State) {
    this.#changes.push({ start: 0, acknowledged: 0, state: initial, invalidates: () => false });
  }

  /** Advances the logical clock and returns the new time. */
  tick(): number {
    return ++this.#now;
  }

  get latest(): State {
    return this.#changes.at(-1)!.state;
  }

  /** Records the start of a change. Call the returned function when it is acknowledged. */
  change(state: State, invalidates: (user: string) => boolean = () => false): () => void {
    const change = { start: this.tick(), acknowledged: Infinity, state, invalidates };
    this.#changes.push(change);
    return () => {
      change.acknowledged = this.tick();
    };
  }

  /** Returns the states that may have been in effect at some time during the span. */
  possibleStates({ start, end }: Span): State[] {
    return this.#changes
      .filter((change, i) => change.start <= end && (this.#changes[i + 1]?.acknowledged ?? Infinity) >= start)
      .map(({ state }) => state);
  }

  /** Returns true if a token that was issued during `issued` is certainly invalid during `used`. */
  isInvalidated(user: string, issued: Span, used: Span): boolean {
    return this.#changes.some(
      change => change.invalidates(user) && change.start > issued.end && change.acknowledged < used.start,
    );
  }

  /** Returns true if no change can have invalidated the token. */
  isValid(user: string, issued: Span, used: Span): boolean {
    return !this.#changes.some(
      change => change.invalidates(user) && change.acknowledged > issued.start && change.start < used.end,
    );
  }
}
