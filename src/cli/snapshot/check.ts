/**
 * Verifies a snapshot file: every page, every record and the digest.
 */

import { SnapshotError } from '../../snapshot/buckets.js';
import { checkSnapshot } from '../../snapshot/check.js';
import { SnapshotFile } from '../../snapshot/file.js';

interface CheckedFile {
  /** One line per problem; empty if the file is intact. */
  readonly problems: readonly string[];
  readonly pages: number;
  readonly records: number;
  readonly revision: number;
  readonly hasDigest: boolean;
}

/** Verifies the file at `path`. Throws SnapshotError or BboltError if it is not a snapshot. */
export function checkFile(path: string): CheckedFile {
  const file = SnapshotFile.open(path);
  try {
    const { problems, ...counts } = checkSnapshot(file);
    const lines = [...problems];
    try {
      // A file without pages is not a database, and may be of any size.
      if (counts.pages > 0) file.verifyDigest();
    } catch (error) {
      if (!(error instanceof SnapshotError)) throw error;
      lines.push(error.message);
    }
    return { problems: lines, ...counts, hasDigest: file.hasDigest };
  } finally {
    file.close();
  }
}
