/** A disk whose syncs the host can delay or fail. Otherwise it behaves like the disk that it wraps. */
import type { DiskFaultCells } from '../../transport/disk-faults.js';
import type { Disk } from './disk.js';

export function faultyDisk(disk: Disk, faults: DiskFaultCells): Disk {
  const { files } = disk;
  return {
    ...disk,
    files: {
      ...files,
      datasync: (handle, mode) => {
        faults.sync();
        files.datasync(handle, mode);
      },
    },
    open: options => disk.open({ ...options, faults }),
  };
}
