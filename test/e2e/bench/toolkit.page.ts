// The Graph Toolkit reads states, and is told of no change. As in its mgt-people, all come with one request and each is
// drawn by an mgt-person; that element itself would look for the sample contacts in the node's directory.
import { registerMgtPersonComponent } from '@microsoft/mgt-components';
import { ProxyProvider } from '@microsoft/mgt-proxy-provider';
import { contacts, server, token } from './rows';

const headers = { Authorization: `Bearer ${await token()}` };
registerMgtPersonComponent();
const { graph } = new ProxyProvider(server, async () => headers);
const { value } = await graph.api('/communications/getPresencesByUserId').post({ ids: contacts.map(({ id }) => id) });
document.body.append(...contacts.map(({ name }, i) => Object.assign(document.createElement('mgt-person'), {
  personDetails: { displayName: name }, personPresence: value[i], showPresence: true, view: 'oneline', avatarType: 'initials',
  renderLoading: () => '', // the placeholders take many times the CPU of all the rest
})));
