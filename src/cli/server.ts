import { requireNodeVersion } from '../config/node-version.ts';

// The build makes dist/main.js of this file.
requireNodeVersion();
await import('../main.ts');
