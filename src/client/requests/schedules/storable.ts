import { TrunklineError } from '../../../core/errors/error.ts';
import { hasOnlyXmlCharacters } from '../../../sqs/text.ts';

/** Rejects the strings that PostgreSQL cannot take, or that would reach it changed. */
export function storable<Fields extends Record<string, string | undefined>>(
  fields: Fields,
): Fields {
  for (const [name, value] of Object.entries(fields)) {
    if (!hasOnlyXmlCharacters(value ?? '')) {
      throw new TrunklineError(
        'InvalidParameterValue',
        `${name} has characters that are not allowed.`,
      );
    }
  }
  return fields;
}
