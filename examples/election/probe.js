/**
 * Succeeds if all replicas respond, and exactly one of them is the leader.
 *
 *     node probe.js PORT PORT
 */
const readRole = async port => (await fetch(`http://127.0.0.1:${port}`)).text();
const roles = await Promise.all(process.argv.slice(2).map(readRole));
const leaders = roles.filter(role => role === 'leader').length;
console.log(`leaders: ${leaders}`);
process.exitCode = leaders === 1 ? 0 : 1;
