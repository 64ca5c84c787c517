/**
 * The session: whether the page needs a login, its etcd user, and the keys that this user may read.
 *
 * The lab decides, because a login can end in many ways: a new password, a restart, an expiry, `auth disable`. No view
 * looks at errors for that. When the session changes, main.tsx replaces the view, and with it all that it has loaded.
 */
import { signal } from '@preact/signals';
import type { Session } from '../../lab/responses.js';
import { etcdToken, logInError, request } from './api.js';

const CHECK_INTERVAL_MS = 1_000;

const WITHOUT_AUTH: Session = { needsLogIn: false, user: null, readable: [{ prefix: '' }] };
const LOGGED_OUT: Session = { needsLogIn: true, user: null, readable: [] };

/** The current session. The object is replaced only if its contents change. */
export const session = signal(WITHOUT_AUTH);

export const mayReadAllKeys = ({ readable }: Session): boolean => readable[0]?.prefix === '';

/** Logs in to etcd, until the page is closed or reloaded. Throws ApiError. */
export async function logIn(name: string, password: string): Promise<void> {
  etcdToken.value = (await request<{ token: string }>('/v3/auth/authenticate', { name, password })).token;
  await check();
}

export const logOut = (): void => update(LOGGED_OUT);

function update(next: Session): void {
  if (next.user === null) etcdToken.value = undefined;
  if (JSON.stringify(next) !== JSON.stringify(session.peek())) session.value = next;
}

async function check(): Promise<void> {
  const checked = etcdToken.peek();
  const next = await request<Session>('/lab/session');
  // A login or logout may have happened meanwhile.
  if (checked === etcdToken.peek()) update(next);
}

let isPolling = false;

/** Checks the session. While the server or its members are away, the last one stays. */
async function poll(): Promise<void> {
  if (isPolling || document.hidden) return;
  isPolling = true;
  await check().catch(() => undefined);
  isPolling = false;
}

setInterval(poll, CHECK_INTERVAL_MS);
document.addEventListener('visibilitychange', poll);
logInError.subscribe(poll);
