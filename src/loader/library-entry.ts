/** The library's entry shim. `import` scans a CommonJS file for its exports, which takes 0.1 s for the whole bundle. */
module.exports = require('./index.bundle.js');
