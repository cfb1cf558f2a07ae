import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, match = '']) => match);
}

function exportsOf(file: string): string[] {
  const text = readFileSync(file, 'utf8');
  return [
    ...matches(text, /^export (?:type )?\{([^}]*)\}/gm).flatMap((list) =>
      matches(list, /(\w+)\s*(?:,|$)/g),
    ),
    ...matches(text, /^export (?:declare )?(?:interface|type|class|function|const) (\w+)/gm),
    ...matches(text, /^export (?:type )?\* from '(.*)\.ts'/gm).flatMap((path) =>
      exportsOf(join(file, '..', `${path}.d.ts`)),
    ),
  ];
}

/** Lists what the entry points of a built package export, with the members of those classes and interfaces. */
export function describeLibrary(root: string): string[] {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const declarations = readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.d.ts'))
    .map((file) => readFileSync(join(root, 'dist', file), 'utf8'))
    .join('\n');
  const memberName = /^ {4}(?:(?:readonly|static|get) )*(\w+)[?(<:]/gm;
  function membersOf(name: string): string[] {
    // An error that declares no constructor inherits one.
    if (name === 'Error') {
      return ['constructor'];
    }
    const declared = `^export (?:declare |abstract )*(?:interface|class) ${name}\\b(.*\\n(?: .*\\n)*)`;
    return matches(declarations, new RegExp(declared, 'gm')).flatMap((body) => [
      ...matches(body, memberName),
      ...matches(body, /^(?:<.*>)? extends (\w+)/g).flatMap(membersOf),
    ]);
  }
  return Object.entries<{ types?: string; import?: { types: string } }>(exports).flatMap(
    ([entry, { types, import: imported }]) => {
      const file = types ?? imported?.types;
      return (file ? exportsOf(join(root, file)) : []).flatMap((name) =>
        [name, ...membersOf(name).map((member) => `${name}.${member}`)].map(
          (fact) => `${join('trunkline', entry)} ${fact}`,
        ),
      );
    },
  );
}
