/** `kvorum exec` with the real `go test`, whose cache does not record what a package reads before its tests start. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requirePeer } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

/** Compiles only with the tag from Go's configuration file. */
const GO_TEST = `//go:build configured

package app

import (
	"os"
	"testing"
)

var godebug = os.Getenv("GODEBUG")

func TestRuns(t *testing.T) { t.Log("GODEBUG=" + godebug) }
`;

test("go test takes no cached result under exec and exec --chaos, and keeps the user's settings", async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const cwd = temporaryDirectory(t);
  writeFileSync(join(cwd, 'go.mod'), 'module app\n\ngo 1.21\n');
  writeFileSync(join(cwd, 'app_test.go'), GO_TEST);
  writeFileSync(join(cwd, 'go.env'), 'GOFLAGS=-tags=configured\n');
  const env = { GOENV: join(cwd, 'go.env'), GOFLAGS: undefined, GODEBUG: 'panicnil=1' };
  for (const flags of [[], [], ['--chaos']]) {
    const args = ['exec', '--members', '1', ...flags, '--', 'go', 'test', '-v', './...'];
    const { code, stdout, stderr } = await runKvorum(args, { cwd, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
    // The test sends no request, so it meets no fault.
    assert.equal(code, flags.includes('--chaos') ? 1 : 0, stdout + stderr);
    assert.match(stdout, /^PASS$/m);
    assert.match(stdout, /GODEBUG=panicnil=1\b/);
    assert.doesNotMatch(stdout, /\(cached\)/);
  }
});
