// A page as others build it, with Microsoft's Graph Toolkit, pointed at a node of another origin. Its address says which node,
// who is signed in, who is shown, and which state the Toolkit is to draw below by itself, without asking the node.
// Without a person to show, it has a people picker, and the person card of whoever is picked.
import { type MgtPeoplePicker, registerMgtPeoplePickerComponent, registerMgtPersonCardComponent, registerMgtPersonComponent } from '@microsoft/mgt-components';
import { Providers } from '@microsoft/mgt-element';
import { ProxyProvider } from '@microsoft/mgt-proxy-provider';

const asked = new URLSearchParams(location.search);
const node = asked.get('node')!;

async function authorize(): Promise<Record<string, string>> {
  const answer = await fetch(`${node}/dev/token?user=${asked.get('as')}`);
  return { Authorization: `Bearer ${(await answer.json()).access_token}` };
}

registerMgtPersonComponent();
registerMgtPeoplePickerComponent();
registerMgtPersonCardComponent();
Providers.globalProvider = new ProxyProvider(node, authorize);

function show(attributes: Record<string, string>): void {
  const person = document.createElement('mgt-person');
  for (const [name, value] of Object.entries({ view: 'oneline', 'show-presence': '', ...attributes })) person.setAttribute(name, value);
  document.body.append(person);
}

function pick(): void {
  const picker = document.createElement('mgt-people-picker') as MgtPeoplePicker;
  if (asked.has('group')) picker.setAttribute('group-id', asked.get('group')!);
  picker.addEventListener('selectionChanged', () => {
    const card = document.createElement('mgt-person-card');
    card.setAttribute('user-id', picker.selectedPeople[0].id!);
    card.setAttribute('show-presence', '');
    // The Toolkit draws the contact section only beside a second one.
    card.innerHTML = '<template data-type="additional-details"><p></p></template>';
    document.body.append(card);
  });
  document.body.append(picker);
}

if (asked.has('show')) {
  const state = asked.get('state');
  show({ 'user-id': asked.get('show')! });
  show({
    'person-details': JSON.stringify({ displayName: 'How it should look' }),
    'person-presence': JSON.stringify({ availability: state, activity: state }),
  });
} else {
  pick();
}
