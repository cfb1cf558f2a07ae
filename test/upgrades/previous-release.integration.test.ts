import { describe } from 'vitest';
import { testUpgradeFrom } from './released-upgrades.ts';
import { releases } from './releases.ts';

describe.each(releases.slice(-1))('from $version', testUpgradeFrom);
