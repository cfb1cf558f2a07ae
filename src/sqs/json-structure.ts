/**
 * How many opening brackets, opening braces and commas a client's JSON may have outside its strings. No action needs
 * nearly as many, and parsing millions takes seconds and hundreds of megabytes.
 */
export const maxJsonStructure = 100_000;

/** Checks the limit without parsing the text, which need not be valid JSON. */
export function hasTooMuchStructure(json: string): boolean {
  if (json.length <= maxJsonStructure) {
    return false;
  }
  let count = 0;
  for (let index = 0; index < json.length && count <= maxJsonStructure; index += 1) {
    const character = json[index];
    if (character === '"') {
      index = endOfString(json, index);
    } else if (character === '[' || character === '{' || character === ',') {
      count += 1;
    }
  }
  return count > maxJsonStructure;
}

function endOfString(json: string, start: number): number {
  for (let end = json.indexOf('"', start + 1); end !== -1; end = json.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (json[end - backslashes - 1] === '\\') {
      backslashes += 1;
    }
    if (backslashes % 2 === 0) {
      return end;
    }
  }
  return json.length;
}
