// The user's calendar links, and the connectors' problems that concern the user.

import { useEffect } from 'preact/hooks';
import { useConnection, useLoaded } from '../connection.js';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { trouble } from '../ui/Notices.js';

const PATH = '/v1/me/calendar-links';
const MAX_LINKS = 3;
const REFRESH_INTERVAL = 5_000; // ms

interface Link {
  id: string;
  host: string;
  added: string;
}

interface Problem {
  link?: string;
  text: string;
  partial?: boolean;
  since: string;
}

interface Connector {
  name: string;
  subject: string;
  /** Whether the connector reads the links that people paste. */
  links: boolean;
  state: string;
  since?: string;
  problems: Problem[];
}

/**
 * Returns a sentence about what keeps a connector from reading one of the user's links or, without `link`, the user's
 * calendar or phone. It returns '' if nothing does.
 */
function complaint({ subject, state, since, problems }: Connector, link?: Link): string {
  const phone = subject === 'phone';
  const problem = problems.find((p) => p.link === link?.id) ?? problems.find((p) => !p.link);
  if (problem && !(problem.partial && state !== 'ok')) {
    const [unread, partial] = phone ? ['phoneUnread', 'callsNotShown'] as const : ['calendarUnread', 'readInPart'] as const;
    return t(problem.partial ? partial : unread, { time: when(problem.since), reason: problem.text });
  }
  return state === 'ok' ? '' : t(phone ? 'phonesDown' : 'calendarsDown', { time: when(since ?? Date.now()) });
}

/**
 * Returns the complaints about the connectors that read no links, each once. Connectors that are down make one sentence
 * for each subject. A stopped one is left out if another has taken over its subject.
 */
function complaints(connectors: Connector[]): string[] {
  const texts = new Map<string, string>();
  const others = connectors.filter((c) => !c.links);
  for (const c of others) {
    const text = complaint(c);
    if (text && !(c.state === 'stopped' && others.some((other) => other.subject === c.subject && other.state === 'ok'))) {
      texts.set(c.problems.length > 0 ? text : c.subject, text);
    }
  }
  return [...texts.values()];
}

function Complaint({ text }: { text: string }) {
  return <div role="status">{text && <p class="trouble complaint small">{text}</p>}</div>;
}

export function Calendars() {
  const { api } = useConnection().client;
  const { value, error, reload } = useLoaded(
    () => Promise.all([api.call<{ links: Link[] }>('GET', PATH), api.call<{ connectors: Connector[] }>('GET', '/v1/me/connectors')]),
    [],
  );
  useEffect(() => {
    const timer = setInterval(() => document.hidden || reload(), REFRESH_INTERVAL);
    return () => clearInterval(timer);
  }, []);
  const add = async (form: HTMLFormElement) => {
    await api.call('POST', PATH, { url: new FormData(form).get('url') });
    form.reset();
  };
  const [{ links }, { connectors }] = value ?? [{ links: [] }, { connectors: [] }];
  const readers = connectors.filter((c) => c.links);
  // A connector that was renamed stays listed as stopped for a while, so one that still reports comes first.
  const reader = readers.find((c) => c.state === 'ok') ?? readers.find((c) => c.state === 'failing') ?? readers[0];
  return (
    <section id="calendars">
      <h3>{t('calendars')}</h3>
      <p class="muted small">{error ? t('failed', { reason: error.message }) : t('calendarsHint')}</p>
      {value && !reader && <p class="hint small">{t('noLinkReader')}</p>}
      <div role="status">{complaints(connectors).map((text) => <p key={text} class="trouble complaint small">{text}</p>)}</div>
      <ul class="items">
        {links.map((link) => (
          <li key={link.id}>
            <div class="grow">
              <p><bdi class="label">{link.host}</bdi> <span class="muted small">{t('linkAdded', { time: when(link.added) })} · {link.id}</span></p>
              <Complaint text={reader ? complaint(reader, link) : ''} />
            </div>
            <button class="small" aria-label={t('removeLinkOf', { host: link.host, time: when(link.added) })} onClick={() => api.call('DELETE', `${PATH}/${link.id}`).then(reload, trouble)}>{t('removeLink')}</button>
          </li>
        ))}
      </ul>
      {links.length < MAX_LINKS
        ? (
          <form class="fields" onSubmit={(event) => (event.preventDefault(), add(event.currentTarget).then(reload, trouble))}>
            <label>{t('calendarLink')}<input name="url" required inputMode="url" autocomplete="off" autocapitalize="off" spellcheck={false} placeholder="https://…/calendar.ics" /></label>
            <button>{t('addLink')}</button>
          </form>
        )
        : <p class="muted small">{t('linksFull', { count: MAX_LINKS })}</p>}
    </section>
  );
}
