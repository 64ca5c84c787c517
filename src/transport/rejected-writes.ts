/**
 * For each disk of a cluster, the write that makes it count as full (member/store/space-policy.ts). A member that writes
 * nothing would not notice a rejection, and would accept requests that its leader cannot append. Any member writes the
 * cells of its disk.
 */
const DEVICE = 0;
const WALL_MS = 1;
const PROBE_BYTES = 2;
const CELLS_PER_DISK = 3;
/** Further disks share the cells of the last one. */
const DISKS_MAX = 32;

export class RejectedWrites {
  readonly buffer: SharedArrayBuffer;
  readonly #cells: BigInt64Array;
  /** The index of this disk's first cell. */
  #at = 0;

  /** Selects the cells of the disk whose `stat` has this `device`. */
  constructor(buffer = new SharedArrayBuffer(DISKS_MAX * CELLS_PER_DISK * 8), device = -1n) {
    this.buffer = buffer;
    this.#cells = new BigInt64Array(buffer);
    // 0 marks unused cells.
    const id = BigInt.asIntN(64, device + 1n);
    const claim = (): boolean => [0n, id].includes(Atomics.compareExchange(this.#cells, this.#at + DEVICE, 0n, id));
    while (this.#at + CELLS_PER_DISK < this.#cells.length && !claim()) this.#at += CELLS_PER_DISK;
  }

  /** The time of the last rejection or probe; 0 unless the disk counts as full. */
  get wallMs(): number {
    return Number(Atomics.load(this.#cells, this.#at + WALL_MS));
  }

  /** The largest probe that a rejection has asked for since the disk counts as full. */
  get probeBytes(): number {
    return Number(Atomics.load(this.#cells, this.#at + PROBE_BYTES));
  }

  record(wallMs: number, probeBytes: number): void {
    if (this.wallMs === 0 || probeBytes > this.probeBytes)
      Atomics.store(this.#cells, this.#at + PROBE_BYTES, BigInt(probeBytes));
    Atomics.store(this.#cells, this.#at + WALL_MS, BigInt(wallMs));
  }

  /** Changes {@link wallMs}. Returns false, and changes nothing, if another member has changed it first. */
  replace(fromMs: number, toMs: number): boolean {
    return Atomics.compareExchange(this.#cells, this.#at + WALL_MS, BigInt(fromMs), BigInt(toMs)) === BigInt(fromMs);
  }
}
