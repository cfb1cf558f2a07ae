import type { GivenSettings } from '../config/config.ts';
import { accountId, ConfigError, integerBetween, region } from '../config/setting-values.ts';

const limit = integerBetween(0, 2 ** 31 - 1);

/** @throws {ConfigError} for an option that, once stored, would break every other user of the database */
export function checkSettings(options: GivenSettings): void {
  check('accountId', options.accountId, accountId());
  check('region', options.region, region());
  for (const group of ['inFlightLimits', 'limits'] as const) {
    for (const [name, value] of Object.entries(options[group] ?? {})) {
      check(`${group}.${name}`, value, limit());
    }
  }
}

function check(name: string, value: unknown, validator: { _parse(input: string): unknown }): void {
  try {
    if (value !== undefined && value !== null) {
      validator._parse(String(value));
    }
  } catch (error) {
    throw new ConfigError(`The option ${name} ${error instanceof Error ? error.message : error}.`);
  }
}
