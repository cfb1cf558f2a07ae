#!/usr/bin/env node
import { requireNodeVersion } from '../config/node-version.ts';

requireNodeVersion();
const { runCommandLine } = await import('./command-line.ts');
await runCommandLine(process.argv.slice(2));
