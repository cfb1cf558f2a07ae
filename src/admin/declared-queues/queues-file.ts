import { errorAt, InputError } from '../../config/input/input-error.ts';
import { inputLimits } from '../../config/input/limits.ts';
import { readTextFile } from '../../config/input/text.ts';
import { parseYaml, toData, type YamlNode } from '../../config/input/yaml.ts';

export interface DeclaredQueue {
  name: string;
  /** By their names in SQS. Policies may be objects. */
  attributes: Record<string, unknown>;
  tags: Record<string, string>;
  /** Zero turns the archive off, and undefined leaves it as it is. */
  archiveRetentionSeconds?: number | undefined;
  /** Where it is in the file, such as `queues.yaml:3`. */
  place: string;
  /** Where its attributes are, by their names. */
  attributePlaces: Record<string, string>;
}

/** Elsewhere digits are a name or an ID, whose leading zeros matter. */
const numericKeys = /(Seconds|Timeout|Size|Period|^maxReceiveCount)$/;

const elasticMqSyntax =
  /^[ \t]*(include classpath\(|(queues|node-address|rest-sqs)(\.[\w.-]+)? *[={])/m;

/**
 * Reads a file of queues in YAML or JSON.
 *
 * @throws {InputError}
 */
export function readQueuesFile(path: string): DeclaredQueue[] {
  const text = readTextFile(path, inputLimits.queuesFileMiB);
  try {
    return queuesIn(parseYaml(text, path), path);
  } catch (error) {
    throw elasticMqSyntax.test(text)
      ? new InputError(
          `${path} looks like an ElasticMQ configuration, which Trunkline does not read. Start ElasticMQ with it and run: trunkline copy --from <ElasticMQ URL> --to <Trunkline URL>`,
        )
      : error;
  }
}

function queuesIn(root: YamlNode, path: string): DeclaredQueue[] {
  /** Returns the members of a mapping, which may be omitted or left empty. */
  function members(node: YamlNode | undefined, allowed?: readonly string[]): Map<string, YamlNode> {
    if (node === undefined || node.value === null) {
      return new Map();
    }
    const expected = allowed
      ? `Only ${new Intl.ListFormat('en-GB').format(allowed)} can be here.`
      : 'Names and values are expected here.';
    if (!(node.value instanceof Map)) {
      throw errorAt(path, node.line, expected);
    }
    for (const [name, { line }] of node.value) {
      // As in Compose files, x- keys hold anchors.
      if (allowed && !allowed.includes(name) && !name.startsWith('x-')) {
        throw errorAt(path, line, `${expected} Found ${JSON.stringify(name.slice(0, 80))}.`);
      }
    }
    return node.value;
  }

  function mapMembers<Value>(
    node: YamlNode | undefined,
    map: (member: YamlNode, name: string) => Value,
  ): Record<string, Value> {
    return Object.fromEntries(
      [...members(node)].map(([name, member]) => [name, map(member, name)]),
    );
  }

  function tagValue({ text, line }: YamlNode, name: string): string {
    if (text === undefined) {
      throw errorAt(path, line, `The tag ${name} must be a string. Put its value in quotes.`);
    }
    return text;
  }

  function seconds(node: YamlNode, name: string): number {
    const value = toData(node, numericKeys, name);
    if (Array.isArray(value) || !/^\d{1,15}$/.test(String(value))) {
      throw errorAt(path, node.line, `${name} must be a whole number of seconds.`);
    }
    return Number(value);
  }

  const queues = members(root, ['queues']).get('queues');
  if (!(queues?.value instanceof Map)) {
    throw errorAt(path, queues?.line ?? 1, 'The file needs a mapping named queues.');
  }
  return [...queues.value].map(([name, queue]) => {
    const archiveKey = 'archiveRetentionSeconds';
    const {
      attributes,
      tags,
      [archiveKey]: archive,
    } = Object.fromEntries(members(queue, ['attributes', 'tags', archiveKey]));
    return {
      name,
      attributes: mapMembers(attributes, (node, key) => toData(node, numericKeys, key)),
      tags: mapMembers(tags, tagValue),
      archiveRetentionSeconds: archive && seconds(archive, archiveKey),
      place: `${path}:${queue.line}`,
      attributePlaces: mapMembers(attributes, ({ line }) => `${path}:${line}`),
    };
  });
}
