import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { MessageGroup, MessageGroups } from '../../../src/admin/console/shapes.ts';
import { groupPauseActions } from '../../../src/admin/console/tenants/tenant-rules.ts';
import { queueAddress, tenantsAddress, useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import {
  formatCount,
  formatDuration,
  none,
  secondsSince,
  secondsUntil,
  times,
} from '../../format.ts';
import { useLive } from '../../live.ts';
import { CutShort, cut } from '../../parts/cut-short.tsx';
import { useRowKeys, useShortcut } from '../../parts/shortcuts.tsx';
import { Empty, Failure, Loading } from '../../parts/states.tsx';
import { Switch } from '../../parts/switch.tsx';
import { useCan } from '../../session.ts';
import { describePause, type Pause, useGroupPauses } from './group-pauses.tsx';
import { LargestGroups } from './largest-groups.tsx';
import type { TabProps } from './tab.ts';

const pauseMs = 3000;
const limit = 100;

export function GroupsTab({ queue }: TabProps) {
  const mayPause = useCan(queue)(...groupPauseActions);
  return (
    <>
      {queue.type === 'fifo' ? <FifoGroups queue={queue} /> : <LargestGroups queue={queue} />}
      {mayPause && (
        <p class="footnote">
          <a href={tenantsAddress(queue.name)}>Pause a tenant by its name</a>
        </p>
      )}
    </>
  );
}

function FifoGroups({ queue }: TabProps) {
  useRowKeys();
  const { filters, setFilters } = useFilters();
  const { search, blocked } = filters;
  const path = withQuery(`queues/${encodeURIComponent(queue.name)}/groups`, {
    search,
    blocked: blocked && true,
    limit: limit + 1,
  });
  const { data, error } = useLive<MessageGroups>(path, pauseMs);
  const searchField = useRef<HTMLInputElement>(null);
  useShortcut('search', () => searchField.current?.focus());
  const { pauses, heading, cell, footnote, dialog } = useGroupPauses({ queue });
  const list = cut(data?.groups, limit);
  const groups = new Map(list.rows.map((group) => [group.messageGroupId, group]));
  // A paused group may be empty or far down the list, and still needs its button.
  const pausedIds = [...pauses.keys()].filter((id) => !blocked && id.startsWith(search ?? ''));
  const ids = data ? [...new Set([...groups.keys(), ...pausedIds])] : [];
  return (
    <>
      <div class="tools">
        <input
          ref={searchField}
          type="search"
          aria-label="Search by message group"
          placeholder="Search by message group"
          value={search ?? ''}
          onInput={(event) => setFilters({ search: event.currentTarget.value })}
        />
        <Switch
          label="Show"
          options={{ '': 'All', yes: 'Blocked' }}
          value={blocked ?? ''}
          onChange={(value) => setFilters({ blocked: value })}
        />
      </div>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {data && ids.length === 0 && (
        <Empty title="No message group">
          <p>Groups are here as long as they have messages.</p>
        </Empty>
      )}
      {ids.length > 0 && (
        <div class="scroll">
          <table class="groups cards">
            <thead>
              <tr>
                <th scope="col">Message group</th>
                <th scope="col" class="number">
                  Messages
                </th>
                <th scope="col" class="number">
                  Age of first
                </th>
                <th scope="col">State</th>
                {heading}
              </tr>
            </thead>
            <tbody>
              {ids.map((id) => (
                <GroupRow
                  key={id}
                  id={id}
                  group={groups.get(id)}
                  pause={pauses.get(id)}
                  queueName={queue.name}
                >
                  {cell(id)}
                </GroupRow>
              ))}
            </tbody>
          </table>
        </div>
      )}
      <CutShort list={list} of="groups">
        Stuck and blocked ones come first. Search to find others.
      </CutShort>
      {footnote}
      {dialog}
    </>
  );
}

interface GroupRowProps {
  id: string;
  group: MessageGroup | undefined;
  pause: Pause | undefined;
  queueName: string;
  children: ComponentChildren;
}

function GroupRow({ id, group, pause, queueName, children }: GroupRowProps) {
  const { depth = null, oldestSentAt = null } = group ?? {};
  return (
    <tr>
      <th scope="row">
        <a href={queueAddress(queueName, 'messages', { group: id })} data-row>
          {id}
        </a>
      </th>
      <td class="number" data-label="Messages">
        {depth === 1000 ? '1,000 or more' : formatCount(depth)}
      </td>
      <td class="number" data-label="Age of first">
        {oldestSentAt === null ? none : formatDuration(secondsSince(oldestSentAt))}
      </td>
      <td class="wide">
        {pause ? describePause(pause) : group && <Blockage group={group} queueName={queueName} />}
      </td>
      {children}
    </tr>
  );
}

/** Why nothing of the group can be received. */
function Blockage({ group, queueName }: { group: MessageGroup; queueName: string }) {
  const { firstMessageId, isBlocked, stuckSince, lastError } = group;
  const since = stuckSince ?? group.blockedSince;
  const error = lastError && <small class="error">{lastError}</small>;
  if (since === null || firstMessageId === null) {
    return (
      <>
        <span class="muted">can be received</span>
        {error}
      </>
    );
  }
  const receiveCount = group.firstReceiveCount ?? 0;
  const left = group.blockedUntil === null ? 0 : secondsUntil(group.blockedUntil);
  return (
    <>
      <span class={stuckSince ? 'dead' : 'in-flight'}>
        {stuckSince ? 'Stuck' : 'Blocked'} for {formatDuration(secondsSince(since))}:{' '}
        <a href={queueAddress(queueName, 'messages', { message: firstMessageId })}>
          its first message
        </a>{' '}
        {receiveCount > 0 && `was received ${times(receiveCount)} and `}
        {isBlocked ? describeWait(group) : 'can be received again'}
        {left >= 1 && `, for ${formatDuration(left)} more`}
      </span>
      {error}
    </>
  );
}

function describeWait({ isRetrying, firstReceiveCount }: MessageGroup): string {
  if (isRetrying) {
    return 'is waiting to be retried';
  }
  return firstReceiveCount === 0 ? 'is scheduled' : 'is in flight';
}
