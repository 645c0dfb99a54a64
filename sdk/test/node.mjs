// The node that the tests speak to, and the people of its demo directory.
export { Node } from '../../test/e2e/graph/node.mjs';
export { until } from '../../test/e2e/until.mjs';

export const ids = {
  alice: '8:orgid:a11ce000-6c1f-4f0e-a9be-000000000001',
  bob: '8:orgid:b0b00000-6c1f-4f0e-a9be-000000000002',
  carol: '8:orgid:ca401000-6c1f-4f0e-a9be-000000000003',
  dave: '5c0a7a10-9d3e-4b61-8f21-000000000002/8:orgid:da4e0000-6c1f-4f0e-a9be-000000000004',
};

/** Sets the grace of the demo tenant, for which a device that has gone is still shown. */
export async function setGrace(node, grace) {
  const headers = { Authorization: `Bearer ${await node.token('--app')}`, 'Content-Type': 'application/json' };
  const path = '/admin/v1/tenants/5c0a7a10-9d3e-4b61-8f21-000000000001/policy';
  const answer = await fetch(node.url + path, { method: 'PUT', headers, body: JSON.stringify({ grace }) });
  if (!answer.ok) throw new Error(await answer.text());
}
