/**
 * An in-memory disk that tracks synced and unsynced data separately, so that a test can cut the power. For every
 * unsynced 512-byte sector, `survives` decides whether the old or the new content remains.
 */

import { join, sep } from 'node:path';
import type { Files } from '../../../src/member/store/files.js';

const SECTOR_BYTES = 512;

interface SimulatedFile {
  written: Uint8Array;
  synced: Uint8Array;
}

export class SimulatedFiles implements Files {
  readonly #files = new Map<string, SimulatedFile>();
  readonly #handles = new Map<number, string>();
  #nextHandle = 1;
  /** Throw from here to fail a call. */
  beforeWrite: (bytes: number) => void = () => {};
  beforeSync: () => void = () => {};

  open(file: string, create: boolean): number {
    if (create) this.#files.set(file, { written: new Uint8Array(0), synced: new Uint8Array(0) });
    if (!this.#files.has(file)) throw new Error(`no such file: ${file}`);
    const handle = this.#nextHandle++;
    this.#handles.set(handle, file);
    return handle;
  }

  write(handle: number, bytes: Uint8Array, length: number, position: number): number {
    this.beforeWrite(length);
    const file = this.#fileOf(handle);
    if (file.written.length < position + length) file.written = resized(file.written, position + length);
    file.written.set(bytes.subarray(0, length), position);
    return length;
  }

  writeChunks(handle: number, chunks: readonly Uint8Array[], position: number): number {
    const bytes = Buffer.concat(chunks);
    return this.write(handle, bytes, bytes.length, position);
  }

  truncate(handle: number, length: number): void {
    const file = this.#fileOf(handle);
    file.written = file.written.slice(0, length);
  }

  datasync(handle: number): void {
    this.beforeSync();
    const file = this.#fileOf(handle);
    file.synced = file.written.slice();
  }

  beginDatasync(handle: number): () => boolean {
    this.datasync(handle);
    return () => true;
  }

  readAt(handle: number, position: number, length: number): Uint8Array {
    return resized(this.#fileOf(handle).written.subarray(position, position + length), length);
  }

  close(handle: number): void {
    this.#handles.delete(handle);
  }

  read(file: string): Uint8Array | undefined {
    return this.#files.get(file)?.written.slice();
  }

  rename(from: string, to: string): void {
    this.#files.set(to, this.content(from));
    this.#files.delete(from);
  }

  syncDirectory(): void {}

  makeDirectory(): void {}

  list(directory: string): string[] {
    const names: string[] = [];
    for (const file of this.#files.keys()) {
      if (file.startsWith(join(directory, sep))) names.push(file.slice(directory.length + 1));
    }
    return names;
  }

  remove(target: string): void {
    this.#files.delete(target);
  }

  content(file: string): SimulatedFile {
    const found = this.#files.get(file);
    if (found === undefined) throw new Error(`no such file: ${file}`);
    return found;
  }

  /** Simulates a power cut. `survives` is called for every sector that differs from the synced content. */
  crash(survives: () => boolean): void {
    this.#handles.clear();
    for (const file of this.#files.values()) {
      const kept = file.synced.slice();
      for (let at = 0; at < kept.length; at += SECTOR_BYTES) {
        const end = Math.min(at + SECTOR_BYTES, kept.length);
        const sector = file.written.subarray(at, end);
        if (Buffer.compare(sector, kept.subarray(at, end)) !== 0 && survives()) kept.set(sector, at);
      }
      file.written = kept;
      file.synced = kept.slice();
    }
  }

  /** Modifies the synced bytes, as a bad sector or a stray write would. */
  damage(file: string, change: (bytes: Uint8Array) => void): void {
    const content = this.content(file);
    change(content.synced);
    content.written = content.synced.slice();
  }

  #fileOf(handle: number): SimulatedFile {
    const file = this.#handles.get(handle);
    if (file === undefined) throw new Error('the handle is closed');
    return this.content(file);
  }
}

function resized(bytes: Uint8Array, length: number): Uint8Array {
  const larger = new Uint8Array(length);
  larger.set(bytes);
  return larger;
}
