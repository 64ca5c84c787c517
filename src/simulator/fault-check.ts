/** Detects whether a fault is ever active during a request of the scenario. A run in which none is has tested nothing. */
export class FaultCheck {
  /** Whether a fault was active while a call or a stream was open. */
  hasMetFault = false;
  readonly #hasFault: () => boolean;
  #open = 0;
  #isStarted = false;

  /** `hasFault` returns whether a fault is active now, whether it is random or the scenario's own. */
  constructor(hasFault: () => boolean) {
    this.#hasFault = hasFault;
  }

  /** Begins to look for faults. Until then, a run does not pay for the check. */
  start(): void {
    this.#isStarted = true;
  }

  /** Counts a call or a stream as open, until the returned function is called. */
  open(): () => void {
    this.#open += 1;
    this.sample();
    return () => {
      this.sample();
      this.#open -= 1;
    };
  }

  /** Looks for a fault. Call it whenever one may have begun. */
  sample(): void {
    this.hasMetFault ||= this.#isStarted && this.#open > 0 && this.#hasFault();
  }
}
