/** The login. With etcd auth enabled, the console shows only the data that the user may read. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { askFirst } from './components/confirm.js';
import { formatRanges } from './format/ranges.js';
import { clearDrafts, hasDrafts } from './keys/drafts.js';
import { logIn, logOut, mayReadAllKeys, session } from './lab/session.js';

/** What a view shows of the keys. */
export interface Contents {
  /** The data that require a login, such as `keys`. */
  readonly what: string;
  /** Whether the view cannot leave out the keys that the user may not read. */
  readonly needsAllKeys?: boolean;
}

/** Shows a view that contains keys if the session permits it, and otherwise the login form or the reason. */
export function WithPermission({ what, needsAllKeys = false, children }: Contents & { children: ComponentChildren }) {
  const { needsLogIn, user, readable } = session.value;
  if (needsLogIn) return <LogIn what={what} />;
  if (mayReadAllKeys(session.value)) return children;
  const limits =
    readable.length === 0 ? `${user} may not read any key.` : `${user} may read only ${formatRanges(readable)}.`;
  if (needsAllKeys || readable.length === 0) {
    return (
      <>
        <h1>No permission to see {what}</h1>
        <p class="details">
          {limits} Log in as a user who may read {needsAllKeys ? 'all' : 'some'} keys.
        </p>
      </>
    );
  }
  return (
    <>
      <p class="details permissions">{limits} This view leaves out the other keys.</p>
      {children}
    </>
  );
}

/** The last user who was logged in. The drafts belong to that user, and outlive the login. */
let lastUser: string | null = null;
session.subscribe(({ user }) => {
  if (user === null) return;
  if (lastUser !== null && user !== lastUser) clearDrafts();
  lastUser = user;
});

/** Resolves with true if there are no drafts, or if the user agrees to lose them. */
async function confirmLossOfDrafts(title: string, verb: string): Promise<boolean> {
  return !hasDrafts() || (await askFirst({ title, verb, consequence: `The unsaved edits of ${lastUser} are lost.` }));
}

export function LogOutButton() {
  const { user } = session.value;
  const click = async (): Promise<void> => {
    if (!(await confirmLossOfDrafts('Log out', 'Log out'))) return;
    clearDrafts();
    logOut();
  };
  if (user === null) return null;
  return (
    <button type="button" onClick={() => void click()}>
      Log out {user}
    </button>
  );
}

function LogIn({ what }: Contents) {
  const errorMessage = useSignal<string | null>(null);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const name = String(fields.get('user'));
    if (name !== (lastUser ?? name) && !(await confirmLossOfDrafts(`Log in as ${name}`, 'Log in'))) return;
    try {
      await logIn(name, String(fields.get('password')));
    } catch (error) {
      errorMessage.value = (error as Error).message;
    }
  };
  return (
    <>
      <h1>Log in to see {what}</h1>
      <p class="details">
        Authentication is enabled. The console shows what your user may read, and logs you out when the page closes.
        {hasDrafts() && ' Your unsaved edits are kept.'}
      </p>
      <form class="log-in" onSubmit={submit}>
        <label>
          User
          <input name="user" autocomplete="username" required />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" required />
        </label>
        {errorMessage.value !== null && <p role="alert">{errorMessage.value}</p>}
        <button type="submit" class="primary">
          Log in
        </button>
      </form>
    </>
  );
}
