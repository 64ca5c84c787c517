/** The cluster-wide actions, and the recorded actions as a test that can be copied. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { INCIDENT_NAMES, type IncidentName } from '../../base/incidents.js';
import { plural } from '../../base/prose.js';
import type { ClusterState } from '../../lab/responses.js';
import { ActionButton, ActionPicker, language, setLanguage } from '../components/action.js';
import { askFirst } from '../components/confirm.js';
import { CopyButton } from '../components/copy-button.js';
import { HealAllButton, HealButton } from '../components/heal-button.js';
import { RadioGroup } from '../components/radio-group.js';
import { findRefusal, generateTest, listOmissions } from '../format/generated-test/test-file.js';
import { formatDuration } from '../format/numbers.js';
import { describeOutcome, formatEventLine, isOutcome, LANGUAGES } from '../format/recording.js';
import { recording } from '../lab/recorder.js';
import { Storage } from './storage.js';

const MEMBERS_MAX = 7;
const INCIDENT_OPTIONS = INCIDENT_NAMES.map(name => [name, name] as const);
const ADVANCE_OPTIONS = [10, 60, 600, 3600].map(seconds => [seconds, formatDuration(seconds)] as const);

export function Recorder(state: ClusterState) {
  return (
    <>
      <ClusterActions {...state} />
      <Storage {...state} />
      <section>
        <div class="head">
          <h2>Recorded test</h2>
          <RadioGroup label="Command language" value={language.value} options={LANGUAGES} onSelect={setLanguage} />
        </div>
        <Recording {...state} />
      </section>
    </>
  );
}

function ClusterActions(state: ClusterState) {
  const { checkpoints, clock, members } = state;
  const latest = checkpoints.at(-1);
  const seconds = useSignal(60);
  const incident = useSignal<IncidentName>('restart');
  return (
    <section>
      <h2>Whole cluster</h2>
      <div class="actions">
        <HealButton {...state} />
        <HealAllButton {...state} />
        <ActionPicker
          label="Time to advance"
          value={seconds.value}
          options={ADVANCE_OPTIONS}
          onSelect={value => (seconds.value = value)}
        >
          <ActionButton action="advance" body={{ seconds: seconds.value }}>
            Advance the clock
          </ActionButton>
        </ActionPicker>
        <ActionPicker
          label="Incident"
          value={incident.value}
          options={INCIDENT_OPTIONS}
          onSelect={value => (incident.value = value)}
        >
          <ActionButton action="incident" body={{ name: incident.value }}>
            Cause an incident
          </ActionButton>
        </ActionPicker>
        <ActionButton action="checkpoint">Take a checkpoint</ActionButton>
        {latest !== undefined && (
          <>
            <ActionButton action="restore" disabled={latest.obstacle !== undefined}>
              Restore the checkpoint
            </ActionButton>
            <ActionButton action="release">Release the checkpoint</ActionButton>
          </>
        )}
        <ActionButton action="add" disabled={members.length >= MEMBERS_MAX}>
          Add a member
        </ActionButton>
      </div>
      {clock.advancedSeconds > 0 && <p class="facts">The clock is {formatDuration(clock.advancedSeconds)} ahead.</p>}
    </section>
  );
}

function Recording(state: ClusterState) {
  const events = recording.value;
  if (events.length === 0) {
    return (
      <p class="empty">
        Kill a member or cut a link. Each action is recorded here with its outcome, ready to copy into a test.
      </p>
    );
  }
  const clear = async (): Promise<void> => {
    const question = { title: 'Clear the recording', verb: 'Clear', consequence: 'The recorded actions are lost.' };
    if (await askFirst(question)) recording.value = [];
  };
  const refusal = findRefusal(events, state);
  return (
    <>
      <ol class="script" aria-live="polite" aria-label="Recorded actions" tabindex={0}>
        {events.map((event, at) =>
          isOutcome(event) ? (
            <li key={at} class="note">
              {describeOutcome(events, event)}
            </li>
          ) : (
            <li key={at}>
              <code>{formatEventLine(language.value, event)}</code>
            </li>
          ),
        )}
      </ol>
      <div class="row">
        {refusal === undefined ? (
          <CopyButton label="Copy the test" read={() => generateTest(language.value, events, state)} />
        ) : (
          <button type="button" disabled>
            Copy the test
          </button>
        )}
        <button type="button" onClick={() => void clear()}>
          Clear
        </button>
      </div>
      {refusal === undefined ? <Omissions {...state} /> : <p class="facts">Cannot give a test: {refusal}.</p>}
    </>
  );
}

function Omissions(state: ClusterState) {
  const events = recording.value;
  const shown = language.value;
  // The latest state only adds steps at the end, and changes four times per second.
  const omissions = useMemo(() => listOmissions(shown, events, state), [shown, events]);
  if (omissions.length === 0) return null;
  return (
    <details class="facts">
      <summary>The test leaves out {plural(omissions.length, 'step')}</summary>
      <ol class="script" aria-label="Steps that the test leaves out" tabindex={0}>
        {omissions.map(({ step, reason }, at) => (
          <li key={at}>
            <code>{formatEventLine(shown, step)}</code> ({reason})
          </li>
        ))}
      </ol>
    </details>
  );
}
