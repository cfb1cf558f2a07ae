import { createRequire } from 'node:module';
import type { Attributes, Link, SpanContext, SpanKind, SpanStatus } from '@opentelemetry/api';
import { findSeparatePackage } from './separate-packages.ts';

// The latest SDK needs a newer API than Trunkline's, so it is registered through its own copy, as in an application.
const require = createRequire(findSeparatePackage('@opentelemetry/sdk-trace'));
const api: typeof import('@opentelemetry/api') = require('@opentelemetry/api');

export interface FinishedSpan {
  name: string;
  kind: SpanKind;
  status: SpanStatus;
  attributes: Attributes;
  links: Link[];
  events: { name: string; attributes?: Attributes }[];
  parentSpanContext?: SpanContext;
  spanContext(): SpanContext;
}

interface Metric {
  descriptor: { name: string; unit: string };
  dataPoints: { attributes: Attributes; value: number | { count: number } }[];
}

/** Registers an SDK that keeps the spans in memory. */
export function startTracing(): { getFinishedSpans(): FinishedSpan[]; reset(): void } {
  const sdk = require('@opentelemetry/sdk-trace');
  const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
  const { W3CTraceContextPropagator } = require('@opentelemetry/core');
  const exporter = new sdk.InMemorySpanExporter();
  const spanProcessors = [new sdk.SimpleSpanProcessor({ exporter })];
  api.trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors }));
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  api.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  return exporter;
}

export function stopTracing(): void {
  api.trace.disable();
  api.context.disable();
  api.propagation.disable();
}

/** Registers an SDK for metrics, and returns a function that collects them. */
export function startMeasuring(): () => Promise<Metric[]> {
  const { MeterProvider, MetricReader } = require('@opentelemetry/sdk-metrics');
  const reader = new MetricReader();
  api.metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  return async () => {
    const { resourceMetrics } = await reader.collect();
    return resourceMetrics.scopeMetrics.flatMap((scope: { metrics: Metric[] }) => scope.metrics);
  };
}
