/** A disk that calls a hook before each write. If the hook throws, the write fails. */
import type { Disk, EnvironmentOptions } from '../../src/member/store/disk.js';

/** `what` is `files` for a file write. Otherwise it names the environment whose commit has begun. */
type BeforeWrite = (what: 'files' | EnvironmentOptions['what']) => void;

export function watchedDisk(disk: Disk, beforeWrite: BeforeWrite): Disk {
  return {
    ...disk,
    files: {
      ...disk.files,
      write: (handle, bytes, length, position) => {
        beforeWrite('files');
        return disk.files.write(handle, bytes, length, position);
      },
      writeChunks: (handle, pieces, position) => {
        beforeWrite('files');
        return disk.files.writeChunks(handle, pieces, position);
      },
    },
    open: options => {
      const environment = disk.open(options);
      const { commit } = environment;
      environment.commit = (bytes, changes, removals) => {
        const watched: typeof changes = writer => {
          beforeWrite(options.what);
          changes(writer);
        };
        commit.call(environment, bytes, watched, removals);
      };
      return environment;
    },
  };
}
