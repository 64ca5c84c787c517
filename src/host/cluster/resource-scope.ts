/** Collects the clients, checkpoints and forks that a test creates, so that its fixture can dispose of them. */
export class ResourceScope {
  readonly #disposers: (() => unknown)[] = [];
  #isClosed = false;

  /** Registers `dispose` to run at `close`. A resource that was still being created at `close` is disposed of at once. */
  add(dispose: () => unknown): void {
    if (this.#isClosed) void run(dispose);
    else this.#disposers.push(dispose);
  }

  /**
   * Disposes of every resource. Clients are closed before this returns. The promise resolves when forks are closed and
   * checkpoints released, which needs a quorum; it never rejects.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#disposers.splice(0).map(run));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }
}

/** The scopes of a cluster's tests, which run one at a time. */
export class Scopes {
  #latest: ResourceScope | undefined;

  /** Whether a fixture uses the cluster, even if it is between two tests. */
  get hasFixture(): boolean {
    return this.#latest !== undefined;
  }

  /** The scope of the running test, if there is one. */
  get current(): ResourceScope | undefined {
    return this.#latest?.isClosed === false ? this.#latest : undefined;
  }

  /** Opens the scope of a test. It owns the results of `client`, `checkpoint`, `fork`, `proxy` and `trace`. */
  open(): ResourceScope {
    this.#latest = new ResourceScope();
    return this.#latest;
  }
}

async function run(dispose: () => unknown): Promise<void> {
  try {
    await dispose();
  } catch {
    // The cluster is closed or has no quorum. The fixture detects that when it restores the cluster.
  }
}
