import { expectTypeOf, it } from 'vitest';
import type {
  FailedJob,
  JobMessage,
  ListedJob,
  Schedule,
  Trunkline,
} from '../../../src/client/index.ts';
import type { messageMembers, scheduleMembers } from '../../../src/client/option-checks/spreads.ts';
import type { Method, requestOptions } from '../../../src/client/trunkline/request-options.ts';
import type { OptionTable } from '../../../src/core/options/option-types.ts';

type TableOf<Name extends Method> = OptionTable<NonNullable<Parameters<Trunkline[Name]>[0]>>;
type Tables = typeof requestOptions;

it('has a table for each method of Trunkline that takes a request', () => {
  expectTypeOf<Exclude<keyof Trunkline, Method>>().toEqualTypeOf<
    'transaction' | 'declareJob' | 'defineJob'
  >();
});

it('takes the options that each method declares, with all their values, and no others', () => {
  type Mismatches = {
    [Name in Exclude<Method, 'listTopics'>]: Tables[Name] extends TableOf<Name>
      ? Exclude<keyof Tables[Name], keyof TableOf<Name>>
      : Name;
  };
  expectTypeOf<Mismatches[keyof Mismatches]>().toEqualTypeOf<never>();
});

it('allows every member of a message or a schedule that is spread', () => {
  type MessageMember = keyof JobMessage | keyof ListedJob | keyof FailedJob;
  expectTypeOf<Exclude<MessageMember, (typeof messageMembers)[number]>>().toEqualTypeOf<never>();
  expectTypeOf<keyof Schedule>().toEqualTypeOf<(typeof scheduleMembers)[number]>();
});
