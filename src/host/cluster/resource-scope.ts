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

async function run(dispose: () => unknown): Promise<void> {
  try {
    await dispose();
  } catch {
    // The cluster is closed or has no quorum. The fixture detects that when it restores the cluster.
  }
}
