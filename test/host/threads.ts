/**
 * Cluster options for tests whose subject is not the members' threads. A start takes half the CPU time and a kill a tenth.
 * A stall affects all members alike, so it rarely causes an election.
 */
export const ONE_THREAD = { threads: 'one' } as const;
