/** What this release takes from the snapshot of the last one. Each has an upgrade step in the changelog. */
export const intendedBreaks: Readonly<Record<string, readonly RegExp[]>> = {
  'sql.txt': [
    // The overloads that took intervals.
    / (deprecated_text|_interval)$|^send_message argument 8 delay interval/,
    /^send_message(_batch)? returns .*md5_of_message_body/,
  ],
  // These commands offered the states of the archive, and then refused them.
  'commands.txt': [
    /^trunkline (discard|expedite|redrive) --state: "(archived|deleted|discarded|expired)"$/,
  ],
  'library.txt': [/\.md5Of\w+$/, /\.(record|find)OutageLosses$/],
};
