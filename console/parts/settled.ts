import { useEffect, useState } from 'preact/hooks';

const typingPauseMs = 250;

/** Follows a text once the user has stopped typing, so that a costly search does not run for each letter. */
export function useSettled(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingPauseMs);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}
