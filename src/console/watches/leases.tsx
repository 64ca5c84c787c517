/** Leases: the time that is left, the keys that go with them. */

import { formatCommand } from '../../lab/actions.js';
import type { Lease } from '../lab/answers.js';
import { usePoll } from '../lab/poll.js';
import { act, busy } from '../lab/store.js';
import { LogInFirst, needsLogIn } from '../parts/log-in.js';
import { duration, plural } from '../words/numbers.js';

const lookMs = 1000;

export function Leases() {
  const { answer, error } = usePoll<{ leases: readonly Lease[] }>('/lab/leases?keyLimit=1', lookMs).value;
  if (needsLogIn(error)) {
    return (
      <section aria-label="Leases">
        <h2>Leases</h2>
        <LogInFirst what="its leases" />
      </section>
    );
  }
  if (answer === null) return error === null ? null : <p role="alert">Leases: {error.message}</p>;
  const { leases } = answer;
  return (
    <section aria-label="Leases">
      <h2>{leases.length === 0 ? 'No leases' : plural(leases.length, 'lease')}</h2>
      {leases.length === 0 ? (
        <p class="empty">
          <code>kvorum lease grant 60</code> makes one. Keys that are put with it go when it ends.
        </p>
      ) : (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">Keys</th>
                <th scope="col">Lease</th>
                <th scope="col">Time left</th>
                <th scope="col">
                  <span class="unseen">Do</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {leases.map(lease => (
                <LeaseRow key={lease.id} lease={lease} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}

function LeaseRow({ lease: { id, ttl, grantedTtl, keys, keyCount = keys.length } }: { lease: Lease }) {
  const line = formatCommand('revoke', { lease: id });
  const [first] = keys;
  return (
    <tr>
      <td>
        {first === undefined ? 'none' : <code>{first}</code>}
        {keyCount > 1 && ` and ${keyCount - 1} more`}
      </td>
      <td>
        <code>{id}</code>
      </td>
      <td class="meter">
        <span class="bar">
          <i class="run committed" style={{ width: `${Math.min(100, (Math.max(0, ttl) / grantedTtl) * 100)}%` }} />
        </span>
        {duration(ttl)} of {duration(grantedTtl)}
      </td>
      <td>
        <button
          type="button"
          class="quiet"
          title={line}
          disabled={busy.value.has(line)}
          aria-label={`Revoke lease ${id}`}
          onClick={() => void act('revoke', { lease: id })}
        >
          Revoke
        </button>
      </td>
    </tr>
  );
}
