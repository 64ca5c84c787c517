/** The text of a lease id in the lab, in traces and in messages. */

/** Formats a lease id, which is a signed 64-bit integer, as unsigned hexadecimal. */
export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

/** Parses the result of {@link formatLeaseId}. */
export function parseLeaseId(hex: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${hex}`));
}
