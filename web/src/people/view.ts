// Which people the list shows, as chosen in the URL's fragment.

import { everybody } from '@rollcall/sdk/groups';
import { useConnection, useLoaded } from '../connection.js';
import { isGuest } from '../developer/Demo.js';
import { t } from '../language/index.js';
import { route } from '../route.js';
import { useStore } from '../store.js';
import { useViewer } from '../viewer.js';

/** A group's id, `everybody`, or one of the page's own lists. */
export type View = { list: 'favourites' | 'accounts'; group?: undefined } | { list?: undefined; group: string };

export function useView(): View {
  const { me, accounts, development } = useViewer();
  const address = useStore(route);
  if (development && (address.has('accounts') || (!address.size && isGuest(accounts, me.tenant)))) return { list: 'accounts' };
  if (!me.directory || address.has('favourites') || address.has('add')) return { list: 'favourites' };
  return { group: address.get('team') || everybody };
}

export function useGroupName(group: string | undefined): string {
  const { directory } = useConnection();
  const { value } = useLoaded(async () => (group && group !== everybody ? directory.group(group) : undefined), [group], 'directory');
  return group === everybody ? t('everybody') : (value?.id === group && value?.name) || t('team');
}
