import type { Pool } from 'pg';
import { InputError } from '../../config/input/input-error.ts';
import type { Declaration } from './declaration.ts';

/**
 * Finds the first invalid tag of a file. The error from tagging has AWS's message, which does not name the tag.
 *
 * @throws {InputError}
 */
export async function requireValidTags(
  pool: Pool,
  declarations: readonly Declaration[],
): Promise<void> {
  const tags = declarations.flatMap(({ name, place, tags, tagPlaces }) =>
    Object.entries(tags).map(([key, value]) => ({
      name,
      key,
      value,
      place: tagPlaces?.[key] ?? place,
    })),
  );
  const { rows } = await pool.query<{ index: number; problem: string }>(
    `select tag.ordinality::integer - 1 as index, problem
    from unnest($1::text[], $2::text[]) with ordinality as tag (key, value)
    cross join trunkline._tag_error(tag.key, tag.value) as problem
    where problem is not null
    order by tag.ordinality
    limit 1`,
    [tags.map(({ key }) => key), tags.map(({ value }) => value)],
  );
  const [invalid] = rows;
  const tag = invalid && tags[invalid.index];
  if (tag) {
    const key = JSON.stringify(tag.key.slice(0, 128));
    throw new InputError(
      `${tag.place}: ${tag.name}: The tag ${key} is invalid. ${invalid.problem}`,
    );
  }
}

const knownTags = ['trunkline:database', 'trunkline:finish-within'];

/** The database accepts any key, so a misspelled one would silently have no effect. */
export function unknownTagWarnings({ name, place, tags, tagPlaces }: Declaration): string[] {
  return Object.keys(tags)
    .filter((key) => /^trunkline:/i.test(key) && !knownTags.includes(key))
    .map(
      (key) =>
        `Warning: ${tagPlaces?.[key] ?? place}: ${name}: The tag "${key}" has no effect. Trunkline reads only ${knownTags.join(' and ')}.`,
    );
}
