/** The part of etcd that the queue uses. */
export interface Store {
  /** Returns the keys that start with `prefix`, with their values. */
  list(prefix: string): Promise<Record<string, string>>;
  /** Applies the transaction atomically. Returns false, and changes nothing, if an expected value differs. */
  commit(transaction: Transaction): Promise<boolean>;
  /** Grants a lease and keeps it alive until it is revoked or the store is closed. */
  grantLease(ttlSeconds: number): Promise<Lease>;
  /** Disconnects. Leases are not revoked: they expire after their TTL. */
  close(): void;
}

export interface Transaction {
  /** The value that each key must have, or null if the key must not exist. */
  readonly expect?: Record<string, string | null>;
  readonly put?: Record<string, string>;
  /** The lease to attach the keys of `put` to. */
  readonly lease?: Lease;
  readonly delete?: readonly string[];
}

export interface Lease {
  /** The lease id in decimal. */
  readonly id: string;
  /** Deletes the attached keys. */
  revoke(): Promise<void>;
}
