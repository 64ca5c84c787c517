/** The rules, and the requests that they hold. */
import { useSignal } from '@preact/signals';
import { describeFirings, describeHeldRequest, describeRule } from '../../lab/client-faults.js';
import type { ClusterState, RuleInfo, RulePage, RuleState } from '../../lab/responses.js';
import { RowButton } from '../components/action.js';
import { WideTable } from '../components/table.js';
import { formatCount } from '../format/numbers.js';
import { usePoll } from '../lab/poll.js';
import { RuleForm } from './rule-form.js';

const POLL_INTERVAL_MS = 500;

export function Rules({ rules: active, usedUpRules = [], proxies }: ClusterState) {
  const rules = [...active, ...usedUpRules].sort((a, b) => a.id - b.id);
  const isAdding = useSignal(false);
  // The state has no keys, because they depend on the user's permissions.
  const { data } = usePoll<RulePage>(rules.length === 0 ? null : '/lab/rules?usedUp=true', POLL_INTERVAL_MS).value;
  return (
    <section class="clients" aria-label="Rules">
      <div class="title">
        <h2>Rules</h2>
        <button type="button" aria-expanded={isAdding.value} onClick={() => (isAdding.value = !isAdding.value)}>
          New rule
        </button>
      </div>
      {isAdding.value && <RuleForm proxies={proxies} />}
      {rules.length === 0 ? (
        <p class="empty">No rule is active. A rule fails, delays or holds the requests that it matches.</p>
      ) : (
        <WideTable label="List of rules">
          <table>
            <thead>
              <tr>
                <th scope="col">Rule</th>
                <th scope="col">Fired</th>
                <th scope="col">
                  <span class="visually-hidden">Actions</span>
                </th>
              </tr>
            </thead>
            {rules.map(rule => (
              <RuleRows key={rule.id} rule={{ ...data?.rules.find(({ id }) => id === rule.id), ...rule }} />
            ))}
          </table>
        </WideTable>
      )}
    </section>
  );
}

function RuleRows({ rule }: { rule: RuleState & Partial<RuleInfo> }) {
  const { id, heldCount, active } = rule;
  const held = heldCount === 0 ? [] : (rule.held ?? []);
  return (
    <tbody>
      <tr>
        <td class="subject">
          <b>Rule {id}</b> {describeRule(rule)}
        </td>
        <td class="state">
          {describeFirings(rule)}
          {!active && <small>used up</small>}
          {heldCount > 0 && <small>{formatCount(heldCount)} held</small>}
        </td>
        <td>
          <div class="row">
            <RowButton action="remove-rule" body={{ rule: id }} verb="Remove" subject={`rule ${id}`} />
          </div>
        </td>
      </tr>
      {held.map(request => (
        <tr key={request.id} class="held">
          <td class="subject" colSpan={2}>
            Holds <code>{describeHeldRequest(request)}</code>
          </td>
          <td>
            <div class="row">
              <RowButton
                action="release-held"
                body={{ rule: id, id: request.id }}
                verb="Release"
                subject={`request ${request.id} of rule ${id}`}
              />
            </div>
          </td>
        </tr>
      ))}
    </tbody>
  );
}
