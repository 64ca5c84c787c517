/**
 * Passes `kvorum member replace --data-dir` to the kvorum that has locked the directory. Write access to the directory
 * authorizes the request, so the command needs no endpoint, certificate or password.
 *
 *     the command creates .m2.replace ──> the cluster removes it ──> the cluster writes .m2.replaced
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { KvorumErrorCode } from '../../base/errors.js';
import { replaceFile } from '../../runtime/rename.js';
import { siblingPath } from './member-directory.js';

/** The path of the member's previous files, if it had any, or the error. */
export type ReplaceResult =
  { readonly previousFiles?: string | undefined } | { readonly code: KvorumErrorCode; readonly message: string };

export class ReplaceRequest {
  readonly #request: string;
  readonly #result: string;

  constructor(memberDirectory: string) {
    this.#request = siblingPath(memberDirectory, 'replace');
    this.#result = siblingPath(memberDirectory, 'replaced');
  }

  get isPending(): boolean {
    try {
      // A test's stub of `existsSync` must not replace a member, so the listing confirms the request.
      return existsSync(this.#request) && readdirSync(dirname(this.#request)).includes(basename(this.#request));
    } catch {
      // The next poll tries again.
      return false;
    }
  }

  submit(): void {
    rmSync(this.#result, { force: true });
    writeFileSync(this.#request, '');
  }

  /** Called by the cluster when it accepts the request, and by the command when it gives up. */
  remove(): void {
    rmSync(this.#request, { force: true });
  }

  respond(result: ReplaceResult): void {
    replaceFile(this.#result, JSON.stringify(result));
  }

  /** Returns and removes the result; undefined until the cluster has written it. */
  takeResult(): ReplaceResult | undefined {
    if (!existsSync(this.#result)) return undefined;
    const result = JSON.parse(readFileSync(this.#result, 'utf8')) as ReplaceResult;
    rmSync(this.#result);
    return result;
  }
}
