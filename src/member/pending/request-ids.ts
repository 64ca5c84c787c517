/**
 * The request IDs of one start of a member. A member recognizes its own log entries by them, and derives lease IDs from
 * them.
 *
 * etcd builds an ID from 16 bits of the member ID and the start time. Members that start together would then take each
 * other's results whenever those bits are equal. Here each start counts from an ID with almost 63 random bits, so
 * neither the member IDs nor the wall clock can cause a collision. Applying an entry does not depend on its ID, so older
 * logs replay.
 */

const COUNTER_MODULUS = 2 ** 48;
const SIGN_BIT = 0x8000;
/** With a smaller prefix, the length of a printed or encoded ID would change from start to start. */
const PREFIX_MIN = 0x1000;

export class RequestIds {
  /** The upper 16 bits of every ID. */
  readonly prefix: number;
  #counter: number;

  /** `seed` has 64 random bits. */
  constructor(memberId: bigint, seed: bigint) {
    // The first bit is etcd's, because the encoded length of an ID counts toward --max-request-bytes.
    const sign = Number(memberId & BigInt(SIGN_BIT));
    this.prefix = sign + PREFIX_MIN + (Number(seed >> 48n) % (SIGN_BIT - PREFIX_MIN));
    this.#counter = Number(BigInt.asUintN(48, seed));
  }

  /** Returns the lower 48 bits of a new ID. */
  nextCounter(): number {
    this.#counter = (this.#counter + 1) % COUNTER_MODULUS;
    return this.#counter;
  }

  /** Returns a new ID. */
  next(): bigint {
    return (BigInt(this.prefix) << 48n) | BigInt(this.nextCounter());
  }

  /** Returns a new lease ID, which is positive as an int64. */
  nextLeaseId(): bigint {
    return BigInt.asUintN(63, this.next());
  }
}
