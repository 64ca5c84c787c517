/** The leases, with their remaining TTL and attached keys. */

import { useSignal } from '@preact/signals';
import { plural } from '../../base/prose.js';
import type { Lease, LeasePage } from '../../lab/responses.js';
import { RowButton } from '../components/action.js';
import { LogInFirst } from '../components/log-in.js';
import { MoreRows, PAGE_ITEMS, WideTable } from '../components/table.js';
import { formatCount, formatDuration } from '../format/numbers.js';
import { needsLogIn } from '../lab/api.js';
import { usePoll } from '../lab/poll.js';

const POLL_INTERVAL_MS = 1000;

export function Leases({ hasQuorum }: { hasQuorum: boolean }) {
  const limit = useSignal(PAGE_ITEMS);
  const path = `/lab/leases?keyLimit=1&limit=${limit.value}`;
  const { data, error } = usePoll<LeasePage>(hasQuorum ? path : null, POLL_INTERVAL_MS).value;
  if (!hasQuorum || needsLogIn(error)) {
    return (
      <section aria-label="Leases">
        <h2>Leases</h2>
        {hasQuorum ? (
          <LogInFirst what="leases" />
        ) : (
          <p class="empty">
            Without a quorum, leases cannot be listed. None is granted, renewed or revoked, and none expires.
          </p>
        )}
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

function LeaseRow({ lease: { id, ttl, grantedTtl, keys, keyCount = keys.length } }: { lease: Lease }) {
  const [first] = keys;
  return (
    <tr>
      <td>
        {first === undefined ? 'none' : <code>{first}</code>}
        {keyCount > 1 && ` and ${formatCount(keyCount - 1)} more`}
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
        <RowButton action="revoke" body={{ lease: id }} verb="Revoke" subject={`lease ${id}`} />
      </td>
    </tr>
  );
}
