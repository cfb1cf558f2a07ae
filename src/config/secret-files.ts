import { describeForSetting, errorAt, requireContent } from './input/input-error.ts';
import { readTextFile } from './input/text.ts';
import { ConfigError } from './setting-values.ts';

/** Docker Compose passes these from the shell, even if an override names their files. */
const encryptionKeys = ['TRUNKLINE_ENCRYPTION_KEY', 'TRUNKLINE_PREVIOUS_ENCRYPTION_KEY'] as const;

/** Settings that may be in a file instead, as containers get them: NAME_FILE has its path. */
const secrets = [
  'TRUNKLINE_ROOT_SECRET_ACCESS_KEY',
  ...encryptionKeys,
  'TRUNKLINE_PUSH_SECRET',
  'DATABASE_URL',
  'TRUNKLINE_DATABASES',
] as const;

export const secretFileNames: readonly string[] = secrets.map((name) => `${name}_FILE`);

/**
 * Returns the settings that are in files. Only an encryption key may also be given directly, with the same value.
 *
 * @throws {ConfigError} when a setting is given twice, or its file is empty or cannot be read
 */
export function readSecretFiles(given: Record<string, string | undefined>): Record<string, string> {
  const fromFiles: Record<string, string> = {};
  for (const name of secrets) {
    const path = given[`${name}_FILE`];
    if (path !== undefined) {
      const value = given[name];
      if (value !== undefined && !encryptionKeys.some((key) => key === name)) {
        throw new ConfigError(`Both ${name} and ${name}_FILE are set. Set one of them.`);
      }
      try {
        const text = name === 'TRUNKLINE_DATABASES' ? readTextFile(path) : readSingleLine(path);
        fromFiles[name] = requireContent(text, path);
      } catch (error) {
        throw new ConfigError(describeForSetting(`${name}_FILE`, error));
      }
      if (value !== undefined && value !== fromFiles[name]) {
        throw new ConfigError(`${name} and ${name}_FILE have different values. Set one of them.`);
      }
    }
  }
  return fromFiles;
}

/** A URL parser would silently join a second line to the first. */
function readSingleLine(path: string): string {
  const lines = readTextFile(path).split('\n');
  const [value = '', extra] = lines.filter((line) => line.trim() !== '');
  if (extra !== undefined) {
    throw errorAt(
      path,
      lines.lastIndexOf(extra) + 1,
      'The file must contain only the value, on one line.',
    );
  }
  return value.trim();
}
