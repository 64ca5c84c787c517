/**
 * The tour: the features of the README and the guides, on whichever runtime and system runs this file. It is bundled as
 * `tour.mjs`, and needs only the installed package.
 *
 * Each step runs in a process of its own (`tour.mjs STEP`), with its own working and temporary directories.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { killChildren, RUNTIME, startScript } from './processes.js';
import { SETTINGS_FILE, type TourSettings } from './settings.js';
import { STEPS, type StepName } from './steps/index.js';

const SELF = fileURLToPath(import.meta.url);
const PROJECT = dirname(SELF);
const settings = JSON.parse(readFileSync(join(PROJECT, SETTINGS_FILE), 'utf8')) as TourSettings;

/** Long enough that only a hang reaches it. */
const STEP_TIMEOUT_MS = 1_000 * (settings.stepTimeoutSeconds ?? 300);
/** A wait may take half of that, and then fails with what it last saw (support/timeouts.ts). */
const TIMEOUT_SCALE = String(STEP_TIMEOUT_MS / 2 / 60_000);
/** Time that a step has to report its own timeout. */
const KILL_DELAY_MS = 30_000;
/** Maximum length of the output that is shown for a failed step. */
const OUTPUT_CHARACTERS_MAX = 6_000;

type Outcome = 'ok' | 'FAILED' | 'known';

async function runStepInThisProcess(name: StepName): Promise<void> {
  const fail = (error: unknown): never => {
    console.error(error instanceof Error ? error.stack : error);
    killChildren();
    process.exit(1);
  };
  // Unreferenced, because a step must also leave nothing that keeps the process alive.
  setTimeout(fail, STEP_TIMEOUT_MS, `timed out after ${STEP_TIMEOUT_MS / 1_000} s`).unref();
  await STEPS[name]().catch(fail);
}

/** Runs a step in a child process, and prints its line. */
async function runStep(name: string): Promise<Outcome> {
  // Inside the project, so that the step's scripts can import kvorum.
  const cwd = mkdtempSync(join(PROJECT, 'step-'));
  const temporary = mkdtempSync(join(tmpdir(), 'step-'));
  const env = { ...process.env, TMPDIR: temporary, TEMP: temporary, TMP: temporary, TIMEOUT_SCALE };
  const startMs = performance.now();
  const step = startScript([SELF, name], { cwd, env });
  const timer = setTimeout(() => step.stop('SIGKILL'), STEP_TIMEOUT_MS + KILL_DELAY_MS);
  const status = await step.ended;
  clearTimeout(timer);

  const reason = settings.knownFailures[name];
  const outcome = status === 0 ? 'ok' : reason === undefined ? 'FAILED' : 'known';
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  const notes = {
    ok: reason === undefined ? '' : 'passed, although it is listed as a known failure',
    FAILED: `exited with ${status}`,
    known: `fails: ${reason}`,
  };
  console.log(`${outcome.padEnd(8)}${name.padEnd(20)}${seconds.padStart(6)} s  ${notes[outcome]}`.trimEnd());
  if (outcome === 'FAILED') console.log(step.output.slice(0, OUTPUT_CHARACTERS_MAX).trimEnd().replace(/^/gm, '    | '));
  for (const path of [cwd, temporary]) rmSync(path, { recursive: true, force: true, maxRetries: 10 });
  return outcome;
}

async function runTour(): Promise<void> {
  console.log(`${RUNTIME} ${process.versions[RUNTIME]} on ${process.platform} ${process.arch}`);
  const counts = { ok: 0, FAILED: 0, known: 0 };
  for (const name of settings.steps.length > 0 ? settings.steps : Object.keys(STEPS)) counts[await runStep(name)] += 1;
  console.log(`${counts.ok} passed, ${counts.FAILED} failed, ${counts.known} known to fail`);
  process.exitCode = counts.FAILED === 0 ? 0 : 1;
}

const [stepName] = process.argv.slice(2);
await (stepName === undefined ? runTour() : runStepInThisProcess(stepName as StepName));
