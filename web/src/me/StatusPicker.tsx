// The status that the user chooses, and its end. Each status begins with its own defaults, whatever the last one had.

import type { Preferred, Presence } from '@rollcall/sdk';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useConnection, useLoaded } from '../connection.js';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { Sign } from '../ui/Avatar.js';
import { trouble } from '../ui/Notices.js';
import {
  durationOf,
  EndingSelect,
  EndingTime,
  endProblem,
  noEnding,
  timeOf,
  useEnding,
  type Ending,
} from './Ending.js';

export type Choice = Preferred['availability'];

/** The statuses that a user can choose, with the names of their labels. */
export const choices = [
  ['Available', 'Available'],
  ['Busy', 'Busy'],
  ['DoNotDisturb', 'DoNotDisturb'],
  ['BeRightBack', 'BeRightBack'],
  ['Away', 'appearAway'],
  ['Offline', 'appearOffline'],
] as const;

/** Reports whether others can be told when a status ends. */
export const hasPublicEnd = (choice?: Choice): boolean => !!choice && choice !== 'Available' && choice !== 'Offline';

/** Reports whether a chosen end is shown by default. That of Away would tell that the user only appears so. */
export const proposesEnd = (choice?: Choice): boolean => hasPublicEnd(choice) && choice !== 'Away';

const usualEnding = (choice?: Choice): Ending => ({ choice: choice === 'BeRightBack' ? 'PT15M' : 'today', time: '' });

/** Reports whether an ending is a time that means something to others. */
const isExact = ({ choice }: Ending) => choice !== 'today' && choice !== 'week';

// A phone suspends the page as soon as it is put away. Available would then promise an answer that may not come.
const keptByDefault = (choice: Choice) => hasPublicEnd(choice) && matchMedia('(pointer: coarse)').matches;

interface Options {
  showEnd: boolean;
  withoutDevice: boolean;
}

/** `own` is the user's presence as they read it themselves. */
export function StatusPicker({ own, onPublished }: { own?: Presence; onPublished: () => void }) {
  const { schedule } = useConnection();
  const until = own?.forced?.until;
  const chosen = choices.find(([availability]) => own?.forced && availability === own.availability)?.[0];
  const [picked, setEnding, send] = useEnding(until);
  const ending = picked.choice ? picked : usualEnding(chosen);
  // The ending was picked while no status was chosen, and waits for one.
  const waiting = useRef(false);
  // The user has ticked or unticked showEnd for this status, so another ending does not change it.
  const decided = useRef(false);

  // A read of the presence says neither whether the end is public, nor whether the status is that of a plan.
  const { value: stored } = useLoaded(async () => {
    if (!own?.forced) return undefined;
    const [plans, times] = await Promise.all([schedule.plans(), hasPublicEnd(chosen) && schedule.times(own.user)]);
    return { plans, showEnd: !!times && !!times.freeAt, withoutDevice: !!own.forced.withoutDevice };
  }, [own]);
  const plan = stored?.plans.find(
    ({ availability, start, end }) => availability === chosen && end === until && Date.parse(start) <= Date.now(),
  );
  const [options, setOptions] = useState<Options>({ showEnd: false, withoutDevice: false });
  useEffect(() => setOptions({ showEnd: !!stored?.showEnd, withoutDevice: !!stored?.withoutDevice }), [stored]);

  // After a failure too the panel reads again, so that it shows what the node has.
  const run = (write: () => Promise<unknown>) => void Promise.resolve().then(write).catch(trouble).finally(onPublished);
  const publish = (availability: Choice, end: Ending, chosenOptions: Options) =>
    run(() => send({ source: 'preferred', availability, ...durationOf(end), ...chosenOptions }));

  const begin = (availability: Choice) => {
    const isPicked = waiting.current && !chosen && !!picked.choice;
    if (isPicked && picked.choice === 'at' && endProblem(picked.time)) return; // its field says why
    const end = isPicked ? picked : usualEnding(availability);
    const usual = {
      showEnd: isPicked && isExact(end) && proposesEnd(availability),
      withoutDevice: keptByDefault(availability),
    };
    waiting.current = false;
    decided.current = false;
    setEnding(end);
    setOptions(usual);
    publish(availability, end, usual);
  };
  const clear = () => {
    waiting.current = false;
    setEnding(noEnding);
    run(() => send({ source: 'preferred', clear: true }));
  };
  /** Changes the status that is in force. That of a plan stays in the plan, so that cancelling the plan ends it. */
  const amend = (changed: Partial<Options>, end: Ending = until ? { choice: 'stored', time: until } : ending) => {
    const next = { ...options, ...changed };
    setOptions(next);
    if (plan) run(() => schedule.plan({ ...plan, ...next, end: timeOf(end) }));
    else if (chosen) publish(chosen, end, next);
  };
  const choose = (availability: Choice) => {
    if (availability !== chosen) begin(availability);
    else if (!plan) amend({}, ending); // the duration begins again
  };
  const pickEnding = (end: Ending) => {
    setEnding(end);
    waiting.current = !chosen;
    // A status from another window or a plan may have been decided on there.
    const proposes = !decided.current && ending.choice !== 'stored' && proposesEnd(chosen);
    if (chosen) amend(proposes ? { showEnd: isExact(end) } : {}, end);
  };
  const toggleShowEnd = () => {
    decided.current = true;
    amend({ showEnd: !options.showEnd });
  };

  const source = own?.forced ? (until ? t('chosenUntil', { time: when(until) }) : t('set')) : t('derived');
  return (
    <div class="group" role="group" aria-labelledby="status-label">
      <div class="line">
        <span class="label grow" id="status-label">
          {t('status')}
        </span>
        <EndingSelect label={t('duration')} ending={ending} onChange={pickEnding} />
      </div>
      <EndingTime
        label={t('statusEnds')}
        ending={ending}
        onChange={setEnding}
        onDone={() => chosen && amend({}, ending)}
      />
      <div class="choices">
        <button aria-pressed={!!own && !own.forced} onClick={clear}>
          {t('automatic')}
        </button>
        {choices.map(([availability, name]) => (
          <button key={availability} aria-pressed={availability === chosen} onClick={() => choose(availability)}>
            <Sign presence={{ availability }} />
            {t(name)}
          </button>
        ))}
      </div>
      <p class="muted small" id="status-until">
        {own && source}
      </p>
      {stored && hasPublicEnd(chosen) && (
        <label class="check small">
          <input type="checkbox" checked={options.showEnd} onChange={toggleShowEnd} />
          {t('showEnd')}
        </label>
      )}
      {stored && chosen && chosen !== 'Offline' && (
        <label class="check small">
          <input
            type="checkbox"
            checked={options.withoutDevice}
            onChange={() => amend({ withoutDevice: !options.withoutDevice })}
          />
          {t('keepStatus')}
        </label>
      )}
      {chosen && (
        <p class="muted small" id="status-closed">
          {t(chosen === 'Offline' ? 'offlineHides' : own?.forced?.withoutDevice ? 'statusKept' : 'statusNeedsPage')}
        </p>
      )}
    </div>
  );
}
