import type { Budget } from './budget.ts';
import { findConditionKey } from './condition-keys.ts';
import type { AccessQuestion } from './model.ts';
import { escapePattern, type Matcher } from './pattern.ts';

/** `${key}` or `${key, 'default'}` */
const variable = /\$\{([^{},]+)(?:, *'([^']*)' *)?\}/g;
const specialCharacters: ReadonlySet<string> = new Set(['*', '?', '$']);

/**
 * Compiles the values of a policy element. Those with variables are compiled for each request.
 *
 * @param allowsVariables false where `${…}` is literal, as in policies older than version 2012-10-17
 */
export function compileValues(
  values: readonly string[],
  compile: (values: readonly string[]) => Matcher,
  allowsVariables: boolean,
): (text: string, question: AccessQuestion, budget: Budget) => boolean {
  const isTemplate = (value: string): boolean => allowsVariables && value.includes('${');
  const templates = values.filter(isTemplate);
  const matches = compile(values.filter((value) => !isTemplate(value)));
  return (text, question, budget) =>
    matches(text) ||
    templates.some((template) => {
      const value = substitute(template, (key, fallback) => {
        const found = budget.isExhausted ? [] : (findConditionKey(key)?.(question) ?? []);
        budget.spend(found.join().length);
        const replacement = found.length === 1 ? found[0] : fallback;
        return replacement && escapePattern(replacement);
      });
      return value !== undefined && compile([value])(text);
    });
}

/** Returns a pattern that covers everything a value can become, or undefined if no request can resolve it. */
export function widenVariables(template: string): string | undefined {
  return substitute(template, (key, fallback) => (findConditionKey(key) ? '*' : fallback));
}

/** Returns undefined if a variable has no value. As in IAM, such a string matches nothing. */
function substitute(
  template: string,
  resolve: (key: string, fallback: string | undefined) => string | undefined,
): string | undefined {
  let isResolved = true;
  const result = template.replace(variable, (_match, key: string, fallback?: string) => {
    const value = specialCharacters.has(key) ? escapePattern(key) : resolve(key.trim(), fallback);
    isResolved &&= value !== undefined;
    return value ?? '';
  });
  return isResolved ? result : undefined;
}
