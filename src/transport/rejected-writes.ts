/**
 * The last write of any member of a cluster that the system has rejected for lack of space. A member that writes nothing
 * would not notice that, and would accept requests that its leader cannot append.
 *
 * Any member writes the two cells. If two disks are full at once, a reader may miss a rejection, but another follows.
 */
const DEVICE = 0;
const WALL_MS = 1;

export class RejectedWrites {
  readonly buffer: SharedArrayBuffer;
  readonly #cells: BigUint64Array;

  constructor(buffer = new SharedArrayBuffer(16)) {
    this.buffer = buffer;
    this.#cells = new BigUint64Array(buffer);
  }

  /** `device` is that of `stat`. */
  record(device: bigint, wallMs: number): void {
    Atomics.store(this.#cells, DEVICE, device);
    Atomics.store(this.#cells, WALL_MS, BigInt(wallMs));
  }

  /** Returns the time of the last rejection, or 0 unless that was on this device. */
  readWallMs(device: bigint): number {
    const wallMs = Atomics.load(this.#cells, WALL_MS);
    return Atomics.load(this.#cells, DEVICE) === device ? Number(wallMs) : 0;
  }
}
