import type { Place } from './places.ts';

/** One difference between the databases and their wanted state, named for the action that removes it. */
export type Step =
  | { kind: 'set route' | 'copy deduplication ids' | 'end move'; place: Place; home: Place }
  | { kind: 'give up'; place: Place; target: Place }
  | { kind: 'hand over' | 'cancel move' | 'forget move' | 'end detour'; place: Place }
  | { kind: 'remove route' | 'stop relay'; place: Place }
  | { kind: 'wait'; place: Place; waitsFor: string };

/** Whether each configured database has responded. */
export type Availability = ReadonlyMap<string, boolean>;

/** There are several if SQL programs have used a name twice. One that 0.1.0 has only prepared for a move is none. */
function homesOf(places: readonly Place[]): Place[] {
  const homes = places.filter(({ role }) => role === 'home');
  return homes.filter(({ movesFrom }) => !homes.some(({ database }) => database === movesFrom));
}

/** Returns the home that servers use. */
export function homeOf(places: readonly Place[]): Place | undefined {
  return homesOf(places)[0];
}

/** These steps may take as long as a visibility timeout. The queue is fully usable meanwhile. */
export function isDraining({ kind }: Step): boolean {
  return ['copy deduplication ids', 'end move', 'end detour'].includes(kind);
}

/**
 * Returns what to do next about one queue: nothing when it is reconciled.
 *
 * @param wantedIn a database that needs a route to it
 */
export function plan(places: readonly Place[], isUp: Availability, wantedIn?: string): Step[] {
  const home = homeOf(places);
  const placeIn = (database: string): Place =>
    places.find((place) => place.database === database) ?? { database, role: 'wanted' };
  const needing = (database: string, step: Step): Step =>
    isUp.get(database) ? step : { kind: 'wait', place: step.place, waitsFor: database };

  const leaving = places.find(({ move }) => move === 'handing over');
  if (leaving?.forwardsTo !== undefined) {
    return [needing(leaving.forwardsTo, { kind: 'hand over', place: leaving })];
  }

  function planRoute(place: Place): Step[] {
    const hops: Place[] = [];
    for (let hop = place; hop.forwardsTo !== undefined && hops.length <= places.length;) {
      hop = placeIn(hop.forwardsTo);
      hops.push(hop);
    }
    const end = hops.at(-1) ?? place;
    if (place.relay === 'open') {
      return [{ kind: 'stop relay', place }];
    }
    if (!isUp.get(end.database)) {
      // Most likely the home itself is down, and the route is right.
      const isPlausible = home === undefined && isUp.has(end.database);
      return isPlausible ? [] : [{ kind: 'wait', place, waitsFor: end.database }];
    }
    if (home === undefined) {
      const mayReturn = place.isKept || [...isUp.values()].includes(false);
      return place.role === 'route' || (place.role === 'retired' && !mayReturn)
        ? [{ kind: 'remove route', place }]
        : [];
    }
    // Of two queues with one name, a route stays with the one that it has.
    const target = end.role === 'home' ? end : home;
    if (place.move !== undefined && target.movesFrom !== place.database) {
      return [{ kind: 'forget move', place }];
    }
    // A direct route would overtake what was relayed. The detour orders it behind the old place of a move, though.
    const relay = hops.find((hop) => hop.relay !== undefined && hop.database !== target.movesFrom);
    if (relay !== undefined && end === target) {
      return [{ kind: 'wait', place, waitsFor: relay.database }];
    }
    const isCurrent =
      place.role === 'route' &&
      place.forwardsTo === target.database &&
      place.columnsHash === target.columnsHash;
    return isCurrent ? [] : [{ kind: 'set route', place, home: target }];
  }

  function planMove(place: Place): Step[] {
    if (place.movesFrom !== undefined) {
      const old = placeIn(place.movesFrom);
      const kind = old.move === 'copying' ? 'copy deduplication ids' : 'end move';
      return [needing(old.database, { kind, place: old, home: place })];
    }
    if (place.movesTo === undefined) {
      return place.detourId === undefined ? [] : [{ kind: 'end detour', place }];
    }
    const target = placeIn(place.movesTo);
    if (target.role === 'home' && target.movesFrom !== place.database) {
      return [{ kind: 'cancel move', place }];
    }
    const isReady = target.role === 'home' || planRoute(target).length === 0;
    return isReady ? [{ kind: 'give up', place, target }] : [];
  }

  // The home of the dead-letter queue needs a route back, for move tasks.
  const back = [home?.deadLettersTo].filter((database) => isUp.get(database ?? ''));
  const involved = [...places.map(({ database }) => database), wantedIn, home?.movesTo, ...back];
  const current = [...new Set(involved)].filter((name) => name !== undefined).map(placeIn);
  const replaced = places.filter((place) => !current.includes(place));
  return [
    ...replaced.map((place): Step => ({ kind: 'remove route', place })),
    ...current.filter(({ role }) => role !== 'home').flatMap(planRoute),
    ...homesOf(places).flatMap(planMove),
  ];
}
