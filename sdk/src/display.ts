// The words, icons and times with which the elements show a presence, for an app's own markup. Unlike the entry point of
// the elements, this one defines none of them.

export { current, watchCurrent } from './current.js';
export { hueOf, initials } from './elements/avatar.js';
export { sheet } from './elements/dom.js';
export { plain } from './elements/people.js';
export { icon, lookOf, signStyle } from './elements/sign.js';
export { english, noteOf, placeOf, unknown, words, type Shown, type Texts } from './elements/texts.js';
export { durations, lasting, lastSeen } from './elements/time.js';
