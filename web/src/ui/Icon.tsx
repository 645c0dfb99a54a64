// Line icons. They are hidden from screen readers, so a control needs a label of its own.

const paths = {
  search: 'M17 10.5a6.5 6.5 0 1 1-13 0 6.5 6.5 0 0 1 13 0Zm-1.7 4.8L20 20',
  star: 'm12 3.5 2.6 5.5 6 .8-4.4 4.2 1.1 6-5.3-2.9L6.7 20l1.1-6L3.4 9.8l6-.8Z',
  people: 'M12.5 8a3.5 3.5 0 1 1-7 0 3.5 3.5 0 0 1 7 0ZM2.5 20c.5-3.5 3-5.5 6.5-5.5s6 2 6.5 5.5M16 5a3.2 3.2 0 0 1 0 6m2 4c2 .7 3.2 2.3 3.5 5',
  settings: 'M4 7h9m4 0h3M4 17h3m4 0h9M17 7a2 2 0 1 1-4 0 2 2 0 0 1 4 0Zm-6 10a2 2 0 1 1-4 0 2 2 0 0 1 4 0Z',
  dense: 'M4 6h6m4 0h6M4 12h6m4 0h6M4 18h6m4 0h6',
  board: 'M3.5 5h17v11h-17ZM9 20h6m-3-4v4',
  bell: 'M5 17h14l-1.5-2.5V10a5.5 5.5 0 0 0-11 0v4.5ZM10 20h4',
  mail: 'M3.5 6h17v12h-17Zm0 1 8.5 6.5L20.5 7',
  chat: 'M4 5h16v11h-9l-4 4v-4H4Z',
  phone: 'M5 4h3.5l1.5 4.5L8 10c1.2 2.7 3.3 4.8 6 6l1.5-2 4.5 1.5V19c0 .6-.4 1-1 1C11 20 4 13 4 5c0-.6.4-1 1-1Z',
  clock: 'M20.5 12a8.5 8.5 0 1 1-17 0 8.5 8.5 0 0 1 17 0ZM12 7.5V12l3 2',
  Office: 'M5 20V4h10v16m0-10h4v10M3 20h18M9 8h2m-2 4h2m-2 4h2',
  Remote: 'm3.5 11.5 8.5-7 8.5 7M6 10v10h12V10m-8 10v-5h4v5',
  TimeOff: 'M16 12a4 4 0 1 1-8 0 4 4 0 0 1 8 0ZM12 3v2m0 14v2m9-9h-2M5 12H3m15.4-6.4L17 7M7 17l-1.4 1.4m12.8 0L17 17M7 7 5.6 5.6',
  code: 'm8 7-5 5 5 5m8-10 5 5-5 5',
  pause: 'M9 6v12m6-12v12',
  next: 'm9 6 6 6-6 6',
  leave: 'M10 4H5v16h5m5-12 4 4-4 4m4-4H9',
  edit: 'm4.5 19.5 1-4.5L16 4.5 19.5 8 9 18.5ZM14 6.5l3.5 3.5',
  close: 'm6 6 12 12M18 6 6 18',
};

export function Icon({ name }: { name: keyof typeof paths }) {
  return <svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d={paths[name]} /></svg>;
}
