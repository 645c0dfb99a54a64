// What presence costs in a browser; web/DESIGN.md says how to read it. tools/pagebench builds and runs this.
//   main             time to open, CPU, frames
//   main MINUTES     memory after so long
import { loadavg } from 'node:os';
import { samples } from '../samples';
import { Browser } from './browser';
import { Crowd, startCentrifugo, startNode, startSite, type Server } from './servers';

const OPENINGS = 3;
const WARM_UP = 3; // s
const MEASURED = 15; // s

/** Runs in the tab: of how many contacts a state is shown, and how many of them are busy. */
type Count = () => { shown: number; busy: number };

const countList: Count = () => {
  const [available, busy, away, offline] = [...document.querySelectorAll<HTMLElement>('.count')].map(({ dataset }) => Number(dataset.count));
  return { shown: document.querySelector('.row') ? available + busy + away + offline : 0, busy };
};

const countRows: Count = () => ({ shown: document.querySelectorAll('b[class]').length, busy: document.querySelectorAll('.Busy').length });

const countPersons: Count = () => {
  const badges = [...document.querySelectorAll('mgt-person')].flatMap((person) => person.shadowRoot?.querySelector('.presence-wrapper') ?? []);
  return { shown: badges.length, busy: badges.filter(({ ariaLabel }) => ariaLabel !== 'Available' && ariaLabel !== 'Away').length };
};

interface Subject {
  name: string;
  /** The page of this folder; none is the node's own. */
  page?: string;
  contacts: number;
  start: (origin: string) => Promise<Server>;
  count: Count;
  live: boolean;
}

const subjects: Subject[] = [
  { name: "the node's page", contacts: 500, start: startNode, count: countList, live: true },
  { name: "the node's page", contacts: 5000, start: startNode, count: countList, live: true },
  { name: 'the SDK, plain rows', page: 'sdk', contacts: 500, start: startNode, count: countRows, live: true },
  { name: "Centrifugo's client, the same rows", page: 'centrifugo', contacts: 500, start: startCentrifugo, count: countRows, live: true },
  { name: '`mgt-person`', page: 'toolkit', contacts: 500, start: startNode, count: countPersons, live: false },
];

interface Trial extends Subject {
  browser: Browser;
  crowd: Crowd;
  url: string;
}

// Each has a server and a browser of its own.
async function run(subject: Subject, measure: (trial: Trial) => Promise<void>): Promise<void> {
  const { page, contacts } = subject;
  const site = await startSite(import.meta.dirname);
  const server = await subject.start(site);
  const browser = new Browser();
  try {
    const crowd = new Crowd(server, page ? contacts : contacts - 1); // the page's viewer is in the directory too
    if (!page) await server.import!(samples(contacts - 1));
    await crowd.arrive();
    const url = page ? `${site}/${page}?server=${server.url}&contacts=${contacts}` : `${server.url}/?as=alice&simulate=no`;
    const trial = { ...subject, browser, crowd, url };
    await measure(trial);
    if (subject.live) await crowd.hangUp();
    await allShown(trial);
  } finally {
    await Promise.all([browser.close(), server.stop()]);
  }
}

/** Waits for the frame in which the tab shows what is true; ms since it began to open. */
function allShown({ browser, count, contacts, crowd }: Trial): Promise<number> {
  return browser.evaluate(`(async () => {
    for (;;) {
      await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
      const { shown, busy } = (${count})();
      if (shown === ${contacts} && busy === ${crowd.busy}) return performance.now();
    }
  })()`);
}

async function open(trial: Trial): Promise<number> {
  await trial.browser.open(trial.url);
  return allShown(trial);
}

/** Runs in the tab: scrolls the list by two rows a frame, and returns the ms between the frames. */
async function scroll(): Promise<number[]> {
  const list = document.querySelector('.list')!;
  const times: number[] = [];
  while (times.push(await new Promise<number>(requestAnimationFrame)) <= 240) list.scrollTop += 116;
  return times.slice(1).map((time, i) => time - times[i]);
}

const quantile = (values: number[], q: number) => values.toSorted((a, b) => a - b)[Math.floor(values.length * q)];
const row = (...cells: (string | number)[]) => console.log(`| ${cells.join(' | ')} |`);

function head(...cells: string[]): void {
  row(...cells);
  console.log(`|${'---|'.repeat(cells.length)}`);
}

async function cpu({ browser, crowd }: Trial): Promise<string[]> {
  await crowd.change(WARM_UP);
  const before = await browser.cpu();
  await crowd.change(MEASURED);
  const after = await browser.cpu();
  return [after.tab - before.tab, after.all - before.all].map((seconds) => `${((100 * seconds) / MEASURED).toFixed(1)} %`);
}

async function frames({ browser, crowd }: Trial): Promise<string> {
  const [times] = await Promise.all([browser.evaluate<number[]>(`(${scroll})()`), crowd.change(4)]);
  return `${quantile(times, 0.5).toFixed(0)} / ${quantile(times, 0.99).toFixed(0)} ms`;
}

async function speed(trial: Trial): Promise<void> {
  const times: number[] = [];
  while (times.length < OPENINGS) times.push(await open(trial));
  const used = trial.live ? await cpu(trial) : ['not live', ''];
  row(trial.name, trial.contacts.toLocaleString('en'), `${quantile(times, 0.5).toFixed(0)} ms`, ...used, trial.page ? '' : await frames(trial));
}

async function memory(trial: Trial, minutes: number): Promise<void> {
  await open(trial);
  for (let minute = 1; minute <= minutes; minute++) {
    await trial.crowd.change(60);
    if (minute > 1 && minute < minutes && minute % 15) continue;
    const { heap, nodes, resident } = await trial.browser.memory();
    row(trial.name, minute, `${heap.toFixed(2)} MiB`, nodes, `${resident.toFixed(0)} MiB`);
  }
}

const minutes = Number(process.argv[2] ?? 0);
const chosen = subjects.filter(({ name }) => new RegExp(process.env.ONLY ?? '').test(name));
console.log(`${new Date().toISOString()}, load average before: ${loadavg()[0]}\n`);
if (minutes) {
  head('500 contacts', 'minute', 'heap', 'DOM nodes', "the tab's process");
  const runs = chosen.filter(({ live, contacts }) => live && contacts === 500).map((subject) => run(subject, (trial) => memory(trial, minutes)));
  await Promise.allSettled(runs); // one that fails leaves the others to end, and to stop their servers
  await Promise.all(runs);
} else {
  head('', 'contacts', 'until all states are shown', "the tab's CPU", "the whole browser's", 'a frame while scrolling, p50 / p99');
  for (const subject of chosen) await run(subject, speed);
}
console.log('\nEach tab showed the right counts in the end.');
