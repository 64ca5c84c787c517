/** The headline, which states the cluster's health, or that the page does not know it. */
import type { ComponentChildren } from 'preact';
import type { Health } from '../../lab/health.js';
import { setToken, token } from '../lab/api.js';
import type { Connection } from '../lab/connection.js';
import { program } from '../lab/store.js';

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

/** Replaces the health of every view while no events arrive, because the last state may be wrong by now. */
export function Disconnected({ connection }: { connection: Exclude<Connection, 'live'> }) {
  if (connection === 'connecting') return <h1 class="empty">Connecting to the cluster</h1>;
  if (connection === 'reconnecting') {
    return (
      <Headline level="degraded" title="Reconnecting">
        The server may be restarting. This page shows its last state until it is back.
      </Headline>
    );
  }
  if (connection === 'stopped') {
    return (
      <Headline level="unavailable" title="The server has stopped">
        <RestartAdvice />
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
        Open the full URL that <code>kvorum console</code> prints, including the part after the #, or paste it here.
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

/** Names the program that had started the cluster, because any other would lock it out of its data directory. */
function RestartAdvice() {
  const { startedBy, isEphemeral } = program.value ?? {};
  if (isEphemeral) return <>Its data were temporary. The console of a new cluster has another URL.</>;
  return (
    <>
      {startedBy === undefined && 'Start it again.'}
      {startedBy === 'application' &&
        'Start your application again, and send it a request if it starts the cluster on demand.'}
      {startedBy !== undefined && startedBy !== 'application' && (
        <>
          Run <code>{startedBy}</code> again, in the same folder and with the same arguments.
        </>
      )}{' '}
      This page reconnects when the server is back at this address.
    </>
  );
}
