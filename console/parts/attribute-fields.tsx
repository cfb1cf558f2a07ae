import { useState } from 'preact/hooks';
import { Choice, Field } from './field.tsx';

const dataTypes = { String: 'String', Number: 'Number', Binary: 'Binary, in base64' };

interface AttributeFieldsProps {
  moreTypes?: Record<string, string>;
  onRemove?(): void;
}

export function AttributeFields({ moreTypes, onRemove }: AttributeFieldsProps) {
  const [attributeKeys, setAttributeKeys] = useState<number[]>([]);
  return (
    <>
      {attributeKeys.map((key) => (
        <fieldset key={key} class="attribute">
          <legend>Attribute</legend>
          <Field label="Name" name="name" required />
          <Choice label="Type" name="type" options={{ ...dataTypes, ...moreTypes }} />
          <Field label="Value" name="value" required />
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
        onClick={() => setAttributeKeys([...attributeKeys, (attributeKeys.at(-1) ?? 0) + 1])}
      >
        Add an attribute
      </button>
    </>
  );
}

/** Returns the form's message attributes, as SQS takes them. */
export function readAttributeFields(form: FormData): Record<string, unknown> {
  const all = (name: string) => form.getAll(name).map(String);
  const [types, values] = [all('type'), all('value')];
  const attributes = all('name').map((name, index) => {
    const DataType = types[index];
    const value = values[index];
    return [
      name,
      DataType === 'Binary' ? { DataType, BinaryValue: value } : { DataType, StringValue: value },
    ];
  });
  return Object.fromEntries(attributes);
}
