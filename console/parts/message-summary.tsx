import { useMemo } from 'preact/hooks';
import type { Message } from '../../src/admin/console/shapes.ts';
import { innerMessage } from '../../src/admin/envelope.ts';
import { inSqsTerms, type Phase, phaseNames } from '../phases.ts';

export function State({ message, phase }: { message: Message; phase: Phase }) {
  return (
    <span class="state" data-phase={phase} title={inSqsTerms(message.state, phase === 'failed')}>
      <span>{phaseNames[phase]}</span>
    </span>
  );
}

/** Shows a key where a list has no column for it. */
export function Key({ text }: { text: string | null }) {
  return text === null ? null : (
    <span class="key-line" title={text}>
      <span class="muted">key</span> {text}
    </span>
  );
}

const previewLength = 160;

export function Preview({ body }: { body: string }) {
  // The list is rendered again with each refresh of the figures.
  const text = useMemo(() => innerMessage(body).slice(0, previewLength), [body]);
  return <>{text}</>;
}
