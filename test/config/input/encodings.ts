const fromWindows = (text: string): string => `\uFEFF${text.replaceAll('\n', '\r\n')}`;

export const encodings: [string, (text: string) => Buffer][] = [
  ['UTF-8', (text) => Buffer.from(text)],
  ['UTF-8 with a BOM', (text) => Buffer.from(fromWindows(text))],
  ['UTF-16LE', (text) => Buffer.from(fromWindows(text), 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(fromWindows(text), 'utf16le').swap16()],
];
