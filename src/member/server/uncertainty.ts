/** Stores and reports that the member's log may have lost acknowledged entries (raft/uncertain-log.ts). */
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';

const CONSEQUENCE =
  'until a leader has restored the log, this member only helps to elect a new leader if all members run';

/** Logs a warning if the member starts with an uncertain log. */
export function warnIfUncertain({ boot, log, raft }: OpenMember, host: HostLink): void {
  if (!raft.uncertain) return;
  const cause =
    log.uncertainFile === undefined
      ? `the log in ${boot.directory} may still lack acknowledged entries`
      : `the last record of ${log.uncertainFile} was dropped: a crash interrupted its write, or it is damaged`;
  const isAlone = raft.confState.voters.every(id => id === raft.id);
  const consequence = isAlone
    ? 'if it was damaged, its writes are lost, because no other member has them'
    : CONSEQUENCE;
  host.log('warn', `${cause}; ${consequence}`, { 'last-index': log.lastIndex(), term: raft.uncertainTerm });
}

/** Stores the uncertain term if Raft has learned of lost entries. To be called before a Ready is processed. */
export function storeUncertainTerm({ boot, log, raft }: OpenMember, host: HostLink): void {
  if (raft.uncertainTerm === log.uncertainTerm) return;
  log.setUncertainTerm(raft.uncertainTerm);
  const cause = `the log in ${boot.directory} lacks entries that this member has acknowledged, as an old copy would`;
  host.log('warn', `${cause}; ${CONSEQUENCE}`, { 'last-index': log.lastIndex(), term: raft.uncertainTerm });
}
