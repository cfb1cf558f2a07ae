import { contenders, messagesPerSecond, type Sample } from './samples.ts';

const [width, height] = [880, 560];
const [plotWidth, plotHeight] = [350, 175];

/** The colors of Okabe and Ito, which people with color blindness can tell apart. */
const strokes: Record<string, string> = {
  [contenders.standard]: 'stroke="#0072b2"',
  [contenders.fifo]: 'stroke="#009e73" stroke-dasharray="6 3"',
  [contenders.pgmq]: 'stroke="#d55e00"',
  [contenders['graphile-worker']]: 'stroke="#cc79a7" stroke-dasharray="6 3"',
  [contenders.pgque]: 'stroke="#e69f00"',
};

const panels = [
  { title: 'Median receive, ms (log scale)', measure: 'receiveP50Ms', isLogarithmic: true },
  {
    title: 'Median send to handler, ms (log scale)',
    measure: 'latencyP50Ms',
    isLogarithmic: true,
  },
  { title: 'Backlog, messages', measure: 'backlog', isLogarithmic: false },
  { title: 'Growth of the database, MB', measure: 'diskMb', isLogarithmic: false },
] as const;

interface Axis {
  ticks: number[];
  /** Returns where a value lies on the axis, from 0 to 1. */
  place(value: number): number;
}

/** Returns an SVG document. It has its own background, so that it is readable on light and dark pages. */
export function drawChart(samples: readonly Sample[]): string {
  const names = Object.keys(strokes).filter((name) =>
    samples.some(({ contender }) => contender === name),
  );
  const title = `${messagesPerSecond} messages per second while an old snapshot blocks vacuum`;
  const legend = names.map((name, index) => {
    const x = 24 + index * 170;
    return `<path d="M${x} 54h28" class="line" ${strokes[name]}/><text x="${x + 36}" y="58">${name}</text>`;
  });
  const plots = panels.map((panel, index) => {
    const [x, y] = [76 + (index % 2) * 430, 104 + Math.floor(index / 2) * 228];
    return `<g transform="translate(${x} ${y})">\n${drawPanel(panel, samples, names)}\n</g>`;
  });
  const hasDots = names.some((name) => earlyRelease(samples, name));
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" role="img">
<title>${title}</title>
<style>
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.title { font-weight: 600 }
.tick { font-size: 12px; fill: #59636e }
.line { fill: none; stroke-width: 2; stroke-linejoin: round }
</style>
<rect x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6" fill="#fff" stroke="#d1d9e0"/>
<text x="24" y="30" class="title" style="font-size: 16px">${title}</text>
${[...legend, ...plots].join('\n')}
<text x="${width / 2}" y="${height - 14}" text-anchor="middle" class="tick">Minutes since the snapshot was taken. It is held in the shaded area${hasDots ? ', or until the dot' : ''}.</text>
</svg>
`;
}

function drawPanel(
  { title, measure, isLogarithmic }: (typeof panels)[number],
  samples: readonly Sample[],
  names: readonly string[],
): string {
  const values = samples.flatMap((sample) => sample[measure] ?? []);
  const vertical = isLogarithmic ? logarithmicAxis(values) : linearAxis(Math.max(1, ...values));
  const minutes = samples.map(({ second }) => second / 60);
  const [first, last] = [Math.min(0, ...minutes), Math.max(0.1, ...minutes)];
  const heldUntil = Math.max(
    0,
    ...samples.map(({ phase, second }) => (phase === 'held' ? second / 60 : 0)),
  );
  const x = (minute: number) =>
    Math.round((10 * plotWidth * (minute - first)) / (last - first)) / 10;
  const y = (value: number) => Math.round(10 * plotHeight * (1 - vertical.place(value))) / 10;
  return [
    `<text y="-12" class="title">${title}</text>`,
    `<path d="M${x(0)} 0H${x(heldUntil)}V${plotHeight}H${x(0)}z" fill="#eff2f5"/>`,
    ...vertical.ticks.map(
      (tick) =>
        `<path d="M0 ${y(tick)}h${plotWidth}" stroke="#d1d9e0"/><text x="-6" y="${y(tick) + 4}" text-anchor="end" class="tick">${format(tick)}</text>`,
    ),
    ...linearAxis(last)
      .ticks.filter((tick) => tick <= last)
      .map(
        (tick) =>
          `<text x="${x(tick)}" y="${plotHeight + 16}" text-anchor="middle" class="tick">${format(tick)}</text>`,
      ),
    ...names.map((name) => {
      const points = samples.flatMap(({ contender, second, [measure]: value }) =>
        contender === name && value !== null ? `${x(second / 60)},${y(value)}` : [],
      );
      const line = `<polyline points="${points.join(' ')}" class="line" ${strokes[name]}/>`;
      const end = earlyRelease(samples, name);
      const value = end?.[measure] ?? null;
      return end === undefined || value === null
        ? line
        : `${line}<circle cx="${x(end.second / 60)}" cy="${y(value)}" r="4" fill="#1f2328"/>`;
    }),
  ].join('\n');
}

/** Returns the last sample under a contender's snapshot, if another contender's snapshot was held for longer. */
function earlyRelease(samples: readonly Sample[], name: string): Sample | undefined {
  const held = samples.filter(({ phase }) => phase === 'held');
  const last = held.findLast(({ contender }) => contender === name);
  return last && held.some(({ second }) => second > last.second) ? last : undefined;
}

function linearAxis(maximum: number): Axis {
  const magnitude = 10 ** Math.floor(Math.log10(maximum / 5));
  const step = magnitude * ([1, 2, 5].find((factor) => 5 * factor * magnitude >= maximum) ?? 10);
  const steps = Math.ceil(maximum / step);
  return {
    ticks: Array.from({ length: steps + 1 }, (_, index) => index * step),
    place: (value) => value / (steps * step),
  };
}

function logarithmicAxis(values: readonly number[]): Axis {
  const exponents = values.filter((value) => value > 0).map(Math.log10);
  const low = Math.floor(Math.min(0, ...exponents));
  const high = Math.ceil(Math.max(1, ...exponents));
  return {
    ticks: Array.from({ length: high - low + 1 }, (_, index) => 10 ** (low + index)),
    place: (value) => Math.max(Math.log10(value) - low, 0) / (high - low),
  };
}

function format(value: number): string {
  return value.toLocaleString('en-US');
}
