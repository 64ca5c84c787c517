/** The leases, with their remaining TTL and attached keys. */

import { useSignal } from '@preact/signals';
import { plural } from '../../base/prose.js';
import type { Lease, LeasePage } from '../../lab/responses.js';
import { RowButton } from '../components/action.js';
import { linkTo } from '../components/route.js';
import { MoreRows, PAGE_ITEMS, WideTable } from '../components/table.js';
import { formatKey, listLeaseKeys, toKeyQuery } from '../format/names.js';
import { formatDuration } from '../format/numbers.js';
import { usePoll } from '../lab/poll.js';

const POLL_INTERVAL_MS = 1000;
/** Number of keys that a lease shows until the user asks for more. */
const FIRST_KEYS = 5;

export function Leases({ hasQuorum }: { hasQuorum: boolean }) {
  const limit = useSignal(PAGE_ITEMS);
  const path = `/lab/leases?keyLimit=${FIRST_KEYS}&limit=${limit.value}`;
  const { data, error } = usePoll<LeasePage>(hasQuorum ? path : null, POLL_INTERVAL_MS).value;
  if (!hasQuorum) {
    return (
      <section aria-label="Leases">
        <h2>Leases</h2>
        <p class="empty">
          Without a quorum, leases cannot be listed. None is granted, renewed or revoked, and none expires.
        </p>
      </section>
    );
  }
  if (data === null) return error === null ? null : <p role="alert">Leases: {error.message}</p>;
  const { leases, count = leases.length } = data;
  return (
    <section aria-label="Leases">
      <h2>{leases.length === 0 ? 'No leases' : plural(count, 'lease')}</h2>
      {error !== null && <p role="alert">This list is out of date: {error.message}</p>}
      {leases.length === 0 ? (
        <p class="empty">
          Create one with <code>kvorum lease grant 60</code>. Attached keys are deleted when it expires.
        </p>
      ) : (
        <WideTable label="List of leases">
          <table>
            <thead>
              <tr>
                <th scope="col">Keys</th>
                <th scope="col">Lease</th>
                <th scope="col">Remaining TTL</th>
                <th scope="col">
                  <span class="visually-hidden">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {leases.map(lease => (
                <LeaseRow key={lease.id} lease={lease} />
              ))}
            </tbody>
          </table>
        </WideTable>
      )}
      <MoreRows shown={leases.length} count={count} limit={limit.value} onLimit={value => (limit.value = value)} />
    </section>
  );
}

function LeaseRow({ lease }: { lease: Lease }) {
  const { id, ttl, grantedTtl } = lease;
  const keyLimit = useSignal(FIRST_KEYS);
  const path = `/lab/leases?from=${id}&limit=1&keyLimit=${keyLimit.value}`;
  const { data } = usePoll<LeasePage>(keyLimit.value === FIRST_KEYS ? null : path, POLL_INTERVAL_MS).value;
  const { names, count } = listLeaseKeys(data?.leases.find(other => other.id === id) ?? lease);
  return (
    <tr>
      <td class="names">
        {names.length === 0 && 'none'}
        {names.map(name => (
          <a key={formatKey(name)} href={linkTo('keys', toKeyQuery(name))}>
            <code>{formatKey(name)}</code>
          </a>
        ))}
        <MoreRows
          shown={names.length}
          count={count}
          limit={keyLimit.value}
          onLimit={value => (keyLimit.value = value)}
        />
      </td>
      <td>
        <code>{id}</code>
      </td>
      <td class="meter">
        <span class="bar">
          <i class="run committed" style={{ width: `${Math.min(100, (Math.max(0, ttl) / grantedTtl) * 100)}%` }} />
        </span>
        {formatDuration(ttl)} of {formatDuration(grantedTtl)}
      </td>
      <td>
        <RowButton
          action="revoke"
          body={{ lease: id }}
          verb="Revoke"
          subject={`lease ${id}`}
          keys={{ names: names.map(formatKey), count }}
        />
      </td>
    </tr>
  );
}
