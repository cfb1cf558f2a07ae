import { errorAt } from '../../config/input/input-error.ts';
import { toData, type YamlNode } from '../../config/input/yaml.ts';

/** A named entry of a queues file. */
export interface Declaration {
  name: string;
  /** By their names on AWS. Policies may be objects. */
  attributes: Record<string, unknown>;
  tags: Record<string, string>;
  /** Where it is in the file, such as `queues.yaml:3`. */
  place: string;
  /** Where its attributes are, by their names. */
  attributePlaces: Record<string, string>;
  tagPlaces?: Record<string, string>;
}

/** Elsewhere digits are a name or an ID, whose leading zeros matter. */
export const numericKeys = /(Seconds|Timeout|Size|Period|^maxReceiveCount)$/;

/** Returns the members of a mapping, which may be omitted or left empty. */
export function membersOf(
  node: YamlNode | undefined,
  path: string,
  allowed?: readonly string[],
): Map<string, YamlNode> {
  if (node === undefined || node.value === null) {
    return new Map();
  }
  const expected = () =>
    allowed
      ? `Only ${new Intl.ListFormat('en-GB').format(allowed)} can be used here.`
      : 'Expected a mapping of names to values.';
  if (!(node.value instanceof Map)) {
    throw errorAt(path, node.line, expected());
  }
  for (const [name, { line, value }] of node.value) {
    // As in Compose files, x- keys hold anchors.
    if (allowed && !allowed.includes(name) && !name.startsWith('x-')) {
      // Between braces, YAML reads what follows a comma as a key without a value.
      const hint =
        value === null && line === node.line
          ? ' A value with a comma in it must be in quotes.'
          : '';
      throw errorAt(path, line, `${expected()} Found ${JSON.stringify(name.slice(0, 80))}.${hint}`);
    }
  }
  return node.value;
}

export function readDeclaration(name: string, node: YamlNode, path: string): Declaration {
  function mapSection<Value>(
    section: string,
    map: (member: YamlNode, key: string) => Value,
  ): Record<string, Value> {
    const members = membersOf(membersOf(node, path).get(section), path);
    return Object.fromEntries([...members].map(([key, member]) => [key, map(member, key)]));
  }

  function tagValue({ value, text, line }: YamlNode, key: string): string {
    if (text === undefined) {
      throw errorAt(path, line, `The tag ${key} must be a string. Put its value in quotes.`);
    }
    return value === null ? '' : text;
  }

  return {
    name,
    attributes: mapSection('attributes', (member, key) => toData(member, numericKeys, key)),
    tags: mapSection('tags', tagValue),
    place: `${path}:${node.line}`,
    attributePlaces: mapSection('attributes', ({ line }) => `${path}:${line}`),
    tagPlaces: mapSection('tags', ({ line }) => `${path}:${line}`),
  };
}

const jsonNumber = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;

/** Numbers keep their digits. What only YAML reads as a number, such as 007, is a string. */
export function toJson({ value, text = '' }: YamlNode): string {
  if (value instanceof Map) {
    return `{${[...value].map(([key, node]) => `${JSON.stringify(key)}:${toJson(node)}`)}}`;
  }
  if (Array.isArray(value)) {
    return `[${value.map(toJson)}]`;
  }
  if (typeof value === 'number') {
    return jsonNumber.test(text) ? text : JSON.stringify(text);
  }
  return JSON.stringify(value);
}
