import { isDefinition, toUntypedBody, withNames } from '../../client/typed/outgoing.ts';
import { errorAt } from '../../config/input/input-error.ts';
import { TrunklineError } from '../../core/errors/error.ts';
import type { DeclarationsInput } from './declarations.ts';

/**
 * Returns the declarations as a file would have them: a schedule whose target is a definition gets its name, and a
 * value becomes the JSON that a send would store. Anything malformed is left for the file's parser to report.
 */
export async function withPlainSchedules(
  declarations: DeclarationsInput | string | URL,
): Promise<object | string> {
  const { schedules }: DeclarationsInput = Object(declarations);
  const replaced: [string, object][] = [];
  for (const [name, schedule] of Object.entries(schedules ?? {})) {
    const target = schedule?.queueName ?? schedule?.topicName;
    const body = schedule?.messageBody;
    if (!isDefinition(target) && (typeof body !== 'object' || body === null)) {
      continue;
    }
    try {
      const messageBody = isDefinition(target)
        ? await target.serialize(body as never)
        : toUntypedBody('messageBody', body);
      replaced.push([name, { ...withNames(schedule), messageBody }]);
    } catch (error) {
      throw error instanceof TrunklineError
        ? errorAt('declarations', `schedules.${name}.messageBody`, error.message)
        : error;
    }
  }
  return replaced.length === 0 || Array.isArray(schedules)
    ? declarations
    : { ...Object(declarations), schedules: { ...schedules, ...Object.fromEntries(replaced) } };
}
