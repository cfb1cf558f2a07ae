import Type, { type Static, type TSchema } from 'typebox';

/**
 * Builders for the shapes of actions. Both protocols use the same shape: JSON has its member names, and Query the
 * element names given here. Lists and maps are flattened, as in SQS, unless they are `wrapped`, as in SNS.
 */

/** Element names of the Query protocol: the repeated element, and for a map its key and value in it. */
export interface QueryNames {
  element: string;
  /** Whether the repeated elements are nested in one that has the member's name. */
  isWrapped?: boolean;
  key: string;
  value: string;
}

export function queryNames(schema: TSchema): QueryNames {
  if ('queryNames' in schema) {
    return schema.queryNames as QueryNames;
  }
  throw new Error('A list or map shape has no Query protocol names.');
}

export const text = () => Type.String();
export const integer = () => Type.Integer();
export const flag = () => Type.Boolean();

/** Binary content, in base64 in both protocols. */
export const blob = () => Type.String({ contentEncoding: 'base64' });

/** @param options.yieldsTo the member that counts when a request of the Query protocol has both */
export function list<Item extends TSchema>(
  element: string,
  item: Item,
  options: { yieldsTo?: string } = {},
) {
  return Type.Array(item, { queryNames: { element, key: '', value: '' }, ...options });
}

export function yieldsTo(schema: TSchema | undefined): string | undefined {
  return schema !== undefined && 'yieldsTo' in schema ? String(schema.yieldsTo) : undefined;
}

export function map<Value extends TSchema>(
  element: string,
  value: Value,
  names: Omit<QueryNames, 'element'> = { key: 'Name', value: 'Value' },
) {
  return Type.Record(Type.String(), value, { queryNames: { element, ...names } });
}

/** A value of a map that JSON may not give as null. In other maps, such an entry is ignored. */
export const nonNullText = () => Type.String({ refusesNull: true });

export function wrappedList<Item extends TSchema>(item: Item) {
  return Type.Array(item, {
    queryNames: { element: 'member', key: '', value: '', isWrapped: true },
  });
}

export function wrappedMap<Value extends TSchema>(
  value: Value,
  names = { key: 'key', value: 'value' },
) {
  return map('entry', value, { ...names, isWrapped: true });
}

/** An output with no members that still has a result element, which clients then require. */
export const emptyResult = () => Type.Object({}, { hasEmptyResult: true });

/** A structure whose members may all be absent. The operation checks which must be there, in AWS's words. */
export function structure<Members extends Record<string, TSchema>>(members: Members) {
  return Type.Partial(Type.Object(members));
}

export type { Static, TSchema };
export { Type };
