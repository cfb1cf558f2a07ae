import { CST, Lexer } from 'yaml';
import { errorAt, type InputError } from './input-error.ts';

/** These come with text that is copied from web pages, chats and word processors. YAML treats them as letters. */
const space = '[\\u00A0\\u2000-\\u200B\\u202F\\u205F\\u3000]';
const anywhere = new RegExp(space);
const asSeparator = new RegExp(`^[ \\t]*(?:-|[\\w.<-]*:)?(${space})|(${space})(?:$|#|:$)`, 'm');

/** Finds the first unusual space that stands where YAML needs a plain one. Those within text are legitimate. */
export function findUnusualSpace(text: string, source: string): InputError | undefined {
  if (!anywhere.test(text)) {
    return undefined;
  }
  let line = 1;
  let previous = '';
  let isBlockScalar = false;
  for (const lexeme of new Lexer().lex(text)) {
    if (previous !== CST.SCALAR) {
      isBlockScalar ||= CST.tokenType(lexeme) === 'block-scalar-header';
    } else if (isBlockScalar) {
      isBlockScalar = false;
    } else {
      const match = asSeparator.exec(lexeme);
      if (match !== null) {
        const code = (match[1] ?? match[2] ?? '').charCodeAt(0).toString(16).toUpperCase();
        const name = code === 'A0' ? 'no-break space' : 'Unicode space';
        return errorAt(
          source,
          line + countLineBreaks(lexeme.slice(0, match.index)),
          `Replace the ${name} (U+${code.padStart(4, '0')}) with a plain space.`,
        );
      }
    }
    line += countLineBreaks(lexeme);
    previous = lexeme;
  }
  return undefined;
}

function countLineBreaks(text: string): number {
  return text.split('\n').length - 1;
}
