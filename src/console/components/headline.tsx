/** The headline, which states the cluster's health, or that the page does not know it. */
import type { ComponentChildren } from 'preact';
import type { Health } from '../../lab/health.js';
import { setToken, token } from '../lab/api.js';
import type { Connection } from '../lab/connection.js';

interface HeadlineProps extends Pick<Health, 'level' | 'title'> {
  readonly children: ComponentChildren;
}

export function Headline({ level, title, children }: HeadlineProps) {
  return (
    <div class="headline" data-level={level}>
      <h1 aria-live="polite">{title}</h1>
      <p class="details">{children}</p>
    </div>
  );
}

/** Replaces every view while no events arrive, because the last state may be wrong by now. */
export function Disconnected({ connection }: { connection: Exclude<Connection, 'live'> }) {
  if (connection === 'connecting') return <h1 class="empty">Connecting to the cluster</h1>;
  if (connection === 'stopped') {
    return (
      <Headline level="unavailable" title="The server has stopped">
        Run <code>kvorum start</code> in the same folder. This page reconnects when the server is back at this address.
      </Headline>
    );
  }
  if (connection === 'silent') {
    return (
      <Headline level="unavailable" title="The server is not responding">
        Its process has sent nothing for several seconds. It may be suspended, held by a debugger or overloaded. This
        page continues when the process does.
      </Headline>
    );
  }
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    setToken(String(new FormData(event.currentTarget as HTMLFormElement).get('token')));
  };
  return (
    <>
      <Headline level="degraded" title="Missing or invalid token">
        Open the full URL that <code>kvorum start</code> printed, including the part after the #, or paste it here.
      </Headline>
      <form class="log-in" onSubmit={submit}>
        <label>
          URL or token
          <input name="token" autocomplete="off" spellcheck={false} required />
        </label>
        {token.value !== '' && <p role="alert">The server has rejected the token of this tab.</p>}
        <button type="submit" class="primary">
          Connect
        </button>
      </form>
    </>
  );
}
