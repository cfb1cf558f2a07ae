import { expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

/** In these bodies, a tilde stands for a backslash. */
const cases: [text: string, matches: string[], others: string[]][] = [
  [
    'Müller',
    ['{"a":"Müller"}', '{"a":"M~u00fcller"}', ' ["M~u00FCller"]', '"~u004d~u00Fc~u006cl~u0065r"'],
    ['"M~~u00fcller"', '"M~u00dcller"', '"m~u00fcller"', 'not JSON: M~u00fcller'],
  ],
  ['ü', ['"~~~u00fc"', '{"~u00fc":1}', '["~u0000~ud83d","~u00fc"]'], ['"~~u00fc"']],
  [
    'https://a.example/b?c&d',
    ['"https:~/~/a.example~/b?c~u0026d"'],
    ['"https:~/~/aXexample~/b?c&d"'],
  ],
  ['🚂 東京', ['"~ud83d~ude82 ~u6771~u4eac"', '"~uD83D~uDE82 東~u4EAC"'], ['"~ud83d~ude83 東京"']],
  ['say "hi"', ['"say ~"hi~""', '"say ~u0022hi~u0022"'], ['"say ~~~"hi"']],
  ['C:~new', ['"C:~~new"', '"C:~u005Cnew"', 'C:~new'], ['"C:~~~~new"']],
  ['a\n\tb', ['"a~n~tb"'], ['"a~~n~tb"']],
  ['{"name": "Zoë"', ['{"name": "Zo~u00eb"}'], ['{"other": "Zo~u00eb"}']],
  ['Zo~u00eb', ['"Zo~u00eb"'], ['"Zoe"']],
  ['eb/', ['"eb~/"'], ['"~u00eb~/"']],
  ['ü/'.repeat(512), [`"${'~u00fc~/'.repeat(512)}"`], [`"${'~u00fc~/'.repeat(511)}"`]],
];
const withBackslashes = (text: string): string => text.replaceAll('~', '\\');

it.each(cases)(
  'finds each spelling of case %#, also in an envelope',
  async (text, matches, others) => {
    const [plain, subscribed] = [await createQueue(pool), await createQueue(pool)];
    await trunkline.createTopic({ topicName: subscribed });
    await trunkline.subscribe({ topicName: subscribed, queueName: subscribed });
    for (const body of [...others, ...matches].map(withBackslashes)) {
      await send(pool, plain, body);
      await trunkline.publish({ topicName: subscribed, message: body });
    }
    const search = async (queue: string): Promise<string[]> => {
      const { rows } = await pool.query('select messages from trunkline.search_messages($1, $2)', [
        queue,
        { text: withBackslashes(text) },
      ]);
      return rows[0].messages.map(({ body }: { body: string }) => body);
    };
    const expected = matches.map(withBackslashes);
    expect(await search(plain)).toEqual(expected);
    expect((await search(subscribed)).map((body) => JSON.parse(body).Message)).toEqual(expected);
  },
);
