import type { Finding } from '../doctor/finding.ts';

/** An application may have only `trunkline-library`, which has no command, so its console gives other advice. */

/** What is said in place of a sentence that names a command, by how that command begins. */
const sentences: Record<string, string> = {
  'peek --by-reason': "A queue's overview counts the recorded errors.",
  'peek --group': "The queue's overview links to its first message.",
  'peek`': "If few do, the queue's Messages tab shows whether they are held or retried.",
  redrive: "Fix the cause, then choose Retry on the queue's Failed tab.",
  resume:
    'Before the messages expire, resume the queue on its page, or the group on the Tenants page.',
  limits: "The queue's Settings tab changes a limit.",
  'topics subscribe': "To grant access, allow the topic in the queue's policy.",
  'migrate` with': 'If that is unintended, change the account in the settings of the servers.',
};

/** Sentences about any other command, or about a command's flags, are left out. */
export function withoutCommands(text: string): string {
  return text
    .replace(
      /(, )?run `trunkline migrate` or call migrate\(\)/g,
      (_, comma) => `${comma ? ' or ' : ''}call migrate()`,
    )
    .replace(
      /([Rr])un `trunkline migrate`(?! with)/g,
      (_, initial) => `${initial === 'R' ? 'Call' : 'call'} migrate()`,
    )
    .split(/(?<=\.) (?=[A-Z`])/)
    .flatMap((sentence) => {
      if (!/`(trunkline |--)/.test(sentence)) {
        return [sentence];
      }
      const known = Object.keys(sentences).find((start) =>
        sentence.includes(`\`trunkline ${start}`),
      );
      return sentences[known ?? ''] ?? [];
    })
    .join(' ');
}

export function adviseWithoutCommands({ text, list, ...finding }: Finding): Finding {
  if (list === undefined) {
    return { ...finding, text: withoutCommands(text) };
  }
  // The rest of such a text quotes names and errors, which must stay as they are.
  const advice = withoutCommands(list.advice);
  return { ...finding, text: text.replace(list.advice, () => advice), list: { ...list, advice } };
}
