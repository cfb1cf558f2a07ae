import { readdirSync, readFileSync } from 'node:fs';
import { extname, join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

/** Biome formats code, and has no rule for comments. */
const maxColumns = 120;

const root = resolve(import.meta.dirname, '../..');

interface Language {
  name: string;
  extensions: readonly string[];
  folders: readonly string[];
  /** Matches a line with a comment, or one inside a comment of several lines. */
  comment: RegExp;
}

const languages: Language[] = [
  {
    name: 'TypeScript and JavaScript',
    extensions: ['.ts', '.tsx', '.mjs'],
    folders: ['src', 'test', 'bench', 'console', 'examples'],
    comment: /^\s*(\/\/|\/\*|\*)|\s(\/\/|\/\*)\s/,
  },
  {
    name: 'SQL',
    extensions: ['.sql'],
    folders: ['migrations'],
    comment: /^\s*(--|\/\*|\*)|\s(--|\/\*)\s/,
  },
];

function linesWithWideComments({ extensions, folders, comment }: Language): string[] {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => extensions.includes(extname(file)) && !/\b(node_modules|dist)\//.test(file))
      .map((file) => `${folder}/${file}`),
  );
  expect(files.length).toBeGreaterThan(10);
  return files.flatMap((file) =>
    readFileSync(join(root, file), 'utf8')
      .split('\n')
      .flatMap((line, index) =>
        line.length > maxColumns && comment.test(line) ? [`${file}:${index + 1}`] : [],
      ),
  );
}

describe('Comments', () => {
  it.each(languages)(`have at most ${maxColumns} columns in $name`, (language) => {
    expect(linesWithWideComments(language)).toEqual([]);
  });
});
