/** Password hashing with bcrypt, which takes about 100 ms by design. Hashes use etcd's format (`$2a$`). */
import { compareSync, genSaltSync, hashSync } from 'bcryptjs';
import type { ComparePasswordTask, HashPasswordTask } from '../transport/tasks.js';

/** Returns the bcrypt hash of a password. */
export function hashPassword({ password, cost }: HashPasswordTask): string {
  return hashSync(password, genSaltSync(cost).replace(/^\$2b\$/, '$2a$'));
}

/** Returns whether the password matches the hash. A malformed hash matches no password. */
export function comparePassword({ password, hash }: ComparePasswordTask): boolean {
  try {
    return compareSync(password, hash);
  } catch {
    return false;
  }
}
