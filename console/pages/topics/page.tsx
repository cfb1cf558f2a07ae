import { useRef, useState } from 'preact/hooks';
import type { SubscriptionSummary, TopicList } from '../../../src/admin/topics/shapes.ts';
import { root, useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { formatCount, plural } from '../../format.ts';
import { useLive } from '../../live.ts';
import { Pager, useOffset } from '../../parts/pager.tsx';
import { useRowKeys, useShortcut } from '../../parts/shortcuts.tsx';
import { Empty, Failure, Loading } from '../../parts/states.tsx';
import { useTitle } from '../../parts/title.ts';
import { useCan, useEmptyTitle } from '../../session.ts';
import { CreateTopic } from './create-topic.tsx';
import { FilterTester } from './filter-tester.tsx';
import { limit, pauseMs, Topic } from './topic.tsx';

export function TopicsPage() {
  useTitle('Topics');
  const emptyTitle = useEmptyTitle('topics');
  const noMatchTitle = useEmptyTitle('matching topics', 'No matching topics');
  useRowKeys();
  const { filters, setFilters } = useFilters();
  const { prefix, topic, page } = filters;
  const offset = useOffset(limit);
  const { data, error } = useLive<TopicList>(
    withQuery('topics', { prefix, offset, limit }),
    pauseMs,
  );
  const [tested, setTested] = useState<Partial<SubscriptionSummary>>();
  const [isCreating, setIsCreating] = useState(false);
  const canCreate = useCan()('sns:CreateTopic');
  const searchField = useRef<HTMLInputElement>(null);
  useShortcut('search', () => searchField.current?.focus());
  const selected = topic ?? data?.topics[0]?.topicName;
  return (
    <>
      <div class="head">
        <h1>Topics</h1>
        <div class="head-actions">
          <button type="button" onClick={() => setTested({})}>
            Test a filter
          </button>
          {canCreate && (
            <button type="button" class="primary" onClick={() => setIsCreating(true)}>
              Create a topic
            </button>
          )}
        </div>
      </div>
      {error && <Failure error={error} />}
      <div class="topics">
        <nav aria-label="Topics">
          <input
            ref={searchField}
            type="search"
            aria-label="Name starts with"
            placeholder="Name starts with"
            value={prefix ?? ''}
            onInput={(event) => setFilters({ prefix: event.currentTarget.value, page: undefined })}
          />
          {data && <Pager pageSize={limit} count={data.topics.length} hasMore={data.hasMore} />}
          <Loading data={data} error={error} />
          {data?.topics.map(({ topicName, subscriptions, failedDeliveries }) => (
            <a
              key={topicName}
              href={withQuery(`${root}topics`, { prefix, page, topic: topicName })}
              aria-current={topicName === selected}
              data-row
            >
              {topicName}
              <small class="muted">
                {plural(subscriptions, 'subscription')}
                {failedDeliveries > 0 && (
                  <span class="dead">{formatCount(failedDeliveries)} failed</span>
                )}
              </small>
            </a>
          ))}
        </nav>
        {selected && <Topic key={selected} name={selected} onTest={setTested} />}
        {data && !selected && offset === 0 && (
          <Empty title={prefix ? noMatchTitle : emptyTitle}>
            <p>A topic copies each message to the queues that subscribe to it.</p>
          </Empty>
        )}
      </div>
      {isCreating && <CreateTopic onClose={() => setIsCreating(false)} />}
      {tested && <FilterTester subscription={tested} onClose={() => setTested(undefined)} />}
    </>
  );
}
