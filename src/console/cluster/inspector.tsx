/** Details and actions for the selected member or link. */

import { useSignal } from '@preact/signals';
import { findFollowers } from '../../lab/health.js';
import type { ClusterState, MemberState } from '../../lab/responses.js';
import { formatSize } from '../../lab/space.js';
import { ActionButton, ActionPicker } from '../components/action.js';
import { HealButton } from '../components/heal-button.js';
import { formatCount, formatMs } from '../format/numbers.js';
import { selected } from '../lab/store.js';
import { pairLinks } from './layout.js';
import { LINK_DELAYS_MS } from './link-delays.js';

export function Inspector(state: ClusterState) {
  const { members, leader } = state;
  const target = selected.value ?? leader;
  if (typeof target === 'object' && target !== null)
    return <LinkInspector state={state} from={target[0]} to={target[1]} />;
  const member = members.find(({ name }) => name === target) ?? members[0];
  return member === undefined ? null : <MemberInspector state={state} member={member} />;
}

function MemberInspector({ state, member }: { state: ClusterState; member: MemberState }) {
  const { leader, links, members } = state;
  const { name, state: status, role, endpoint, lastIndex, commitIndex, appliedIndex, sizeBytes } = member;
  const isCut = links.some(({ from, to, cut }) => cut && (from === name || to === name));
  const leaderState = members.find(other => other.name === leader);
  const canLead =
    leaderState !== undefined &&
    leaderState !== member &&
    role !== 'learner' &&
    findFollowers(leaderState, members, links).includes(member);
  const body = { member: name };
  return (
    <section class="inspector" aria-label={`Member ${name}`}>
      <h2>{name}</h2>
      <dl>
        <dt>endpoint</dt>
        <dd>
          <code>{endpoint.replace(/^http:\/\//, '')}</code>
        </dd>
        <dt>committed</dt>
        <dd>
          {formatCount(commitIndex)}
          {lastIndex > commitIndex && ` of ${formatCount(lastIndex)}`}
        </dd>
        <dt>applied</dt>
        <dd>{formatCount(appliedIndex)}</dd>
        <dt>store size</dt>
        <dd>{sizeBytes === null ? '–' : formatSize(sizeBytes)}</dd>
      </dl>
      {status === 'down' ? (
        <div class="actions">
          <ActionButton action="start" body={body}>
            Start
          </ActionButton>
          {members.length > 1 && (
            <ActionButton action="remove" body={body}>
              Remove
            </ActionButton>
          )}
        </div>
      ) : (
        <div class="actions">
          <ActionButton action="kill" body={body}>
            Kill
          </ActionButton>
          {status === 'paused' ? (
            <ActionButton action="resume" body={body}>
              Resume
            </ActionButton>
          ) : (
            <ActionButton action="pause" body={body}>
              Pause
            </ActionButton>
          )}
          {isCut ? (
            <HealButton {...state} />
          ) : (
            members.length > 1 && (
              <ActionButton action="partition" body={{ groups: [[name]] }}>
                Isolate
              </ActionButton>
            )
          )}
          {canLead && (
            <ActionButton action="move-leader" body={body}>
              Make leader
            </ActionButton>
          )}
        </div>
      )}
      <DiskActions key={name} {...member} />
    </section>
  );
}

const FSYNC_DELAYS = [10, 50, 200].map(ms => [ms, `${ms} ms`] as const);

/** Disk fault actions. Each replaces the member's previous disk faults. */
function DiskActions({ name: member, disk }: MemberState) {
  const delayMs = useSignal(50);
  const faults = [
    disk.full && 'full',
    disk.delayMs > 0 && `+${disk.delayMs} ms`,
    disk.failNextSync && 'next fsync fails',
  ];
  const active = faults.filter(Boolean).join(', ');
  return (
    <details>
      <summary>Disk faults{active !== '' && `: ${active}`}</summary>
      <div class="actions">
        <ActionPicker
          label="Fsync delay"
          value={delayMs.value}
          options={FSYNC_DELAYS}
          onSelect={value => (delayMs.value = value)}
        >
          <ActionButton action="disk" body={{ member, delayMs: delayMs.value }}>
            Delay fsync
          </ActionButton>
        </ActionPicker>
        <ActionButton action="disk" body={{ member, full: true }}>
          Fill the disk
        </ActionButton>
        <ActionButton action="disk" body={{ member, failNextSync: true }}>
          Fail the next fsync
        </ActionButton>
        <ActionButton action="disk" body={{ member }} disabled={active === ''}>
          Clear disk faults
        </ActionButton>
      </div>
    </details>
  );
}

const LINK_DELAYS = LINK_DELAYS_MS.map(ms => [ms, formatMs(ms).replace('.0', '')] as const);
const DROP_RATES = [5, 20, 50].map(percent => [percent / 100, `${percent}%`] as const);

function LinkInspector({
  state: { links, members, leader },
  from,
  to,
}: {
  state: ClusterState;
  from: string;
  to: string;
}) {
  const ms = useSignal(200);
  const rate = useSignal(0.2);
  const pair = pairLinks(links, members, leader).find(
    other => [from, to].includes(other.from) && [from, to].includes(other.to),
  );
  if (pair === undefined) return null;
  const { isCut, delayMs, dropRate, roundTripMs } = pair;
  const ends = { from, to };
  return (
    <section class="inspector" aria-label={`Link between ${from} and ${to}`}>
      <h2>
        {from} – {to}
      </h2>
      <dl>
        <dt>round trip</dt>
        <dd>{isCut ? 'link is cut' : formatMs(roundTripMs)}</dd>
      </dl>
      <div class="actions">
        <ActionButton action={isCut ? 'reconnect' : 'cut'} body={ends}>
          {isCut ? 'Reconnect' : 'Cut'}
        </ActionButton>
        {!isCut && (delayMs > 0 || dropRate > 0) && (
          <ActionButton action="reconnect" body={ends}>
            Reconnect
          </ActionButton>
        )}
        <ActionPicker
          label="Message delay"
          value={ms.value}
          options={LINK_DELAYS}
          onSelect={value => (ms.value = value)}
        >
          <ActionButton action="delay" body={{ ...ends, ms: ms.value }} disabled={!isCut && delayMs === ms.value}>
            Delay
          </ActionButton>
        </ActionPicker>
        <ActionPicker
          label="Drop rate"
          value={rate.value}
          options={DROP_RATES}
          onSelect={value => (rate.value = value)}
        >
          <ActionButton action="drop" body={{ ...ends, dropRate: rate.value }} disabled={dropRate === rate.value}>
            Drop messages
          </ActionButton>
        </ActionPicker>
      </div>
    </section>
  );
}
