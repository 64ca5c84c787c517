/** What concerns the whole cluster, and what was done so far as a test to copy. */
import { useSignal } from '@preact/signals';
import type { State } from '../lab/answers.js';
import { problem, recording } from '../lab/store.js';
import { Action, Amount, language, speak } from '../parts/action.js';
import { Choice } from '../parts/choice.js';
import { duration } from '../words/numbers.js';
import { isOutcome, languages, lineOfEvent, outcomeOf } from '../words/recording.js';
import { testOf } from '../words/test-file.js';

const membersMax = 7;
const jumps = [10, 60, 600, 3600].map(seconds => [seconds, duration(seconds)] as const);

export function Recorder(state: State) {
  return (
    <aside class="recorder" aria-label="Whole cluster">
      <Whole {...state} />
      <section>
        <div class="head">
          <h2>Your test</h2>
          <Choice label="Language of commands" value={language.value} options={languages} onChoose={speak} />
        </div>
        <Recording {...state} />
      </section>
    </aside>
  );
}

function Whole({ links, checkpoint, clock, members }: State) {
  const seconds = useSignal(60);
  const isDisturbed = links.some(({ cut, delayMs, dropPermille }) => cut || delayMs > 0 || dropPermille > 0);
  const facts = [
    clock.advancedSeconds > 0 && `The clock is ${duration(clock.advancedSeconds)} ahead.`,
    checkpoint !== null && `The last checkpoint is ${checkpoint}.`,
  ].filter(Boolean);
  return (
    <section>
      <h2>Whole cluster</h2>
      <div class="actions">
        <Action verb="heal" disabled={!isDisturbed}>
          Mend every link
        </Action>
        <Amount label="How far" value={seconds.value} options={jumps} onChoose={value => (seconds.value = value)}>
          <Action verb="advance" body={{ seconds: seconds.value }}>
            Advance the clock
          </Action>
        </Amount>
        <Action verb="checkpoint">Take a checkpoint</Action>
        <Action verb="restore" disabled={checkpoint === null}>
          Go back to it
        </Action>
        <Action verb="release" disabled={checkpoint === null}>
          Release it
        </Action>
        <Action verb="add" disabled={members.length >= membersMax}>
          Add a member
        </Action>
      </div>
      {facts.length > 0 && <p class="facts">{facts.join(' ')}</p>}
    </section>
  );
}

/** How long a button says that it has worked. */
const saidMs = 1500;

function Recording({ members }: State) {
  const copied = useSignal(false);
  const events = recording.value;
  if (events.length === 0) {
    return (
      <p class="empty">
        Kill a member or cut a link. Each step is written down here with what came of it, ready to copy into a test.
      </p>
    );
  }
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(
        testOf(
          language.value,
          events,
          members.map(({ name }) => name),
        ),
      );
    } catch {
      problem.value = 'The browser does not let the page copy. Select the lines and copy them yourself.';
      return;
    }
    copied.value = true;
    setTimeout(() => (copied.value = false), saidMs);
  };
  return (
    <>
      <ol class="script" aria-live="polite">
        {events.map(event =>
          isOutcome(event) ? (
            <li key={`${event.kind} ${event.at}`} class="note">
              {outcomeOf(events, event)}
            </li>
          ) : (
            <li key={`${event.kind} ${event.at}`}>
              <code>{lineOfEvent(language.value, event)}</code>
            </li>
          ),
        )}
      </ol>
      <div class="row">
        <button type="button" onClick={() => void copy()}>
          {copied.value ? 'Copied' : 'Copy the test'}
        </button>
        <button type="button" class="quiet" onClick={() => (recording.value = [])}>
          Start over
        </button>
      </div>
    </>
  );
}
