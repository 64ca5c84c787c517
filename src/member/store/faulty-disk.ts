/** A disk whose syncs the host can delay or fail. Otherwise it behaves like the disk that it wraps. */
import type { DiskFaultCells } from '../../transport/disk-faults.js';
import type { Disk } from './disk.js';
import type { Files } from './files.js';

export function faultyDisk(disk: Disk, faults: DiskFaultCells): Disk {
  const files: Files = {
    ...disk.files,
    datasync: (handle, mode) => {
      faults.sync();
      disk.files.datasync(handle, mode);
    },
    beginDatasync: (handle, mode) => {
      const hasDelayEnded = faults.beginSync();
      const hasEnded = disk.files.beginDatasync(handle, mode);
      return () => hasDelayEnded() && hasEnded();
    },
  };
  return { ...disk, files, open: options => disk.open({ ...options, files }) };
}
