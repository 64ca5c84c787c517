/** A disk that the host can make slow, full or faulty. Otherwise it behaves like the disk that it wraps. */
import type { DiskFaultCells } from '../../transport/disk-faults.js';
import type { Disk, Environment, Writer } from './disk.js';
import { fullDisk } from './full-disk.js';

export function faultyDisk(disk: Disk, faults: DiskFaultCells): Disk {
  const { files } = disk;
  const withSyncFaults: Disk = {
    ...disk,
    files: {
      ...files,
      datasync: (handle, mode) => {
        faults.sync();
        files.datasync(handle, mode);
      },
    },
    open: options => withCommitFaults(disk.open(options), faults),
  };
  return fullDisk(withSyncFaults, directory => (faults.isFull ? formatInjectedNoSpace(directory) : undefined));
}

function withCommitFaults(environment: Environment, faults: DiskFaultCells): Environment {
  const { commit } = environment;
  return Object.assign(environment, {
    commit: (bytes: number, changes: (writer: Writer) => void, removals?: number): void => {
      const synced = (writer: Writer): void => {
        changes(writer);
        faults.failIfDue();
      };
      commit.call(environment, bytes, synced, removals);
      // Outside the transaction, whose semaphore other members may be waiting for (semaphores.ts).
      faults.delay();
    },
  });
}

function formatInjectedNoSpace(directory: string): string {
  return `no space left on the disk of ${directory}: it counts as full until that is taken back`;
}
