/**
 * The web console that `kvorum start --lab` serves, built with Preact and signals.
 *
 *     lab/          the API client and the state received from the cluster
 *     format/       pure functions: status summary, values, diffs, test generation
 *     components/   components that the views share
 *     cluster/  log/  keys/  watches/  writes/     one folder per view
 *
 * The single accent color marks what a quorum agrees on (style.css). Cluster data is never interpreted as HTML; the
 * page's Content Security Policy enforces this.
 */
import { signal } from '@preact/signals';
import { type ComponentType, render } from 'preact';
import type { ClusterState } from '../lab/responses.js';
import { Cluster } from './cluster/cluster.js';
import { Recorder } from './cluster/recorder.js';
import { linkTo, route } from './components/route.js';
import { formatCount } from './format/numbers.js';
import { logOut, user } from './lab/api.js';
import { connection, errorMessage, state } from './lab/store.js';

interface View {
  readonly title: string;
  readonly load: () => Promise<ComponentType<ClusterState>>;
}

/** The first view is in the main bundle; the others are loaded on demand. */
const VIEWS: Readonly<Record<string, View>> = {
  '': { title: 'Cluster', load: async () => Cluster },
  log: { title: 'Log', load: async () => (await import('./log/log.js')).Log },
  keys: { title: 'Keys', load: async () => (await import('./keys/keys.js')).Keys },
  watches: { title: 'Watches and leases', load: async () => (await import('./watches/watches.js')).Watches },
  writes: { title: 'Writes', load: async () => (await import('./writes/writes.js')).Writes },
};

const currentView = signal<{ readonly name: string; readonly View: ComponentType<ClusterState> }>({
  name: '',
  View: Cluster,
});

route.subscribe(async ({ view }) => {
  const name = Object.hasOwn(VIEWS, view) ? view : '';
  const { title, load } = VIEWS[name] as View;
  const View = await load();
  document.title = `${title} · kvorum`;
  if (currentView.value.name !== name) currentView.value = { name, View };
});

function Page() {
  const { name, View } = currentView.value;
  const clusterState = state.value;
  return (
    <>
      <button type="button" class="skip" onClick={() => document.getElementById('main')?.focus()}>
        Skip to main content
      </button>
      <header class="top">
        <strong>kvorum</strong>
        <nav aria-label="Views">
          {Object.entries(VIEWS).map(([view, { title }]) => (
            <a key={view} href={linkTo(view)} aria-current={view === name ? 'page' : undefined}>
              {title}
            </a>
          ))}
        </nav>
        {user.value !== null && (
          <button type="button" class="quiet" onClick={logOut}>
            Log out {user.value}
          </button>
        )}
        <Revision />
      </header>
      <div class={name === '' ? 'layout with-recorder' : 'layout'}>
        <main id="main" tabIndex={-1}>
          {clusterState === null ? <Waiting /> : <View {...clusterState} />}
        </main>
        {name === '' && clusterState !== null && <Recorder {...clusterState} />}
      </div>
      {errorMessage.value !== null && (
        <p class="problem" role="alert">
          {errorMessage.value}
          <button type="button" onClick={() => (errorMessage.value = null)}>
            Close
          </button>
        </p>
      )}
    </>
  );
}

function Revision() {
  if (connection.value === 'lost') {
    return (
      <p class="revision" role="status">
        Connection lost. Reconnecting.
      </p>
    );
  }
  return (
    <p class="revision">
      revision <b>{formatCount(state.value?.revision)}</b>
    </p>
  );
}

function Waiting() {
  if (connection.value !== 'refused') return <p class="empty">Connecting to the cluster.</p>;
  return (
    <>
      <h1>Missing or invalid token</h1>
      <p class="details">
        Open the full URL that <code>kvorum start --lab</code> printed, including the part after the #.
      </p>
    </>
  );
}

render(<Page />, document.body);
