/** The delays that the console offers for a link. The lab's operations are tested under each. */
export const LINK_DELAYS_MS = [50, 200, 1000];
