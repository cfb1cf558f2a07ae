/** The requests that would do their work twice if they were repeated, by path, and where their effect shows. */
const places: [path: RegExp, place: string][] = [
  [/^actions\/SendMessage$/, "the queue's Messages tab"],
  [/^actions\/ReceiveMessage$/, "the running messages on the queue's Messages tab"],
  [/^actions\/Publish$/, 'the Messages tab of a subscribed queue'],
  [/^actions\/StartMessageMoveTask$/, "the redrives on the queue's Failed tab"],
  [/^actions\/PurgeQueue$/, "the queue's Events tab"],
  [/^queues\/[^/]+\/messages\/(replay|redrive|discard|expedite)$/, "the queue's Events tab"],
  // A one-time schedule vanishes when it has sent its message, which frees its name.
  [/^schedules\/(create|send)$/, 'the list of schedules, and the queue that gets the message'],
];

/** Returns where to check whether a POST has worked, or undefined if it is safe to repeat. */
export function whereToCheck(path: string, body: unknown): string | undefined {
  const isDryRun = body instanceof Object && 'isDryRun' in body && body.isDryRun;
  return isDryRun ? undefined : places.find(([pattern]) => pattern.test(path))?.[1];
}
