/** etcd's default of --quota-backend-bytes. */
export const QUOTA_BYTES_DEFAULT = 2 * 2 ** 30;

const PUT_OVERHEAD_BYTES = 256;

/** Returns the bytes that a put counts against the quota. */
export function costOfPut({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): number {
  return PUT_OVERHEAD_BYTES + key.length + value.length;
}
