import { connect } from '../../../sdk/src/index';
import { addRow, contacts, server, token } from './rows';

const client = connect({ server, token });
for (const { id, name } of contacts) client.watch(id, addRow(name));
