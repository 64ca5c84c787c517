/** The proxies with their endpoints and faults, and the form that opens one. */
import { useSignal } from '@preact/signals';
import { plural } from '../../base/prose.js';
import { describeProxyFault } from '../../lab/client-faults.js';
import type { ClusterState, ProxyState } from '../../lab/responses.js';
import { RowButton } from '../components/action.js';
import { formatMs } from '../format/numbers.js';
import { runAction } from '../lab/run-action.js';

const DELAYS_MS = [50, 200, 1000, 5000];

export function Proxies({ proxies }: ClusterState) {
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    if (await runAction('proxy', { name: String(new FormData(form).get('name')).trim() })) form.reset();
  };
  return (
    <section class="clients" aria-label="Proxies">
      <div class="title">
        <h2>Proxies</h2>
        <form class="row" onSubmit={submit}>
          <input
            name="name"
            aria-label="Name of the proxy"
            placeholder="Name, such as worker-1"
            required
            autocomplete="off"
            spellcheck={false}
          />
          <button type="submit">Open a proxy</button>
        </form>
      </div>
      {proxies.length === 0 ? (
        <p class="empty">
          A proxy gives one instance of your application its own endpoints, which you can cut or delay.
        </p>
      ) : (
        <ul>
          {proxies.map(proxy => (
            <ProxyRow key={proxy.name} {...proxy} />
          ))}
        </ul>
      )}
    </section>
  );
}

function ProxyRow(proxy: ProxyState) {
  const { name, endpoints, cut, delayMs, connections } = proxy;
  const ms = useSignal(200);
  const fault = describeProxyFault(proxy);
  const common = { body: { name }, subject: `proxy ${name}` };
  return (
    <li class="proxy">
      <div class="subject">
        <b>{name}</b> {fault !== '' && <b class="fault">is {fault}</b>}{' '}
        <small>{plural(connections, 'connection')}</small>
        <code class="endpoints">
          {endpoints.map((url, at) => (
            <span key={url}>
              {url.replace(/^http:\/\//, '')}
              {at < endpoints.length - 1 && ','}
            </span>
          ))}
        </code>
      </div>
      <div class="row">
        <RowButton {...common} action="cut-proxy" verb="Cut" disabled={cut} />
        <span class="amount">
          <RowButton
            {...common}
            action="delay-proxy"
            body={{ name, ms: ms.value }}
            verb="Delay"
            disabled={delayMs === ms.value}
          />
          <select
            aria-label={`Delay of proxy ${name}`}
            value={ms.value}
            onChange={event => (ms.value = Number(event.currentTarget.value))}
          >
            {DELAYS_MS.map(amount => (
              <option key={amount} value={amount}>
                {formatMs(amount).replace('.0', '')}
              </option>
            ))}
          </select>
        </span>
        <RowButton {...common} action="reset-proxy" verb="Reset" />
        <RowButton {...common} action="heal-proxy" verb="Heal" disabled={fault === ''} />
        <RowButton {...common} action="close-proxy" verb="Close" />
      </div>
    </li>
  );
}
