import { useMemo } from 'preact/hooks';
import { act } from '../../api.ts';
import { useDraft } from '../../parts/drafts.ts';
import { Field } from '../../parts/field.tsx';
import { useSaveQuestion } from '../../parts/save-question.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';
import { useCan } from '../../session.ts';
import { nameDraft, readAgain } from './settings-form.tsx';
import type { TabProps } from './tab.ts';

const finishWithin = 'trunkline:finish-within';
const blank = { key: '', value: '' };

export function TagsForm({ queue }: TabProps) {
  const { run, isRunning, error } = useTask();
  const { ask, dialog } = useSaveQuestion();
  const [typed, setTyped] = useDraft(nameDraft(queue, 'tag'), blank);
  const field = (name: keyof typeof blank) => ({
    value: typed[name],
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      setTyped((before) => ({ ...before, [name]: currentTarget.value })),
  });
  const can = useCan(queue);
  const QueueUrl = queue.url;
  const tags = Object.entries(queue.tags);
  // The list follows the server, so a value can change unnoticed just before a click.
  const known = useMemo(() => new Map<string, string>(), [queue.name]);
  for (const [key, value] of tags) {
    known.set(key, known.get(key) ?? value);
  }

  /** Returns whether the tag is gone, has the value `yours`, or has one that the user agrees to lose. */
  const mayLose = async (key: string, yours: string, isRemoval: boolean): Promise<boolean> => {
    // The tag can change again while the question is open.
    for (let agreed = yours; ;) {
      const theirs = new Map(Object.entries((await readAgain(queue)).tags)).get(key) ?? yours;
      if (theirs === yours || theirs === agreed) {
        return true;
      }
      if (!(await ask({ conflicts: [{ label: `The tag ${key}`, theirs, yours }], isRemoval }))) {
        return false;
      }
      agreed = theirs;
    }
  };
  const remove = (key: string, value: string) =>
    run(async () => {
      if (await mayLose(key, known.get(key) ?? value, true)) {
        await act('UntagQueue', { QueueUrl, TagKeys: [key] });
      }
    });
  const add = () =>
    run(async () => {
      const key = typed.key.trim();
      const yours = typed.value.trim();
      if (await mayLose(key, yours, false)) {
        await act('TagQueue', { QueueUrl, Tags: { [key]: yours } });
        known.set(key, yours);
        setTyped(() => blank);
      }
    });
  return (
    <section>
      <h2>Tags</h2>
      {tags.length === 0 && (
        <p class="muted">
          {queue.allowedActions.includes('ListQueueTags')
            ? 'No tags.'
            : 'Your access key may not view the tags.'}
        </p>
      )}
      <ul class="tags">
        {tags.map(([key, value]) => (
          <li key={key} class="tag">
            {key}: {value}
            {can('UntagQueue') && (
              <button
                type="button"
                class="plain"
                aria-label={`Remove the tag ${key}`}
                onClick={() => remove(key, value)}
              >
                ✕
              </button>
            )}
          </li>
        ))}
      </ul>
      {can('TagQueue') && (
        <form
          class="row"
          onSubmit={(event) => {
            event.preventDefault();
            void add();
          }}
        >
          <Field label="Key" list="known-tags" required {...field('key')} />
          <datalist id="known-tags">
            <option value={finishWithin} />
          </datalist>
          <Field label="Value" {...field('value')} />
          <button type="submit" disabled={isRunning}>
            Add tag
          </button>
        </form>
      )}
      {dialog}
      {error && <Failure error={error} />}
      {can('TagQueue') && (
        <p class="hint">
          The tag <code>{finishWithin}</code> says how long a message may take before the queue has
          a problem, such as <code>15m</code>, <code>24h</code> or <code>off</code>.
        </p>
      )}
    </section>
  );
}
