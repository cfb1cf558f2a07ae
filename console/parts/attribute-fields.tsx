import { useState } from 'preact/hooks';
import { ApiError } from '../api.ts';
import { priorityAttribute, priorityNames, readPriority } from '../priority.ts';
import { Choice, Field, TextField } from './field.tsx';

const dataTypes = { String: 'String', Number: 'Number', Binary: 'Binary, in base64' };

type Attribute = { DataType: string; StringValue?: string; BinaryValue?: string };

interface AttributeFieldsProps {
  /** Offers the priority as a choice of its own. */
  hasPriority?: boolean;
  moreTypes?: Record<string, string>;
  /** Only the first value counts. */
  initial?: Record<string, Attribute> | undefined;
  onRemove?(): void;
}

export function AttributeFields({
  hasPriority,
  moreTypes,
  initial: given = {},
  onRemove,
}: AttributeFieldsProps) {
  const [initial] = useState(given);
  const priority = hasPriority ? readPriority(initial[priorityAttribute]) : 0;
  const entries = Object.entries(initial).filter(
    ([name]) => name !== priorityAttribute || priority === 0,
  );
  const [attributeKeys, setAttributeKeys] = useState([...entries.keys()]);
  const usedTypes = Object.fromEntries(entries.map(([, { DataType }]) => [DataType, DataType]));
  return (
    <>
      {hasPriority && (
        <Choice
          label="Priority"
          name="priority"
          options={priorityNames}
          initial={String(priority)}
        />
      )}
      {attributeKeys.map((key) => (
        <fieldset key={key} class="attribute">
          <legend>Attribute</legend>
          <Field label="Name" name="name" required defaultValue={entries[key]?.[0]} />
          <Choice
            label="Type"
            name="type"
            options={{ ...usedTypes, ...dataTypes, ...moreTypes }}
            initial={entries[key]?.[1].DataType ?? 'String'}
          />
          <TextField
            label="Value"
            name="value"
            required
            rows={1}
            defaultValue={entries[key]?.[1].StringValue ?? entries[key]?.[1].BinaryValue}
          />
          <button
            type="button"
            class="plain"
            onClick={() => {
              setAttributeKeys(attributeKeys.filter((other) => other !== key));
              onRemove?.();
            }}
          >
            Remove
          </button>
        </fieldset>
      ))}
      <button
        type="button"
        onClick={() =>
          setAttributeKeys([...attributeKeys, Math.max(entries.length, ...attributeKeys) + 1])
        }
      >
        Add an attribute
      </button>
    </>
  );
}

/**
 * Returns the form's message attributes, as SQS takes them.
 *
 * @throws {ApiError} if a name is repeated, which the server could not notice
 */
export function readAttributeFields(form: FormData): Record<string, Attribute> {
  const attributes = listAttributeFields(form);
  const names = attributes.map(([name]) => name);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated !== undefined) {
    throw new ApiError(400, 'InvalidParameterValue', `Two attributes are named ${repeated}.`);
  }
  return Object.fromEntries(attributes);
}

export function listAttributeFields(form: FormData): [name: string, Attribute][] {
  const all = (name: string) => form.getAll(name).map(String);
  const [names, types, values] = [all('name'), all('type'), all('value')];
  const priority = String(form.get('priority') ?? '0');
  if (priority !== '0') {
    names.push(priorityAttribute);
    types.push('Number');
    values.push(priority);
  }
  return names.map((name, index) => {
    const DataType = types[index] ?? '';
    const value = values[index] ?? '';
    return [
      name,
      DataType.startsWith('Binary')
        ? { DataType, BinaryValue: value }
        : { DataType, StringValue: value },
    ];
  });
}
