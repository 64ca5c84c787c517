/** The data directory of the commands, unless a flag or a variable names another. */
export const DEFAULT_DATA_DIR = 'kvorum.data';
