import { PresenceBadge } from './badge.js';
import { PresenceList } from './list.js';
import { PresencePicker } from './picker.js';

export { use } from './base.js';
export type { Person } from './people.js';
export { icon } from './sign.js';
export { english, noteOf, placeOf, words, type Shown, type Texts } from './texts.js';
export { lastSeen } from './time.js';
export { PresenceBadge, PresenceList, PresencePicker };

const elements = { 'presence-badge': PresenceBadge, 'presence-list': PresenceList, 'presence-picker': PresencePicker };
if (typeof customElements === 'object') { // undefined during server-side rendering
  for (const [name, element] of Object.entries(elements)) if (!customElements.get(name)) customElements.define(name, element);
}

declare global {
  interface HTMLElementTagNameMap {
    'presence-badge': PresenceBadge;
    'presence-list': PresenceList;
    'presence-picker': PresencePicker;
  }
}
