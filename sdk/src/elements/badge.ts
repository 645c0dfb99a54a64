import type { Client } from '../client.js';
import { avatar, avatarStyle } from './avatar.js';
import { PresenceElement } from './base.js';
import { h, part } from './dom.js';
import { sign } from './sign.js';
import { unknown, words, type Shown } from './texts.js';

const style = `:host { display: inline-flex; align-items: center; gap: 0.4em; }${avatarStyle}`;

/** `<presence-badge user="...">`: the sign of somebody's presence; with `text` the words too, with `name` their initials. */
export class PresenceBadge extends PresenceElement {
  static observedAttributes = ['user', 'text', 'name'];
  #presence?: Shown;

  /** What a badge without `user` shows: a state in a legend or a history. */
  get presence(): Shown | undefined {
    return this.#presence;
  }

  set presence(presence: Shown | undefined) {
    this.#presence = presence;
    this.refresh();
  }

  protected render(): void {
    const user = this.getAttribute('user');
    this.#paint((user ? this.client?.get(user) : this.#presence) ?? unknown);
  }

  protected follow(client: Client): (() => void)[] {
    const user = this.getAttribute('user');
    return user ? [client.watch(user, (presence) => this.#paint(presence))] : [];
  }

  #paint(presence: Shown): void {
    const said = words(presence, this.texts);
    const name = this.getAttribute('name');
    const picture = name ? h('span', { class: 'face' }, avatar(name), sign(presence)) : sign(presence);
    if (this.hasAttribute('text')) this.draw(style, picture, h('span', part('text'), said));
    else this.draw(style, h('span', part('badge', { role: 'img', 'aria-label': said, title: said }), picture));
  }
}
