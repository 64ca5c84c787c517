/** Formats, parses and compares member and cluster ids. */

/** Formats an id as lowercase hex without leading zeros, the form used in output, logs and keys. */
export function idToHex(id: bigint): string {
  return id.toString(16);
}

/** Parses a hex id. Returns undefined if the text is not a 64-bit hexadecimal number. */
export function idFromHex(hex: string): bigint | undefined {
  return /^[0-9a-f]{1,16}$/i.test(hex) ? BigInt(`0x${hex}`) : undefined;
}

export function compareIds(left: bigint, right: bigint): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
