import { findConditionKey } from './condition-keys.ts';
import { listOf, PolicyError, type StatementDocument } from './document.ts';
import type { Condition, Test } from './model.ts';
import { operators } from './operators.ts';
import { compileValues } from './variables.ts';

export function compileConditions(
  { Effect, Condition = {} }: StatementDocument,
  allowsVariables: boolean,
): Condition[] {
  return Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) =>
      compileCondition(
        operator,
        key,
        listOf(values).map(String),
        Effect === 'Deny',
        allowsVariables,
      ),
    ),
  );
}

function compileCondition(
  fullName: string,
  key: string,
  values: readonly string[],
  isDenial: boolean,
  allowsVariables: boolean,
): Condition {
  const [, qualifier, name = '', ifExists] =
    /^(?:(ForAllValues|ForAnyValue):)?(\w+?)(IfExists)?$/.exec(fullName) ?? [];
  const operator = operators.get(name);
  const isNullCheck = name === 'Null';
  if (operator === undefined || (isNullCheck && ifExists)) {
    throw new PolicyError(`${fullName} is not a condition operator.`);
  }
  if (!values.every(operator.accepts)) {
    throw new PolicyError(`${fullName} has an invalid value for ${key}.`);
  }
  const isNegated = name.includes('Not');
  // Without a qualifier, a negated operator means that no value of the request matches.
  const needsAll = qualifier ? qualifier === 'ForAllValues' : isNegated;
  const resultIfAbsent =
    isNullCheck && !qualifier
      ? operator.compile(values)('true')
      : needsAll || ifExists !== undefined;
  const read = findConditionKey(key);
  const compile = isDenial === isNegated ? operator.compileToAdmit : operator.compile;
  const matches = compileValues(values, compile, allowsVariables);
  const size = values.join().length;

  const test: Test = (question, budget) => {
    const found = read?.(question) ?? [];
    if (found.length === 0) {
      return resultIfAbsent;
    }
    if (found.length > 1 && !budget.spend(found.length * size + found.join().length)) {
      return false;
    }
    const passes = (value: string): boolean =>
      matches(isNullCheck ? 'false' : value, question, budget) !== isNegated;
    return needsAll ? found.every(passes) : found.some(passes);
  };
  return { key, test, constantResult: read ? undefined : resultIfAbsent };
}
