import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { takesOnlyEvent } from '../../../../src/client/consumer/lambda/parameters.ts';

// As text, because a compiler would rewrite the functions.
it.each([
  'event => log(event, ...more)',
  '(event        )       => log("no arguments")',
  '(\n  event,\n) => {}',
  '({ Records = [], ...rest }) => {}',
  '({ Records: [{ body }] }) => {}',
  '({ Records: [{ messageAttributes: { kind: { stringValue } } }] }) => {}',
  'function (event) {}',
  'function (event /*, context */) {}',
  '(/** @type {SQSEvent} */ event) /*: void */ => {}',
  '(\n  event, // The batch\n) => {}',
  'function handler({ Records }) { log(Records, (a, b) => a); }',
  '({ handle(event) {} }).handle',
])('knows that %j takes only the event', (source) => {
  expect(takesOnlyEvent(runInNewContext(`(${source})`))).toBe(true);
});

it.each([
  '(event, context) => {}',
  '(event, ...rest) => inner(event, ...rest)',
  '(...values) => inner(...values)',
  '(event, context = {}, callback = noop) => {}',
  '({ Records }, { done } = {}) => {}',
  '({ Records = read() }, ...rest) => {}',
  '(event /* ) => */, ...rest) => {}',
  '(event /* a */, ...rest) => run((each /* b */) => inner(each, ...rest))',
  '(event // ) =>\n, ...rest) => {}',
  'function (event) { inner.apply(this, arguments); }',
  '({ handle(event, ...rest) {} }).handle',
  '((event, ...rest) => {}).bind(null)',
  'new Proxy((event) => {}, {})',
])('lets %j report through its callback', (source) => {
  expect(takesOnlyEvent(runInNewContext(`(${source})`))).toBe(false);
});
