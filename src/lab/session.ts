/** Tells a client whether it has to log in, and what it may read. */
import type { ReadAccess } from '../host/auth/read-access.js';
import { encodeRange } from './encoding.js';
import { toLabError } from './error.js';
import type { Session } from './responses.js';

/** Returns the session of the requester. Rejects with EtcdError if no member responds. */
export async function readSession(access: ReadAccess): Promise<Session> {
  try {
    const { user = null, keys } = await access.identify();
    return { needsLogIn: false, user, readable: keys.spans.map(encodeRange) };
  } catch (error) {
    if (toLabError(error).code !== 'login') throw error;
    return { needsLogIn: true, user: null, readable: [] };
  }
}
