// Node.js writes its warnings past Vitest. Through the console, they show only with a test that fails.
const { warn } = console;
process.removeAllListeners('warning').on('warning', (warning) => warn(String(warning)));
