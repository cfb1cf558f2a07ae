import { useEffect, useRef } from 'preact/hooks';
import { Dialog } from './dialog.tsx';

/** All keys, as the help shows them. */
export const shortcuts = {
  find: { key: 'f', text: 'Find a queue or message (also Ctrl K)' },
  queues: { key: 'q', text: 'All queues' },
  health: { key: 'h', text: 'Health' },
  search: { key: '/', text: 'Search in this page' },
  nextRow: { key: 'j', text: 'Next row (also ↓)' },
  previousRow: { key: 'k', text: 'Previous row (also ↑)' },
  create: { key: 'c', text: 'Create a queue' },
  send: { key: 's', text: 'Send a message to this queue' },
  refresh: { key: 'r', text: 'Refresh the messages' },
  tabs: { key: '1 – 7', text: 'Tabs of a queue' },
  help: { key: '?', text: 'This help' },
} as const;

function isTyping(event: KeyboardEvent): boolean {
  const { target } = event;
  return target instanceof HTMLElement && target.matches('input, textarea, select');
}

/** Calls back for keys that nothing else needs: not while somebody types, nor while a dialog is open. */
export function useKeys(onKey: (key: string, event: KeyboardEvent) => void): void {
  const latest = useRef(onKey);
  latest.current = onKey;
  useEffect(() => {
    const listen = (event: KeyboardEvent) => {
      const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
      if (!hasModifier && !isTyping(event) && document.querySelector('dialog[open]') === null) {
        latest.current(event.key, event);
      }
    };
    addEventListener('keydown', listen);
    return () => removeEventListener('keydown', listen);
  }, []);
}

export function useShortcut(name: keyof typeof shortcuts, run: () => void): void {
  useKeys((key, event) => {
    if (key === shortcuts[name].key) {
      event.preventDefault();
      run();
    }
  });
}

const steps: Record<string, number> = {
  [shortcuts.nextRow.key]: 1,
  ArrowDown: 1,
  [shortcuts.previousRow.key]: -1,
  ArrowUp: -1,
};

/** Moves the focus between the rows of the page's table, which have a link or a button with `data-row`. */
export function useRowKeys(): void {
  useKeys((key, event) => {
    const step = steps[key];
    const rows = [...document.querySelectorAll<HTMLElement>('[data-row]')];
    const current = rows.findIndex((row) => row.matches(':focus'));
    // Without a row in focus the arrows scroll the page.
    const next = rows[current === -1 ? 0 : current + (step ?? 0)];
    if (step === undefined || next === undefined || (current === -1 && key.startsWith('Arrow'))) {
      return;
    }
    event.preventDefault();
    next.focus({ preventScroll: true });
    next.scrollIntoView({ block: 'nearest' });
  });
}

export function Help({ onClose }: { onClose(): void }) {
  return (
    <Dialog title="Keys" onClose={onClose}>
      <dl class="keys">
        {Object.values(shortcuts).map(({ key, text }) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
