export const mebibyte = 1024 * 1024;

/** Documented in docs/reference/files.md. Sized for a 512 MB heap. */
export const inputLimits = {
  fileMiB: 1,
  queuesFileMiB: 8,
  /** The largest possible message, 8 MiB, triples when JSON escapes it. */
  messageMiB: 32,
  depth: 32,
  jsonValues: 500_000,
  yamlTokens: 600_000,
  lines: 300_000,
  expandedYamlMiB: 32,
} as const;

export const tooDeep = `Nesting exceeds the limit of ${inputLimits.depth} levels.`;
