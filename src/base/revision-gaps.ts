/** Detects damage to the high bits of a record's revision, in a member's store and in a snapshot file alike. */

/** A stored record's checksum covers the low 32 bits of its revision, so damage to the others leaves a gap of this size. */
const SUSPECT_GAP = 2 ** 32;

export class RevisionGaps {
  #last: { readonly from: number; readonly to: number } | undefined;

  /** Notes that a record at revision `to` follows one at `from`. An empty record marks a bumped revision. */
  add(from: number, to: number, value: Uint8Array): void {
    if (to - from >= SUSPECT_GAP && value.length > 0) this.#last = { from, to };
  }

  /** Describes a gap that neither a compaction nor a bump explains; undefined if there is none. */
  findProblem(compactRevision: number): string | undefined {
    const gap = this.#last;
    if (gap === undefined || gap.to - compactRevision < SUSPECT_GAP) return undefined;
    return `revision ${gap.to} cannot follow revision ${gap.from}`;
  }
}
