/**
 * etcd's /debug/vars: the state of a member as JSON, for debugging.
 *
 * Only the program is shown of the command line, because the arguments may belong to an embedding program and contain
 * secrets. Memory statistics are those of the process, under Go's names.
 */
import { Cell, Role } from '../../transport/control.js';
import { Scalar } from '../../transport/metric-cells.js';
import type { MetricMember } from '../metrics/source.js';

/** Go's names of the roles, by number. */
const STATE_NAMES: Readonly<Record<number, string>> = {
  [Role.follower]: 'StateFollower',
  [Role.preCandidate]: 'StatePreCandidate',
  [Role.candidate]: 'StateCandidate',
  [Role.leader]: 'StateLeader',
};

/** Returns the response body. Without a member it describes only the process. */
export function debugVars(member: MetricMember | undefined): string {
  const { rss, heapTotal, heapUsed } = process.memoryUsage();
  return JSON.stringify({
    cmdline: process.argv.slice(0, 2),
    memstats: { Alloc: heapUsed, Sys: rss, HeapAlloc: heapUsed, HeapSys: heapTotal },
    ...(member === undefined ? {} : { 'raft.status': raftStatus(member) }),
  });
}

function raftStatus(member: MetricMember): object {
  const { id, cells, metrics } = member;
  return {
    id: id.toString(16),
    term: cells.get(Cell.term),
    commit: metrics.get(Scalar.proposalsCommitted),
    lead: member.leaderId().toString(16),
    raftState: STATE_NAMES[cells.get(Cell.role)],
    applied: metrics.get(Scalar.proposalsApplied),
  };
}
