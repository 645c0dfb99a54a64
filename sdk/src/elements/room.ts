import type { Client } from '../client.js';
import { enterRoom, type Room, type RoomMember, type RoomOptions, type RoomView } from '../rooms.js';
import { notify } from '../callbacks.js';
import { avatar, avatarStyle } from './avatar.js';
import { PresenceElement } from './base.js';
import { h, part, write } from './dom.js';
import { sign } from './sign.js';
import { englishRoom, words } from './texts.js';

const FACES = 5;
const MOST_FACES = 50;

const style = `${avatarStyle}
:host { display: inline-flex; flex-wrap: wrap; align-items: center; gap: 0.3em 0.8em; max-inline-size: 100%; }
.faces { display: flex; flex-wrap: wrap; gap: 0.4em; margin: 0; padding: 0; list-style: none; }
.face { --size: var(--presence-avatar, 2rem); }
.photo { position: absolute; inset: 0; inline-size: 100%; block-size: 100%; border-radius: 50%; object-fit: cover; }
.more { display: grid; place-items: center; box-sizing: border-box; min-inline-size: var(--presence-avatar, 2rem); block-size: var(--presence-avatar, 2rem);
  padding-inline: 0.4em; border: 1px solid var(--presence-border, #767676); border-radius: 99em; font-size: calc(var(--presence-avatar, 2rem) * 0.36); font-weight: 600; }
.typing { font-size: 0.86em; color: var(--presence-muted, inherit); min-inline-size: 0; overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
`;

/** How a member is shown. `photo` is a URL. */
export interface Face {
  name?: string;
  photo?: string;
}

/**
 * `<presence-room room="doc:7">` enters a room, and shows its members' faces and who is typing. `max` is the number of
 * faces, and with `listen` the user only watches.
 */
export class PresenceRoom extends PresenceElement {
  static observedAttributes = ['room', 'max', 'listen'];
  #data?: unknown;
  #grant?: RoomOptions['grant'];
  #describe?: (member: RoomMember) => Face | undefined;
  #room?: Room;
  #painted = '';
  #faces = h('ul', part('faces', { role: 'list' })); // Safari drops the role of a list without bullets
  #typing = h('span', part('typing', { role: 'status' }));

  /** What the others see of the user. Its field `name` is the name of a face, unless `describe` is set. */
  get data(): unknown {
    return this.#data;
  }

  set data(data: unknown) {
    this.#data = data;
    if (this.#room) notify((value) => this.#room?.setData(value), data);
    else this.refresh();
  }

  /** Supplies a token for the room, if the client's own token does not allow it. */
  get grant(): RoomOptions['grant'] {
    return this.#grant;
  }

  set grant(grant: RoomOptions['grant']) {
    const had = !!this.#grant;
    this.#grant = grant;
    if (had !== !!grant) this.refresh();
  }

  /** Returns a member's name and photo, for example from the app's own records. */
  get describe(): ((member: RoomMember) => Face | undefined) | undefined {
    return this.#describe;
  }

  set describe(describe: ((member: RoomMember) => Face | undefined) | undefined) {
    this.#describe = describe;
    this.#paint();
  }

  /** The newest view. The element fires `change` for each. */
  get view(): RoomView | undefined {
    return this.#room?.view;
  }

  /** Call it at each keystroke, and with `false` to end typing at once. */
  setTyping(typing = true): void {
    this.#room?.setTyping(typing);
  }

  protected render(): void {
    this.draw(style, this.#faces, this.#typing);
    this.#painted = '';
    this.#paint();
  }

  protected follow(client: Client): (() => void)[] {
    const name = this.getAttribute('room');
    if (!name) return [];
    const max = parseInt(this.getAttribute('max') ?? '');
    const size = max >= 0 ? Math.min(max, MOST_FACES) : FACES;
    const grant: RoomOptions['grant'] = this.#grant && ((room, request) => this.#grant!(room, request));
    const listen = this.hasAttribute('listen') || undefined;
    this.#room = enterRoom(client, name, { size, grant, listen }, (view) => {
      this.#paint();
      this.dispatchEvent(new CustomEvent('change', { detail: view }));
    });
    this.data = this.#data;
    return [
      () => {
        this.#room?.leave();
        this.#room = undefined;
      },
    ];
  }

  #paint(): void {
    const { members = [], typing = [], total = 0, stale, partial, error } = this.view ?? {};
    const state = error ? 'refused' : !this.view ? 'loading' : stale ? 'stale' : partial ? 'partial' : 'live';
    if (this.isConnected) this.dataset.state = state;
    this.#faces.hidden = !!error && !total;
    write(this.#typing, error ? this.#text('roomRefused') : this.#typingWords(typing));
    const faces = members.map((member) => ({ ...this.#faceOf(member), shown: { ...member, stale } }));
    const painted = JSON.stringify([faces, total]);
    if (painted === this.#painted) return;
    this.#painted = painted;
    const items = faces.map(({ name, photo, shown }) => {
      const picture = photo ? [h('img', part('photo', { src: photo, alt: '' }))] : [];
      const label = this.#text('roomMember', name, words(shown, this.texts));
      return item('face', label, avatar(name), ...picture, sign(shown));
    });
    const more = (total - members.length).toLocaleString(this.locale);
    if (total > members.length) items.push(item('more', this.#text('roomMore', more), `+${more}`));
    this.#faces.ariaLabel = this.#text('roomMembers');
    this.#faces.replaceChildren(...items);
  }

  // A member's data is any JSON value that their client has sent. It never supplies a URL by itself.
  #faceOf(member: RoomMember): { name: string; photo?: string } {
    let face: Face | undefined;
    notify(() => (face = this.#describe?.(member)), undefined);
    const claimed = this.#describe ? undefined : (member.data as Face | null | undefined)?.name;
    const names = [face?.name, claimed, member.userName];
    const name = names.find((one) => typeof one === 'string' && one.trim()) ?? this.#text('roomSomebody');
    return { name, photo: face?.photo };
  }

  #typingWords(typing: RoomMember[]): string {
    // The isolates keep a name's direction from affecting the sentence.
    const names = typing.map((member) => `\u2068${this.#faceOf(member).name.replace(DIRECTIONS, '')}\u2069`);
    if (names.length > 2) return this.#text('typingMany');
    return names.length ? this.#text(names.length === 1 ? 'typingOne' : 'typingTwo', ...names) : '';
  }

  #text(name: keyof typeof englishRoom, ...values: string[]): string {
    return (this.texts[name] ?? englishRoom[name]).replace(/\{\}/g, () => values.shift() ?? '');
  }
}

const DIRECTIONS = /[\u202a-\u202e\u2066-\u2069]/g;

function item(name: string, label: string, ...content: (Node | string)[]): HTMLElement {
  return h('li', {}, h('span', part(name, { role: 'img', 'aria-label': label, title: label }), ...content));
}
