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

const previewLength = 160;

export function Preview({ body }: { body: string }) {
  // The list is rendered again with each refresh of the figures.
  const text = useMemo(() => innerMessage(body).slice(0, previewLength), [body]);
  return <>{text}</>;
}
