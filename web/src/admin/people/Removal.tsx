// The actions that remove a person from the list, and that erase what is stored of them.

import { ConfirmButton } from '../actions.js';
import { request } from '../api.js';
import { Panel } from '../parts.js';
import { nameOf, ownerOf, setActive, type Entry } from './entries.js';

interface Props {
  entry: Entry;
  /** Gets what the operator should be told, or nothing after a cancel. */
  onEnd: (news?: string) => void;
}

export function Removal({ entry, onEnd }: Props) {
  const { user, deleted } = entry;
  const name = deleted ? 'this person' : nameOf(entry);
  const owner = ownerOf(entry);
  const remove = async () => {
    await request('DELETE', 'directory/people', { user, signOut: true });
    return 'The person is removed from the list, and signed out.';
  };
  const erase = async () => {
    // A device that is still signed in would store new data at once.
    if (owner) await request('PUT', 'revocations', { user, reason: 'erased on the admin page' });
    else if (entry.active) await setActive(user, false);
    const { found, warnings } = await request<{ found: boolean; warnings: string[] }>('POST', 'erase', { user });
    return ['Everything that was stored of the person is erased.', ...(found ? warnings : [])].join(' ');
  };
  return (
    <Panel title="Remove or erase">
      <p class="muted">
        {deleted
          ? 'Their blocks and history are kept, unless they have been erased.'
          : 'Removing takes them off the list. Erasing also deletes all that is stored of them.'}
      </p>
      <div class="line wrap">
        {!deleted && !owner && (
          <ConfirmButton
            label="Remove from the list"
            title={`Remove ${name}?`}
            verb="Remove"
            act={remove}
            onEnd={onEnd}
          >
            <p>
              They are signed out at once, and cannot sign in again until you add them anew. Their entry, photo, teams,
              keys and calendar links are deleted. Their blocks and history are kept.
            </p>
          </ConfirmButton>
        )}
        <ConfirmButton label="Erase their data" title={`Erase ${name}?`} verb="Erase" act={erase} onEnd={onEnd}>
          <p>
            They are signed out, and their entry, status, history, settings and keys are deleted on all nodes. Only an
            id remains, which keeps them locked out. This cannot be undone.
          </p>
          {owner && <p>Delete them in {owner} too, or their entry comes back.</p>}
        </ConfirmButton>
      </div>
    </Panel>
  );
}
