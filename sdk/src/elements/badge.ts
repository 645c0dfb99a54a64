import type { Client } from '../client.js';
import { current, watchCurrent } from '../current.js';
import { avatar, avatarStyle } from './avatar.js';
import { PresenceElement } from './base.js';
import { h, part } from './dom.js';
import { sign } from './sign.js';
import { unknown, words, type Shown } from './texts.js';

const style = `:host { display: inline-flex; align-items: center; gap: 0.4em; }${avatarStyle}`;

/**
 * `<presence-badge user="...">` shows a user's presence icon. `text` adds the status text, and `name` adds the user's
 * initials.
 */
export class PresenceBadge extends PresenceElement {
  static observedAttributes = ['user', 'text', 'name'];
  #presence?: Shown;
  #painted?: Shown;

  /** The presence to show if the badge has no `user`, for example in a legend or a history. */
  get presence(): Shown | undefined {
    return this.#presence;
  }

  set presence(presence: Shown | undefined) {
    this.#presence = presence;
    this.refresh();
  }

  protected render(): void {
    this.#painted = undefined;
    this.#paint();
  }

  protected follow(client: Client): (() => void)[] {
    const user = this.getAttribute('user');
    return user ? [watchCurrent(client, [user], () => this.#paint(), { quiet: true })] : [];
  }

  #paint(): void {
    const user = this.getAttribute('user');
    const presence = (user ? current(this.client, user) : this.#presence) ?? unknown;
    if (presence === this.#painted) return;
    this.#painted = presence;
    const said = words(presence, this.texts);
    const name = this.getAttribute('name');
    const picture = name ? h('span', { class: 'face' }, avatar(name), sign(presence)) : sign(presence);
    if (this.hasAttribute('text')) this.draw(style, picture, h('span', part('text'), said));
    else this.draw(style, h('span', part('badge', { role: 'img', 'aria-label': said, title: said }), picture));
  }
}
