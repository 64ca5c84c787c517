/** The login form. With etcd auth enabled, the console shows only the data that the user may read. */
import { useSignal } from '@preact/signals';
import { logIn } from '../lab/api.js';
import { linkTo } from './route.js';

/** A link to the login form, for sections that are too small for the form. */
export function LogInFirst({ what }: LogInProps) {
  return (
    <p class="empty">
      Authentication is enabled. <a href={linkTo('keys')}>Log in</a> to see {what}.
    </p>
  );
}

interface LogInProps {
  /** The data that requires the login, such as `keys`. */
  readonly what: string;
}

export function LogIn({ what }: LogInProps) {
  const errorMessage = useSignal<string | null>(null);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    try {
      await logIn(String(fields.get('user')), String(fields.get('password')));
    } catch (error) {
      errorMessage.value = (error as Error).message;
    }
  };
  return (
    <>
      <h1>Log in to see {what}</h1>
      <p class="details">
        Authentication is enabled. The console shows what your user may read, and logs you out when the page closes.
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
